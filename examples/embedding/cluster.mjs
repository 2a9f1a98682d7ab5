import { open } from 'quorate';

// This program opens all three members. In production each runs in its own process, on its own machine.
const cluster = ['localhost:21001', 'localhost:21002', 'localhost:21003'];
const stores = await Promise.all(
  cluster.map((listen, index) => open({ dir: `./data-${index}`, cluster, peer: { listen } })),
);
await Promise.all(stores.map((store) => store.ready()));

await stores[0].kv.put('a', 'b');
console.log(String((await stores[2].kv.get('a'))?.value)); // => b
await Promise.all(stores.map((store) => store.close()));

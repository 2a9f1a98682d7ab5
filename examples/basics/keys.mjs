import { open } from 'quorate';

const store = await open({ dir: './data' });

const first = await store.kv.put('colour', 'blue');
await store.kv.put('colour', 'green');

const entry = await store.kv.get('colour');
console.log(String(entry?.value), entry?.version); // => green 2

const past = await store.kv.get('colour', { revision: first.revision });
console.log(String(past?.value)); // => blue

await store.kv.delete('colour');
console.log(await store.kv.get('colour')); // => undefined
await store.close();

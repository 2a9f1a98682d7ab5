import { open } from 'quorate';

/** Lets the first process that asks decide, and returns its proposal to all. */
async function decide(store, name, proposal) {
  const { created } = await store.kv.create(name, proposal);
  return created ? proposal : String((await store.kv.get(name)).value);
}

const store = await open({ dir: './data' });
console.log(await decide(store, 'region', 'north')); // => north
console.log(await decide(store, 'region', 'south')); // => north
await store.close();

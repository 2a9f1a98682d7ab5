import { open } from 'quorate';

const store = await open({ dir: './data' });
const prices = store.memo('prices/', { bytesMax: 8 * 2 ** 20, ttlMs: 600_000 });

const database = new Map([['tea', 10]]);
let queries = 0;
async function queryPrice(product) {
  queries += 1;
  return database.get(product) ?? null;
}
const priceOf = (product) => prices.get(product, () => queryPrice(product));

console.log(await priceOf('tea'), await priceOf('tea'), queries); // => 10 10 1

database.set('tea', 12); // change the data first, and then delete the entry
await prices.delete('tea');
console.log(await priceOf('tea'), queries); // => 12 2
await store.close();

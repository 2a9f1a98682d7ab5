import { open } from 'quorate';

const store = await open({ dir: './data' });

function check(tenant) {
  const resetAt = new Date(store.clock.dateMs()).setUTCHours(24, 0, 0, 0); // the next midnight
  return store.rateLimit(`daily/${tenant}`, { count: 100, resetAt });
}

const results = await Promise.all(Array.from({ length: 150 }, () => check('shop-7')));
console.log(results.filter(({ allowed }) => allowed).length); // => 100
await store.close();

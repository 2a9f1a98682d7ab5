import { open } from 'quorate';

const store = await open({ dir: './data' });

const result = await store.lock('nightly-report', { ttlMs: 30_000 }, async (lock) => {
  await store.kv.put('report/last', 'done', { fence: lock });
  return 'written';
});
console.log(result); // => written
await store.close();

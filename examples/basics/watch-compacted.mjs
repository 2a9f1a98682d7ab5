import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });
const { revision: seen } = await store.kv.put('jobs/1', 'new');
await store.kv.put('jobs/1', 'running');
await store.kv.compact((await store.kv.put('jobs/1', 'done')).revision);

try {
  for await (const event of store.watch({ prefix: 'jobs/', startRevision: seen + 1 }))
    console.log(event.type);
} catch (error) {
  if (!(error instanceof StoreError) || error.code !== 'compacted') throw error;
  // Start again from this read, and watch from its revision + 1.
  const { keyValues } = await store.kv.range({ prefix: 'jobs/' });
  console.log(String(keyValues[0].value)); // => done
}
await store.close();

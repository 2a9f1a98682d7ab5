import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });

async function cleanUp() {
  await using lock = await store.lock('clean-up', { waitMs: 0 }).catch((error) => {
    if (error instanceof StoreError && error.kind === 'conflict') return undefined;
    throw error;
  });
  if (lock === undefined) return 'skipped';

  await store.kv.put('clean-up-state', 'done', { fence: lock });
  return 'cleaned'; // leaving the function releases the lock
}

const other = await store.lock('clean-up');
console.log(await cleanUp()); // => skipped
await other.release();
console.log(await cleanUp()); // => cleaned
await store.close();

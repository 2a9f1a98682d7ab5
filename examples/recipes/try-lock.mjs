import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });

async function cleanUp() {
  try {
    await using lock = await store.lock('clean-up', { waitMs: 0 });
    await store.kv.put('clean-up-state', 'done', { fence: lock });
    return 'cleaned'; // leaving the block releases the lock
  } catch (error) {
    if (error instanceof StoreError && error.kind === 'conflict') return 'skipped';
    throw error;
  }
}

const other = await store.lock('clean-up');
console.log(await cleanUp()); // => skipped
await other.release();
console.log(await cleanUp()); // => cleaned
await store.close();

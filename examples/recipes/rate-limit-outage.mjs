import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });

async function isAllowed(user) {
  try {
    const limit = { count: 1, perMs: 60_000, deadlineMs: 500 };
    return (await store.rateLimit(`calls/${user}`, limit)).allowed;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    if (error.kind === 'unavailable' || error.kind === 'outcome-unknown') return true;
    throw error;
  }
}

console.log(await isAllowed('ada'), await isAllowed('ada')); // => true false
await store.close(); // a closed store is unavailable too
console.log(await isAllowed('ada')); // => true

import { open } from 'quorate';

const store = await open({ dir: './data' });
// The long deadline lets the entry be stored before the lock is released.
const pages = store.memo('pages/', { bytesMax: 8 * 2 ** 20, deadlineMs: 30_000 });
const MISS = new Error('not cached');

async function loadOnce(key, load) {
  try {
    return await pages.get(key, () => Promise.reject(MISS));
  } catch (error) {
    if (error !== MISS) throw error;
    // Another process may have stored the entry while this one waited for the lock.
    return await store.lock(`pages/loads/${key}`, () => pages.get(key, load));
  }
}

let renders = 0;
const render = async () => `page ${++renders}`;
console.log(await Promise.all([1, 2].map(() => loadOnce('home', render)))); // => [ 'page 1', 'page 1' ]
await store.close();

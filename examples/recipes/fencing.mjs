import { open } from 'quorate';

const store = await open({ dir: './data' });

const lock = await store.lock('nightly-report');
await store.lock('nightly-report', { waitMs: 0 }).catch((error) => console.log(error.kind)); // => conflict

await lock.release();
await store.kv.put('report/last', 'late', { fence: lock }).catch((error) => console.log(error.kind)); // => lock-lost
await store.close();

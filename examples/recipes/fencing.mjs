import { open } from 'quorate';

const store = await open({ dir: './data' });

const printKind = (error) => console.log(error.kind);

const lock = await store.lock('nightly-report');
await store.lock('nightly-report', { waitMs: 0 }).catch(printKind); // => conflict

await lock.release();
await store.kv.put('report/last', 'late', { fence: lock }).catch(printKind); // => lock-lost
await store.close();

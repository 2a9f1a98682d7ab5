import { op, open, when } from 'quorate';

const store = await open({ dir: './data' });
/** @type {import('quorate').Queue<{ cents: number }>} */
const invoices = store.queue('invoices', { timeoutMs: 30_000 });

await invoices.addMany([{ value: { cents: 500 } }, { value: { cents: 700 }, delayMs: 3_600_000 }]);

// The order and its job are written together, or not at all.
await store
  .txn()
  .when(when.absent('orders/7'))
  .do(op.put('orders/7', 'placed'), await invoices.prepare({ cents: 1_200 }))
  .commit();

const stopping = new AbortController();
await invoices.work(
  (job, { completion }) => {
    completion.do(op.increment('revenue', job.value.cents));
    if (job.value.cents === 1_200) stopping.abort();
  },
  { signal: stopping.signal },
);
console.log(String((await store.kv.get('revenue'))?.value)); // => 1700
await store.close();

import { op } from 'quorate';
import { testStore } from 'quorate/testing';

const store = testStore();
/** @type {import('quorate').Queue<string>} */
const indexing = store.queue('indexing');

async function indexSoon(page) {
  const id = crypto.randomUUID();
  // The group keeps a slow run from overlapping the next one.
  const job = await indexing.prepare(page, { id, delayMs: 5_000, group: page });
  const newest = op.put(`newest-job/${page}`, id, { ttlMs: 86_400_000 });
  await store.txn().do(job, newest).commit();
}

const indexed = [];
const working = indexing.work(async (job) => {
  const newest = await store.value(`newest-job/${job.value}`).text().get();
  if (newest !== undefined && newest !== job.id) return; // a later job does the work
  indexed.push(job.value);
});

for (let edit = 1; edit <= 3; edit += 1) {
  await indexSoon('home');
  await store.clock.advance(3_000);
}
console.log(indexed); // => []
await store.clock.advance(3_000);
console.log(indexed); // => [ 'home' ]
await Promise.all([store.close(), working]);

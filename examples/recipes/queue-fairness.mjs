import { testStore } from 'quorate/testing';

const store = testStore();
const reports = store.queue('reports');
for (const job of ['a1', 'a2', 'a3', 'b1', 'b2', 'c1']) await reports.add(job, { group: job[0] });

const started = [];
const working = reports.work((job) => started.push(job.value));
await store.clock.advance(1_000);
console.log(started.join(' ')); // => a1 b1 c1 a2 b2 a3

await store.close();
await working;

import { testStore } from 'quorate/testing';

const store = testStore();
const reports = store.queue('reports');
await reports.setGroupParallel(2);
await reports.setGroupParallel(5, { group: 'acme' });
console.log(await reports.getGroupParallel({ group: 'globex' })); // => 2

for (const group of ['acme', 'globex']) {
  await reports.addMany(Array.from({ length: 10 }, (_, value) => ({ value, group })));
}
const write = () => new Promise((resolve) => store.clock.after(5_000, () => resolve(undefined)));
const working = reports.work(write, { parallel: 16 });

await store.clock.advance(1_000);
console.log((await reports.counts()).running); // => 7

await store.clock.advance(30_000);
await store.close();
await working;

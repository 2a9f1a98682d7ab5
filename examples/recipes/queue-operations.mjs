import { open } from 'quorate';

const store = await open({ dir: './data' });
const reports = store.queue('reports');

await reports.pause();
await reports.add('weekly', { id: 'a' });
await reports.add('urgent', { id: 'b', priority: 10 });
await reports.add('yearly', { id: 'c', delayMs: 3_600_000 });

const { waiting, delayed, paused } = await reports.counts();
console.log(waiting, delayed, paused); // => 2 1 true

const order = [];
for await (const job of reports.jobs({ state: 'waiting' })) order.push(job.value);
console.log(order.join(', ')); // => urgent, weekly

console.log(await reports.remove('c')); // => true
await reports.resume();
console.log((await store.queues()).includes('reports')); // => true
await store.close();

import { open } from 'quorate';

const store = await open({ dir: './data' });
/** @type {import('quorate').Queue<string>} */
const webhooks = store.queue('webhooks', {
  rateLimit: { count: 10, perMs: 1_000 },
  keepDoneMs: 3_600_000,
});
const working = webhooks.work((job) => `delivered ${job.value}`, { parallel: 8 });

await webhooks.add('order.created', { group: 'shop-7' });
const { id } = await webhooks.add('order.paid', { group: 'shop-7' });

const job = await webhooks.finished(id, { deadlineMs: 30_000 });
console.log(job?.state, job?.result); // => done delivered order.paid
await Promise.all([store.close(), working]);

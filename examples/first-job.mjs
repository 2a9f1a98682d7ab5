import { open } from 'quorate';

const store = await open({ dir: './data' });
const mails = store.queue('mails', { keepDoneMs: 60_000 });

const working = mails.work((job) => `sent to ${String(job.value)}`);
const { id } = await mails.add('ada@example.com');
console.log((await mails.finished(id))?.result); // => sent to ada@example.com

await store.close(); // stops the worker
await working;

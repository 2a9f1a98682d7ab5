import { open } from 'quorate';

const store = await open({ dir: './data' });
// The pause doubles up to a minute, so these attempts outlast an outage of about an hour.
/** @type {import('quorate').Queue<{ to: string }>} */
const mails = store.queue('mail', { attempts: 70, retryAfterMs: 100, retryAfterMaxMs: 60_000 });

await mails.add({ to: 'ada@example.com' }, { id: 'order-7' });
console.log((await mails.add({ to: 'ada@example.com' }, { id: 'order-7' })).added); // => false

/** @param {unknown} error */
const onFailure = (error) => console.log(String(error)); // => Error: the mail server is down
const stopping = new AbortController();
await mails.work(
  async (job) => {
    if (job.attempt === 1) throw new Error('the mail server is down');
    await store.kv.put(`sent/${job.id}`, job.value.to, { fence: job, ttlMs: 86_400_000 });
    console.log(`${job.value.to}, attempt ${job.attempt}`); // => ada@example.com, attempt 2
    stopping.abort();
  },
  { parallel: 4, signal: stopping.signal, onFailure },
);
await store.close();

import { open } from 'quorate';

const store = await open({ dir: './data' });
// Producers and workers should share these options.
const mails = store.queue('mails', { attempts: 3, retryAfterMs: 1_000, rememberMs: 0 });

await mails.add({ to: 'ada' }, { id: 'welcome-7', priority: -1 });

const stopping = new AbortController();
await mails.work(
  (job) => {
    console.log(job.value, job.attempt); // => { to: 'ada' } 1
    stopping.abort();
  },
  { parallel: 4, signal: stopping.signal, onFailure: console.error },
);
await store.close();

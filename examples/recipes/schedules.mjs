import { open } from 'quorate';

const store = await open({ dir: './data' });
const stopping = new AbortController();

await store.schedule(
  'clean-up',
  '* * * * * *', // every second; '0 3 * * *' is every day at 03:00
  async (run) => {
    await store.kv.put('last-clean-up', run.plannedAt.toISOString(), { fence: run });
    console.log('cleaned up'); // => cleaned up
    stopping.abort();
  },
  { timeZone: 'Europe/Berlin', signal: stopping.signal, onError: console.error },
);
await store.close();

import { createServer } from 'node:http';
import { open } from 'quorate';

const silent = createServer(() => {}).listen(3001, 'localhost'); // a service that never responds

const store = await open({ dir: './data' });
const hooks = store.queue('hooks', { timeoutMs: 500 });
await hooks.add('http://localhost:3001/');

const stopping = new AbortController();
await hooks.work((job, { signal }) => fetch(String(job.value), { signal }), {
  signal: stopping.signal,
  onFailure(error) {
    console.log(String(error)); // => StoreError: the job has exceeded its time limit of 500 ms
    stopping.abort(); // otherwise, the job would run again in 10 s
  },
});
await store.close();
silent.close();

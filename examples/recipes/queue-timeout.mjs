import { createServer } from 'node:http';
import { open } from 'quorate';

const silent = createServer(() => {}).listen(3001, 'localhost'); // a service that never responds

const store = await open({ dir: './data' });
const hooks = store.queue('hooks', { timeoutMs: 500, attempts: 1 });
const { id } = await hooks.add('http://localhost:3001/');
const working = hooks.work((job, { signal }) => fetch(String(job.value), { signal }), {
  onFailure: (error) => console.log(String(error)), // => StoreError: the job has exceeded its time limit of 500 ms
});

console.log((await hooks.finished(id))?.state); // => failed
await store.close();
await working;
silent.close();

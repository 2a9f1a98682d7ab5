import { open } from 'quorate';

const store = await open({ dir: './data' });
const steps = [];

// Each worker could be another process.
async function worker() {
  for (const step of ['load', 'index']) {
    const arrival = await store.barrier('import', { count: 2, waitMs: 60_000 });
    steps.push(step);
    await arrival.release();
  }
}

await Promise.all([worker(), worker()]);
console.log(steps.join()); // => load,load,index,index
await store.close();

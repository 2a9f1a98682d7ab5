import { Gauge, register } from 'prom-client';
import { open } from 'quorate';

const store = await open({ dir: './data' });
const labelNames = ['queue'];
const ready = new Gauge({
  name: 'app_queue_ready_jobs',
  help: 'Jobs that could start now.',
  labelNames,
});
const age = new Gauge({
  name: 'app_queue_oldest_ready_seconds',
  help: 'Wait of the oldest of them.',
  labelNames,
});

/** Returns the body of your own /metrics. */
async function metrics() {
  for (const queue of ['mail']) {
    // An outage of the store must not take the application's other metrics with it.
    const counts = await store
      .queue(queue)
      .counts({ deadlineMs: 2_000 })
      .catch(() => ({ ready: NaN, oldestReadyMs: NaN }));
    ready.set({ queue }, counts.ready);
    age.set({ queue }, (counts.oldestReadyMs ?? 0) / 1000);
  }
  return await register.metrics();
}

await store.queue('mail').add({ to: 'ada@example.com' });
console.log((await metrics()).split('\n')[2]); // => app_queue_ready_jobs{queue="mail"} 1
await store.close();

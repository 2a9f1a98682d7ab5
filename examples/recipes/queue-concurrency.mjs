import { JobError, StoreError } from 'quorate';
import { testStore } from 'quorate/testing';

const store = testStore();
let running = 0;
let peak = 0;
async function convert(_video, _signal) {
  peak = Math.max(peak, ++running);
  await new Promise((resolve) => store.clock.after(5_000, () => resolve(undefined)));
  running -= 1;
}

async function handle(job, { signal }) {
  const permit = await store.semaphore('converters', { count: 2, waitMs: 0 }).catch((error) => {
    if (!(error instanceof StoreError) || error.kind !== 'conflict') throw error;
    throw new JobError('all permits are taken', { postponeMs: 1_000 }); // uses up no attempt
  });
  try {
    await convert(job.value, AbortSignal.any([signal, permit.signal]));
  } finally {
    await permit.release().catch(console.error); // a permit also expires by itself
  }
}

const videos = store.queue('videos');
await videos.addMany(['a', 'b', 'c', 'd', 'e'].map((value) => ({ value })));
const workers = [1, 2].map(() => videos.work(handle, { parallel: 4 }));
await store.clock.advance(60_000);

const { waiting, delayed, failed } = await videos.counts();
console.log(peak, waiting + delayed + failed); // => 2 0
await Promise.all([store.close(), ...workers]);

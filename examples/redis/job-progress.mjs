import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'quorate';

const store = await open({ dir: './data' });
const videos = store.queue('videos');
const progressOf = (id) => store.value(`progress/${id}`).json({ initial: 0 });

const working = videos.work(async (job, { signal }) => {
  for (let percent = 1; percent <= 100; percent += 1) {
    await sleep(100, undefined, { signal }); // a step of the work
    await progressOf(job.id).put(percent, { fence: job, ttlMs: 3_600_000 });
  }
});

const { id } = await videos.add('holiday.mp4');
for await (const percent of progressOf(id).follow()) {
  if (percent >= 2) break;
}
console.log(await videos.remove(id)); // => true
await store.close();
await working;

import { JobError } from 'quorate';
import { testStore } from 'quorate/testing';
import { z } from 'zod';

const store = testStore();
// The schema checks a job when it is added, and again before each attempt.
const mails = store.queue('mail', { schema: z.object({ to: z.string() }) });
const statuses = [429, 404]; // what the mail service responds

const { id } = await mails.add({ to: 'ada@example.com' });
const working = mails.work(() => {
  const status = statuses.shift();
  if (status === 429) throw new JobError('too many requests', { postponeMs: 30_000 });
  if (status === 404) throw new JobError('no such address', { retry: false });
});

await store.clock.advance(60_000);
const job = await mails.get(id);
console.log(job?.state, job?.failures, job?.error); // => failed 1 no such address
await store.close();
await working;

import { testStore } from 'quorate/testing';

const store = testStore({ startDate: new Date('2030-01-01T00:00:00Z') });

const mails = store.queue('mail', { retryAfterMs: 60_000 });
const { id } = await mails.add('ada@example.com');
const send = (job) => {
  if (job.attempt === 1) throw new Error('the mail server is down');
};
const working = mails.work(send, { onFailure() {} });
await store.clock.advance(1_000);
console.log((await mails.get(id))?.state); // => delayed
await store.clock.advance(61_000);
console.log(await mails.get(id)); // => undefined

let runs = 0;
const running = store.schedule('report', '0 3 * * *', () => (runs += 1));
await store.clock.advance(2 * 86_400_000);
console.log(runs); // => 2

await store.close();
await Promise.all([working, running]);

import { testStore } from 'quorate/testing';

const store = testStore({ startDate: new Date('2030-01-01T00:00:00Z') });
/** @type {import('quorate').Queue<{ customer: number }>} */
const reports = store.queue('reports');

// Any process may store a repeat, such as the route with which a customer subscribes.
await reports.repeat('customer-7', {
  pattern: '0 8 * * MON',
  timeZone: 'Europe/Berlin',
  value: { customer: 7 },
});

const working = reports.work((job) => {
  console.log(job.id, job.value); // => customer-7@2030-01-07T07:00:00.000Z { customer: 7 }
});
await store.clock.advance(7 * 86_400_000);

const [repeat] = await reports.repeats();
console.log(new Date(repeat?.nextAt ?? 0)); // => 2030-01-14T07:00:00.000Z
console.log(await reports.removeRepeat('customer-7')); // => true
await Promise.all([store.close(), working]);

import { testStore } from 'quorate/testing';

const store = testStore({ startDate: new Date('2030-01-01T12:00:00Z') });
const bill = () => Promise.reject(new Error('no bank'));
const billing = store.schedule('billing', '0 3 * * *', bill, { onError() {} });
await store.clock.advance(1_000);

console.log(await store.schedules()); // => [ 'billing' ]
const schedule = store.scheduled('billing');
await schedule.trigger();
await store.clock.advance(1_000);

const status = await schedule.status();
console.log(new Date(status?.nextAt ?? 0).toISOString()); // => 2030-01-02T03:00:00.000Z
console.log(status?.runs[0].triggered, status?.runs[0].error); // => true no bank
await store.close();
await billing;

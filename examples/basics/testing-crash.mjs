import { testStore } from 'quorate/testing';

const store = testStore();
const doomed = store.another();
await store.queue('mail').add('ada@example.com');

void doomed.queue('mail').work(async () => {
  doomed.crash();
  await new Promise(() => {}); // the rest of the handler must not run
});
await store.clock.advance(1_000);

const working = store.queue('mail').work((job) => console.log(job.attempt)); // => 2
await store.clock.advance(60_000);
await store.close();
await working;

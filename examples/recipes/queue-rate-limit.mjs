import { testStore } from 'quorate/testing';

const store = testStore();
const texts = store.queue('texts', { rateLimit: { count: 2, perMs: 60_000 } });
for (const to of ['ada', 'bob', 'eve']) await texts.add(to);

const sent = [];
const working = texts.work((job) => sent.push(job.value));
await store.clock.advance(59_000);
console.log(sent); // => [ 'ada', 'bob' ]
await store.clock.advance(5_000);
console.log(sent); // => [ 'ada', 'bob', 'eve' ]

await store.close();
await working;

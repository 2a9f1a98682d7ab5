import { testStore } from 'quorate/testing';

const store = testStore();
const other = store.another(); // the same data, seen from a second process

await store.lock('job', { ttlMs: 10_000 });
const waiting = other.lock('job');

store.crash();
await other.clock.advance(10_000); // returns at once
console.log((await waiting).name); // => job
await other.close();

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'quorate/client';

const store = await connect('localhost:8888,localhost:8889,localhost:8890');

let once = randomUUID();
for (;;) {
  try {
    console.log(await store.kv.increment('ticks', { once }));
    once = randomUUID();
  } catch (error) {
    if (error.kind !== 'unavailable' && error.kind !== 'outcome-unknown') throw error;
    // The next attempt has the same id, so the store counts it at most once.
    console.log(error.kind);
  }
  await sleep(200);
}

import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'quorate/client';

const store = await connect('localhost:8888,localhost:8889,localhost:8890');

for (;;) {
  console.log(await store.kv.increment('ticks').catch((error) => error.kind));
  await sleep(200);
}

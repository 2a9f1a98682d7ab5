// An application in a pod: it holds a lock, and counts through the Service. Each line of its output is a confirmed
// count, or a fault.
import { setTimeout as delay } from 'node:timers/promises';

const { connect } = await import(process.argv[2]);
const say = (text) => process.stdout.write(`${text}\n`);
const store = await connect({
  endpoints: ['https://quorate.quorate.svc:2379'],
  tls: { caFile: '/client/ca.crt', certFile: '/client/tls.crt', keyFile: '/client/tls.key' },
  auth: { user: 'writer', password: 'the password of the writer' },
});
const lock = await store.lock('writer');
lock.signal.addEventListener('abort', () => say(`the lock is lost: ${lock.signal.reason}`));
for (;;) {
  say(await store.kv.increment('count').catch((error) => `a write has failed: ${error.kind}: ${error.message}`));
  await delay(500);
}

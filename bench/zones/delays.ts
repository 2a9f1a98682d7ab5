/**
 * The network of main.ts: forwards ports on loopback, and delays all bytes. Arguments: milliseconds each way, then
 * pairs FROM:TO.
 */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';

/**
 * Longest sleep in milliseconds while bytes wait. Timers would be off by up to a millisecond, which is the whole delay.
 */
const NAP_MS = 0.1;
const NAP = new Int32Array(new SharedArrayBuffer(4));

const [delayMs, ...pairs] = process.argv.slice(2);
const waiting: { readonly dueMs: number; readonly arrive: () => void }[] = [];

function deliver(): void {
  for (let [first] = waiting; first !== undefined; [first] = waiting) {
    const leftMs = first.dueMs - performance.now();
    if (leftMs > 0) {
      Atomics.wait(NAP, 0, 0, Math.min(leftMs, NAP_MS));
      setImmediate(deliver);
      return;
    }
    first.arrive();
    waiting.shift();
  }
}

function delay(arrive: () => void): void {
  if (waiting.push({ dueMs: performance.now() + Number(delayMs), arrive }) === 1) setImmediate(deliver);
}

/** The end of a connection is delayed too. Otherwise it would overtake a member's last response, which is then lost. */
function carry(from: Socket, to: Socket): void {
  from
    .setNoDelay(true)
    .on('error', () => {})
    .on('data', (chunk: Buffer) => delay(() => to.write(chunk)))
    .on('close', () => delay(() => to.end()));
}

for (const pair of pairs) {
  const [from, to = 0] = pair.split(':').map(Number);
  const server = createServer((near) => {
    const far = connect(to, '127.0.0.1');
    carry(near, far);
    carry(far, near);
  });
  await once(server.listen(from, '127.0.0.1'), 'listening');
}
process.on('disconnect', () => process.exit());
process.send?.('ready');

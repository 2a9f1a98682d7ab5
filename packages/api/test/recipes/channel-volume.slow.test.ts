/** Tests that a flood of messages fills neither the quota nor a slow subscriber's memory. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { type Opened, openMember } from '../local-stores.js';
import { openClients } from '../stores.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const MIB = 2 ** 20;
const QUOTA_BYTES = 64 * MIB;
const NAMES = 10_000;
/** Each row has a message's bytes, and the number of messages. The nightly run sends 1.1 GB. */
const FLOOD: readonly (readonly [number, number])[] =
  process.env['NIGHTLY'] === 'true'
    ? [
        [1_000_000, 500],
        [10_000, 55_000],
        [240, 200_000],
      ]
    : [
        [1_000_000, 80],
        [10_000, 8_000],
        [240, NAMES],
      ];

const openServer = (): Promise<Opened> =>
  openClients(QUORATE_ETCD, 'plain', { 'quota-backend-bytes': String(QUOTA_BYTES) });

function liveMib(): number {
  // The second collection waits for the first to free its buffers.
  collect();
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return Math.round((heapUsed + arrayBuffers) / MIB);
}

test('publishing to 10,000 channels under a small quota does not disrupt locks or leave keys behind', {
  timeout: 600_000,
}, async (t) => {
  const opened = await openServer();
  t.after(() => opened.close());
  const { store, other, root } = opened;
  const problems: unknown[] = [];
  let [sent, received, locks] = [0, 0, 0];
  await other.channel('inbox/').subscribe((_, name) => assert.equal(name, `inbox/${received++ % NAMES}`), {
    prefix: true,
    onGap: () => problems.push('gap'),
    onError: (error) => problems.push(error),
  });

  const flooded = new AbortController();
  const locking = (async () => {
    for (; !flooded.signal.aborted; await sleep(10)) await root.lock('lock', () => locks++);
  })().catch((error: unknown) => problems.push(error));
  try {
    for (const [bytes, count] of FLOOD) {
      const [message, length] = [new Uint8Array(bytes), Math.min(1_000, 10_000_000 / bytes)];
      for (let n = 0; n < count; n += length) {
        await Promise.all(Array.from({ length }, () => store.channel(`inbox/${sent++ % NAMES}`).publish(message)));
      }
    }
  } finally {
    flooded.abort();
    await locking;
  }

  await waitUntil(() => received === sent || problems.length > 0, 'all messages arrive');
  t.diagnostic(`${sent} messages, ${locks} locks`);
  assert.deepEqual(problems.slice(0, 3), []);
  assert.equal((await root.kv.range({ prefix: 'inbox/' })).count, 0);
});

// An embedded member's history and log are in the same process as its subscriber.
for (const [name, open, mibMax] of [
  ['a client', openServer, 32],
  ['embedded', () => openMember('plain', { quotaBytes: QUOTA_BYTES }), 128],
] as const) {
  test(`a stalled subscriber drops messages and reports the gap instead of buffering without limit (${name})`, async (t) => {
    const opened = await open();
    t.after(() => opened.close());
    const [news, gate, heard] = [opened.store.channel('news'), new EventEmitter(), [] as unknown[]];
    const stall = once(gate, 'open');
    await opened.other.channel('news').subscribe((bytes) => stall.then(() => heard.push(bytes[0])), {
      onGap: () => heard.push('gap'),
    });

    const before = liveMib();
    for (let n = 0; n < 200; n++) await news.publish(Buffer.alloc(MIB, n));
    const growth = liveMib() - before;
    gate.emit('open');
    t.diagnostic(`${growth} MiB`);
    assert.ok(growth < mibMax, `the process has grown by ${growth} MiB`);

    await waitUntil(() => heard.includes('gap'), 'the gap is reported');
    await news.publish(Buffer.of(255));
    await waitUntil(() => heard.includes(255), 'the next message arrives');
    assert.deepEqual(heard, [...heard.slice(0, -2).keys(), 'gap', 255]);
  });
}

/** Tests the relay between members. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { HOST, TcpRelay } from '../../src/playground/relay.js';

const atOnce = () => ({ due: undefined });

test('the relay delivers all buffered data to a paused member after the sender closes', async (t) => {
  const member = createServer();
  await once(member.listen(0, HOST), 'listening');
  const relay = await TcpRelay.open(
    () => (member.address() as AddressInfo).port,
    () => ({ toMember: atOnce, fromMember: atOnce }),
  );
  t.after(() => [relay.close(), member.close()]);
  // One of the sizes is a little more than the kernel's buffers take, so that the relay holds the rest when the sender
  // closes.
  for (let bytes = 2 ** 19; bytes <= 2 ** 23; bytes += 2 ** 19) {
    connect(Number(relay.address.split(':')[1]), HOST).end(Buffer.alloc(bytes));
    const [socket] = (await once(member, 'connection')) as [Socket];
    // The member's pause is the fault under test. Its length can hide a loss, but cannot fail the test.
    await sleep(50);
    assert.equal((await buffer(socket)).length, bytes);
  }
});

/**
 * Tests a link to a peer whose socket is full. The socket's buffer must stay bounded, and once there is room again, the
 * queued frames must go out without another call to send().
 */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { TlsCredentials } from '@quorate/io/tls';
import { TestCa, waitUntil } from '@quorate/testkit';
import { FRAME_HEADER_BYTES } from '../../src/tcp/framing.js';
import { TCP_LIMITS, type TcpLimits } from '../../src/tcp/limits.js';
import { plainTransport, type Transport } from '../../src/tcp/sockets.js';
import { TlsTransport } from '../../src/tcp/tls-sockets.js';
import { QUICK, stalledMember, TestMember } from './support.js';

const FRAME_BYTES = 2000;
/** Number of frames that together exceed the kernel's buffers. */
const BACKLOG_FRAMES = 8000;

async function tlsTransport(t: TestContext): Promise<Transport> {
  const { certFile, keyFile } = new TestCa(t).issue('member', 'server');
  const credentials = await TlsCredentials.load({ certFile, keyFile, verifyServers: false });
  t.after(() => credentials.close());
  return new TlsTransport(credentials, { refused: () => {}, failed: () => {} });
}

async function start(
  t: TestContext,
  id: number,
  transport: Transport,
  limits: Partial<TcpLimits>,
): Promise<TestMember> {
  const member = await TestMember.start(id, { transport, limits });
  t.after(() => member.network.close());
  return member;
}

function opened({ log }: TestMember): Promise<boolean> {
  return waitUntil(() => log.events.filter(({ name }) => name === 'network.connected').length >= 2);
}

/** Sends numbered frames to member 2 without yielding to the event loop, and returns their texts. */
function sendFrames(member: TestMember, count: number): readonly string[] {
  const texts = Array.from({ length: count }, (_, number) => `${number}`.padEnd(FRAME_BYTES));
  for (const text of texts) member.send(2, 'append', text);
  return texts;
}

for (const [name, transportOf] of [
  ['TCP', () => Promise.resolve(plainTransport)],
  ['TLS', tlsTransport],
] as const) {
  // Also test a write limit of 1 byte, far below the socket's high-water mark. A socket emits `drain` only after
  // reaching that mark. A sender that stopped at the lower limit and waited for `drain` would wait forever.
  for (const handoverBytes of [1, TCP_LIMITS.handoverBytes]) {
    test(`[N1] queued frames arrive intact over ${name} with a ${handoverBytes}-byte socket write limit`, async (t) => {
      const transport = await transportOf(t);
      const dial = t.mock.method(transport, 'dial');
      const one = await start(t, 1, transport, { handoverBytes });
      const two = await start(t, 2, transport, {});
      one.network.setPeers([two]);
      await opened(one);
      const texts = sendFrames(one, BACKLOG_FRAMES);
      one.network.flush();
      assert.ok((one.network.stats().peers[0]?.queuedBytes ?? 0) > 0, 'frames wait in the queue');
      for (const { result } of dial.mock.calls) {
        const { writableLength, writableHighWaterMark } = result as Socket;
        const bytesMax = Math.max(handoverBytes, writableHighWaterMark) + FRAME_HEADER_BYTES + FRAME_BYTES;
        assert.ok(writableLength <= bytesMax, `a socket holds ${writableLength} bytes`);
      }
      await waitUntil(() => two.log.received.length === texts.length, 'all frames have arrived');
      assert.ok(two.texts('append').every((text, at) => text === texts[at]));
      assert.deepEqual(one.log.unreachable, []);
    });
  }

  test(`close() flushes a nearly full write buffer over ${name}`, async (t) => {
    const transport = await transportOf(t);
    const one = await start(t, 1, transport, { closeGraceMs: 30_000 });
    const two = await start(t, 2, await transportOf(t), {});
    one.network.setPeers([two]);
    await opened(one);
    const texts = sendFrames(one, Math.floor(TCP_LIMITS.handoverBytes / (FRAME_HEADER_BYTES + FRAME_BYTES)));
    await one.network.close();
    await waitUntil(() => two.log.received.length === texts.length, 'all frames have arrived');
  });
}

test("an unresponsive peer is detected even when the socket's send buffer is full", async (t) => {
  const stalled = await stalledMember(2);
  t.after(() => {
    for (const socket of stalled.sockets) socket.destroy();
    stalled.server.close();
  });
  const one = await start(t, 1, plainTransport, QUICK);
  one.network.setPeers([{ id: 2, address: stalled.address }]);
  sendFrames(one, BACKLOG_FRAMES);
  const lost = await waitUntil(() =>
    one.log.events.find(({ name, channel }) => name === 'network.disconnected' && channel === 'append'),
  );
  assert.match(String(lost['reason']), /^silent for/);
});

/** Tests the bound on responses that cannot wait for room, and that a slow reader is not taken for a stalled one. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { runEtcd, until } from '@quorate/testkit/servers/server';
import { STALLED_MS } from '../../src/budget/pool.js';
import { type ResponseReader, UnreadResponses } from '../../src/budget/unread.js';

const KIB = 1024;

function respond(unread: UnreadResponses, name: string, bytes: number): void {
  const reader: ResponseReader = { nextResponseKind: () => 'any', drop: () => unread.forget(name, reader) };
  unread.set(name, reader, bytes);
}

for (const [kibibytes, callers] of [
  [4, 1],
  [50, 1],
  [100, 1],
  [50, 10],
  [100, 10],
] as const) {
  test(`memory stays bounded when ${callers} clients leave ${kibibytes} KiB responses unread`, async () => {
    const unread = new UnreadResponses(1024 * KIB);
    for (let count = 0; count < 2000; count += 1) respond(unread, `user ${count % callers}`, kibibytes * KIB);
    await nextTurn();
    assert.ok(unread.used >= 2 * unread.limit && unread.used <= 3 * unread.limit, `${unread.used} bytes`);
  });
}

test('[G5] one large unread response does not cause other responses to be dropped', async () => {
  const unread = new UnreadResponses(1024 * KIB);
  respond(unread, 'lister', 8192 * KIB);
  for (let count = 0; count < 20; count += 1) respond(unread, 'lister', 50 * KIB);
  for (let count = 0; count < 4000; count += 1) respond(unread, 'lister', KIB);
  respond(unread, 'other', 500 * KIB);
  await nextTurn();
  assert.equal(unread.evictions, 0);
});

for (const [parser, field] of [
  ['the fast parser', ''],
  ['node:http', 'Connection: close\r\n'],
]) {
  test(`a client that steadily reads a large /key value is not dropped (${parser})`, async (t) => {
    const server = await runEtcd(t, { budget: { unreadBytesMax: 100 * KIB } });
    const { unread } = server.budget;
    const sweep = unread.dropStalled.bind(unread);
    t.mock.method(unread, 'dropStalled', () => {});
    const value = '\u0001'.repeat(1400 * KIB);
    await server.member.kv.put('long', value);
    const [host, port] = server.address.split(':');
    const socket = connect(Number(port), host);
    t.after(() => socket.destroy());
    socket.write(`GET /key/long HTTP/1.1\r\nHost: x\r\n${field}\r\n`);
    await until(() => unread.used > 0);
    const begunMs = performance.now();
    const set = unread.set.bind(unread);
    // Every report is followed by a sweep that drops a response which has not moved since it began.
    const reports = t.mock.method(unread, 'set', (...given: Parameters<UnreadResponses['set']>) => {
      set(...given);
      sweep(begunMs + STALLED_MS);
    });
    let received = '';
    socket.setEncoding('latin1').on('data', (text: string) => (received += text));
    await until(() => received.length > 6 * value.length && unread.used === 0 && received.endsWith('}'));
    assert.ok(received.endsWith(`\r\n\r\n{ "long" : ${JSON.stringify(value)} }`));
    assert.ok(
      reports.mock.calls.some(({ arguments: [, , bytes] }) => bytes > value.length),
      'no progress was reported',
    );
    assert.equal(unread.evictions, 0);
  });
}

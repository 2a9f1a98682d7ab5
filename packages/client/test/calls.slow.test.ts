/** Tests what calls cost and leave behind: timers, listeners, writes, stacks and the life of the process. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { getEventListeners } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http2';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { FrameType } from '@quorate/grpc/wire';
import { SERVICES } from '@quorate/proto';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Link } from '@quorate/testkit/servers/link';
import { Client, connect } from '../src/index.js';
import { TestClock } from './clock.js';
import { failure } from './failure.js';
import { answeringServer, fakeServer, refuse, succeed } from './fake-server.js';
import { scene, success } from './frame-server.js';
import { startServers } from './servers.js';

const { Put } = SERVICES['etcdserverpb.KV'];

test('concurrent calls share a single timer, abort listener and socket write', async (t) => {
  const { client, opened } = await scene(t, { onRequest: (peer, id) => peer.write(success(id)) });
  await client.call(Put, {});
  const peer = await opened(1);
  let chunks = 0;
  peer.socket.on('data', () => (chunks += 1));
  const timers = [t.mock.method(globalThis, 'setTimeout'), t.mock.method(globalThis, 'setInterval')];
  const { signal } = new AbortController();
  const calls = Array.from({ length: 50 }, () => client.call(Put, {}, { signal }));
  assert.equal(getEventListeners(signal, 'abort').length, 1);
  await Promise.all(calls);
  assert.deepEqual([chunks, getEventListeners(signal, 'abort').length], [1, 0]);
  for (let call = 0; call < 50; call += 1) await client.call(Put, {});
  // The heartbeat may have stopped and started again, if the machine is slow.
  assert.ok(timers.every(({ mock }) => mock.callCount() < 3));
});

test('each call times out at its own deadline, regardless of call order', async (t) => {
  const clock = new TestClock(t);
  const { client, opened } = await scene(t, { onRequest: (peer, id) => id === 1 && peer.write(success(id)) });
  await client.call(Put, {}, { deadlineMs: 50 });
  const peer = await opened(1);
  const startMs = clock.nowMs;
  const ends = [300, 100, 200, 100].map(async (deadlineMs) => {
    await failure(client.call(Put, {}, { deadlineMs }));
    return clock.nowMs - startMs;
  });
  while (peer.received(FrameType.headers).length < 5) await new Promise(setImmediate);
  for (let step = 0; step < 30; step += 1) {
    clock.pass(10);
    await new Promise(setImmediate);
  }
  assert.deepEqual(await Promise.all(ends), [300, 100, 200, 100]);
});

test('requests that depend on an expired lease are canceled, and the connection stays open', async (t) => {
  const values: string[] = [];
  const server = await answeringServer((method, request) => {
    if (method === 'LeaseGrant') return { ID: 1n, TTL: 1 };
    values.push(String(Buffer.from((request as { readonly value: Uint8Array }).value)));
    return {};
  });
  const link = await Link.to(server.endpoint);
  link.kept = [];
  const client = new Client({ endpoints: [link.endpoint] });
  t.after(() => Promise.all([client.close(), link.close(), server.stop()]));
  const { signal } = await storeOf(client).leases.grant(1, { keepAlive: false });
  const stop = new AbortController();
  const put = (value: string, options = {}): Promise<unknown> =>
    client.call(Put, { value: Buffer.from(value) }, options);
  const others = [put('before')];
  const refused = [failure(put('leased', { signal })), failure(put('canceled', { signal: stop.signal }))];
  others.push(put('after'));
  stop.abort();
  // The lease expires while all four requests wait for the socket.
  const now = performance.now.bind(performance);
  t.mock.method(performance, 'now', () => now() + 1_000);
  await Promise.all(others);
  for (const { outcome } of await Promise.all(refused)) assert.equal(outcome, 'rejected');
  // The first put may try a request id, which this server refuses. That put is then sent again, behind the last.
  assert.deepEqual(values.toSorted(), ['after', 'before']);
  assert.equal(Buffer.concat(link.kept).toString('latin1').split('PRI * HTTP/2.0').length - 1, 1);
});

async function applicationCode(call: () => Promise<unknown>): Promise<void> {
  await call();
}

test("an error's stack names the function that made the call", async (t) => {
  const server = await fakeServer((stream, method) => {
    if (method.endsWith('Status')) succeed(stream);
    else if (!method.endsWith('Range')) refuse(stream, 7, 'etcdserver: permission denied');
  });
  const store = await connect(server.endpoint);
  const nowhere = new Client({
    endpoints: [`unix:${path.join(tmpdir(), 'quorate-no-such-socket')}`],
    callTimeoutMs: 200,
  });
  t.after(() => Promise.all([store.close(), nowhere.close(), server.stop()]));
  const calls: readonly (() => Promise<unknown>)[] = [
    () => store.kv.put('a', 'b'),
    () => store.kv.get('a', { deadlineMs: 20 }),
    () => storeOf(store.client).kv.put('a', 'b'),
    () => store.client.maintenance.snapshot().next(),
    () => storeOf(nowhere).kv.get('a'),
  ];
  for (const call of calls) assert.match((await failure(applicationCode(call))).stack ?? '', /applicationCode/);
});

test('a client connects to a Unix socket or a Windows pipe', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-socket-'));
  const socket = path.join(process.platform === 'win32' ? '\\\\?\\pipe' : '', folder, 'a b:1');
  const server = createServer().on('stream', (stream) => succeed(stream));
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  t.after(() => server.close(() => rmSync(folder, { recursive: true })));
  for (const endpoint of [`unix:${socket}`, `unix://${socket}`]) {
    const client = new Client({ endpoints: [endpoint] });
    assert.equal(await storeOf(client).kv.get('a'), undefined);
    await client.close();
  }
  for (const endpoint of ['unix:', 'unix://']) {
    assert.throws(() => new Client({ endpoints: [endpoint] }), /expected \[http:\/\/]host:port or unix:PATH/);
  }
});

test('a client keeps the process alive only while calls are in flight', async (t) => {
  const servers = await startServers('quorate');
  t.after(() => servers.stop());
  const program = `
    import { connect } from ${JSON.stringify(new URL('../src/index.js', import.meta.url).href)};
    const store = await connect({ endpoints: ${JSON.stringify(servers.endpoints)}, callTimeoutMs: 600_000 });
    const later = (work) => setTimeout(work, 100).unref();
    const { revision } = await store.kv.put('a', '1', { ttlMs: 600_000 });
    later(() => store.kv.put('a', '2'));
    for await (const { keyValue } of store.watch({ key: 'a', startRevision: revision + 1 })) {
      console.log(String(keyValue.value));
      break;
    }
    await store.lock('lock', () => new Promise(later));
    console.log('done');`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    timeout: 60_000,
  });
  assert.equal(stdout, '2\ndone\n');
});

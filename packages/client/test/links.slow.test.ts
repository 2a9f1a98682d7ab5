/** Tests the client with slow, silent or broken connections, and with a blocked event loop. */

import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import type { Http2Session } from 'node:http2';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { SERVICES } from '@quorate/proto';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Link } from '@quorate/testkit/servers/link';
import type { StoreError } from '../src/index.js';
import { Client } from '../src/index.js';
import { TestClock } from './clock.js';
import { failure } from './failure.js';
import { answeringServer, fakeServer, isProbe, refuse, succeed } from './fake-server.js';
import { withoutRequestIds } from './without-request-ids.js';

/**
 * Blocks this process for at least `durationMs`, and then up to a minute until the condition is true. Returns the
 * condition.
 */
function busy(durationMs: number, condition = (): boolean => true): boolean {
  const endMs = performance.now() + durationMs;
  while (performance.now() < endMs || (!condition() && performance.now() < endMs + 60_000));
  return condition();
}

describe('connections', () => {
  test('closing a client while it connects rejects its calls without side effects', async () => {
    const server = await answeringServer(() => ({}));
    for (let turns = 0; turns < 30; turns += 1) {
      const client = new Client({ endpoints: [server.endpoint] });
      const asked = storeOf(client)
        .kv.get('a')
        .then(
          () => undefined,
          (error: { readonly grpcName: string }) => error.grpcName,
        );
      for (let turn = 0; turn < turns % 6; turn += 1) await new Promise(setImmediate);
      await client.close();
      assert.ok([undefined, 'CANCELED'].includes(await asked));
    }
    await server.stop();
  });

  test('a canceled write is reported as "rejected" only if it never reached a server', async () => {
    const server = await answeringServer(() => ({}));
    const link = await Link.to(server.endpoint);
    link.kept = [];
    const rejected: string[] = [];
    for (let round = 0; round < 12; round += 1) {
      const client = new Client({ endpoints: [link.endpoint] });
      await storeOf(client).kv.get('a');
      const stop = new AbortController();
      const writes = Array.from({ length: 20 }, async (_, index) => {
        const end = `the end of ${round} ${index}.`;
        await storeOf(client)
          .kv.put('a', `${'x'.repeat(1_000)}${end}`, { signal: stop.signal })
          .catch((error: StoreError) => {
            if (error.outcome === 'rejected') rejected.push(end);
          });
      });
      // Cancel the writes before the turn's socket write, right after that write, or a turn later.
      for (let turn = 0; turn < round % 3; turn += 1) await new Promise(setImmediate);
      if (round % 2 === 0) stop.abort();
      else void client.close();
      await Promise.all(writes);
      await client.close();
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
    await link.close();
    await server.stop();
    const sent = Buffer.concat(link.kept).toString('latin1');
    assert.match(sent, /the end of/);
    assert.notEqual(rejected.length, 0);
    assert.deepEqual(
      rejected.filter((end) => sent.includes(end)),
      [],
    );
  });

  test('a call still succeeds if its response arrives while the event loop is blocked past the deadline', async (t) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'quorate-busy-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const answers = path.join(folder, 'answers');
    writeFileSync(answers, '');
    const server = fork(fileURLToPath(new URL('fake-server-process.js', import.meta.url)), [answers]);
    t.after(() => server.kill());
    const [endpoint] = (await once(server, 'message')) as [string];
    // The client counts these timeouts in intervals. Each interval fires once after a block, as in Node.js, and never
    // otherwise, so a slow server misses no ping.
    t.mock.timers.enable({ apis: ['setInterval'] });
    const intervalMs = 10;
    const client = new Client({
      endpoints: [endpoint],
      connectTimeoutMs: 50,
      keepAliveMs: 50,
      keepAliveTimeoutMs: 50,
    });
    withoutRequestIds(t, client);
    const first = storeOf(client).kv.get('a');
    busy(200);
    t.mock.timers.tick(intervalMs);
    assert.equal(await first, undefined);
    // Block this process past the call's deadline. The call must still succeed, because its response arrived on the
    // socket in the meantime. The clock stands until the request is written, because a request that is already late is
    // never sent.
    const nowMs = performance.now();
    const standing = t.mock.method(performance, 'now', () => nowMs);
    const second = storeOf(client).kv.put('a', 'b', { deadlineMs: 100 });
    await new Promise(setImmediate);
    standing.mock.restore();
    assert.ok(
      busy(200, () => statSync(answers).size > 0),
      'the server has responded',
    );
    t.mock.timers.tick(intervalMs);
    await second;
    await client.close();
    server.kill();
    await once(server, 'exit');
  });

  test('a ping delayed by a large transfer does not close the connection', async () => {
    const value = Buffer.alloc(400_000, 7);
    const server = await answeringServer((method) =>
      method === 'Range' ? { kvs: [{ key: Buffer.of(1), value }] } : {},
    );
    const link = await Link.to(server.endpoint);
    link.bytesPerSecond = 500_000;
    const client = new Client({ endpoints: [link.endpoint], keepAliveMs: 60, keepAliveTimeoutMs: 120 });
    assert.deepEqual((await storeOf(client).kv.get('a'))?.value, value);
    await storeOf(client).kv.put('a', value);
    await Promise.all([client.close(), link.close(), server.stop()]);
  });

  test('a connection opened after GOAWAY also sends keep-alive pings', async (t) => {
    const sessions = new Set<Http2Session | undefined>();
    // This server never answers.
    const server = await fakeServer((stream, path) => isProbe(path) || sessions.add(stream.session));
    const link = await Link.to(server.endpoint);
    const client = new Client({ endpoints: [link.endpoint], keepAliveMs: 50, keepAliveTimeoutMs: 100 });
    withoutRequestIds(t, client);
    const first = failure(storeOf(client).kv.put('a', '1'));
    await waitUntil(() => sessions.size === 1, 'the first call is there');
    for (const session of sessions) session?.goaway();
    await waitUntil(async () => {
      const early = await Promise.race([failure(storeOf(client).kv.put('a', '2', { deadlineMs: 20 })), first]);
      return early.grpcName === 'DEADLINE_EXCEEDED' && sessions.size === 2;
    }, 'a second connection is in use');
    const second = failure(storeOf(client).kv.put('a', '2'));
    link.isSilent = true;
    for (const lost of await Promise.all([first, second])) {
      assert.deepEqual([lost.grpcName, lost.outcome], ['UNAVAILABLE', 'unknown']);
    }
    await Promise.all([client.close(), link.close(), server.stop()]);
  });

  test('after a call gets no response, the next call uses another endpoint', async (t) => {
    const clock = new TestClock(t);
    // The deadline passes when the request has arrived.
    const silent = await fakeServer(() => clock.pass(100));
    const server = await answeringServer(() => ({}));
    const client = new Client({ endpoints: [silent.endpoint, server.endpoint] });
    assert.equal((await failure(storeOf(client).kv.put('a', 'b', { deadlineMs: 100 }))).grpcName, 'DEADLINE_EXCEEDED');
    await storeOf(client).kv.put('a', 'b', { deadlineMs: 5_000 });
    await Promise.all([client.close(), silent.stop(), server.stop()]);
  });

  test('the client switches to another member when a learner rejects its request', async () => {
    const learner = await fakeServer((stream) => refuse(stream, 9, 'etcdserver: rpc not supported for learner'));
    const server = await answeringServer(() => ({}));
    const client = new Client({ endpoints: [learner.endpoint, server.endpoint] });
    await storeOf(client).kv.put('a', 'b');
    const asked = await failure(
      client.call(SERVICES['etcdserverpb.KV'].Range, { key: Buffer.from('a') }, { endpoint: learner.endpoint }),
    );
    assert.equal(asked.etcdName, 'NotSupportedForLearner');
    await Promise.all([client.close(), learner.stop(), server.stop()]);
  });

  test('watches and lease renewals switch from a learner to another member', async (t) => {
    const learner = await fakeServer((stream) => refuse(stream, 9, 'etcdserver: rpc not supported for learner'));
    const server = await answeringServer((method) => (method === 'Watch' ? { created: true } : { ID: 1n, TTL: 5 }));
    const clients = [[learner, server], [learner, server], [learner]].map(
      (servers) => new Client({ endpoints: servers.map(({ endpoint }) => endpoint) }),
    );
    t.after(() => Promise.all([...clients.map((client) => client.close()), learner.stop(), server.stop()]));
    const [watching, renewing, alone] = clients as [Client, Client, Client];
    assert.deepEqual((await storeOf(watching).watch({ key: 'a' }).batches().next()).value?.events, []);
    assert.equal(await storeOf(renewing).leases.keepAliveOnce(1n), 5);
    assert.equal((await failure(storeOf(alone).kv.get('a'))).kind, 'invalid');
    assert.equal((await failure(storeOf(alone).watch({ key: 'a' }).batches().next())).kind, 'invalid');
  });

  test('a read fails with "unavailable" while the client\'s only endpoint is a learner', async (t) => {
    let isLearner = false;
    const server = await fakeServer((stream) => {
      if (isLearner) return refuse(stream, 9, 'etcdserver: rpc not supported for learner');
      succeed(stream);
    });
    const client = new Client({ endpoints: [server.endpoint] });
    t.after(() => Promise.all([client.close(), server.stop()]));
    const kindAfter = async (serializable: boolean): Promise<string> => {
      isLearner = false;
      await storeOf(client).kv.get('a', serializable ? { consistency: 'serializable' } : {});
      isLearner = true;
      return (await failure(storeOf(client).kv.get('a'))).kind;
    };
    // A learner serves the first of these reads too.
    assert.deepEqual([await kindAfter(true), await kindAfter(false)], ['invalid', 'unavailable']);
  });

  test('a reference to a returned value does not keep the whole response in memory', async () => {
    const kvs = [
      { key: Buffer.from('small'), value: Buffer.from('four') },
      { key: Buffer.from('large'), value: Buffer.alloc(1_000_000) },
    ];
    const server = await answeringServer(() => ({ kvs }));
    const client = new Client({ endpoints: [server.endpoint] });
    const { keyValues } = await storeOf(client).kv.range();
    for (const { key, value } of keyValues) {
      for (const bytes of [key, value]) assert.ok(bytes.buffer.byteLength < 2 * bytes.length + 10_000);
    }
    await Promise.all([client.close(), server.stop()]);
  });
});

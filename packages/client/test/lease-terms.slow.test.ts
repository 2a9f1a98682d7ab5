/**
 * A client never considers a lease valid for longer than the server does. The lease's signal aborts as soon as the
 * lease ends.
 */

import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, mock, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { SERVICES } from '@quorate/proto';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Client, type Lease, StoreError } from '../src/index.js';
import { TestClock } from './clock.js';
import { failure } from './failure.js';
import { answeringServer, type FakeServer } from './fake-server.js';

const TTL_MS = 1_000;
/** Size of the steps in which a test lets time pass. */
const TICK_MS = 100;

describe('lease expiry', () => {
  let server: FakeServer;
  let client: Client;
  let ttlSeconds = 1;
  let renewalMs = 0;
  let lastId = 0n;
  let puts: string[] = [];
  let renewals: bigint[] = [];
  let revocations = 0;

  beforeEach(async () => {
    [ttlSeconds, renewalMs, puts, renewals, revocations] = [1, 0, [], [], 0];
    server = await answeringServer(async (method, request) => {
      const { ID: id, value = [] } = request as { readonly ID?: bigint; readonly value?: Uint8Array };
      if (method === 'LeaseGrant') return { ID: (lastId += 1n), TTL: ttlSeconds };
      if (method === 'LeaseKeepAlive') {
        renewals.push(id ?? 0n);
        if (renewalMs > 0) await new Promise((resolve) => setTimeout(resolve, renewalMs));
        return { ID: id, TTL: ttlSeconds };
      }
      if (method === 'LeaseRevoke') {
        revocations += 1;
        return undefined;
      }
      if (method === 'Put') puts.push(Buffer.from(value).toString());
      return {};
    });
    client = new Client({ endpoints: [server.endpoint] });
  });
  afterEach(async () => {
    await client.close();
    await server.stop();
  });

  /**
   * Advances the clock in steps. After each step, every client reads a key. The round trip lets pending lease renewals
   * complete.
   */
  async function live(clock: TestClock, ms: number, clients: readonly Client[] = [client]): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= TICK_MS) {
      clock.pass(TICK_MS);
      await Promise.all(clients.map((one) => storeOf(one).kv.get('a')));
    }
  }

  /** Advances the clock through the client's backoff until it has reconnected. */
  async function reconnected(clock: TestClock): Promise<void> {
    let isAnswered = false;
    void storeOf(client)
      .kv.get('a')
      .then(() => (isAnswered = true));
    await waitUntil(() => {
      clock.pass(10);
      return isAnswered;
    }, 'a read is answered');
  }

  test('a pending write is canceled if its lease expires while the event loop is blocked', async (t) => {
    const clock = new TestClock(t);
    for (let turns = 0; turns < 40; turns += 8) {
      const { signal } = await storeOf(client).leases.grant(1);
      const late = failure(storeOf(client).kv.put('a', 'late', { signal }));
      // Let the put advance by a different number of microtasks in each run before its lease expires. Some runs thus
      // catch the request while it is buffered but not yet written to the socket.
      for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
      clock.stall(TTL_MS);
      assert.equal(signal.aborted, true);
      assert.throws(() => signal.throwIfAborted(), { name: 'StoreError', grpcName: 'NOT_FOUND' });
      const { grpcName, outcome, cause } = await late;
      assert.deepEqual([grpcName, outcome, cause], ['CANCELED', 'rejected', signal.reason]);
      await reconnected(clock);
    }
    // A request that does not depend on the lease still succeeds.
    await storeOf(client).kv.put('a', 'free');
    assert.deepEqual(puts, ['free']);
  });

  test("a process that was suspended for longer than its lease's TTL writes nothing when it resumes", async () => {
    const holder = fork(fileURLToPath(new URL('lease-holder.js', import.meta.url)), [server.endpoint]);
    assert.deepEqual(await once(holder, 'message'), ['holding', undefined]);
    const isStopped = (): boolean => readFileSync(`/proc/${holder.pid}/stat`, 'latin1').includes(') T ');
    if (process.platform === 'linux') await waitUntil(isStopped, 'the holder has stopped itself');
    await delay(TTL_MS + 300);
    holder.kill('SIGCONT');
    assert.deepEqual(await once(holder, 'message'), ['rejected', undefined]);
    assert.deepEqual(new Set(puts), new Set(['early']));
    await once(holder, 'exit');
  });

  test('a lease expires on time if it is not renewed', async (t) => {
    const clock = new TestClock(t);
    const grantedMs = clock.nowMs;
    const leases = {
      unkept: await storeOf(client).leases.grant(1, { keepAlive: false }),
      stopped: await storeOf(client).leases.grant(1),
      renewed: await storeOf(client).leases.grant(1, { keepAlive: false }),
      kept: await storeOf(client).leases.grant(1),
    };
    const ends: Record<string, number> = {};
    for (const [name, { signal }] of Object.entries(leases)) {
      signal.addEventListener('abort', () => (ends[name] = clock.nowMs - grantedMs));
    }
    leases.stopped.stopKeepAlive();
    await live(clock, TTL_MS / 2);
    assert.equal(await storeOf(client).leases.keepAliveOnce(leases.renewed.id), 1);
    await live(clock, 2 * TTL_MS);
    // The client leaves 1 % of the time as a margin for the drift of clocks.
    assert.deepEqual(ends, { unkept: 990, stopped: 990, renewed: TTL_MS / 2 + 990 });
    assert.ok(leases.renewed.signal.reason instanceof StoreError);
  });

  test("a lease's AbortSignal fires on expiry if revoking the lease failed", async (t) => {
    const clock = new TestClock(t);
    const lease = await storeOf(client).leases.grant(1);
    const revoked = failure(lease.revoke({ deadlineMs: 100 }));
    await waitUntil(() => revocations === 1, 'the server has the request');
    clock.pass(100);
    assert.equal((await revoked).outcome, 'unknown');
    assert.equal(lease.signal.aborted, false);
    clock.pass(TTL_MS);
    assert.equal(lease.signal.aborted, true);
  });

  test('stopping the renewal of one lease does not affect a lease granted at the same time', async (t) => {
    const clock = new TestClock(t);
    const codec = SERVICES['etcdserverpb.Lease'].LeaseGrant.response;
    const decode = codec.decode.bind(codec);
    let onGranted: (() => void) | undefined;
    const patched = mock.method(codec, 'decode', (bytes: Uint8Array) => {
      onGranted?.();
      return decode(bytes);
    });
    const clients = Array.from({ length: 16 }, () => new Client({ endpoints: [server.endpoint] }));
    const firsts = await Promise.all(clients.map((one) => storeOf(one).leases.grant(1)));
    // Wait until every client has renewed once, so that its keep-alive stream is open.
    while (!firsts.every(({ id }) => renewals.includes(id))) await live(clock, TICK_MS, clients);
    const seconds: Lease[] = [];
    for (const [turns, one] of clients.entries()) {
      // Test a race between two leases of one client: the client stops renewing one lease while it is being granted
      // another. To cover different orders, each client stops a different number of microtasks (`turns`) after the
      // grant's response.
      onGranted = () => {
        void (async () => {
          for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
          firsts[turns]?.stopKeepAlive();
        })();
      };
      seconds.push(await storeOf(one).leases.grant(1));
    }
    patched.mock.restore();
    await live(clock, 2 * TTL_MS, clients);
    const forgotten = seconds.filter(({ id, signal }) => signal.aborted || !renewals.includes(id));
    assert.deepEqual(forgotten, []);
    await Promise.all(clients.map((one) => one.close()));
  });

  test('the client waits for a slow renewal for as long as the lease is valid', async (t) => {
    const clock = new TestClock(t);
    [ttlSeconds, renewalMs] = [6, 1_700];
    const lease = await storeOf(client).leases.grant(6);
    await live(clock, 7_500);
    assert.equal(lease.signal.aborted, false);
    // Each of the three renewals is late, so it also takes the spare connection.
    assert.equal(renewals.length, 6);
  });
});

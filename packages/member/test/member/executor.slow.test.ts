/** Tests a member's callback interface, both with a real disk and with an in-memory store. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import type { WatchEvent } from '@quorate/state-machine';
import { encodeCommand, putOf, TXN_OPERATIONS_MAX } from '@quorate/state-machine';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit/common/waiting';
import {
  type Command,
  type Member,
  type MemberExecutor,
  open,
  openStandalone,
  type StoreResponse,
} from '../../src/index.js';

const folders: string[] = [];

async function openMember(options: Partial<Parameters<typeof open>[0]> = {}): Promise<Member> {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-executor-'));
  folders.push(dir);
  // A stall of three heartbeats gives all leases a new grace period, so with short heartbeats none would expire on a
  // busy machine.
  return await open({ dir, heartbeatMs: 100, electionMs: STEADY_ELECTION_MS, ...options });
}

after(() => {
  for (const made of folders) rmSync(made, { recursive: true, force: true });
});

function execute(executor: MemberExecutor, operation: Command['operation']): Promise<StoreResponse> {
  return new Promise((resolve, reject) => {
    executor.execute({ operation, limits: undefined }, (result) =>
      result.ok ? resolve(result.value) : reject(new Error(result.message)),
    );
  });
}

function put(executor: MemberExecutor, key: string, value: string, lease = 0n): Promise<StoreResponse> {
  return execute(executor, putOf(key, Buffer.from(value), { lease }));
}

/** Returns a transaction with `count` put operations. */
function puts(count: number): Command['operation'] {
  const success = Array.from({ length: count }, (_, index) => putOf(`key ${index}`, Buffer.alloc(0)));
  return { kind: 'txn', compares: [], success, failure: [] };
}

const fault = (name: string) => (): never => {
  throw new Error(name);
};

function closable(member: Member): Pick<Member, 'kv' | 'executor' | 'close'> {
  return { kv: member.kv, executor: member.executor, close: () => member.close() };
}

describe("a member's callback API", () => {
  it('an error thrown by a callback is passed to `onFault` and does not stop the member', async () => {
    const faults: string[] = [];
    const onFault = (error: unknown): void => void faults.push((error as Error).message);
    const member = await openMember({ onFault });
    await member.ready();
    const { executor } = member;
    const command = { operation: putOf('a', Buffer.from('1')), limits: undefined };
    executor.read('linearizable', fault('read'));
    executor.execute({ ...command, operation: { ...command.operation, returnPrevious: true } }, fault('execute'));
    executor.put(encodeCommand(nodePlatform, command), { put: fault('put'), done: fault('done') });
    assert.equal((await member.kv.put('a', '')).created, false);
    executor.onStop(fault('stop'));
    assert.equal((await member.kv.get('a'))?.version, 3);
    await member.close();
    await waitUntil(() => faults.length === 4);
    assert.deepEqual(faults.toSorted(), ['execute', 'put', 'read', 'stop']);
  });

  it('a put completes even if a watcher throws', async () => {
    const faults: unknown[] = [];
    const onFault = (error: unknown): void => void faults.push(error);
    for (const { kv, executor, close } of [await openMember({ onFault }), openStandalone({ onFault })].map(closable)) {
      const options = { rangeEnd: undefined, startRevision: 0, previous: false, noPut: false, noDelete: false };
      const sink = { compacted: () => assert.fail() };
      for (const mine of [{ events: fault('mine') }, { events: () => true, isFull: fault('mine') }]) {
        executor.watch({ ...options, key: 'a' }, { ...sink, ...mine });
        await kv.put('a', '1');
        assert.equal((await kv.put('a', '2')).created, false);
        await waitUntil(() => faults.length > 0);
        assert.deepEqual(faults.splice(0), [new Error('mine')]);
      }
      await close();
    }
  });

  it('a transaction is rejected only if it exceeds the maximum number of operations', async () => {
    const member = await openMember();
    await member.ready();
    assert.deepEqual(await execute(member.executor, puts(TXN_OPERATIONS_MAX + 1)), {
      kind: 'error',
      code: 'too-many-operations',
    });
    const response = await execute(member.executor, puts(TXN_OPERATIONS_MAX));
    assert.equal(response.kind === 'txn' && response.responses.length, TXN_OPERATIONS_MAX);
    await member.close();
  });

  it('closing the member calls the onStop() listeners and clears the reported leader', async () => {
    const member = await openMember();
    const { executor } = member;
    await member.ready();
    assert.ok(executor.hasLeader());
    const leaders: number[] = [];
    const forget = executor.onLeaderChange((leader) => leaders.push(leader));
    let ended = 0;
    executor.onStop(() => ended++);
    forget();
    await member.close();
    assert.deepEqual([leaders, ended, executor.hasLeader()], [[], 1, false]);
    executor.read('serializable', (result) => assert.equal(result.ok ? 'served' : result.code, 'stopped'));
  });

  it('a pre-encoded put is applied and returns its revision', async () => {
    const member = await openMember();
    await member.ready();
    for (const { executor } of [member, openStandalone()]) {
      const command = encodeCommand(nodePlatform, { operation: putOf('key', Buffer.from('value')), limits: undefined });
      const told = await new Promise((resolve) => {
        executor.put(command, {
          put: resolve,
          done: (result) => resolve(result.ok && result.value.kind === 'put' ? result.value.revision : result),
        });
      });
      assert.equal(told, 2);
      assert.equal(Buffer.from(executor.store().get('key')?.value ?? []).toString(), 'value');
    }
    await member.close();
  });

  it('a large deletion does not stall the watchers of unrelated keys', async () => {
    const member = await openMember();
    await member.ready();
    for (const { executor } of [member, openStandalone()]) {
      for (let from = 0; from < 1_500; from += 100) {
        const success = Array.from({ length: 100 }, (_, index) => putOf(`k${1_000 + from + index}`, Buffer.alloc(0)));
        await execute(executor, { kind: 'txn', compares: [], success, failure: [] });
      }
      const seen: string[] = [];
      const events = (more: readonly WatchEvent[]): boolean =>
        seen.push(...more.map(({ keyValue }) => keyValue.key)) > 0;
      const options = { startRevision: 0, previous: false, noPut: false, noDelete: false };
      for (const key of ['k1700', 'other']) {
        executor.watch({ ...options, key, rangeEnd: undefined }, { events, compacted: () => assert.fail('compacted') });
      }
      for (const key of ['k1', 'k']) {
        await execute(executor, { kind: 'delete', key, rangeEnd: 'k2', returnPrevious: false });
      }
      await execute(executor, { kind: 'delete', key: 'k', rangeEnd: 'l', returnPrevious: false });
      await put(executor, 'other', 'x');
      await waitUntil(() => seen.includes('other'), 'the last event arrives');
      assert.deepEqual(seen, ['k1700', 'other']);
    }
    await member.close();
  });

  it('the store can be hashed at the current revision or a past revision', async () => {
    const member = await openMember();
    for (const { executor } of [member, openStandalone()]) {
      for (let n = 0; n < 20; n++) await put(executor, `key${n}`, 'v'.repeat(50_000));
      const hashed = (revision: number): Promise<unknown> =>
        new Promise((resolve) => executor.hash(revision, (result) => resolve(result.ok ? result.value : result.code)));
      assert.deepEqual(await hashed(0), executor.store().hash());
      assert.deepEqual(await hashed(5), executor.store().hash(5));
      assert.deepEqual(await hashed(1_000), { kind: 'error', code: 'future-revision' });
    }
    const { executor } = member;
    const cut = new Promise((resolve) => executor.hash(0, (result) => resolve(result.ok ? 'served' : result.code)));
    await member.close();
    assert.ok(['served', 'stopped'].includes(String(await cut)));
  });

  it('onLeaderChange() reports the new leader after a leadership transfer', async () => {
    const both = { electionMs: STEADY_ELECTION_MS, peer: { listen: '127.0.0.1:0' } };
    const first = await openMember({ ...both, name: 'a' });
    const second = await openMember({ ...both, name: 'b', join: (request) => first.cluster.join(request) });
    await waitUntil(() => second.cluster.status().role === 'follower');
    const leaders: number[] = [];
    first.executor.onLeaderChange((leader) => leaders.push(leader));
    await first.cluster.transferLeadership(second.executor.header.memberId);
    await waitUntil(() => leaders.at(-1) === second.executor.header.memberId);
    await Promise.all([first.close({ timeoutMs: 500 }), second.close({ timeoutMs: 500 })]);
  });

  it('writes that exceed the quota are rejected', async () => {
    const member = await openMember({ quotaBytes: 50_000 });
    const { executor, kv } = member;
    const value = Buffer.alloc(1_000);
    await assert.rejects(
      async () => {
        for (let n = 0; n < 100; n++) await kv.put(`key${n}`, value);
      },
      { code: 'no-space', outcome: 'rejected' },
    );
    assert.deepEqual(await put(executor, 'a', 'b'.repeat(1_000)), { kind: 'error', code: 'no-space' });
    await waitUntil(() => member.cluster.status().alarms.length === 1);
    assert.equal(executor.quota().bytesMax, 50_000);
    assert.ok(executor.quota().bytesUsed <= 50_000);
    await kv.delete('key0');
    for (let n = 1; n < 20; n++) await kv.delete(`key${n}`);
    await kv.compact((await kv.range({ limit: 1 })).revision);
    await waitUntil(() => member.cluster.status().alarms.length === 0);
    await kv.put('a', 'b');
    await member.close();
  });

  it('the configured amount of history is retained', async () => {
    const member = await openMember({ historyMode: 'revision', historyRetentionRevisions: 10 });
    for (let n = 0; n < 50; n++) await member.kv.put('key', String(n));
    await waitUntil(() => member.cluster.status().compactRevision >= 39);
    assert.equal((await member.kv.get('key', { revision: 42 }))?.value.toString(), '40');
    assert.ok(member.metrics().compactions > 0);
    await member.close();
  });

  it('open() rejects an unknown `historyMode`', async () => {
    await assert.rejects(openMember({ historyMode: 'forever' as 'off' }), { code: 'invalid-argument' });
  });
});

const executors: readonly (readonly [string, () => Promise<Member>])[] = [
  ['a member', () => openMember()],
  ['a standalone store', () => Promise.resolve(openStandalone())],
];

for (const [name, make] of executors) {
  describe(`the callback API of ${name}`, () => {
    it('executes commands, serves reads and reports the current revision', async () => {
      const member = await make();
      const { executor } = member;
      await member.ready();
      assert.equal((await put(executor, 'a', 'b')).kind, 'put');
      assert.equal(executor.header.revision, 2);
      assert.deepEqual(
        [executor.header.clusterId, executor.header.memberId],
        [member.cluster.status().clusterId, member.cluster.status().id],
      );
      for (const consistency of ['linearizable', 'serializable'] as const) {
        await new Promise<void>((resolve) => {
          executor.read(consistency, (result) => {
            assert.ok(result.ok);
            assert.equal(Buffer.from(executor.store().get('a')?.value ?? []).toString(), 'b');
            resolve();
          });
        });
      }
      assert.ok(executor.hasLeader());
      await member.close();
    });

    it('delivers past and new watch events in order until the watch is stopped', async () => {
      const member = await make();
      const { executor } = member;
      await put(executor, 'a', '1');
      const seen: string[] = [];
      const caughtUp: number[] = [];
      const sink = {
        events: (events: readonly WatchEvent[], revision: number): boolean => {
          for (const { type, keyValue } of events) {
            seen.push(`${type} ${keyValue.key} ${keyValue.modRevision} of ${revision}`);
          }
          return true;
        },
        compacted: () => assert.fail('nothing was compacted'),
        caughtUp: (revision: number) => caughtUp.push(revision),
      };
      const watcher = executor.watch(
        { key: 'a', rangeEnd: 'b', startRevision: 2, previous: false, noPut: false, noDelete: false },
        sink,
      );
      await waitUntil(() => watcher.isSynced);
      assert.deepEqual(caughtUp, [2]);
      await put(executor, 'ab', '2');
      await execute(executor, { kind: 'delete', key: 'a', rangeEnd: undefined, returnPrevious: false });
      await waitUntil(() => seen.length === 3);
      assert.deepEqual(seen, ['put a 2 of 2', 'put ab 3 of 3', 'delete a 4 of 4']);
      assert.deepEqual([member.metrics().watchers, member.metrics().watchEventsDelivered], [1, 3]);
      let stops = 0;
      executor.onStop(() => stops++);
      await member.close();
      assert.equal(stops, 1);
      executor.onStop(() => stops++);
      assert.equal(stops, 2);
      await assert.rejects(put(executor, 'c', ''));
    });

    it('grants leases that delete their keys when they expire', async () => {
      const member = await make();
      const { executor } = member;
      await member.ready();
      const beforeMs = executor.timeMs();
      // The puts follow the grant without waiting for it, so they precede the expiry however slow the disk is.
      const granted = execute(executor, { kind: 'lease-grant', lease: 7n, ttlSeconds: 1, timeMs: 0 });
      const written = Promise.all([put(executor, 'a', '1', 7n), put(executor, 'b', '2', 7n)]);
      await granted;
      const grantedMs = (executor.store().lease(7n)?.deadlineMs ?? 0) - 1_000;
      assert.ok(Math.floor(beforeMs) <= grantedMs && grantedMs <= executor.timeMs(), `granted at ${grantedMs}`);
      await written;
      await waitUntil(() => executor.store().lease(7n) === undefined);
      assert.equal(executor.store().get('a'), undefined);
      assert.equal(executor.store().revision, 4);
      const { leasesGranted, leasesExpired } = member.metrics();
      assert.deepEqual([leasesGranted, leasesExpired], [1, 1]);
      await member.close();
    });
  });
}

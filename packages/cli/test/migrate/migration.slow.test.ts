/**
 * Tests `quorate migrate` between in-process servers. A migration must preserve the order in which keys were created. A
 * refused migration must not delete any key.
 */

import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { Client, ClientStore, type KeyValue, op } from '@quorate/client';
import type { Member, MemberExecutor } from '@quorate/member';
import { NO_LEASE, type RangeOperation, type StateMachine } from '@quorate/state-machine';
import { storeOf } from '@quorate/testkit/common/store-of';
import { executorWith, runEtcd, until } from '@quorate/testkit/servers/server';
import { CopyBatch } from '../../src/migrate/batch.js';
import { type SourceKey, TargetDifference, type TargetKey } from '../../src/migrate/difference.js';
import { Migration, type MigrationOptions } from '../../src/migrate/migration.js';
import type { TargetReplacement } from '../../src/migrate/replacement.js';
import { MigrationTarget } from '../../src/migrate/target.js';

/**
 * Imitates a separate cluster of etcd 3.7 or later. Those versions omit lease ids when a range request asks only for
 * keys.
 */
function otherEtcd(executor: MemberExecutor): MemberExecutor {
  const store = executor.store();
  const range = (operation: RangeOperation): ReturnType<StateMachine['range']> => {
    const response = store.range(operation);
    if (response.kind === 'error' || !operation.keysOnly) return response;
    return { ...response, keyValues: response.keyValues.map((one) => ({ ...one, lease: NO_LEASE })) };
  };
  const proxy = new Proxy(store, {
    get: (of, name) => {
      if (name === 'range') return range;
      const value: unknown = Reflect.get(of, name, of);
      return typeof value === 'function' ? (value.bind(of) as unknown) : value;
    },
  });
  const header = Object.create(executor.header, { clusterId: { value: 2 } }) as typeof executor.header;
  return executorWith(executor, { store: () => proxy, header });
}

interface Pair {
  /** The member that the `target` client is connected to. */
  readonly member: Member;
  /** The member that the `source` client is connected to. */
  readonly origin: Member;
  readonly source: Client;
  readonly target: Client;
  readonly migrate: (options?: Partial<MigrationOptions>) => ReturnType<typeof Migration.run>;
}

async function pair(t: TestContext): Promise<Pair> {
  const servers = await Promise.all([runEtcd(t, { executor: otherEtcd }), runEtcd(t)]);
  const [source, target] = servers.map(({ address }) => new Client({ endpoints: [address] })) as [Client, Client];
  t.after(() => Promise.all([source.close(), target.close()]));
  const base = {
    source: storeOf(source),
    target: storeOf(target),
    replaceTarget: false,
    untilSynced: true,
    keysPerSecond: 0,
    onProgress: () => undefined,
    cutOver: new AbortController().signal,
  };
  return {
    member: servers[1].member,
    origin: servers[0].member,
    source,
    target,
    migrate: (options) => Migration.run({ ...base, ...options }),
  };
}

async function queue(client: Client, prefix: string): Promise<readonly KeyValue[]> {
  return (await storeOf(client).kv.range({ prefix, sort: { by: 'create' } })).keyValues;
}

const names = (keyValues: readonly KeyValue[]): readonly string[] => keyValues.map(({ key }) => key.toString());

const failAtVerify: MigrationOptions['onProgress'] = ({ phase }) => assert.notEqual(phase, 'verify');

const raiserOf =
  (member: Member) =>
  async (above: number): Promise<boolean> => {
    await member
      .servedKv(undefined)
      .execute({ operation: { kind: 'raise-revision', revision: above }, limits: undefined });
    return true;
  };

async function assertNotLowered({ source, target }: Pair, keys: readonly string[]): Promise<void> {
  for (const key of keys) {
    const [before, after] = [await storeOf(source).kv.get(key), await storeOf(target).kv.get(key)];
    assert.deepEqual(after?.value, before?.value);
    assert.ok((after?.modRevision ?? 0) >= (before?.modRevision ?? Infinity), `${key}: ${after?.modRevision}`);
  }
}

describe('live migration', () => {
  test('a migration never gives a key a lower revision on the target than it has on the source', async (t) => {
    const both = await pair(t);
    const { source, member, origin, migrate } = both;
    for (let n = 0; n < 20; n += 1) await storeOf(source).kv.put('copied', String(n));
    const cutOver = new AbortController();
    // Raising the source's revision stands for a million writes, which leave the first raise of the target behind.
    const write = async (): Promise<void> => {
      await raiserOf(origin)(1_000_000);
      await storeOf(source).kv.put('followed', 'x');
      cutOver.abort();
    };
    let writing: Promise<void> | undefined;
    const onProgress: MigrationOptions['onProgress'] = ({ phase }) => {
      if (phase === 'follow') writing ??= write();
    };
    await migrate({ raiseRevision: raiserOf(member), untilSynced: false, cutOver: cutOver.signal, onProgress });
    await assertNotLowered(both, ['copied', 'followed']);
  });

  test('a resumed migration rewrites keys whose revision is lower on the target than on the source', async (t) => {
    const both = await pair(t);
    for (let n = 0; n < 20; n += 1) await storeOf(both.source).kv.put('a', String(n));
    await assert.rejects(both.migrate({ onProgress: failAtVerify }), { code: 'ERR_ASSERTION' });
    await both.migrate({ raiseRevision: raiserOf(both.member) });
    await assertNotLowered(both, ['a']);
  });

  test("a migration preserves a lock even if the cut-over takes longer than the lock's TTL", async (t) => {
    const { source, target, migrate } = await pair(t);
    const lease = await storeOf(source).leases.grant(5);
    await storeOf(source).kv.put('lock/1', 'holder', { lease: lease.id });
    const onVerified = async (): Promise<void> => {
      const { id } = await storeOf(target).leases.grant(5, { keepAlive: false });
      await until(
        async () => !(await storeOf(target).leases.list()).includes(id),
        'a lease of the same TTL has expired',
      );
    };
    await migrate({ onVerified });
    assert.equal((await storeOf(target).kv.get('lock/1'))?.lease, lease.id);
  });

  test('a lease that is renewed on the source just before the cut-over is also renewed on the target', async (t) => {
    const { source, target, migrate } = await pair(t);
    const { id } = await storeOf(source).leases.grant(600, { keepAlive: false });
    const secondsAt = async (client: Client): Promise<number> =>
      (await storeOf(client).leases.timeToLive(id)).remainingSeconds;
    const onVerified = async (): Promise<void> => {
      await until(async () => (await secondsAt(target)) < 598, 'the copy of the lease has aged');
      await storeOf(source).leases.keepAliveOnce(id);
    };
    await migrate({ onVerified });
    const [here, there] = [await secondsAt(target), await secondsAt(source)];
    assert.ok(here >= there, `${here} s are left at the target, ${there} s at the source`);
  });

  test("a migration copies a lock again if the lock's lease is revoked on the target after verification", async (t) => {
    const { source, target, migrate } = await pair(t);
    const lease = await storeOf(source).leases.grant(9);
    await storeOf(source).kv.put('lock/1', 'holder', { lease: lease.id });
    let comparisons = 0;
    const onVerified = async (): Promise<void> => {
      comparisons += 1;
      if (comparisons > 1) return;
      await storeOf(target).leases.revoke(lease.id);
      await until(async () => (await storeOf(target).leases.list()).includes(lease.id), 'the lease is granted again');
    };
    await migrate({ onVerified });
    assert.equal((await storeOf(target).kv.get('lock/1'))?.lease, lease.id);
  });

  test('a migration preserves the election leader even if the source omits leases from key listings', async (t) => {
    const { source, target, migrate } = await pair(t);
    const lease = await storeOf(source).leases.grant(60);
    const candidates = ['e/3', 'e/1', 'e/2'];
    for (const key of candidates) await storeOf(source).kv.put(key, key, { lease: lease.id });
    // Update the oldest key, as an election leader does when it changes its value. The key is now the last one
    // modified, but the migration must still treat it as the first one created.
    await storeOf(source).kv.put('e/3', 'new', { lease: lease.id });
    await migrate();
    const copied = await queue(target, 'e/');
    assert.deepEqual(names(copied), candidates);
    assert.equal(new Set(copied.map(({ createRevision }) => createRevision)).size, candidates.length);
    assert.deepEqual(new Set(copied.map((one) => one.lease)), new Set([lease.id]));
  });

  test('a resumed migration detects that the order of election candidates has changed', async (t) => {
    const { source, target, migrate } = await pair(t);
    const lease = await storeOf(source).leases.grant(60);
    for (const key of ['e/1', 'e/2', 'e/3']) await storeOf(source).kv.put(key, key, { lease: lease.id });
    const stopped = migrate({
      onProgress: ({ phase }) => {
        if (phase === 'verify') throw new Error('the machine went down');
      },
    });
    await assert.rejects(stopped, /the machine went down/);
    await storeOf(source).kv.delete('e/1');
    await storeOf(source).kv.put('e/1', 'again', { lease: lease.id });
    await migrate();
    assert.deepEqual(names(await queue(target, 'e/')), ['e/2', 'e/3', 'e/1']);
  });

  test('a migration deletes nothing from the target if the source is empty', async (t) => {
    const { source, target, migrate } = await pair(t);
    for (const key of ['a', 'b', 'c']) await storeOf(target).kv.put(key, 'production');
    await assert.rejects(migrate({ replaceTarget: true }), /the source is empty, and the target has 3 keys/);
    await assert.rejects(migrate({ replaceTarget: 3 }), /the source is empty/);
    assert.deepEqual(names(await queue(target, '')), ['a', 'b', 'c']);
    assert.equal((await storeOf(source).kv.range({ countOnly: true })).count, 0);
  });

  test('a migration requires --replace-target=N to delete more keys from the target than the source contains', async (t) => {
    const { source, target, migrate } = await pair(t);
    await storeOf(source).kv.put('b', 'of a trial');
    for (const key of ['a', 'b', 'c', 'd']) await storeOf(target).kv.put(key, 'production');
    const told: TargetReplacement[] = [];
    const onReplace = (replacement: TargetReplacement): void => void told.push(replacement);
    await assert.rejects(
      migrate({ replaceTarget: true, onReplace }),
      /would delete 3 of the target's 4 keys.* --replace-target=3 to confirm/,
    );
    await assert.rejects(migrate({ replaceTarget: 2, onReplace }), /would delete 3/);
    assert.deepEqual([names(await queue(target, '')), told], [['a', 'b', 'c', 'd'], []]);
    await migrate({ replaceTarget: 3, onReplace });
    assert.deepEqual(told, [{ deleted: 3, targetKeys: 4, sourceKeys: 1 }]);
    assert.deepEqual(names(await queue(target, '')), ['b']);
  });
});

const source = (name: string, createRevision: number, lease = 1n, modRevision = createRevision): SourceKey => ({
  name,
  createRevision,
  modRevision,
  lease,
});
const difference = (
  target: readonly (readonly [name: string, createRevision: number, lease?: bigint])[],
  keys: readonly SourceKey[],
  copiedRevision: number,
): readonly (readonly string[])[] => {
  const there = new Map<string, TargetKey>();
  for (const [name, createRevision, lease = 1n] of target) there.set(name, { createRevision, modRevision: 0, lease });
  const found = new TargetDifference(there, copiedRevision, false);
  for (const key of keys) found.add(key);
  const { deleted, leased, others } = found.finish();
  return [[...deleted], leased.map(({ name }) => name), others.map(({ name }) => name)];
};

describe('source and target reconciliation', () => {
  test('reconciliation finds no differences if everything was copied', () => {
    const keys = [source('a', 5), source('b', 3), source('c', 9, 0n)];
    assert.deepEqual(
      difference(
        [
          ['a', 40],
          ['b', 30],
          ['c', 20, 0n],
        ],
        keys,
        9,
      ),
      [[], [], []],
    );
  });

  test('reconciliation recreates leased keys as needed to restore their creation order', () => {
    const keys = [source('a', 5), source('b', 3), source('c', 7), source('d', 4)];
    assert.deepEqual(
      difference(
        [
          ['b', 30],
          ['a', 50],
          ['c', 60],
        ],
        keys,
        9,
      ),
      [['a', 'c'], ['d', 'a', 'c'], []],
    );
    assert.deepEqual(
      difference(
        [
          ['b', 30],
          ['d', 30],
          ['a', 50],
          ['c', 60],
        ],
        keys,
        9,
      ),
      [['d', 'a', 'c'], ['d', 'a', 'c'], []],
    );
  });

  test('reconciliation overwrites non-leased keys that changed and deletes keys that the source no longer has', () => {
    const keys = [source('a', 5, 0n, 12), source('b', 3, 0n), source('c', 4, 0n, 10)];
    assert.deepEqual(
      difference(
        [
          ['a', 9, 0n],
          ['b', 9, 0n],
          ['x', 9, 0n],
        ],
        keys,
        9,
      ),
      [['x'], [], ['c', 'a']],
    );
  });

  test('after a migration, resuming a watch from a source revision fails with a compaction error', async (t) => {
    const { member, source, target, migrate } = await pair(t);
    for (let n = 0; n < 20; n += 1) await storeOf(source).kv.put('a', String(n));
    const { revision: known } = await storeOf(source).kv.range({ countOnly: true });
    const { targetRevision } = await migrate({ raiseRevision: raiserOf(member) });
    assert.ok(targetRevision > known);
    const store = storeOf(target);
    const gone = store.watch({ key: 'a', startRevision: known + 1 })[Symbol.asyncIterator]();
    await assert.rejects(gone.next(), { etcdName: 'Compacted' });
    const fresh = store.watch({ key: 'a', startRevision: targetRevision + 1 })[Symbol.asyncIterator]();
    const next = fresh.next();
    const { revision } = await storeOf(target).kv.put('a', 'new');
    assert.equal(revision, targetRevision + 1);
    const { value } = await next;
    assert.equal(value?.keyValue.modRevision, revision);
  });
});

test('a value too large for the target fails the migration with an error that names the key', async (t) => {
  const batch = new CopyBatch(await MigrationTarget.open(storeOf((await pair(t)).target), 2n, async () => {}));
  const key = Buffer.from('reports/yearly');
  for (const bytes of [1_800_000, 3_000_000]) {
    const change = { key, operation: op.put(key, Buffer.alloc(bytes)), bytes, revision: 2, isOrdered: false };
    const message = new RegExp(`reports/yearly and its value total ${bytes} bytes.*1572864`);
    await assert.rejects(batch.add(change), { name: 'MigrationFailure', message });
  }
});

test('a migration preserves job order within a queue group, including jobs added while it runs', async (t) => {
  const { source, target, migrate } = await pair(t);
  const ids = Array.from({ length: 360 }, (_, at) => `q/.queue/groups/g/${999 - at}`);
  // Each producer's clock is behind that of the one before.
  const add = async (first: number): Promise<void> => {
    for (const from of [first, first + 90]) {
      const puts = ids.slice(from, from + 90).map((key, at) => op.put(key, String(1_000 - from + at)));
      await storeOf(source)
        .kv.txn()
        .do(...puts.toReversed())
        .commit();
    }
  };
  await add(0);
  const cutOver = new AbortController();
  let adding: Promise<void> | undefined;
  const onProgress = (): void => void (adding ??= add(180).finally(() => cutOver.abort()));
  await migrate({ untilSynced: false, cutOver: cutOver.signal, onProgress });
  await adding;
  const places = await queue(target, 'q/');
  const line = places.toSorted(
    (one, other) => one.modRevision - other.modRevision || Number(one.value) - Number(other.value),
  );
  assert.deepEqual(names(line), ids);
});

test('a migration does not copy messages published to a channel', async (t) => {
  const { source, target, migrate } = await pair(t);
  const cutOver = new AbortController();
  await storeOf(source).kv.put('first', '');
  const migrating = migrate({ untilSynced: false, cutOver: cutOver.signal });
  await until(async () => (await storeOf(target).kv.get('first')) !== undefined);

  await new ClientStore(source).channel('news').publish('hello');
  await storeOf(source).kv.put('news/last', '');
  cutOver.abort();
  await migrating;
  for await (const { keyValue } of storeOf(target).watch({ prefix: 'news', startRevision: 1 })) {
    assert.equal(String(keyValue.key), 'news/last');
    break;
  }
});

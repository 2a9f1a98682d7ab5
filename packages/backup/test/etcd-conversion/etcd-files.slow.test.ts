/**
 * Writes and reads etcd's format without etcd. packages/cli/test/backup/etcd-move.slow.test.ts has the real programs.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { Readable } from 'node:stream';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { authBuckets } from '@quorate/etcd-files/auth-rows';
import { KIND, META, metaChecksum } from '@quorate/etcd-files/bolt-format';
import { type OutputBucket, rowOf, writeBolt } from '@quorate/etcd-files/bolt-writer';
import { encodeFields } from '@quorate/etcd-files/fields';
import { withDigestTrailer } from '@quorate/etcd-files/seal';
import { nodePlatform } from '@quorate/io/node';
import { LOCKED_HASH } from '@quorate/io/passwords';
import { inspectSnapshot } from '@quorate/member';
import { piecesOf } from '@quorate/member/internal';
import { framedState, ReplicatedState } from '@quorate/replica';
import type { StateMachine } from '@quorate/state-machine';
import { ALL, apply, del, put, range, sweepAll } from '@quorate/testkit/common/store';
import { SnapshotUnframer } from '@quorate/wal';
import { spoolEtcdBackup } from '../../src/etcd-conversion/etcd-backup.js';
import { conversionWarnings, etcdDatabaseOf } from '../../src/etcd-conversion/to-etcd.js';
import { change, IDS, plainDatabaseOf, randomOf, sampleState } from './samples.js';

async function loaded(file: Parameters<typeof piecesOf>[0]): Promise<ReplicatedState> {
  const loader = ReplicatedState.loader(nodePlatform);
  const unframer = new SnapshotUnframer(nodePlatform, 'the file', (block) => loader.push(block));
  for await (const piece of piecesOf(file)) unframer.push(piece);
  return loader.finish(unframer.finish().metadata);
}

function bytesOf(state: ReplicatedState): Buffer {
  const frozen = state.freeze();
  const bytes = Buffer.concat([...framedState(nodePlatform, IDS, frozen.metadata, frozen.chunks())]);
  frozen.release();
  return bytes;
}

/** The keys at the first, a middle and the last revision. */
function pastOf(store: StateMachine): unknown[] {
  const first = Math.max(1, store.compactRevision);
  const revisions = [first, Math.ceil((first + store.revision) / 2), store.revision];
  return revisions.map((revision) => store.range(range('\0', '\0', { revision })));
}

describe("exporting to etcd's format", () => {
  it('a store survives a round trip unchanged, even if writes continue during the export', async () => {
    for (let seed = 1; seed <= 25; seed++) {
      const state = sampleState(seed, seed === 1 ? 0 : 20 * seed);
      const { store } = state;
      if (seed % 5 === 0) {
        // A deletion of this size only marks subtrees.
        for (let key = 0; key < 1500; key++) apply(store, put(`many/${key}`, 'x'));
        apply(store, del('many/', 'many0'));
      }
      const expected = state.freeze();
      const random = randomOf(seed);
      const pieces: Uint8Array[] = [];
      for (const piece of etcdDatabaseOf(IDS, state.freeze())) {
        pieces.push(piece);
        change(store, random);
        apply(store, { kind: 'compact', revision: store.revision });
        sweepAll(store);
      }
      const before = Buffer.concat([...framedState(nodePlatform, IDS, expected.metadata, expected.chunks())]);
      assert.ok(bytesOf(await loaded(withDigestTrailer(pieces))).equals(before), `seed ${seed}`);
    }
  });

  it("keys, history, leases and users are stored in etcd's standard bbolt buckets", async () => {
    for (let seed = 1; seed <= 15; seed++) {
      const state = sampleState(seed, 30 * seed);
      const file = plainDatabaseOf(state);
      const back = await loaded(file);
      assert.deepEqual(pastOf(back.store), pastOf(state.store));
      assert.equal(back.store.compactRevision, state.store.compactRevision);
      assert.deepEqual(back.store.auth.roles, state.store.auth.roles);
      // The rows hold the order of events, the leases and the users.
      assert.ok(plainDatabaseOf(back).equals(file), `seed ${seed}`);
    }
  });

  it('the exported tree has no single-child branch nodes, because they make bbolt panic', async () => {
    const state = sampleState(1, 0);
    for (let key = 0; key < 101; key++) apply(state.store, put(`${key}`, 'x'.repeat(20_000)));
    for (const children of [[101], [100, 2, 2]]) {
      const file = plainDatabaseOf(state);
      const pages = [...Array(file.length / 4096).keys()].map((page) => [page, file.subarray(page * 4096)] as const);
      const branches = pages.filter(([page, at]) => at.readUInt32LE(0) === page && at.readUInt16LE(8) === KIND.branch);
      assert.deepEqual(
        branches.map(([, at]) => at.readUInt16LE(10)),
        children,
      );
      assert.deepEqual((await loaded(file)).store.range(ALL), state.store.range(ALL));
      apply(state.store, put('one more', 'x'.repeat(20_000)));
    }
  });

  it('a store with many leases can be exported under a small heap limit', async () => {
    const program = fileURLToPath(new URL('./many-leases.js', import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, ['--max-old-space-size=24', program]);
    assert.ok(Number(stdout) > 250_000 * 8, stdout);
  });

  it('Quorate-specific metadata is discarded if etcd has modified the exported file', async () => {
    const state = sampleState(3, 50);
    const file = Buffer.concat([...etcdDatabaseOf(IDS, state.freeze())]);
    assert.equal((await inspectSnapshot(file)).clusterId, IDS.clusterId);
    file.writeBigUInt64LE(2n, META.transaction);
    file.writeBigUInt64LE(metaChecksum(file), META.checksum);
    assert.notEqual((await inspectSnapshot(file)).clusterId, IDS.clusterId);
  });

  it('permissions and passwords that etcd does not support are omitted and reported', async () => {
    const state = sampleState(1, 0);
    const { store } = state;
    apply(store, { kind: 'auth', change: 'add-user', user: 'anna', passwordHash: 'scrypt$15$8$1$a$b' });
    const backup = { type: 'read', key: 'quorate:backup', rangeEnd: 'quorate:backup' } as const;
    apply(store, { kind: 'auth', change: 'grant-cluster-permission', role: 'app', ...backup });
    assert.deepEqual(conversionWarnings(store.freeze()).slice(0, 2), [
      'these users need a new password, because etcd supports only bcrypt hashes: anna',
      'these roles lose their backup and monitor permissions: app',
    ]);
    const { roles } = (await loaded(plainDatabaseOf(state))).store.auth;
    assert.deepEqual(roles.get('app')?.permissions, [{ type: 'read', key: 'k', rangeEnd: '\0' }]);
  });
});

function databaseOf(buckets: Record<string, Record<string, Buffer>>): Uint8Array[] {
  const all = Object.entries<Record<string, Buffer>>({ key: {}, meta: {}, ...buckets }).map(([name, values]) => {
    const rows = Object.entries(values).map(([key, value]) => rowOf(Buffer.from(key), value));
    return { name, rows: () => rows.values() };
  });
  return [...writeBolt(all.toSorted((one, other) => (one.name < other.name ? -1 : 1)))];
}

describe('importing an etcd database', () => {
  it('grants no access for a permission whose range starts at the empty key, matching etcd', async () => {
    const permissions = ['\0', 'z'].map(
      (rangeEnd) =>
        [
          2,
          encodeFields([
            [1, 2n],
            [3, rangeEnd],
          ]),
        ] as const,
    );
    const { store } = await loaded(
      withDigestTrailer(databaseOf({ authRoles: { app: encodeFields([[1, 'app'], ...permissions]) } })),
    );
    assert.deepEqual(store.auth.roles.get('app')?.permissions, []);
  });

  it('prevents a user with an empty password hash from logging in until a password is set', async () => {
    const state = await loaded(withDigestTrailer(databaseOf({ authUsers: { anna: encodeFields([[1, 'anna']]) } })));
    const { store } = await loaded(plainDatabaseOf(state));
    assert.equal(store.auth.users.get('anna')?.passwordHash, LOCKED_HASH);
    assert.doesNotMatch(conversionWarnings(store.freeze()).join(), /anna/);
    apply(store, { kind: 'auth', change: 'change-password', user: 'anna', passwordHash: 'new' });
    assert.equal(store.auth.users.get('anna')?.passwordHash, 'new');
  });

  it('warns if the file is a raw copy of a database from a multi-member cluster', async () => {
    const member = Buffer.from('{}');
    const [alone, ofTwo] = [databaseOf({ members: { a: member } }), databaseOf({ members: { a: member, b: member } })];
    for (const [pieces, expected] of [
      [Readable.from(ofTwo), /one of 2 members and may be missing acknowledged writes/],
      [Readable.from(alone), /^$/],
      [withDigestTrailer(ofTwo), /^$/],
    ] as const) {
      const backup = await spoolEtcdBackup(pieces);
      await backup.close();
      assert.match(backup.warnings().join(), expected);
    }
  });
});

function keysOnly(name: string, ...keys: Buffer[]): OutputBucket {
  return { name, rows: () => keys.map((key) => rowOf(key, Buffer.alloc(0))).values() };
}

it('importing an etcd database warns about a CORRUPT alarm and about unverifiable passwords', async () => {
  const { store } = sampleState(1, 0);
  apply(store, { kind: 'auth', change: 'add-user', user: 'anna', passwordHash: '$2a$17$hash' });
  const alarm = keysOnly(
    'alarm',
    encodeFields([
      [1, 7n],
      [2, 2n],
    ]),
  );
  const backup = await spoolEtcdBackup(
    withDigestTrailer(writeBolt([alarm, ...authBuckets(store.auth, LOCKED_HASH), keysOnly('key'), keysOnly('meta')])),
  );
  await backup.close();
  assert.match(backup.warnings().join('\n'), /^etcd's CORRUPT alarm is active: .*\n1 user needs a new password/);
});

it('importing an etcd database warns about values that exceed the request size limit', async () => {
  const state = sampleState(1, 0);
  const large = 'a'.repeat(1_600_000);
  for (const write of [put('large', large), put('shrunk', large), put('shrunk', 'a')]) apply(state.store, write);
  const backup = await spoolEtcdBackup(withDigestTrailer(etcdDatabaseOf(IDS, state.freeze())));
  await inspectSnapshot(backup.pieces());
  await backup.close();
  assert.match(backup.warnings().join(), /^1 key exceeds the request limit of 1572864 bytes.*: 'large'$/);
});

describe('a damaged etcd file', () => {
  it('either loads or fails with a descriptive error, without exhausting memory', async () => {
    const program = fileURLToPath(new URL('mutate.js', import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, ['--max-old-space-size=48', program, '400']);
    const { causes, mebibytes } = JSON.parse(stdout) as { causes: Record<string, number>; mebibytes: number };
    assert.ok(mebibytes < 256, `${mebibytes} MiB`);
    for (const cause of [
      /is truncated: it has/,
      /cycle/,
      /leaf element is out of bounds/,
      /meta page/,
      /unknown node type/,
      /Quorate metadata at the end of the file/,
    ]) {
      assert.match(Object.keys(causes).join('\n'), cause);
    }
  });
});

/**
 * Tests opening data directories written by earlier releases. Each file in `fixtures` holds one directory as a gzipped
 * JSON object. The object maps each file's path to its content in Base64.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { FileDisk, nodePlatform } from '@quorate/io/node';
import type { StateMachine } from '@quorate/state-machine';
import { waitUntil } from '@quorate/testkit';
import { VERSIONS } from '@quorate/transport/wire';
import { recoverWal } from '@quorate/wal';
import { type Member, open } from '../../src/index.js';
import { readDirectoryState } from '../../src/starting.js';

// Tests run from dist, but the fixtures are in the source directory.
const FIXTURES = new URL('../../../test/fixtures/', import.meta.url);

async function withFolder(fixture: string, run: (folder: string) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-released-'));
  try {
    const files = JSON.parse(gunzipSync(readFileSync(new URL(fixture, FIXTURES))).toString()) as Record<string, string>;
    for (const [path, bytes] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), Buffer.from(bytes, 'base64'));
    }
    await run(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/**
 * The member that wrote this fixture made 400 puts to the keys key/0 through key/99, and deleted key/7. It then
 * restarted, wrote the keys later/0 through later/19, and was killed. The fixture contains a snapshot, three log
 * segments and a stale lock file.
 */
test('[D1] a data directory left by a killed 0.1.0 member opens with all its data', () =>
  withFolder('member-0.1.0.json.gz', async (dir) => {
    let member = await open({ dir, name: 'm' });
    try {
      const valueOf = async (key: string): Promise<string | undefined> => (await member.kv.get(key))?.value.toString();
      const keys = [...Array(100).keys()].filter((n) => n !== 7);
      for (const n of keys) {
        assert.equal(await valueOf(`key/${n}`), `value ${300 + n} `.padEnd(500, '.'));
      }
      assert.equal(await valueOf('key/7'), undefined);
      for (let n = 0; n < 20; n += 1) assert.equal(await valueOf(`later/${n}`), String(n));
      await member.kv.put('new', 'x');
      await member.close();
      member = await open({ dir, name: 'm' });
      assert.equal((await member.kv.get('new'))?.modRevision, 423);
    } finally {
      await member.close();
    }
  }));

/** In this fixture's log, the hard state record (with term 9) comes after a reset record and some entries. */
test('[D1] a log written by version 0.1.0 opens even if its entries precede the hard state record', () =>
  withFolder('reset-log-0.1.0.json.gz', async (dir) => {
    const disk = new FileDisk(dir);
    const options = { segmentBytes: 1024, clusterId: 77, memberId: 5 };
    const recovery = recoverWal(disk, nodePlatform, options, { index: 50, term: 8 });
    const indexes: number[] = [];
    let step = recovery.next();
    for (; step.done !== true; step = recovery.next()) for (const { index } of step.value) indexes.push(index);
    const { hardState, entries, wal } = step.value;
    assert.deepEqual([...indexes, ...entries.map(({ index }) => index)], [51, 52, 53, 54]);
    assert.deepEqual(hardState, { term: 9, vote: 4, commit: 52 });
    await new Promise((resolve) => wal.close(resolve));
    await new Promise<void>((resolve) => disk.close(resolve));
  }));

/** Returns the id of each lease, followed by its user. */
function leasesIn(store: Pick<StateMachine, 'leases'>): string[] {
  return store
    .leases()
    .map(({ lease, user = '' }) => `${lease}${user}`)
    .toSorted();
}

function leasesOf({ executor }: Member): string[] {
  return leasesIn(executor.store());
}

/**
 * Authentication is enabled in this fixture. Its snapshot has anna's lease 1 with the key `leased`, lease 2 of the key
 * `kept` with a TTL, and lease 3 of a key with a TTL that a range deletion removed. Its log adds anna's lease 4, lease
 * 5 like lease 3, and an early expiry of leases 3 and 5, which had no effect.
 */
test('leases from version 0.3.0 stay unchanged until the cluster version is raised', { timeout: 60_000 }, () =>
  withFolder('leases-0.3.0.json.gz', async (dir) => {
    const formats = (): number[] =>
      readdirSync(dir, { recursive: true, encoding: 'utf8' })
        .filter((name) => name.endsWith('.snap'))
        .map((name) => readFileSync(join(dir, name)))
        .map((bytes) => bytes[bytes.indexOf('QSTR') + 4] as number);
    assert.deepEqual(formats(), [4]);
    // A running leader raises the version at once, so only an offline read shows the replay by the old rules.
    const { store } = readDirectoryState(dir, () => {}).state;
    assert.deepEqual([store.clusterVersion, leasesIn(store)], [3, ['1', '2', '3', '4', '5']]);

    const snapshots: string[] = [];
    const trace = { event: (name: string) => void (name === 'snapshot-end' && snapshots.push(name)) };
    let member = await open({ dir, name: 'm', snapshotLogBytesMin: 1, trace });
    try {
      while (leasesOf(member).length > 3) await sleep(10);
      const operation = { kind: 'lease-grant', lease: 6n, ttlSeconds: 1_000, timeMs: 0 } as const;
      const command = { operation, limits: undefined, author: { user: 'anna', revision: 100 } };
      await new Promise((resolve) => member.executor.execute(command, resolve));
      // The first snapshot that ends from now on may have begun before the grant.
      for (snapshots.length = 0; snapshots.length < 2; await sleep(10)) await member.kv.put('more', 'x'.repeat(5_000));
      await member.close();
      assert.equal(formats().at(-1), 8);
      member = await open({ dir, name: 'm' });
      assert.deepEqual(leasesOf(member), ['1', '2', '4', '6anna']);
      assert.deepEqual([(await member.kv.get('leased'))?.lease, (await member.kv.get('kept'))?.lease], [1n, 2n]);
    } finally {
      await member.close();
    }
  }),
);

/**
 * This fixture's snapshot has anna's lease 1 with the key `leased`, and the key `kept` with a TTL of an hour. Its log
 * adds the key `brief` with a TTL of an hour. The release recorded no date, so the time since then cannot count.
 */
test('keys written by version 0.4.0 keep their TTL after an upgrade', () =>
  withFolder('leases-0.4.0.json.gz', async (dir) => {
    let member = await open({ dir, name: 'm' });
    try {
      await waitUntil(() => member.cluster.status().clusterVersion === VERSIONS.highest, 'the version rises');
      await member.kv.put('session', 'x', { ttlMs: 200 });
      await member.close();
      await sleep(250);
      member = await open({ dir, name: 'm' });
      assert.equal(await member.kv.get('session'), undefined);
      assert.ok(leasesOf(member).includes('1anna'));
      for (const key of ['kept', 'brief']) {
        const { remainingSeconds } = await member.leases.timeToLive((await member.kv.get(key))?.lease ?? 0n);
        assert.ok(remainingSeconds > 3_500 && remainingSeconds < 3_600, `${key} has ${remainingSeconds} s`);
      }
    } finally {
      await member.close();
    }
  }));

/**
 * This fixture's snapshot has format 6, two versions of `key`, and the key `leased`. Its log adds `session` with a TTL
 * of a second, and `logged` at revision 8. The release recorded no dates of revisions.
 */
test('data from version 0.5.0 opens intact, and only changes made after the upgrade have timestamps', () =>
  withFolder('member-0.5.0.json.gz', async (dir) => {
    let member = await open({ dir, name: 'm' });
    try {
      await waitUntil(() => member.cluster.status().clusterVersion === VERSIONS.highest, 'the version rises');
      const startMs = Date.now();
      const { revision } = await member.kv.put('key', 'latest');
      await member.close();
      member = await open({ dir, name: 'm' });
      const { keyValues } = await member.kv.range({ prefix: '' });
      assert.deepEqual(
        keyValues.map(({ key, lease }) => `${key.toString()} ${lease !== 0n}`),
        ['key false', 'leased true', 'logged false'],
      );
      assert.equal((await member.kv.get('key', { revision: 2 }))?.value.toString(), 'old');
      const { dates } = member.executor.store() as StateMachine;
      assert.equal(dates.dateOf(8), undefined);
      assert.ok((dates.dateOf(revision) ?? 0) > startMs - 1000);
    } finally {
      await member.close();
    }
  }));

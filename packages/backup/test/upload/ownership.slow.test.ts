/** Tests how a new leader decides whether the bucket's last files are its cluster's own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketError } from '../../src/common/errors.js';
import { Archive } from '../../src/format/archive.js';
import { manifestName } from '../../src/format/names.js';
import { readCatalog } from '../../src/read/catalog.js';
import { rebuild } from '../../src/rebuild/rebuild.js';
import { BackedUpCluster } from './support.js';

const OTHER = 'f'.repeat(16);

async function restart(backed: BackedUpCluster, member: BackedUpCluster['leader']): Promise<void> {
  member.kill();
  member.start();
  await backed.run(3_000);
  await backed.uploaded();
}

test('a restarted leader starts a new timeline if the writes in the bucket differ from its own log', async () => {
  const backed = await BackedUpCluster.started();
  await backed.write(2, 1_000);
  await backed.uploaded();
  const { archive, leader } = backed;
  const { timeline = '' } = backed.status();
  const written = await archive.readLog(backed.logs.at(-1) ?? assert.fail());
  await restart(backed, leader);
  assert.equal(backed.status().timeline, timeline);
  const entries = written.entries.map((entry) => ({ ...entry, data: entry.data.toReversed() }));
  backed.bucket.files.delete(written.name);
  await archive.put(await archive.sealLog(timeline, written.writer, { ...written, entries }));
  await restart(backed, leader);
  assert.notEqual(backed.status().timeline, timeline);
});

test('a restarted leader takes a full backup if it cannot compare the existing backup with its own log', async (t) => {
  const backed = await BackedUpCluster.started();
  const { leader } = backed;
  const { timeline } = backed.status();
  await restart(backed, leader);
  assert.deepEqual([backed.fulls, backed.status().timeline], [2, timeline]);
  await backed.write(2, 1_000);
  await backed.uploaded();
  await restart(backed, leader);
  assert.equal(backed.fulls, 2);
  backed.bucket.files.clear();
  await backed.until(() => backed.fulls === 1, 120_000);
  await backed.run(3_000);
  const { readManifest: readDone } = Archive.prototype as {
    readManifest: (this: Archive, ...given: Parameters<Archive['readManifest']>) => ReturnType<Archive['readManifest']>;
  };
  t.mock.method(
    Archive.prototype,
    'readManifest',
    async function (this: Archive, ...given: Parameters<Archive['readManifest']>) {
      const record = await readDone.apply(this, given);
      return { ...record, timeMs: record.timeMs - 3_600_000 };
    },
  );
  await restart(backed, leader);
  assert.notEqual(backed.status().timeline, timeline);
});

for (const isReadable of [true, false]) {
  test(`a leader does not rely on a full backup from an unknown writer (${isReadable ? 'readable' : 'archived'})`, async () => {
    const backed = await BackedUpCluster.started();
    await backed.write(2, 1_000);
    await backed.uploaded();
    const { archive, bucket, leader } = backed;
    const { timeline = '' } = backed.status();
    const { intercept } = bucket;
    bucket.intercept = () => Promise.reject(new BucketError('unavailable', 'the bucket is down'));
    await backed.write(3, 1_000);
    const index = (leader.replica?.state.appliedIndex ?? 0) - 1;
    leader.kill();
    bucket.intercept = intercept;
    const { record } = (await readCatalog(archive)).timelines[0]?.fulls[0] ?? assert.fail();
    assert.ok(record);
    const part = await archive.sealPart({ timeline, writer: OTHER, index }, 0, Uint8Array.of(1));
    await archive.put(part);
    const parts = [{ contentBytes: part.contentBytes, sha256: part.sha256 }];
    await archive.put(await archive.sealManifest({ ...record, writer: OTHER, index, parts }));
    bucket.intercept = async (operation, name, perform) =>
      !isReadable && operation === 'get' && name.includes(OTHER)
        ? Promise.reject(new BucketError('denied', 'archived'))
        : perform();
    leader.start();
    await backed.run(3_000);
    await backed.uploaded();
    if (isReadable) assert.notEqual(backed.status().timeline, timeline);
    else assert.equal(backed.names(`/unproven-${index}`).length, 1);
  });
}

test('a restore warns if the leader could not confirm that the existing backup belongs to its cluster', async () => {
  const backed = await BackedUpCluster.started();
  const { archive, bucket, leader } = backed;
  const { intercept } = bucket;
  const warningsAt = async (target: Parameters<typeof rebuild>[1]): Promise<string> =>
    (await rebuild(archive, target)).warnings.join();
  bucket.intercept = async (operation, name, perform) =>
    operation === 'put' && name.includes('/full/') ? Promise.reject(new BucketError('unavailable', 'down')) : perform();
  leader.kill();
  leader.start();
  await backed.run(3_000);
  await backed.write(2, 1_000);
  await backed.run(3_000);
  const { revision = 0 } = leader.replica?.state.store ?? {};
  assert.notEqual(backed.status().state, 'ok');
  assert.match(await warningsAt({ kind: 'latest' }), /may come from the other copy/);
  leader.kill();
  bucket.intercept = intercept;
  leader.start();
  await backed.run(3_000);
  await backed.uploaded();
  assert.equal(backed.fulls, 2);
  assert.equal(await warningsAt({ kind: 'latest' }), '');
  assert.match(await warningsAt({ kind: 'revision', revision: revision - 1 }), /may come from the other copy/);
});

test('a new leader continues the backup even if the existing log files are archived and unreadable', async () => {
  const backed = await BackedUpCluster.started();
  await backed.write(2, 1_000);
  await backed.uploaded();
  const { bucket, leader } = backed;
  const archived = [...bucket.files.keys()].filter((name) => name.includes('/log/'));
  bucket.intercept = async (operation, name, perform) =>
    operation === 'get' && archived.includes(name) ? Promise.reject(new BucketError('denied', 'archived')) : perform();
  leader.kill();
  leader.start();
  await backed.run(3_000);
  await backed.write(1, 1_000);
  await backed.uploaded();
  await backed.assertRestores();
});

for (const size of [1, 3]) {
  test(`a restarted ${size}-member cluster recognizes its backup after a long period with only lease renewals`, async () => {
    const backed = await BackedUpCluster.started({
      size,
      remembers: true,
      limits: { intervalMs: 100, slowPeriodMs: 100 },
    });
    const { members } = backed.cluster;
    backed.leader.grant(7n, 600);
    await backed.write(2, 1_000);
    while (backed.logs.length < 130) {
      backed.leader.ask({ kind: 'lease-renew', lease: 7n, timeMs: 0 });
      await backed.run(100);
    }
    for (const member of members) member.kill();
    for (const member of members) member.start();
    await backed.uploaded();
    assert.deepEqual([backed.names('/unproven-'), backed.fulls], [[], 1]);
  });
}

test("a leader starts a new timeline if the bucket has a full backup that is ahead of the leader's log", async () => {
  const backed = await BackedUpCluster.started();
  const { timeline = '' } = backed.status();
  backed.bucket.files.set(manifestName({ timeline, writer: OTHER, index: 1_000 }), Uint8Array.of(1));
  const files = (): readonly string[] => backed.names(`${timeline}/`).filter((name) => !name.includes('_notes'));
  const before = files();
  await restart(backed, backed.leader);
  assert.notEqual(backed.status().timeline, timeline);
  assert.deepEqual([files(), backed.names('/unproven-')], [before, []]);
});

test('a member that is killed right after a snapshot recognizes its own uploads when it restarts', async () => {
  const settings = { snapshotLogBytesMin: 32 * 2 ** 20 };
  const backed = await BackedUpCluster.started({ settings, remembers: true, limits: { progressMs: 20_000 } });
  const { leader } = backed;
  await backed.write(12, 0, 'x'.repeat(500_000));
  leader.ask({ kind: 'delete', key: 'key', rangeEnd: 'kez', returnPrevious: false });
  leader.put('last', 'value');
  leader.ask({ kind: 'compact', revision: leader.store.revision });
  await backed.until(() => leader.replica?.snapshots.takenTotal === 1);

  await restart(backed, leader);
  assert.deepEqual(backed.names('/unproven-'), []);
});

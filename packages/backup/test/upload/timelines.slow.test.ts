/** Tests what a cluster does about other writers in its prefix, about other keys, and about child timelines. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_CONFIG } from '@quorate/raft';
import { MemberList, removalContext } from '@quorate/replica';
import { putOf } from '@quorate/state-machine';
import { BucketError } from '../../src/common/errors.js';
import { REVISION_GAP } from '../../src/common/options.js';
import { Archive } from '../../src/format/archive.js';
import { BackupKey } from '../../src/format/keys.js';
import { readCatalog, readTimelines } from '../../src/read/catalog.js';
import { rebuild } from '../../src/rebuild/rebuild.js';
import { verify } from '../../src/rebuild/verify.js';
import { deleteTimeline, planPrune } from '../../src/retention.js';
import type { UploadLimits } from '../../src/upload/limits.js';
import { BackedUpCluster, restored } from './support.js';

const OTHER = 'f'.repeat(16);

test("[U3] a cluster uploads nothing while its bucket prefix contains another cluster's backup", async () => {
  const first = await BackedUpCluster.started();
  const second = new BackedUpCluster({ files: first.bucket.files, limits: { refusedRetryMs: 5_000 } });
  await second.write(3, 1_000);
  assert.equal(second.status().state, 'refused');
  assert.match(second.status().problem ?? '', new RegExp(`timeline ${first.status().timeline} of another cluster`));
  assert.deepEqual([second.bucket.requests.put, second.eventsOf('backup-stalled').length], [0, 1]);
  first.bucket.files.clear();
  await second.uploaded();
  await second.assertRestores();
});

for (const [name, isChild, warning] of [
  ['a child of its timeline', true, /continues this cluster's backup/],
  ['a newer unrelated timeline', false, /of another cluster/],
] as const) {
  test(`a cluster warns but keeps uploading when it finds ${name} in the bucket`, async () => {
    const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 2_000 } });
    const { timeline = '' } = backed.status();
    const parent = isChild ? { timeline, index: 1, lastIndex: 1 } : undefined;
    await backed.archive.ensureTimeline({ id: OTHER, clusterId: 1, parent, timeMs: 0, revision: 1 });
    await backed.write(6, 1_000);
    await backed.uploaded();
    assert.match(backed.status().warning ?? '', warning);
    assert.equal(backed.eventsOf('backup-warning').length, 1);
    await backed.assertRestores({ timeline });
  });
}

test('after forceNewCluster, the backup continues in a child timeline', async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  await backed.write(2, 1_500);
  const { timeline: parent } = backed.status();
  const [survivor] = backed.cluster.followers;
  assert.ok(survivor);
  for (const member of backed.cluster.members) member.kill();
  const old = backed.names(`${parent}/`);
  survivor.isForced = true;
  survivor.start();
  await backed.write(2, 1_500);
  await backed.uploaded();
  const records = await readTimelines(backed.archive);
  assert.equal(records.find(({ id }) => id === backed.status().timeline)?.parent?.timeline, parent);
  assert.deepEqual(backed.names(`${parent}/`), old);
  await backed.assertRestores();
});

for (const isDeposed of [true, false]) {
  test(`a restore after forceNewCluster ${isDeposed ? "warns if the surviving member's log differs from" : "does not warn if the surviving member's log matches"} the backup`, async () => {
    const backed = await BackedUpCluster.started({ size: 3 });
    await backed.write(2, 1_500);
    const { leader: survivor, cluster } = backed;
    const others = cluster.followers;
    const appendAlone = async (): Promise<void> => {
      for (const member of others) member.kill();
      for (let count = 0; count < 30; count++) survivor.execute(putOf(`tail/${count}`, Buffer.alloc(0)));
      await backed.run(100);
    };
    if (isDeposed) {
      await appendAlone();
      survivor.kill();
      for (const member of others) member.start();
    }
    await backed.write(2, 1_500);
    await backed.uploaded();
    const { uploadedIndex } = backed.status();
    if (!isDeposed) await appendAlone();
    force(backed, survivor);
    await backed.write(1, 1_500);
    await backed.uploaded();
    const { parent } = (await backed.archive.readTimeline(backed.status().timeline ?? '')) ?? {};
    assert.ok(parent);
    const { warnings } = await rebuild(backed.archive, { kind: 'latest' });
    if (isDeposed) assert.deepEqual([parent.index < parent.lastIndex, parent.lastIndex], [true, uploadedIndex]);
    assert.equal(/lacks entries/.test(warnings.join()), isDeposed);
  });
}

test('a restore detects that the old cluster kept writing after one member left with forceNewCluster', async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  await backed.write(2, 1_500);
  await backed.uploaded();
  const { leader: survivor, cluster, archive } = backed;
  const { timeline: parent } = backed.status();
  const others = cluster.followers;
  for (const member of others) member.kill();
  for (let count = 0; count < 30; count++) survivor.execute(putOf(`tail/${count}`, Buffer.alloc(0)));
  await backed.run(100);
  force(backed, survivor);
  await backed.write(1, 1_500);
  await backed.uploaded();
  survivor.kill();
  for (const member of others) member.start();
  await backed.write(2, 1_500);
  await backed.uploaded();
  await assert.rejects(rebuild(archive, { kind: 'latest' }), /has grown since/);
  await backed.assertRestores({ timeline: parent });
});

test("[U3] a cluster starts a new timeline when it finds another writer's files in its current timeline", async () => {
  const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 2_000 } });
  await backed.write(2, 1_000);
  const { timeline = '', uploadedIndex: index } = backed.status();
  const { archive } = backed;
  const entries = [{ index, term: 2, type: 'normal', data: new Uint8Array(0) }] as const;
  const marks = [{ index, revision: 1, timeMs: 1 }];
  await archive.put(await archive.sealLog(timeline, OTHER, { clusterVersion: 6, previous: undefined, entries, marks }));
  await backed.until(() => backed.status().timeline !== timeline);
  await backed.write(2, 1_500);
  assert.deepEqual(backed.eventsOf('backup-forked'), [{ timeline: backed.status().timeline, parent: timeline }]);
  await backed.assertRestores({ timeline: backed.status().timeline });
  await assert.rejects(backed.assertRestores(), { kind: 'ambiguous' });
  assert.match(backed.status().warning ?? '', /automatic restore at startup will fail/);
  await deleteTimeline(archive, timeline);
  assert.equal(backed.names('/_notes/left-').length, 1);
});

function forcesAfter(clusterVersion: number): number[] {
  const memberList = MemberList.of([]);
  const forcing = { timeMs: 1, clusterVersion, commitIndex: 1, revision: 1, lastTerm: 1 };
  const context = removalContext({ barred: true, severed: true, forcing }, clusterVersion);
  memberList.applyConfigChange({ changes: [], transition: 'auto', context }, EMPTY_CONFIG, 2);
  return [memberList, MemberList.decode(memberList.encode())].map(({ forces }) => forces.length);
}

test('forceNewCluster keeps the state format of release 0.6.0 while the cluster version is below 7', () => {
  assert.deepEqual(
    [forcesAfter(6), forcesAfter(7)],
    [
      [1, 0],
      [1, 1],
    ],
  );
});

test('the cluster state keeps the first timeline id proposed and ignores later proposals', () => {
  const memberList = MemberList.of([]);
  assert.equal(Buffer.from(memberList.encode()).toString(), '{"members":[],"removed":[]}');
  for (const id of ['1'.repeat(16), OTHER]) memberList.applyPublication({ id: 0, timeline: { id } });
  assert.deepEqual(MemberList.decode(memberList.encode()).timeline, { id: '1'.repeat(16) });
});

for (const [name, part] of [
  ['a log file', '/log/'],
  ['every file', ''],
] as const) {
  test(`the leader takes a full backup when its periodic check detects the loss of ${name}`, async () => {
    const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 6_000 } });
    await backed.write(3, 1_500);
    for (const lost of backed.names(part).slice(0, part === '' ? undefined : 1)) backed.bucket.files.delete(lost);
    await backed.run(5_000);
    assert.deepEqual([backed.status().state, backed.status().gaps], ['ok', 1]);
    await backed.assertRestores();
  });
}

const keyOf = (byte: number): BackupKey => new BackupKey(new Uint8Array(32).fill(byte));
const BRIEF: Partial<UploadLimits> = { keepMs: 1_000, fullBackupIntervalMs: 2_000, bucketCheckMs: 3_000 };

function restartWith(backed: BackedUpCluster, key: BackupKey): void {
  const { leader } = backed;
  backed.configure(leader, { keys: [key] });
  leader.kill();
  leader.start();
}

test('a leader with the wrong encryption key warns and keeps the full backups that it cannot decrypt', async () => {
  const backed = new BackedUpCluster({ limits: BRIEF });
  backed.configure(backed.leader, { keys: [keyOf(1)] });
  await backed.uploaded();
  const fulls = backed.names('/full/');
  restartWith(backed, keyOf(2));
  await backed.write(12, 1_000);
  assert.match(backed.status().warning ?? '', /keep both keys safe/);
  assert.ok(fulls.every((name) => backed.bucket.files.has(name)));
});

test('verify() passes with a warning if a full backup was taken before encryption was enabled', async () => {
  const backed = await BackedUpCluster.started();
  await backed.write(1, 1_500);
  restartWith(backed, keyOf(1));
  await backed.write(2, 1_500);
  const { warnings } = await verify(new Archive({ bucket: backed.bucket, keys: [keyOf(1)] }));
  assert.match(warnings.join(), /done is not encrypted/);
});

test('a restore rejects a target time that falls within a forward clock jump', async () => {
  const backed = await BackedUpCluster.started();
  const dateMs = (): number => backed.leader.seams?.wallClock.dateMs() ?? 0;
  await backed.write(1, 2_000);
  const before = { kind: 'time', timeMs: dateMs() } as const;
  await backed.write(1, 2_000);
  backed.leader.dateErrorMs = 3_600_000;
  await backed.write(1, 2_000);
  backed.leader.dateErrorMs = 0;
  await backed.write(1, 2_000);
  const skipped = { kind: 'time', timeMs: dateMs() } as const;
  backed.leader.dateErrorMs = 7_200_000;
  await backed.write(1, 2_000);
  const after = { kind: 'time', timeMs: dateMs() } as const;
  await backed.write(1, 2_000);
  await assert.rejects(restored(backed.archive, skipped), { message: /clock was wrong.*choose a revision/ });
  const { revision } = backed.leader.store;
  assert.equal((await restored(backed.archive, before)).store.revision, revision - 5);
  assert.equal((await restored(backed.archive, after)).store.revision, revision - 1);
});

test("a restored cluster's timeline begins at its first write, even if uploads start later", async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  const { leader } = backed;
  const [parent] = await readTimelines(backed.archive);
  assert.ok(parent);
  // A forced member with a raised revision, whose parent has another cluster id, stands in for a restored one.
  for (const member of backed.cluster.members) member.kill();
  backed.bucket.files.delete(`timelines/${parent.id}.json`);
  await backed.archive.ensureTimeline({ ...parent, clusterId: 1 });
  backed.bucket.intercept = () => Promise.reject(new BucketError('unavailable', 'down'));
  leader.isForced = true;
  leader.start();
  backed.leader.store.raiseRevision(REVISION_GAP);
  await backed.write(1, 2_000);
  const timeMs = leader.seams?.wallClock.dateMs() ?? 0;
  await backed.write(1, 2_000);
  backed.bucket.intercept = async (_operation, _name, perform) => perform();
  await backed.uploaded();
  await assert.rejects(restored(backed.archive, { kind: 'time', timeMs }), { message: /does not reach back/ });
});

test('a new leader does not report the backup as `ok` until it has confirmed that a full backup exists', async () => {
  const backed = await BackedUpCluster.started();
  await backed.write(2, 1_500);
  for (const name of backed.names('/full/')) backed.bucket.files.delete(name);
  backed.bucket.intercept = (_operation, name, perform) =>
    name.endsWith('/_notes/') ? new Promise(() => {}) : Promise.resolve(perform());
  const { leader, logs } = backed;
  leader.kill();
  leader.start();
  await backed.write(2, 1_500);
  assert.deepEqual([backed.logs.length > logs.length, backed.status().state], [true, 'starting']);
});

test('retention deletes no files from a timeline that contains conflicting log files', async () => {
  const backed = await BackedUpCluster.started({ limits: { ...BRIEF, keepMs: 8_000 } });
  await backed.write(3, 1_500);
  const { archive, leader } = backed;
  const { timeline = '' } = backed.status();
  const index = backed.logs[0]?.last ?? 0;
  leader.kill();
  const entries = [{ index, term: 2, type: 'normal', data: new Uint8Array(0) }] as const;
  const marks = [{ index, revision: 1, timeMs: 1 }];
  await archive.put(await archive.sealLog(timeline, OTHER, { clusterVersion: 6, previous: undefined, entries, marks }));
  const files = [...backed.names('/log/'), ...backed.names('/full/')];
  leader.start();
  await backed.write(10, 1_500);
  assert.notEqual(backed.status().timeline, timeline);
  assert.ok(files.every((name) => backed.bucket.files.has(name)));
});

test('a new leader starts a new timeline if it finds conflicting log files that its predecessor missed', async () => {
  const backed = await BackedUpCluster.started();
  await backed.write(3, 1_500);
  const { archive, leader } = backed;
  const { timeline = '' } = backed.status();
  const index = backed.logs[0]?.last ?? 0;
  leader.kill();
  const entries = [{ index, term: 2, type: 'normal', data: new Uint8Array(0) }] as const;
  const marks = [{ index, revision: 1, timeMs: 1 }];
  await archive.put(await archive.sealLog(timeline, OTHER, { clusterVersion: 6, previous: undefined, entries, marks }));
  leader.start();
  await backed.write(4, 1_500);
  await backed.uploaded();
  await backed.assertRestores({ timeline: backed.status().timeline });
  assert.match(backed.status().warning ?? '', /automatic restore at startup will fail/);
});

/** Forces the leader to continue alone, which begins a child timeline. */
function force(backed: BackedUpCluster, leader: BackedUpCluster['leader']): void {
  for (const member of backed.cluster.members) member.kill();
  leader.isForced = true;
  leader.start();
}

test('rebuild() rejects a revision from the parent timeline if the running cluster has reused that number', async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  const [survivor] = backed.cluster.followers;
  assert.ok(survivor);
  await backed.write(1, 1_500);
  survivor.kill();
  await backed.write(2, 1_500);
  await backed.uploaded();
  const target = { kind: 'revision', revision: backed.leader.store.revision } as const;
  const { timeMs } = (await rebuild(backed.archive, target)).moment;
  backed.bucket.intercept = () => Promise.reject(new BucketError('unavailable', 'down'));
  force(backed, survivor);
  await backed.run(3_000);
  await backed.write(4, 1_500);
  backed.bucket.intercept = async (_operation, _name, perform) => perform();
  await backed.uploaded();
  const uploaded = backed.status();
  await assert.rejects(
    rebuild(backed.archive, target, { timeline: uploaded.timeline, uploaded }),
    /after this cluster branched off/,
  );
  const { warnings } = await rebuild(
    backed.archive,
    { kind: 'time', timeMs },
    { timeline: uploaded.timeline, uploaded },
  );
  assert.match(warnings.join(), /after this cluster branched off: retry with --at/);
  // A restore from a file gives the cluster another id, and keeps the numbering too.
  const catalog = await readCatalog(backed.archive);
  const timelines = catalog.timelines.map((one) => ({ ...one, record: one.record && { ...one.record, clusterId: 1 } }));
  const options = { timeline: uploaded.timeline, uploaded, catalog: { ...catalog, timelines } };
  await assert.rejects(rebuild(backed.archive, target, options), /after this cluster branched off/);
});

test('pruning keeps a timeline that can be restored only with a different key', async () => {
  const backed = new BackedUpCluster({ size: 3 });
  const { bucket, leader, cluster } = backed;
  for (const member of cluster.members) backed.configure(member, { keys: [keyOf(1)] });
  await backed.uploaded();
  // The leader stores its commit index with its next entry. Without the old key, nothing else shows that the uploads
  // were its own.
  await backed.write(1);
  backed.configure(leader, { keys: [keyOf(2)] });
  force(backed, leader);
  await backed.write(2, 1_500);
  await backed.uploaded();
  const pruned = async (...keys: BackupKey[]): Promise<string[]> => {
    const archive = new Archive({ bucket, keys });
    const nowMs = (leader.seams?.wallClock.dateMs() ?? 0) + 30 * 86_400_000;
    return planPrune(archive, await readCatalog(archive), { nowMs, keepMs: 1_000 });
  };
  await assert.rejects(pruned(keyOf(2)), { kind: 'wrong-key' });
  assert.equal((await pruned(keyOf(2), keyOf(1))).length, 1);
});

test('a cluster warns if its parent timeline is encrypted with a different key', async () => {
  const backed = new BackedUpCluster({ size: 3 });
  const { leader, cluster } = backed;
  for (const member of cluster.members) backed.configure(member, { keys: [keyOf(1)] });
  await backed.uploaded();
  backed.configure(leader, { keys: [keyOf(2)] });
  force(backed, leader);
  await backed.write(2, 1_500);
  assert.equal(backed.names('timelines/').length, 2);
  assert.match(backed.status().warning ?? '', /keep both keys safe/);
});

/** Puts another entry in place of the last one in the bucket, as a copy of the cluster would have written it. */
async function rewriteLast(backed: BackedUpCluster, keys: BackupKey[]): Promise<void> {
  const archive = new Archive({ bucket: backed.bucket, keys, isInline: true });
  const last = backed.logs.at(-1);
  assert.ok(last);
  const file = await archive.readLog(last);
  const entries = file.entries.map((entry) => ({ ...entry, data: Uint8Array.of(6, 0xd1) }));
  backed.bucket.files.delete(file.name);
  await archive.put(await archive.sealLog(last.timeline, OTHER, { ...file, entries }));
}

test('a leader that cannot decrypt the existing log files uploads those entries again', async () => {
  for (const isCopy of [false, true]) {
    const backed = new BackedUpCluster();
    backed.configure(backed.leader, { keys: [keyOf(1)] });
    await backed.uploaded();
    await backed.write(2, 1_500);
    if (isCopy) await rewriteLast(backed, [keyOf(1)]);
    restartWith(backed, keyOf(2));
    await backed.write(1, 1_500);
    const [timeline] = (await readCatalog(new Archive({ bucket: backed.bucket, keys: [keyOf(2), keyOf(1)] })))
      .timelines;
    assert.deepEqual([backed.status().state, (timeline?.forks.length ?? 0) > 0, timeline?.gaps], ['ok', isCopy, []]);
  }
});

test("a leader with an encryption key starts a new timeline if it finds a clone's unencrypted log files", async () => {
  const backed = await BackedUpCluster.started();
  await backed.write(2, 1_500);
  await rewriteLast(backed, []);
  restartWith(backed, keyOf(1));
  await backed.write(1, 1_500);
  assert.equal(backed.eventsOf('backup-forked').length, 1);
});

test('a new leader detects conflicting log files that are older than the newest full backup', async () => {
  const backed = await BackedUpCluster.started({ limits: { fullBackupIntervalMs: 4_000 } });
  await backed.write(6, 1_000);
  const { archive, leader } = backed;
  const { timeline = '' } = backed.status();
  const index = backed.logs[0]?.last ?? 0;
  const entries = [{ index, term: 2, type: 'normal', data: new Uint8Array(0) }] as const;
  const marks = [{ index, revision: 1, timeMs: 1 }];
  await archive.put(await archive.sealLog(timeline, OTHER, { clusterVersion: 6, previous: undefined, entries, marks }));
  leader.kill();
  leader.start();
  await backed.write(2, 1_500);
  assert.notEqual(backed.status().timeline, timeline);
});

test('a restore detects writes made to a parent timeline after branching, even if the child was recreated', async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  const { archive, leader } = backed;
  const { timeline: parent = '' } = backed.status();
  await backed.write(1, 1_500);
  force(backed, leader);
  await backed.write(1, 1_500);
  const index = (backed.logs.findLast(({ timeline }) => timeline === parent)?.last ?? 0) + 1;
  const entries = [{ index, term: 9, type: 'normal', data: new Uint8Array(0) }] as const;
  const marks = [{ index, revision: 2, timeMs: 1 }];
  await archive.put(await archive.sealLog(parent, OTHER, { clusterVersion: 6, previous: undefined, entries, marks }));
  leader.kill();
  await deleteTimeline(archive, (await readTimelines(archive)).find(({ id }) => id !== parent)?.id ?? '');
  leader.isForced = false;
  leader.start();
  await backed.write(1, 1_500);
  await assert.rejects(backed.assertRestores(), { message: /has grown since/ });
});

test('a member with rolled-back data starts a new timeline once its backup disk is mounted again', async () => {
  const backed = await BackedUpCluster.started();
  const { leader, bucket, archive } = backed;
  await backed.write(1, 1_500);
  leader.kill();
  const timeline = backed.logs[0]?.timeline ?? '';
  const index = (backed.logs.at(-1)?.last ?? 0) + 1;
  const entries = [0, 1, 2].map(
    (at) => ({ index: index + at, term: 9, type: 'normal', data: new Uint8Array(0) }) as const,
  );
  const marks = [{ index: index + 2, revision: 2, timeMs: 1 }];
  await archive.put(await archive.sealLog(timeline, OTHER, { clusterVersion: 7, previous: undefined, entries, marks }));
  const [disk, fulls] = [new Map(bucket.files), backed.names('/full/')];
  bucket.files.clear();
  leader.start();
  await backed.write(8, 1_500);
  assert.equal(backed.names('/_notes/unproven-').length, 1);
  // The next leader's term begins after the other copy's last entry.
  leader.kill();
  leader.start();
  await backed.write(2, 1_500);
  bucket.files.clear();
  for (const [name, bytes] of disk) bucket.files.set(name, bytes);
  await backed.write(4, 1_500);
  assert.notEqual(backed.status().timeline, timeline);
  assert.deepEqual(backed.names(`${timeline}/full/`), fulls);
});

test('a cluster records a conflict if its timeline was deleted and replaced by a child timeline', async () => {
  const backed = await BackedUpCluster.started();
  const { leader, archive } = backed;
  await backed.write(1, 1_500);
  const { timeline = '' } = backed.status();
  leader.kill();
  await deleteTimeline(archive, timeline);
  const parent = { timeline, index: 1_000, lastIndex: 1_000 };
  await archive.ensureTimeline({ id: OTHER, clusterId: 1, parent, timeMs: 1, revision: 1 });
  leader.start();
  await backed.write(2, 1_500);
  assert.deepEqual(backed.names('/_notes/left-'), [`${timeline}/_notes/left-${OTHER}`]);
});

test('the old key still restores earlier revisions after a leader re-uploads with a wrong key', async () => {
  const backed = new BackedUpCluster({ limits: { fileBytes: 512 } });
  backed.configure(backed.leader, { keys: [keyOf(1)] });
  await backed.uploaded();
  await backed.write(8, 1_200, 'v'.repeat(200));
  const target = { kind: 'revision', revision: backed.leader.store.revision } as const;
  restartWith(backed, keyOf(2));
  await backed.write(2, 1_500);
  const archive = new Archive({ bucket: backed.bucket, keys: [keyOf(1)] });
  assert.equal((await rebuild(archive, target)).moment.revision, target.revision);
});

test("a child timeline records the overlap if a slow clock makes its timestamps overlap its parent's", async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { bucketCheckMs: 3_000 } });
  const { leader } = backed;
  await backed.write(2, 1_500);
  leader.dateErrorMs = -3_600_000;
  force(backed, leader);
  await backed.write(1, 2_000);
  leader.dateErrorMs = 0;
  await backed.write(3, 2_000);
  const { timelines } = await readCatalog(backed.archive);
  const [child, parent] = timelines;
  const longest = child?.notes.clocks.findLast(({ fromMs }) => fromMs === child.record?.timeMs);
  assert.deepEqual(longest, { fromMs: child?.record?.timeMs, untilMs: parent?.latest?.timeMs });
});

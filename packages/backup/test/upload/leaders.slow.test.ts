/** Tests uploads across changes of leader, outages of the bucket, and stops. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { nodePlatform } from '@quorate/io/node';
import type { VirtualMember } from '@quorate/replica/virtual-cluster';
import { encodeCommand, putOf, rangeOf, SYSTEM } from '@quorate/state-machine';
import { type Interceptor, MemoryBucket } from '../../src/bucket/memory-bucket.js';
import { BucketError } from '../../src/common/errors.js';
import { BackupKey } from '../../src/format/keys.js';
import { listFullBackups } from '../../src/read/full-backups.js';
import { rebuild } from '../../src/rebuild/rebuild.js';
import { verify } from '../../src/rebuild/verify.js';
import { planRetention } from '../../src/retention.js';
import { SuspectBackupFlagger } from '../../src/upload/suspect-backups.js';
import { BackedUpCluster, restored } from './support.js';

const working: Interceptor = async (_operation, _name, perform) => perform();
const failing: Interceptor = () => Promise.reject(new BucketError('unavailable', 'the bucket is down'));
/** The log in memory is then 1 KiB, and 8 KiB at most. */
const SMALL_WINDOW = { limits: { logMemoryStepBytes: 64 } };
const LONG = 'v'.repeat(64);

test('a delayed upload from the previous leader does not corrupt the backup', async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  await backed.write(1, 2_000);
  const late: (() => unknown)[] = [];
  backed.bucket.intercept = (_operation, _name, perform) => new Promise(() => late.push(perform));
  await backed.write(3);
  await backed.until(() => late.length > 0);
  await backed.write(3);
  backed.leader.kill();
  backed.bucket.intercept = working;
  await backed.write(3);
  await backed.uploaded();
  for (const perform of late) perform();
  const firsts = backed.logs.map(({ first }) => first);
  assert.equal(new Set(firsts).size, firsts.length - 1);
  await backed.assertRestores();
  assert.equal(backed.fulls, 1);
});

test('a put whose response is lost is retried with the same bytes', async () => {
  const backed = new BackedUpCluster();
  backed.configure(backed.leader, { keys: [new BackupKey(new Uint8Array(32))] });
  const seen = new Set<string>();
  backed.bucket.intercept = async (operation, name, perform) => {
    // The bucket itself refuses other bytes under a name that exists.
    const result = perform();
    if (operation !== 'put' || seen.has(name)) return result;
    seen.add(name);
    throw new BucketError('unavailable', 'the connection was reset');
  };
  await backed.write(3, 1_500);
  await backed.uploaded();
  assert.equal(backed.status().errors, backed.bucket.files.size - backed.names('/_notes/').length);
});

test('followers keep entries until they are uploaded, so a leader change leaves no gap in the backup', async () => {
  const backed = await BackedUpCluster.started({ size: 3, settings: SMALL_WINDOW });
  await backed.run(1_000);
  backed.bucket.intercept = failing;
  await backed.write(60, 20, LONG);
  backed.leader.kill();
  backed.bucket.intercept = working;
  await backed.uploaded();
  assert.deepEqual([backed.status().gaps, backed.fulls], [0, 1]);
  await backed.assertRestores();
  await backed.run(2_000);
  for (const { replica } of backed.cluster.members) {
    if (replica !== undefined) assert.ok(replica.raft.lastIndex - replica.raft.core.log.firstIndex < 30);
  }
});

test('the leader takes a full backup and warns if entries are evicted from memory before upload', async () => {
  const backed = await BackedUpCluster.started({ settings: SMALL_WINDOW });
  backed.bucket.intercept = failing;
  await backed.write(250, 20, LONG);
  backed.bucket.intercept = working;
  await backed.uploaded();
  assert.deepEqual([backed.status().gaps, backed.fulls], [1, 2]);
  assert.match(JSON.stringify(backed.eventsOf('backup-warning')), /entries after index \d+ were evicted from memory/);
  await backed.write(2, 1_500);
  await backed.assertRestores();
});

for (const [name, intercept, problem] of [
  ['fails', failing, 'the bucket is down'],
  ['hangs', () => new Promise<never>(() => {}), 'the bucket did not respond within 2 s'],
] as const) {
  test(`when the bucket ${name}, every member reports the problem and writes are not delayed`, async () => {
    const backed = await BackedUpCluster.started({ size: 3, limits: { timeoutMs: 2_000, slowPeriodMs: 3_000 } });
    backed.bucket.intercept = intercept;
    for (let second = 0; second < 8; second += 1) {
      const begunMs = backed.cluster.nowMs;
      backed.leader.put('key', 'value');
      assert.ok(backed.cluster.nowMs - begunMs < 50);
      await backed.run(1_000);
    }
    for (const member of backed.cluster.members) {
      const status = backed.status(member);
      assert.deepEqual([status.state, status.problem], ['failing', problem]);
      assert.ok(status.pendingMs > 6_000 && status.pendingMs < 9_000, `${status.pendingMs}`);
    }
    assert.ok(backed.status().errors >= 2);
    assert.deepEqual(backed.eventsOf('backup-stalled'), [{ state: 'failing', problem }]);
    backed.bucket.intercept = working;
    await backed.until(() => backed.eventsOf('backup-resumed').length === 1);
    for (const member of backed.cluster.members) assert.equal(backed.status(member).pendingMs, 0);
    await backed.assertRestores();
  });
}

test('[U4] if the leader dies during the first full backup, its successor takes a new full backup', async () => {
  const backed = new BackedUpCluster({ size: 3 });
  backed.bucket.intercept = (operation, name, perform) =>
    (name.endsWith('/done') ? failing : working)(operation, name, perform);
  await backed.write(3, 1_500);
  assert.ok(backed.logs.length === 0 && backed.status().pendingMs > 3_000);
  backed.leader.kill();
  backed.bucket.intercept = working;
  await backed.until(() => backed.fulls === 1);
  await backed.uploaded();
  await backed.assertRestores();
});

test('[U1] a stopping leader uploads its remaining entries without causing a fork', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { intervalMs: 20_000, bucketCheckMs: 1_000 } });
  await backed.write(3, 1_000);
  const { leader } = backed;
  const backup = backed.backupOf(leader);
  const seen = { isFinished: false };
  backup.beginStop();
  leader.replica?.drain(() => {});
  await backed.until(() => backed.cluster.leader !== undefined && backed.cluster.leader !== leader);
  backed.cluster.catchUp();
  backup.finish(() => {
    seen.isFinished = true;
  });
  assert.ok((await backed.until(() => seen.isFinished)) < 500);
  backup.stop();
  await backed.assertRestores();
  await backed.run(3_000);
  assert.deepEqual([backed.eventsOf('backup-forked'), backed.eventsOf('backup-incomplete')], [[], []]);
});

test('a leader uploads its remaining entries after its followers have stopped', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { intervalMs: 60_000 } });
  await backed.write(3, 100);
  const { leader } = backed;
  for (const member of backed.cluster.members) if (member !== leader) member.kill();
  await backed.until(() => backed.cluster.leader === undefined && backed.status(leader).pendingMs === 0, 10_000);
  const { store } = await restored(backed.archive, { kind: 'latest' });
  assert.equal(store.revision, leader.store.revision);
});

test('a former leader reports at shutdown that it could not upload its remaining entries', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { intervalMs: 60_000 } });
  await backed.write(3, 100);
  const { leader } = backed;
  const backup = backed.backupOf(leader);
  backed.bucket.files.clear();
  for (const member of backed.cluster.members) if (member !== leader) member.kill();
  await backed.run(10_000);
  const seen = { isFinished: false };
  backup.beginStop();
  backup.finish(() => {
    seen.isFinished = true;
  });
  await backed.until(() => seen.isFinished);
  backup.stop();
  assert.equal(backed.eventsOf('backup-incomplete').length, 1);
});

test('a leader that stops before the first full backup reports the backup as incomplete', async () => {
  const backed = new BackedUpCluster({ size: 3 });
  const never = new Promise<never>(() => {});
  backed.bucket.intercept = async (operation, name, perform) =>
    operation === 'put' && name.includes('/full/') ? never : perform();
  await backed.write(3, 1_500);
  backed.leader.kill();
  await backed.until(() => backed.cluster.leader !== undefined);
  await backed.run(3_000);
  assert.equal(backed.status().uploadedIndex, 0);
  backed.backupOf().beginStop();
  backed.backupOf().stop();
  assert.equal(backed.eventsOf('backup-incomplete').length, 1);
});

for (const [name, destination, problem] of [
  ['no backup settings', undefined, /^the leader n\d is not uploading/],
  ['another bucket', 's3://other', /^the leader n\d uploads to s3:\/\/other/],
] as const) {
  test(`followers report the backup as failing if the leader has ${name}`, async () => {
    const backed = await BackedUpCluster.started({ size: 3, limits: { progressMs: 1_000 } });
    await backed.run(1_000);
    backed.configure(backed.leader, { destination, bucket: new MemoryBucket() });
    await backed.write(5, 1_000);
    for (const follower of backed.cluster.followers) {
      const status = backed.status(follower);
      assert.equal(status.state, 'failing');
      assert.match(status.problem ?? '', problem);
      assert.ok(status.pendingMs > 3_000);
    }
    assert.equal(backed.eventsOf('backup-stalled').length, 2);
  });
}

test("a new leader warns and takes a full backup if its backup storage differs from the old leader's", async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  const { leader, cluster } = backed;
  const other = new MemoryBucket();
  for (const follower of cluster.followers) backed.configure(follower, { bucket: other });
  await backed.write(1, 2_000);
  leader.kill();
  await backed.until(() => [...other.files.keys()].some((name) => name.endsWith('/done')));
  assert.match(JSON.stringify(backed.eventsOf('backup-warning')), /check that all members use the same backup storage/);
});

test('the CORRUPT alarm pauses full backups, but not log uploads', async () => {
  const backed = await BackedUpCluster.started({ limits: { fullBackupIntervalMs: 3_000 } });
  const alarm = (action: 'activate' | 'deactivate'): void => {
    const operation = { kind: 'alarm', action, alarm: 'corrupt', member: 0 } as const;
    const command = encodeCommand(nodePlatform, { operation, limits: undefined, author: SYSTEM });
    backed.leader.replica?.execute(command, () => {});
  };
  const before = backed.logs.length;
  alarm('activate');
  await backed.run(6_000);
  assert.deepEqual([backed.fulls, backed.logs.length], [1, before + 1]);
  alarm('deactivate');
  await backed.until(() => backed.fulls === 2);
});

/** Flips a bit of a value in the member's memory. */
function flip({ store }: VirtualMember, key: string): void {
  const { value } = store.get(key) ?? assert.fail('the key exists');
  value[0] = (value[0] ?? 0) ^ 1;
}

test('a restore avoids a full backup taken by a leader whose data had diverged', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { fullBackupIntervalMs: 15_000 } });
  const { leader } = backed;
  leader.halted = () => backed.cluster.after(0, () => leader.kill());
  leader.put('key', 'value');
  await backed.uploaded();
  const sound = backed.cluster.followers[0]?.store.range(rangeOf('key', ''));
  flip(leader, 'key');
  await backed.until(() => backed.fulls === 2);
  const target = { kind: 'revision', revision: leader.store.revision } as const;
  await backed.write(1, 1_500);
  leader.replica?.checks.request(() => {});
  await backed.until(() => backed.cluster.leader !== undefined && backed.cluster.leader !== leader);
  await backed.run(5_000);
  await backed.assertRestores();
  assert.equal(backed.fulls, 3);
  // No check has been equal, so the first full is in doubt too. Its state is right, as if another member had led then.
  const [first = '', wrong = ''] = backed.names('/doubt');
  assert.equal(backed.names('/doubt').length, 2);
  assert.match(
    (await rebuild(backed.archive, target)).warnings.join(),
    /may be unreliable because a consistency check/,
  );
  backed.bucket.files.delete(first);
  const { state, warnings } = await rebuild(backed.archive, target);
  assert.deepEqual(state.store.range(rangeOf('key', '')), sound);
  assert.match(warnings.join(), /so this restore starts from/);
  const fulls = await listFullBackups(backed.archive, wrong.slice(0, 16));
  const plan = planRetention(fulls, { nowMs: fulls[1]?.record?.timeMs ?? 0, keepMs: 0 });
  assert.deepEqual(plan.fulls, []);
});

test('[U4] a leader abandons a running full backup when a consistency check shows that its data diverged', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { fullBackupIntervalMs: 5_000 } });
  const { leader, bucket } = backed;
  leader.halted = () => backed.cluster.after(0, () => leader.kill());
  leader.put('key', 'value');
  flip(leader, 'key');
  const held: { name: string; release(): void }[] = [];
  bucket.intercept = async (operation, name, perform) => {
    if (operation === 'put' && name.includes('/full/') && held.length === 0) {
      await new Promise<void>((release) => held.push({ name, release }));
    }
    return perform();
  };
  await backed.until(() => held.length > 0);
  leader.replica?.checks.request(() => {});
  backed.cluster.until(() => leader.replica?.checks.hasDiverged === true);
  const [part] = held;
  assert.ok(part && leader === backed.cluster.leader);
  part.release();
  // Virtual time stands still, so the member still leads when its part has arrived.
  await setImmediate();
  assert.deepEqual(backed.names(part.name.replace(/\d+$/, '')), [part.name]);
});

test('a follower with an encryption key reports a failure if the leader uploads without encryption', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { progressMs: 1_000 } });
  const [follower] = backed.cluster.followers;
  assert.ok(follower);
  backed.configure(follower, { keys: [new BackupKey(new Uint8Array(32))] });
  await backed.run(2_500);
  const { state, problem = '' } = backed.status(follower);
  assert.equal(state, 'failing');
  assert.match(problem, /^the leader n\d uploads without encryption/);
});

for (const writes of [0, 2]) {
  test(`a leader without a key does not upload to an encrypted backup that contains ${writes} writes`, async () => {
    const backed = new BackedUpCluster({ limits: { refusedRetryMs: 1_000 } });
    const keys = [new BackupKey(new Uint8Array(32))];
    backed.configure(backed.leader, { keys });
    await backed.uploaded();
    await backed.write(writes, 1_500);
    const files = backed.names('');
    backed.configure(backed.leader, { keys: [] });
    await backed.write(2, 1_500);
    assert.deepEqual([backed.status().state, backed.names('')], ['refused', files]);
    backed.configure(backed.leader, { keys });
    await backed.uploaded();
    // Only a write in the bucket spares the leader a new full.
    assert.equal(backed.fulls, writes === 0 ? 2 : 1);
  });
}

for (const reason of ['begins a child timeline', 'finds the last log file damaged'] as const) {
  test(`a leader without a key does not upload to an encrypted backup, even when the leader ${reason}`, async () => {
    const backed = new BackedUpCluster({ limits: { refusedRetryMs: 1_000 } });
    const { leader } = backed;
    const keys = [new BackupKey(new Uint8Array(32))];
    backed.configure(leader, { keys });
    await backed.uploaded();
    await backed.write(2, 1_500);
    backed.configure(leader, { keys: [] });
    leader.kill();
    if (reason === 'begins a child timeline') leader.isForced = true;
    else backed.bucket.files.set(backed.names('/log/').at(-1) ?? '', new Uint8Array(1));
    const files = backed.names('');
    leader.start();
    await backed.write(2, 1_500);
    assert.deepEqual([backed.status().state, backed.names('')], ['refused', files]);
    backed.configure(leader, { keys });
    await backed.uploaded();
  });
}

test('a restore warns that its data may be wrong after a consistency check finds no majority', async () => {
  const backed = await BackedUpCluster.started({ size: 2 });
  backed.leader.put('key', 'value');
  await backed.uploaded();
  flip(backed.leader, 'key');
  backed.leader.replica?.checks.request(() => {});
  await backed.until(() => backed.names('/dispute').length === 1);
  assert.match((await rebuild(backed.archive, { kind: 'latest' })).warnings.join(), /may be wrong/);
  await backed.run(15_000);
  // In a backup without notes, only the log has the verdict.
  for (const name of backed.names('/dispute')) backed.bucket.files.delete(name);
  assert.ok((await rebuild(backed.archive, { kind: 'latest' })).isSuspect);
  await assert.rejects(verify(backed.archive), /which later failed a consistency check/);
});

test('a new leader flags a full backup as unreliable if a consistency check failed while the bucket was down', async (t) => {
  // A repair takes the verdict out of the state before the next leader looks.
  t.mock.method(SuspectBackupFlagger.prototype, 'rememberFailedCheck', () => {});
  const backed = await BackedUpCluster.started({ size: 3 });
  const { leader, cluster } = backed;
  leader.put('key', 'value');
  await backed.uploaded();
  backed.bucket.intercept = failing;
  flip(leader, 'key');
  leader.halted = () => cluster.after(0, () => leader.kill());
  leader.replica?.checks.request(() => {});
  await backed.until(() => cluster.leader !== undefined && cluster.leader !== leader);
  backed.bucket.intercept = working;
  await backed.until(() => backed.names('/doubt').length === 1 && backed.fulls === 2);
});

test('a warning about two conflicting full backups is not cleared by later backups or consistency checks', async () => {
  const backed = await BackedUpCluster.started({
    size: 3,
    limits: { fullBackupIntervalMs: 20_000, bucketCheckMs: 3_000 },
  });
  const { leader, cluster } = backed;
  leader.put('key', 'value');
  await backed.uploaded();
  for (const member of cluster.members) flip(member, 'key');
  await backed.until(() => backed.fulls === 2);
  await assert.rejects(verify(backed.archive), /one of the two is wrong/);
  leader.replica?.checks.request(() => {});
  await backed.write(1, 4_000);
  assert.deepEqual([backed.fulls, leader.replica?.state.memberList.check?.result], [2, 'equal']);
  await backed.until(() => backed.fulls === 3);
  for (const said of [backed.status().warning, (await verify(backed.archive)).warnings.join()]) {
    assert.match(said ?? '', /has found a difference.*may be wrong/);
  }
  for (const name of backed.names('/dispute')) backed.bucket.files.delete(name);
  await backed.until(() => backed.status().warning === undefined, 4_000);
});

test('a newly elected leader warns if the backup directory is unexpectedly empty', async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  await backed.write(2, 1_500);
  backed.leader.kill();
  backed.bucket.files.clear();
  await backed.run(8_000);
  assert.match(backed.status().warning ?? '', /mount the backup's disk/);
});

test('a warning about a log replay mismatch persists after the cluster starts a new timeline', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { bucketCheckMs: 3_000 } });
  const { leader, cluster } = backed;
  leader.put('key', 'value');
  await backed.uploaded();
  for (const member of cluster.members) flip(member, 'key');
  const compare = {
    key: 'key',
    rangeEnd: undefined,
    target: 'value',
    result: 'equal',
    operand: Buffer.from('value'),
  } as const;
  leader.ask({ kind: 'txn', compares: [compare], success: [putOf('done', Buffer.from('1'))], failure: [] });
  await backed.write(1, 1_500);
  await assert.rejects(verify(backed.archive), /produces revision/);
  for (const isChild of [false, true]) {
    if (isChild) {
      for (const member of cluster.members) member.kill();
      leader.isForced = true;
      leader.start();
    }
    await backed.write(2, 2_500);
    const { warnings } = await rebuild(backed.archive, { kind: 'latest' });
    for (const said of [backed.status().warning, warnings.join()]) assert.match(said ?? '', /may be wrong/);
  }
  assert.equal(backed.names('timelines/').length, 2);
});

test("a restarted leader's status shows who wrote the last log file, even while uploads are failing", async () => {
  const backed = await BackedUpCluster.started();
  await backed.write(3, 1_000);
  await backed.uploaded();
  const { writer } = backed.status();
  assert.equal(writer, backed.logs.at(-1)?.writer);
  backed.bucket.intercept = (operation, ...rest) => (operation === 'put' ? failing : working)(operation, ...rest);
  const { leader } = backed;
  leader.kill();
  leader.start();
  await backed.run(3_000);
  assert.equal(backed.status().writer, writer);
});

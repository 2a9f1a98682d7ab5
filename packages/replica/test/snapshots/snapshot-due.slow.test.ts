/**
 * Tests when a member takes a snapshot. Snapshots must be frequent enough to keep restarts fast, but must not overload
 * the disk.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { putOf } from '@quorate/state-machine';
import { VirtualCluster } from '../virtual-cluster.js';

const VALUE = new Uint8Array(1_000).fill(7);
const SNAPSHOT_LOG_BYTES_MIN = 50_000;

describe('snapshot scheduling', () => {
  it("a snapshot is taken even after an incoming snapshot transfer was interrupted by the leader's crash", () => {
    const settings = { snapshotLogBytesMin: SNAPSHOT_LOG_BYTES_MIN, snapshotBytesPerSecondMax: 10_000 };
    const cluster = new VirtualCluster(3, { ...settings, limits: { snapshotChunkBytes: 1_000 } });
    cluster.catchUp();
    const sender = cluster.theLeader;
    const [laggard, other] = cluster.followers;
    assert.ok(laggard && other);
    cluster.network.partition([[laggard.id], [sender.id, other.id]]);
    for (let i = 0; i < 200; i += 1) sender.ask(putOf(`key${i}`, VALUE));
    // Restart the sender, so that it holds only the entries after its snapshot. It must then send the lagging follower
    // a snapshot.
    sender.kill();
    sender.start();
    cluster.until(() => sender.replica !== undefined && cluster.leader !== undefined);
    cluster.theLeader.replica?.administer({ kind: 'transfer', target: sender.id }, () => {});
    cluster.until(() => cluster.leader === sender);
    cluster.network.heal();
    cluster.until(() => (sender.replica?.snapshots.floorIndex ?? Number.POSITIVE_INFINITY) < Number.POSITIVE_INFINITY);
    cluster.run(100);
    const { replica } = laggard;
    assert.ok(replica);
    assert.equal(replica.snapshots.takenTotal, 0);
    sender.kill();
    cluster.until(() => cluster.leader === other);
    for (let i = 0; i < 200; i += 1) other.ask(putOf(`key${i}`, VALUE));
    cluster.catchUp();
    cluster.until(() => replica.snapshots.takenTotal > 0);
  });

  it('a snapshot is taken when the log outgrows the last snapshot, even if no key is ever overwritten', () => {
    const cluster = new VirtualCluster(3, { snapshotLogBytesMin: SNAPSHOT_LOG_BYTES_MIN });
    const leader = cluster.theLeader;
    const found = new Map(cluster.members.map((member) => [member, new Set<number>()]));
    // Send the writes in batches, so that the log's size comes mostly from values and not from per-write overhead.
    for (let i = 0; i < 1_000; i += 25) {
      const puts = Array.from({ length: 25 }, (_, n) => leader.execute(putOf(`key${i + n}`, VALUE)));
      cluster.until(() => puts.every(({ result }) => result !== undefined));
      for (const member of cluster.members) found.get(member)?.add(member.replica?.snapshots.index ?? 0);
    }
    for (const [{ id }, indexes] of found) {
      const last = Math.max(...indexes);
      assert.ok(last >= 400, `member ${id} would replay everything after ${last}`);
      // Few snapshots are needed, because each is about twice as large as the previous one.
      assert.ok(indexes.size <= 7, `member ${id} took ${indexes.size - 1} snapshots`);
    }
  });

  it('a snapshot is taken when the store has shrunk and the log outgrows the expected snapshot size', () => {
    const cluster = new VirtualCluster(1, { snapshotLogBytesMin: SNAPSHOT_LOG_BYTES_MIN, historyBytesMax: 1_000 });
    const member = cluster.theLeader;
    for (let i = 0; i < 500; i += 1) member.ask(putOf(`key${i}`, VALUE));
    for (let i = 0; i < 500; i += 1) {
      member.ask({ kind: 'delete', key: `key${i}`, rangeEnd: undefined, returnPrevious: false });
    }
    cluster.run(2_000);
    const { snapshots, state } = member.replica ?? {};
    const before = snapshots?.index ?? 0;
    for (let i = 0; i < 60; i += 1) member.ask(putOf('key', VALUE));
    cluster.run(1_000);
    assert.ok((snapshots?.index ?? 0) > before, `${state?.store.streamBytes} bytes would be written`);
  });
});

it('[B36] a slow local snapshot does not replace a newer snapshot received from the leader', () => {
  const cluster = new VirtualCluster(3, { limits: { logMemoryStepBytes: 64 } });
  const leader = cluster.theLeader;
  leader.put('key', 'value');
  cluster.catchUp();
  const [laggard, other] = cluster.followers;
  assert.ok(laggard?.replica && other);
  const { disk, replica } = laggard;
  const sync = disk.sync.bind(disk);
  let resume: (() => void) | undefined;
  disk.sync = (path, done) => {
    if (resume !== undefined || !path.startsWith('snapshots/')) return sync(path, done);
    resume = () => sync(path, done);
  };
  replica.snapshots.takeSoon();
  cluster.until(() => resume !== undefined);
  cluster.network.partition([[laggard.id], [leader.id, other.id]]);
  while ((leader.replica?.raft.status().firstIndex ?? 0) <= replica.raft.lastIndex + 1) {
    leader.put('filler', 'x'.repeat(100));
  }
  cluster.network.heal();
  const before = replica.snapshots.index;
  cluster.until(() => replica.snapshots.index > before);
  const installed = replica.snapshots.index;
  resume?.();
  cluster.run(1_000);
  assert.deepEqual([replica.snapshots.index, replica.snapshots.takenTotal], [installed, 0]);
});

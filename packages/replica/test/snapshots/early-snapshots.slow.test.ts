/** Tests the snapshots that only shorten a restart. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskError } from '@quorate/io';
import { putOf } from '@quorate/state-machine';
import { SNAPSHOT_LOG_BYTES_MIN } from '../../src/common/limits.js';
import { VirtualCluster } from '../virtual-cluster.js';

const VALUE = new Uint8Array(500_000);
const LONG_MS = 30_000;

/** Returns a member with 6 MB of data. */
function filled(snapshotLogBytesMin = SNAPSHOT_LOG_BYTES_MIN) {
  const cluster = new VirtualCluster(1, { snapshotLogBytesMin });
  const member = cluster.theLeader;
  for (let at = 0; at < 12; at += 1) member.ask(putOf(`key${at}`, VALUE));
  const { replica } = member;
  assert.ok(replica);
  const empty = () => {
    member.ask({ kind: 'delete', key: 'key', rangeEnd: 'kez', returnPrevious: false });
    member.put('last', 'value');
    member.ask({ kind: 'compact', revision: replica.state.store.revision });
  };
  /** Lets time pass, and returns the number of snapshots so far. */
  const taken = () => {
    cluster.run(LONG_MS);
    return replica.snapshots.takenTotal;
  };
  return { member, replica, empty, taken };
}

test('a snapshot is taken early when the data in the log has been deleted from the store', () => {
  const { member, empty, taken } = filled();
  assert.equal(taken(), 0);
  empty();
  assert.equal(taken(), 1);
  member.put('last', 'again');
  assert.equal(taken(), 1);
});

test('a snapshot is replaced early when its data has been deleted, even if the log is short', () => {
  const { replica, empty, taken } = filled();
  replica.snapshots.takeSoon();
  assert.equal(taken(), 1);
  empty();
  assert.equal(taken(), 2);
  assert.ok((replica.snapshots.newest?.bytes ?? Number.NaN) < VALUE.length);
});

test('raising `snapshotLogBytesMin` also postpones early snapshots', () => {
  const { empty, taken } = filled(2 * SNAPSHOT_LOG_BYTES_MIN);
  empty();
  assert.equal(taken(), 0);
});

test('no early snapshot is taken until the log has been backed up', () => {
  const { replica, empty, taken } = filled();
  replica.state.memberList.applyPublication({ id: 0, timeline: { id: '0123456789abcdef' } });
  empty();
  assert.equal(taken(), 0);
  replica.window.neededFrom = replica.state.appliedIndex - 1;
  assert.equal(taken(), 0);
  replica.window.neededFrom = replica.state.appliedIndex;
  assert.equal(taken(), 1);
});

test('no early snapshot is taken while the CORRUPT alarm is active', () => {
  const { member, empty, taken } = filled();
  empty();
  member.ask({ kind: 'alarm', action: 'activate', alarm: 'corrupt', member: member.id });
  assert.equal(taken(), 0);
});

test('underestimating the snapshot size does not cause repeated early snapshots', (t) => {
  const { member, replica, taken } = filled();
  t.mock.getter(replica.state.store.keyspace, 'likelyStreamBytes', () => 0);
  assert.equal(taken(), 1);
  member.put('last', 'value');
  assert.equal(taken(), 1);
});

test('an early snapshot on a full disk is not retried, and the member keeps running', () => {
  const { member, empty, taken } = filled();
  const sync = member.disk.sync.bind(member.disk);
  let attempts = 0;
  member.disk.sync = (file, done) => {
    if (!file.startsWith('snapshots/')) return sync(file, done);
    attempts += 1;
    sync(file, () => done(new DiskError('full', 'sync', file, 'no space')));
  };
  empty();
  assert.deepEqual([taken(), attempts], [0, 1]);
  const { revision } = member.store;
  member.put('last', 'again');
  assert.equal(member.store.revision, revision + 1);
});

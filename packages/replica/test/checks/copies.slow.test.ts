/**
 * A state that came in a snapshot is no witness for its source, and a leader is compared before it sends one [V5] [V6].
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskError } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { SnapshotUnframer } from '@quorate/wal';
import { ReplicatedState } from '../../src/state/replicated-state.js';
import { ELECTION_MS, type VirtualCluster, type VirtualMember } from '../virtual-cluster.js';
import { check, type clusterOf, flip, latest, lead, outrun, pair, restart, shortLogged } from './support.js';

type Cluster = ReturnType<typeof clusterOf>;

function copies({ replica }: VirtualMember, from: VirtualMember): number {
  return replica?.snapshots.exchangedWith(from.id).received ?? 0;
}

/** Gives `member` the leader's state while all other members are down, so that nobody is compared first. */
function copyUnseen(cluster: VirtualCluster, member: VirtualMember): void {
  const leader = cluster.theLeader;
  const others = cluster.followers.filter((one) => one !== member);
  outrun(cluster, member);
  for (const other of others) other.kill();
  member.start();
  cluster.until(() => copies(member, leader) === 1);
  cluster.until(() => member.replica?.state.appliedIndex === leader.replica?.raft.commit);
}

function startAll(cluster: VirtualCluster): void {
  restart(
    cluster,
    cluster.members.filter(({ replica }) => replica === undefined),
  );
  cluster.catchUp();
}

function takeSnapshot(cluster: VirtualCluster, { replica }: VirtualMember): void {
  replica?.snapshots.takeSoon();
  cluster.until(() => replica?.snapshots.takenTotal === 1);
}

const isAlarmed = (cluster: VirtualCluster): boolean => cluster.theLeader.store.alarms().length > 0;
const storedAt = ({ store }: Pick<VirtualMember, 'store'>): string =>
  Buffer.from(store.get('key')?.value ?? []).toString();

function assertUndecided(cluster: Cluster): void {
  const { result, differing, witnesses } = check(cluster);
  assert.deepEqual([result, differing, isAlarmed(cluster), cluster.halts], ['different', [], true, []]);
  assert.equal(witnesses, 1);
}

/** Returns a cluster whose followers have both copied a damaged leader. */
function allCopied(): Cluster {
  const cluster = shortLogged(3);
  const [first, second] = pair(cluster);
  flip(cluster.theLeader);
  outrun(cluster, second);
  const leader = cluster.theLeader;
  first.kill();
  second.start();
  cluster.until(() => copies(second, leader) === 1);
  outrun(cluster, first);
  first.start();
  cluster.until(() => copies(first, leader) === 1 && latest(cluster)?.result === 'equal');
  return cluster;
}

const AFTERWARDS: Readonly<Record<string, (cluster: Cluster, copy: VirtualMember, sound: VirtualMember) => void>> = {
  'right after the transfer': () => {},
  'after the follower restarts': (cluster, copy) => restart(cluster, [copy]),
  'after the follower restarts from a local snapshot': (cluster, copy) => {
    cluster.theLeader.put('later', '');
    cluster.catchUp();
    takeSnapshot(cluster, copy);
    restart(cluster, [copy]);
  },
  'after the follower becomes leader': (cluster, copy) => lead(cluster, copy),
  'after two incomplete checks': (cluster) => {
    assert.deepEqual([check(cluster).result, check(cluster).result], ['not-checked', 'not-checked']);
  },
};

for (const [when, act] of Object.entries(AFTERWARDS)) {
  test(`a corrupt leader and the follower that copied its state cannot outvote a healthy member ${when}`, () => {
    const cluster = shortLogged(3);
    const [copy, sound] = pair(cluster);
    check(cluster);
    flip(cluster.theLeader);
    copyUnseen(cluster, copy);
    // The log must keep the entries that the sound member lacks.
    for (const { replica } of cluster.members) if (replica) replica.window.compact = () => {};
    copy.onStart = () => {
      if (copy.replica) copy.replica.window.compact = () => {};
    };
    act(cluster, copy, sound);
    startAll(cluster);
    assertUndecided(cluster);
    assert.equal(storedAt(sound), 'value');
  });
}

test('a corrupt leader sends no snapshot until a restart has repaired its state', () => {
  const cluster = shortLogged(3);
  const bad = cluster.theLeader;
  const [lagging] = pair(cluster);
  outrun(cluster, lagging);
  flip(bad);
  lagging.start();
  assert.ok(cluster.until(() => isAlarmed(cluster)) < 4 * ELECTION_MS);
  cluster.run(20 * ELECTION_MS);
  assert.deepEqual([copies(lagging, bad), storedAt(lagging)], [0, 'value']);
  restart(cluster, [bad]);
  cluster.until(() => cluster.leader !== undefined && !isAlarmed(cluster));
  assert.deepEqual([cluster.members.map(storedAt), cluster.halts], [['value', 'value', 'value'], []]);
});

test('in a five-member cluster, a corrupt leader halts before it can send a snapshot', () => {
  const cluster = shortLogged(5);
  const bad = cluster.theLeader;
  const [lagging] = pair(cluster);
  outrun(cluster, lagging);
  flip(bad);
  lagging.start();
  cluster.until(() => cluster.halts.length > 0 && cluster.leader !== undefined && cluster.leader !== bad);
  cluster.catchUp();
  assert.deepEqual([storedAt(lagging), cluster.halts], ['value', [`${bad.id} corrupt`]]);
});

test('a lagging follower that is needed for the quorum can catch up during the CORRUPT alarm', () => {
  const cluster = shortLogged(3);
  const leader = cluster.theLeader;
  const [lagging, other] = pair(cluster);
  outrun(cluster, lagging);
  flip(other);
  lagging.start();
  cluster.until(() => isAlarmed(cluster));
  other.kill();
  leader.ask({ kind: 'alarm', action: 'deactivate', alarm: 'corrupt', member: 0 });
  assert.equal(leader.put('key', 'more').kind, 'put');
});

test("a lagging follower gets its snapshot even when the other follower's log writes hang", () => {
  const cluster = shortLogged(3);
  const leader = cluster.theLeader;
  const [lagging, hanging] = pair(cluster);
  outrun(cluster, lagging);
  if (hanging.replica) hanging.replica.wal.append = () => {};
  lagging.start();
  assert.equal(leader.put('key', 'more').kind, 'put');
});

test('a member that received a snapshot counts towards the majority again once a check has passed', () => {
  const cluster = shortLogged(3);
  const [copy, other] = pair(cluster);
  outrun(cluster, copy);
  copy.start();
  cluster.until(() => latest(cluster)?.result === 'equal');
  assert.equal(latest(cluster)?.witnesses, 2);
  restart(cluster, [copy, other]);
  assert.equal(check(cluster).witnesses, 3);
  restart(cluster, [other]);
  cluster.catchUp();
  flip(other);
  assert.equal(check(cluster).stopped, other.id);
});

test('a member repaired by a restart is not outvoted by members that copied its corrupt state', () => {
  const cluster = allCopied();
  const source = cluster.theLeader;
  for (const { result, witnesses } of [check(cluster), check(cluster)]) {
    assert.deepEqual([result, witnesses], ['equal', 1]);
  }
  restart(cluster, [source]);
  cluster.catchUp();
  assertUndecided(cluster);
  assert.equal(storedAt(source), 'value');
});

test('a member that diverges is stopped even if it once supplied the snapshots for all other members', () => {
  const cluster = allCopied();
  const source = cluster.theLeader;
  flip(source, 2);
  assert.equal(check(cluster).stopped, source.id);
});

test("during the CORRUPT alarm, the leader's snapshot does not overwrite a member that disagrees", () => {
  const cluster = shortLogged(3);
  const bad = cluster.theLeader;
  const [copy, sound] = pair(cluster);
  outrun(cluster, copy);
  flip(bad);
  assertUndecided(cluster);
  sound.kill();
  copy.start();
  cluster.until(() => copies(copy, bad) === 1);
  outrun(cluster, sound);
  sound.start();
  cluster.run(40 * ELECTION_MS);
  assert.deepEqual([copies(sound, bad), storedAt(sound), isAlarmed(cluster)], [0, 'value', true]);
});

test('a stalled snapshot transfer to one follower does not delay the snapshot for another', () => {
  const cluster = shortLogged(5);
  const leader = cluster.theLeader;
  const [slow, second] = pair(cluster);
  second.kill();
  outrun(cluster, slow);
  slow.onStart = () => {
    if (slow.replica) slow.replica.snapshots.receive = () => {};
  };
  slow.start();
  cluster.until(() => leader.replica?.snapshots.floorIndex !== Number.POSITIVE_INFINITY);
  second.start();
  const waitedMs = cluster.until(() => copies(second, leader) === 1);
  assert.ok(waitedMs < 2 * ELECTION_MS, `${waitedMs} ms`);
});

test('a lagging member that stalls during every consistency check still receives a snapshot', () => {
  const cluster = shortLogged(3, { limits: { logMemoryStepBytes: 64, snapshotSliceBytes: 2 } });
  const leader = cluster.theLeader;
  const [lagging] = pair(cluster);
  leader.put('slow to hash', 'x'.repeat(2_000));
  outrun(cluster, lagging);
  restart(cluster, [lagging]);
  for (let round = 0; round < 40 && copies(lagging, leader) === 0; round += 1) {
    cluster.run(4 * ELECTION_MS);
    lagging.pause();
    cluster.run(1.5 * ELECTION_MS);
    lagging.release();
  }
  assert.equal(copies(lagging, leader), 1);
});

test('the CORRUPT alarm stays active if members agree only because they copied the same snapshot', () => {
  const cluster = shortLogged(3);
  const bad = cluster.theLeader;
  const [first, second] = pair(cluster);
  check(cluster);
  outrun(cluster, first);
  flip(bad);
  assertUndecided(cluster);
  second.kill();
  first.start();
  cluster.until(() => copies(first, bad) === 1);
  outrun(cluster, second);
  first.kill();
  second.start();
  cluster.until(() => copies(second, bad) === 1);
  first.start();
  cluster.until(() => latest(cluster)?.result === 'equal');
  assert.deepEqual([check(cluster).result, isAlarmed(cluster)], ['equal', true]);
});

test('members restored from the same backup cannot outvote another member until a check has passed', () => {
  const cluster = shortLogged(3, { isRestored: true });
  const [bad] = pair(cluster);
  flip(bad);
  assertUndecided(cluster);
  flip(bad);
  assert.deepEqual([check(cluster).result, isAlarmed(cluster)], ['equal', true]);
  cluster.theLeader.ask({ kind: 'alarm', action: 'deactivate', alarm: 'corrupt', member: 0 });
  check(cluster);
  cluster.catchUp();
  flip(bad);
  assert.equal(check(cluster).stopped, bad.id);
});

const FORMER_STATE = 'former-state.db';

function formerState({ disk }: VirtualMember): ReplicatedState | undefined {
  if (!disk.list('').includes(FORMER_STATE)) return undefined;
  const loader = ReplicatedState.loader(nodePlatform);
  const unframer = new SnapshotUnframer(nodePlatform, FORMER_STATE, (block) => loader.push(block.slice()));
  unframer.push(disk.read(FORMER_STATE, 0, disk.size(FORMER_STATE)));
  return loader.finish(unframer.finish().metadata);
}

/**
 * Returns a cluster in which `last` is down and needs a snapshot, and the other two have the state that `damage` has
 * left.
 */
function lastWitness(damage: (leader: VirtualMember) => void): { cluster: Cluster; last: VirtualMember } {
  const cluster = shortLogged(3);
  const [copy, last] = pair(cluster);
  cluster.theLeader.ask({ kind: 'auth', change: 'add-role', role: 'reader' });
  const permission = { type: 'read', key: 'a', rangeEnd: undefined } as const;
  cluster.theLeader.ask({ kind: 'auth', change: 'grant-permission', role: 'reader', ...permission });
  cluster.catchUp();
  outrun(cluster, copy);
  cluster.theLeader.put('stores the commit index', '');
  damage(cluster.theLeader);
  last.kill();
  copy.start();
  cluster.until(() => copies(copy, cluster.theLeader) === 1);
  outrun(cluster, last);
  return { cluster, last };
}

const DAMAGES: Readonly<Record<string, (leader: VirtualMember) => void>> = {
  'a value': (leader) => flip(leader),
  'a permission': ({ store }) => Object.assign(store.auth.roles.get('reader')?.permissions[0] ?? {}, { key: 'b' }),
};

for (const [what, damage] of Object.entries(DAMAGES)) {
  test(`[V7] a member saves a copy of its state when it disagrees with the leader's snapshot about ${what}`, () => {
    const { cluster, last } = lastWitness(damage);
    startAll(cluster);
    assert.equal(storedAt(formerState(last) ?? assert.fail('the state is kept')), 'value');
    restart(cluster, [last]);
    assert.equal(last.replica?.snapshots.hasFormerState, true);
    assert.equal(last.put('key', 'more').kind, 'put');
  });
}

test("[V7] a member saves no copy of its state when the leader's snapshot is merely newer", () => {
  for (const isCompacted of [false, true]) {
    const { cluster, last } = lastWitness(() => {});
    const leader = cluster.theLeader;
    leader.put('key', 'later');
    leader.ask({ kind: 'delete', key: 'filler', rangeEnd: undefined, returnPrevious: false });
    if (isCompacted) leader.ask({ kind: 'compact', revision: leader.store.revision });
    startAll(cluster);
    assert.deepEqual([copies(last, leader), ...cluster.members.map(formerState)], [1, undefined, undefined, undefined]);
  }
});

test('[V7] a member halts without losing data if it has no disk space to save a copy of its state', () => {
  const { cluster, last } = lastWitness((leader) => flip(leader));
  cluster.theLeader.ask({ kind: 'compact', revision: cluster.theLeader.store.revision });
  const { disk } = last;
  const write = disk.write.bind(disk);
  disk.write = (path, offset, chunks, done) =>
    path.startsWith(FORMER_STATE)
      ? cluster.after(1, () => done(new DiskError('full', 'write', path, 'no space left on device')))
      : write(path, offset, chunks, done);
  last.start();
  cluster.until(() => cluster.halts.length > 0 && last.replica === undefined);
  assert.deepEqual(cluster.halts, [`${last.id} full`]);
  restart(cluster, [last]);
  assert.equal(storedAt(last), 'value');
  cluster.catchUp();
  assert.equal(storedAt(formerState(last) ?? assert.fail('the state is kept')), 'value');
});

test('[V7] a second conflicting snapshot does not overwrite the state saved after the first', () => {
  const { cluster, last } = lastWitness((leader) => flip(leader));
  startAll(cluster);
  last.disk.create(`${FORMER_STATE}.tmp`, 0, () => {});
  cluster.run(100);
  outrun(cluster, last);
  for (const member of cluster.members) if (member !== last) flip(member);
  startAll(cluster);
  const files = last.disk.list('').filter((name) => name.startsWith('former-state'));
  assert.deepEqual(files.toSorted(), ['former-state-2.db', FORMER_STATE]);
  assert.equal(storedAt(formerState(last) ?? assert.fail('the state is kept')), 'value');
});

test("a snapshot transfer to a member with a hung disk does not block the leader's log compaction", () => {
  for (const place of [FORMER_STATE, 'snapshots/']) {
    const { cluster, last } = lastWitness((leader) => flip(leader));
    const write = last.disk.write.bind(last.disk);
    last.disk.write = (path, ...rest) => (path.startsWith(place) ? undefined : write(path, ...rest));
    last.start();
    const { snapshots, raft } = cluster.theLeader.replica ?? assert.fail('the leader runs');
    cluster.until(() => snapshots.floorIndex !== Number.POSITIVE_INFINITY);
    for (let count = 0; count < 400; count += 1) {
      cluster.theLeader.put('filler', 'x'.repeat(100));
      cluster.run(20);
    }
    assert.ok(raft.lastIndex - raft.status().firstIndex < 300);
  }
});

test('a member whose disk syncs take 30 s still gets its snapshot', () => {
  const { cluster, last } = lastWitness(() => {});
  const sync = last.disk.sync.bind(last.disk);
  last.disk.sync = (path, done) =>
    path.startsWith('snapshots/') ? cluster.after(30_000, () => sync(path, done)) : sync(path, done);
  last.start();
  const { snapshots } = cluster.theLeader.replica ?? assert.fail('the leader runs');
  cluster.run(40_000);
  assert.deepEqual(snapshots.exchangedWith(last.id), { sent: 1, sendFailures: 0, received: 0 });
});

/**
 * Tests that the cluster version rises only when all members support the next version. Until then, no command that
 * needs the next version may enter the log.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { encodeCommand, putOf, StateMachine, StoreVersionError } from '@quorate/state-machine';
import { SNAPSHOT_FORMAT } from '@quorate/state-machine/snapshot/snapshot';
import { VERSIONS, type VersionRange } from '@quorate/transport/wire';
import { decodeVersionEntry, encodeVersionEntry, unsupportedVersionFailure } from '../../src/common/log-entries.js';
import { ReplicatedState } from '../../src/state/replicated-state.js';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const OLD: VersionRange = { lowest: 1, highest: 1 };
const { highest } = VERSIONS;
const NEXT: VersionRange = { lowest: highest, highest: highest + 1 };

function versionsOf(cluster: VirtualCluster): readonly (number | undefined)[] {
  return cluster.members.map(({ replica }) => replica?.state.store.clusterVersion);
}

function restart(member: VirtualMember, versions: VersionRange, clusterVersionMax?: number): void {
  member.kill();
  member.settings = { versions, clusterVersionMax };
  member.start();
}

/** Returns the first chunk of a snapshot of the store. */
function streamOf(store: StateMachine): Uint8Array {
  return store.freeze().chunks().next(1024) ?? new Uint8Array(0);
}

describe('rolling upgrade', () => {
  it('[M8] the cluster version is raised when the last member is upgraded', () => {
    const cluster = new VirtualCluster(3, { versions: VERSIONS });
    const [one, two, three] = cluster.members as [VirtualMember, VirtualMember, VirtualMember];
    for (const member of [one, two]) {
      restart(member, NEXT);
      cluster.run(5_000);
      assert.deepEqual(versionsOf(cluster), [highest, highest, highest]);
    }
    restart(three, NEXT);
    cluster.until(() => versionsOf(cluster).every((version) => version === NEXT.highest));
    cluster.catchUp();
    const { appliedIndex } = cluster.theLeader.replica?.state ?? {};
    cluster.run(5_000);
    assert.equal(cluster.theLeader.replica?.state.appliedIndex, appliedIndex);
  });

  it('stored data of an old version is raised to the lowest version at once, also while a member is down', () => {
    const cluster = new VirtualCluster(3, { versions: OLD });
    const [one, two, three] = cluster.members as [VirtualMember, VirtualMember, VirtualMember];
    three.kill();
    for (const member of [one, two]) restart(member, VERSIONS);
    cluster.until(() => versionsOf(cluster).join() === `${VERSIONS.lowest},${VERSIONS.lowest},`);
  });

  it('the cluster version is not raised while a member is down', () => {
    const cluster = new VirtualCluster(3, { versions: VERSIONS });
    const [one, two, three] = cluster.members as [VirtualMember, VirtualMember, VirtualMember];
    restart(three, NEXT);
    cluster.run(2_000);
    three.kill();
    for (const member of [one, two]) restart(member, NEXT);
    cluster.run(10_000);
    assert.deepEqual(versionsOf(cluster), [highest, highest, undefined]);
    three.settings = { versions: VERSIONS };
    three.start();
    cluster.run(10_000);
    assert.deepEqual(versionsOf(cluster), [highest, highest, highest]);
  });

  it("the cluster version is not raised above any member's configured maximum", () => {
    const cluster = new VirtualCluster(3, { versions: VERSIONS });
    for (const member of cluster.members) restart(member, NEXT, member.id === 2 ? highest : undefined);
    cluster.run(10_000);
    assert.deepEqual(versionsOf(cluster), [highest, highest, highest]);
    restart(cluster.members[1] as VirtualMember, NEXT);
    cluster.until(() => versionsOf(cluster).every((version) => version === NEXT.highest));
  });

  it('a member halts if it is downgraded after the cluster version was raised', () => {
    const cluster = new VirtualCluster(3, { versions: NEXT });
    cluster.until(() => versionsOf(cluster).every((version) => version === NEXT.highest));
    const [member] = cluster.followers as [VirtualMember];
    let message = '';
    member.halted = (reason) => {
      ({ message } = reason);
    };
    restart(member, VERSIONS);
    cluster.until(() => message !== '');
    const remedy = 'start this member with a newer release';
    assert.equal(
      message,
      `the cluster is at version ${NEXT.highest}, and this program knows ${highest} at most: ${remedy}`,
    );
    // The outdated member refuses to start once its log shows that the version upgrade is committed.
    restart(member, NEXT);
    cluster.until(() => member.replica !== undefined);
    for (const value of ['one', 'two']) member.put('key', value);
    assert.throws(() => {
      restart(member, VERSIONS);
      cluster.run(1_000);
    }, new RegExp(remedy, 'u'));
  });
});

describe('commands and cluster versions', () => {
  it('a command is rejected when it requires a cluster version that some member does not support', () => {
    const cluster = new VirtualCluster(3, { versions: VERSIONS });
    const put = encodeCommand(nodePlatform, { operation: putOf('a', Buffer.from('value')), limits: undefined });
    const later = put.slice();
    later[0] = NEXT.highest;
    const [one, two, three] = cluster.members as [VirtualMember, VirtualMember, VirtualMember];
    const nameOf = ({ id }: VirtualMember): string => cluster.theLeader.replica?.state.memberList.get(id)?.name ?? '';
    const expect = (member: VirtualMember, remedy: string): void => {
      const results: unknown[] = [];
      member.replica?.execute(later, (result) => results.push(result));
      cluster.until(() => results.length > 0);
      const message = `this needs cluster version ${NEXT.highest}, and the cluster is at ${highest}: ${remedy}`;
      assert.deepEqual(results, [{ ok: false, code: 'configuration-refused', outcome: 'rejected', message }]);
    };
    cluster.run(2_000);
    for (const member of cluster.members) {
      const others = cluster.members.filter((other) => other !== member).map(nameOf);
      expect(member, `upgrade all members first (${[...others, 'this one'].join(', ')})`);
    }
    for (const member of [one, two]) restart(member, NEXT);
    cluster.run(2_000);
    expect(one, `upgrade all members first (${nameOf(three)})`);
    three.kill();
    cluster.run(10_000);
    expect(one, `start or remove members that do not respond (${nameOf(three)})`);
  });

  it('a command that needs a newer cluster version waits if all members support that version', () => {
    const cluster = new VirtualCluster(3, { versions: OLD });
    const [one, two] = cluster.members as [VirtualMember, VirtualMember];
    for (const member of cluster.members) restart(member, VERSIONS);
    cluster.until(() => cluster.members.every(({ replica }) => replica !== undefined));
    const operation = { kind: 'auth', change: 'add-role', role: 'early' } as const;
    const results: unknown[] = [];
    for (const { replica } of [one, two]) {
      const data = encodeCommand(nodePlatform, { operation, limits: undefined });
      replica?.execute(data, (result) => results.push(result.ok ? result.value.kind : result.code));
    }
    two.replica?.stop(() => {});
    two.kill();
    two.start();
    cluster.until(() => results.length === 2);
    assert.deepEqual(results, ['stopped', 'auth']);
  });

  it('a command that is waiting for a version upgrade blocks later commands only if all members are up', () => {
    for (const isOneDown of [false, true]) {
      const cluster = new VirtualCluster(3, { versions: OLD });
      const [one, two, three] = cluster.members as [VirtualMember, VirtualMember, VirtualMember];
      three.kill();
      for (const member of isOneDown ? [one, two] : cluster.members) restart(member, VERSIONS);
      cluster.until(() => cluster.leader !== undefined);
      const early = one.execute({ kind: 'raise-revision', revision: 100 });
      assert.equal(one.store.clusterVersion, 1);
      const response = one.put('a', 'b');
      assert.equal(response.kind === 'put' && response.revision > 100, !isOneDown);
      assert.equal(early.result?.ok, isOneDown ? undefined : true);
    }
  });

  it('a new cluster version takes effect as soon as its log entry is applied', () => {
    const state = new ReplicatedState(nodePlatform);
    assert.equal(state.apply({ index: 1, term: 1, type: 'normal', data: encodeVersionEntry(2) }), undefined);
    assert.equal(state.store.clusterVersion, 2);
    assert.deepEqual(
      [
        decodeVersionEntry(encodeVersionEntry(7)),
        decodeVersionEntry(Uint8Array.of(1)),
        decodeVersionEntry(Uint8Array.of(0xfe)),
      ],
      [7, undefined, undefined],
    );
    assert.equal(unsupportedVersionFailure(2, VERSIONS), undefined);
    assert.equal(unsupportedVersionFailure(VERSIONS.highest + 1, VERSIONS)?.code, 'data-folder');
  });
});

describe('snapshot format', () => {
  it('[M8] snapshots use the old format until the cluster version is raised', () => {
    const store = new StateMachine(nodePlatform);
    assert.equal(streamOf(store)[4], 2);
    store.raiseClusterVersion(2);
    assert.equal(streamOf(store)[4], 3);
    const loader = StateMachine.loader(nodePlatform);
    const chunks = store.freeze().chunks();
    for (let chunk = chunks.next(10); chunk !== undefined; chunk = chunks.next(10)) loader.push(chunk);
    const copy = loader.finish();
    assert.equal(copy.clusterVersion, 2);
    assert.equal(copy.stateHash(), store.stateHash());
  });

  it('loading a snapshot in a newer format requires a newer release', () => {
    const later = streamOf(new StateMachine(nodePlatform)).slice();
    later[4] = SNAPSHOT_FORMAT + 1;
    assert.throws(() => StateMachine.loader(nodePlatform).push(later), StoreVersionError);
  });
});

/** A member knows the date of a change only if it applied the change when it was made. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { VirtualCluster, type VirtualMember } from './virtual-cluster.js';

const LOSSES: Readonly<Record<string, (cluster: VirtualCluster, member: VirtualMember) => () => void>> = {
  'was stopped': (_, member) => {
    member.kill();
    return () => member.start();
  },
  'was cut off': ({ network, members }, { id }) => {
    network.partition([[id], members.map((member) => member.id).filter((other) => other !== id)]);
    return () => network.heal();
  },
};

for (const [name, lose] of Object.entries(LOSSES)) {
  test(`a member has no date for a change from the time when it ${name}`, () => {
    const cluster = new VirtualCluster(3);
    cluster.run(2_000);
    const leader = cluster.theLeader;
    const follower = cluster.followers[0] as VirtualMember;
    const comeBack = lose(cluster, follower);
    leader.put('missed', '');
    const missed = leader.store.revision;
    cluster.run(5_000);
    comeBack();
    cluster.run(2_000);
    leader.put('seen', '');
    cluster.run(100);
    const datesOf = ({ store }: VirtualMember): (number | undefined)[] =>
      [missed, missed + 1].map((revision) => store.dates.dateOf(revision));
    const [first = 0, second = 0] = datesOf(leader);
    assert.equal(second - first, 7_000);
    assert.deepEqual(datesOf(follower), [undefined, second]);
  });
}

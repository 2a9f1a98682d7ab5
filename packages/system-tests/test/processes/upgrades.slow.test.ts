/** Tests a rolling upgrade from release 0.1.0 to the current code while clients write. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { ProcessCluster, ProcessMember, Workload } from '@quorate/testkit';
import { VERSIONS } from '@quorate/transport/wire';
import { Programs, type Release } from './programs.js';
import { statusOf, underLoad, writesGoOn } from './support.js';

describe('rolling upgrades', () => {
  let programs: Programs;
  let cluster: ProcessCluster;

  before(async () => {
    programs = new Programs();
    cluster = await programs.cluster(['0.1.0', 'present', 'present']);
    for (const member of cluster.members) member.start();
    await cluster.waitReady();
  });
  after(async () => {
    await cluster?.stop();
    programs?.remove();
  });

  async function restart(
    member: ProcessMember,
    release: Release,
    workload: Workload,
    signal: NodeJS.Signals,
  ): Promise<void> {
    await member.kill(signal);
    await writesGoOn(cluster, workload);
    programs.use(member, release);
    member.start();
    await cluster.waitReady();
    await writesGoOn(cluster, workload);
  }

  it('the cluster keeps serving requests while members are upgraded or rolled back', async () => {
    const [one, two, three] = cluster.members as [ProcessMember, ProcessMember, ProcessMember];
    await underLoad(cluster, async (workload) => {
      for (const release of ['0.1.0', 'present'] as const) {
        // When upgrading, stop the old release gracefully (SIGTERM). After SIGKILL, the new release would wait ten
        // seconds before taking over the data directory. An upgrade after SIGKILL is tested once, after this loop.
        await restart(two, release, workload, release === '0.1.0' ? 'SIGKILL' : 'SIGTERM');
        assert.equal((await statusOf(three)).clusterVersion, 1);
      }
      await restart(one, 'present', workload, 'SIGKILL');
      for (const member of cluster.members) {
        await cluster.waitFor(
          async () => (await statusOf(member)).clusterVersion === VERSIONS.highest,
          `${member.name} knows that all are upgraded`,
        );
      }
    });
  });

  it('a member that is downgraded after a completed upgrade is rejected', async () => {
    const member = await cluster.follower();
    await member.kill('SIGTERM');
    programs.use(member, '0.1.0');
    member.start();
    await member.waitExit();
    assert.match(member.logText(5), /command format \d, known is 1/u);
    programs.use(member, 'present');
    member.start();
    await cluster.waitReady();
  });
});

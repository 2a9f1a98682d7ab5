/** Measures how long writes are unavailable after the leader fails. The election timeout is one second, as in etcd. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { putOf } from '@quorate/state-machine';
import { TICK_MS, VirtualCluster, type VirtualMember } from './virtual-cluster.js';

const SETTINGS = { electionTicks: 1_000 / TICK_MS, heartbeatTicks: 100 / TICK_MS };
const GAP_MS_MAX = 1_500;
const SEEDS = [1, 2, 3, 4, 5, 6];

const WRITE_EVERY_MS = 50;

/** Sends a write to each member every WRITE_EVERY_MS, and returns the milliseconds until one succeeds. */
function untilWritten(cluster: VirtualCluster, members: readonly VirtualMember[]): number {
  const answers: ReturnType<VirtualMember['execute']>[] = [];
  const begunMs = cluster.nowMs;
  return cluster.until(() => {
    const isDue = cluster.nowMs - begunMs >= (answers.length / members.length) * WRITE_EVERY_MS;
    if (isDue) answers.push(...members.map((member) => member.execute(putOf('key', new Uint8Array(1)))));
    return answers.some(({ result }) => result?.ok === true);
  });
}

const LOSSES: Readonly<Record<string, (cluster: VirtualCluster, leader: VirtualMember) => void>> = {
  'is killed': (_, leader) => leader.kill(),
  'is cut off': ({ network, members }, { id }) => {
    network.partition([[id], members.map((member) => member.id).filter((other) => other !== id)]);
  },
  'can send, but not receive': ({ network, members }, { id }) => {
    for (const member of members) if (member.id !== id) network.cut(member.id, id);
  },
  'can receive, but not send': ({ network, members }, { id }) => {
    for (const member of members) if (member.id !== id) network.cut(id, member.id);
  },
};

describe('writes resume within 1.5 s after the leader', () => {
  for (const [name, lose] of Object.entries(LOSSES)) {
    it(name, () => {
      for (const seed of SEEDS) {
        const cluster = new VirtualCluster(3, SETTINGS, seed);
        cluster.run(1_000 + 70 * seed);
        const leader = cluster.theLeader;
        const others = cluster.followers;
        lose(cluster, leader);
        const gapMs = untilWritten(cluster, others);
        assert.ok(gapMs < GAP_MS_MAX, `${gapMs} ms with seed ${seed}`);
      }
    });
  }
});

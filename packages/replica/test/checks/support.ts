/** Virtual clusters whose members can be damaged and compared. */
import assert from 'node:assert/strict';
import type { Result } from '../../src/common/failure.js';
import type { CheckStatus } from '../../src/members/check-record.js';
import { type Settings, VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

/** A cluster with one key. `halts` collects the members that halt, with their reasons' codes. */
export function clusterOf(size: number, settings: Settings = {}): VirtualCluster & { halts: string[] } {
  const cluster = Object.assign(new VirtualCluster(size, { checkIntervalMs: 0, ...settings }), {
    halts: [] as string[],
  });
  for (const member of cluster.members) {
    member.halted = (reason) => {
      cluster.halts.push(`${member.id} ${'code' in reason ? reason.code : reason.message}`);
      cluster.after(0, () => member.kill());
    };
  }
  cluster.theLeader.put('key', 'value');
  cluster.catchUp();
  return cluster;
}

/** The store returns a view of its own memory. */
export function flip({ store }: VirtualMember, bit = 1): void {
  const { value } = store.get('key') ?? assert.fail('the key exists');
  value[0] = (value[0] ?? 0) ^ bit;
}

export function ask(member: VirtualMember): { result?: Result<CheckStatus> } {
  const answer: { result?: Result<CheckStatus> } = {};
  member.replica?.checks.request((result) => {
    answer.result = result;
  });
  return answer;
}

export function attempt(cluster: VirtualCluster, member: VirtualMember): Result<CheckStatus> {
  const answer = ask(member);
  cluster.until(() => answer.result !== undefined);
  return answer.result as Result<CheckStatus>;
}

export function check(cluster: VirtualCluster, member = cluster.theLeader): CheckStatus {
  const result = attempt(cluster, member);
  assert.ok(result.ok, result.ok ? '' : result.message);
  return result.value;
}

export function restart(cluster: VirtualCluster, members: readonly VirtualMember[]): void {
  for (const member of members) member.kill();
  for (const member of members) member.start();
  cluster.until(() => members.every(({ replica }) => replica !== undefined));
}

export const latest = (cluster: VirtualCluster): CheckStatus | undefined => cluster.theLeader.replica?.checks.status;
export const pair = (cluster: VirtualCluster): [VirtualMember, VirtualMember] =>
  cluster.followers.slice(0, 2) as [VirtualMember, VirtualMember];

export function shortLogged(size: number, settings: Settings = {}): ReturnType<typeof clusterOf> {
  return clusterOf(size, { limits: { logMemoryStepBytes: 64 }, ...settings });
}

/** Stops a member, and writes until the leader's memory lacks that member's next entry. */
export function outrun(cluster: VirtualCluster, member: VirtualMember): void {
  const leader = cluster.theLeader;
  const lastIndex = leader.replica?.raft.lastIndex ?? 0;
  member.kill();
  while ((leader.replica?.raft.status().firstIndex ?? 0) <= lastIndex + 1) leader.put('filler', 'x'.repeat(100));
}

export function lead(cluster: VirtualCluster, member: VirtualMember): void {
  cluster.until(() => {
    cluster.leader?.replica?.raft.transferLeadership(member.id);
    return cluster.leader === member;
  });
}

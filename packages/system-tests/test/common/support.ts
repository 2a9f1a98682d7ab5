/** Helpers for tests with real processes: starting members, and clients that write during a scenario. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { MemberInfo, MemberStatus } from '@quorate/member';
import { judgeHistory, readHistory } from '@quorate/simulator';
import {
  ConditionTimeout,
  type HttpResult,
  ProcessCluster,
  type ProcessClusterOptions,
  type ProcessMember,
  shortLived,
  Workload,
  type WorkloadOptions,
} from '@quorate/testkit';

const QUORATE = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));

/** Number of new writes that must be acknowledged, by any members, to show that the cluster accepts writes. */
const WRITES = 30;
/** A light load on few keys, so that clients contend for each key but leave enough CPU for the members. */
const LOAD = { keys: 10, thinkMs: 15 } as const;

export function serveCommand(): string[] {
  return [process.execPath, QUORATE, 'serve'];
}

export function shortLivedCommand(): string[] {
  return [...shortLived('quorate'), 'serve'];
}

export function startCluster(
  options: Omit<ProcessClusterOptions, 'command'>,
  command: ProcessClusterOptions['command'] = shortLivedCommand,
): Promise<ProcessCluster> {
  return ProcessCluster.start({ ...options, command });
}

let workloads = 0;

/**
 * Runs a scenario while clients write through every member. Afterwards the cluster must accept writes, and all running
 * members must hold the same data, including every acknowledged write.
 */
export async function underLoad(
  cluster: ProcessCluster,
  scenario: (workload: Workload) => Promise<void>,
  options: Partial<WorkloadOptions> = {},
): Promise<Workload> {
  workloads += 1;
  const workload = new Workload({
    addresses: () => cluster.members.map((member) => member.address),
    prefix: `load${workloads}`,
    ...LOAD,
    ...options,
  }).start();
  try {
    await writesGoOn(cluster, workload);
    await scenario(workload);
    await writesGoOn(cluster, workload);
    await workload.verify(cluster.addresses(), judge);
    await cluster.waitConverged();
  } catch (error) {
    if (error instanceof ConditionTimeout) throw error;
    // Add the members' status to the error while the cluster is still running. The error alone often does not explain
    // the failure.
    throw new Error(`${error instanceof Error ? error.message : String(error)}\n${await cluster.describe()}`, {
      cause: error,
    });
  } finally {
    await workload.stop();
  }
  return workload;
}

/** Checks a history from real processes with the simulator's checker. */
export function judge(history: string): readonly string[] {
  return judgeHistory(readHistory(history)).violations;
}

export function writesGoOn(cluster: ProcessCluster, workload: Workload): Promise<void> {
  return workload.waitWrites(WRITES, () => cluster.describe());
}

/** Starts all stopped members, and waits until all of them are voters that follow one leader. */
export async function bringAllBack(cluster: ProcessCluster): Promise<void> {
  for (const member of cluster.members) {
    if (!member.isRunning) member.start();
    else if (!member.isUp) member.resume();
  }
  await cluster.waitReady();
}

/** Sleeps for a fixed time. Use it only when the duration itself is under test, such as a five-second pause. */
export function forSeconds(seconds: number): Promise<void> {
  return delay(seconds * 1000);
}

/** Returns a member's status, and fails if the member does not answer. */
export async function statusOf(member: ProcessMember): Promise<MemberStatus> {
  const status = await member.status();
  if (status === undefined) throw new Error(`${member.name} does not answer\n${member.logText(20)}`);
  return status;
}

/** Returns one member's view of the cluster membership, keyed by name. */
export async function membersOf(member: ProcessMember): Promise<Map<string, MemberInfo>> {
  const { members } = await statusOf(member);
  return new Map(members.map((info) => [info.name, info]));
}

export function removeMember(via: ProcessMember, name: string): Promise<HttpResult> {
  return via.call({ method: 'DELETE', path: `/cluster/members/${name}`, timeoutMs: 30_000 });
}

/** Asserts the response's HTTP status, and shows the actual response on failure. */
export function expectStatus(result: HttpResult, status: number): void {
  const told =
    result.kind === 'answer' ? `${result.status}: ${result.body}` : `no response (${result.kind}): ${result.reason}`;
  assert.ok(result.kind === 'answer' && result.status === status, `expected status ${status}, got ${told}`);
}

/**
 * Kills members of real clusters with default settings, and measures how long writes fail. Prints a table.
 *
 *     node packages/system-tests/dist/test/soak/kills.js [--trials 10] [--kills 50]
 *
 * failover   Kills the leader of a three-member cluster with SIGKILL. One client writes continuously, and tries the
 *            next member after a refusal. Measures the time from the kill until the cluster acknowledges a write that
 *            was sent after the kill.
 * kills      Kills random members of a five-member cluster: a follower, the leader, the leader and a follower, or all
 *            members. Restarts them once writes succeed again, or immediately if all were killed. After each trial and
 *            at the end, every member must return every acknowledged write, and the history must be linearizable.
 */
import { parseArgs } from 'node:util';
import { ProcessCluster, type ProcessMember, Workload } from '@quorate/testkit';
import { judge, serveCommand } from '../common/support.js';

/** Number of acknowledged writes to wait for, both before and after killing a member. */
const WRITES = 40;
/** Goal: in nine of ten trials, writes succeed again within a second of the kill. */
const GOAL_MS = 1000;
const GOAL_SHARE = 0.9;

type Victim = 'follower' | 'leader' | 'minority' | 'all';
const VICTIMS: readonly Victim[] = ['follower', 'leader', 'minority', 'all'];

interface FailoverTrial {
  readonly trial: number;
  readonly firstWriteMs: number;
}

interface KillTrial {
  readonly trial: number;
  readonly victim: Victim;
  /**
   * Milliseconds until the first new write is acknowledged. Counted from the kill, or from the restart if all members
   * were killed.
   */
  readonly firstWriteMs: number;
  readonly acknowledgedWrites: number;
}

function start(size: number): Promise<ProcessCluster> {
  return ProcessCluster.start({ size, command: serveCommand });
}

function load(cluster: ProcessCluster, prefix: string, options: { clients: number; thinkMs: number }): Workload {
  return new Workload({ addresses: () => cluster.members.map((member) => member.address), prefix, ...options }).start();
}

async function firstWrite(cluster: ProcessCluster, client: Workload, momentMs: number): Promise<number> {
  const atMs = await cluster.waitFor(() => client.firstWriteAfter(momentMs), 'a write is acknowledged after a kill');
  return atMs - momentMs;
}

async function failover(trials: number): Promise<FailoverTrial[]> {
  const results: FailoverTrial[] = [];
  const cluster = await start(3);
  try {
    for (let trial = 1; trial <= trials; trial++) {
      const background = load(cluster, `load${trial}`, { clients: 3, thinkMs: 2 });
      const client = load(cluster, `client${trial}`, { clients: 1, thinkMs: 0 });
      await client.waitWrites(WRITES, () => cluster.describe());
      const leader = await cluster.leader();
      const killedAtMs = performance.now();
      await leader.kill('SIGKILL');
      const firstWriteMs = await firstWrite(cluster, client, killedAtMs);
      leader.start();
      await cluster.waitReady();
      await client.verify(cluster.addresses(), judge);
      await background.verify(cluster.addresses(), judge);
      results.push({ trial, firstWriteMs });
      console.log(`failover ${trial}: first write ${firstWriteMs.toFixed(0)} ms after the kill`);
    }
  } finally {
    await cluster.stop();
  }
  return results;
}

async function killAnything(trials: number): Promise<KillTrial[]> {
  const results: KillTrial[] = [];
  const workloads: Workload[] = [];
  const cluster = await start(5);
  try {
    for (let trial = 1; trial <= trials; trial++) {
      const victim = VICTIMS[Math.floor(Math.random() * VICTIMS.length)] ?? 'all';
      const workload = load(cluster, `kill${trial}`, { clients: 4, thinkMs: 4 });
      workloads.push(workload);
      await workload.waitWrites(WRITES, () => cluster.describe());
      const victims = await choose(cluster, victim);
      let momentMs = performance.now();
      await Promise.all(victims.map((member) => member.kill('SIGKILL')));
      if (victim === 'all') {
        momentMs = performance.now();
        for (const member of victims) member.start();
      }
      const firstWriteMs = await firstWrite(cluster, workload, momentMs);
      for (const member of victims) if (!member.isRunning) member.start();
      await cluster.waitReady();
      await workload.waitWrites(WRITES, () => cluster.describe());
      await workload.verify(cluster.addresses(), judge);
      await cluster.waitConverged();
      const { acknowledgedWrites } = workload;
      results.push({ trial, victim, firstWriteMs, acknowledgedWrites });
      console.log(`kills ${trial}: ${victim}, first write ${firstWriteMs.toFixed(0)} ms, ${workload.summary()}`);
    }
    for (const workload of workloads) await workload.verify(cluster.addresses(), judge);
  } finally {
    await cluster.stop();
  }
  return results;
}

async function choose(cluster: ProcessCluster, victim: Victim): Promise<readonly ProcessMember[]> {
  const leader = await cluster.leader();
  const followers = cluster.members.filter((member) => member !== leader);
  const [follower = leader] = followers.toSorted(() => Math.random() - 0.5);
  const victims: Readonly<Record<Victim, readonly ProcessMember[]>> = {
    follower: [follower],
    leader: [leader],
    minority: [leader, follower],
    all: cluster.members,
  };
  return victims[victim];
}

function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN;
}

function distribution(name: string, values: readonly number[]): Record<string, number | string> {
  const sorted = values.toSorted((a, b) => a - b);
  const ms = (share: number): number => Math.round(quantile(sorted, share));
  return {
    'first write after the kill of': name,
    trials: sorted.length,
    'median ms': ms(0.5),
    'p90 ms': ms(0.9),
    'max ms': ms(1),
  };
}

const { values: flags } = parseArgs({ options: { trials: { type: 'string' }, kills: { type: 'string' } } });
const failovers = await failover(Number(flags.trials ?? 10));
const kills = await killAnything(Number(flags.kills ?? 50));

console.log();
const rows = [
  distribution(
    'the leader, of 3 members',
    failovers.map((trial) => trial.firstWriteMs),
  ),
  ...VICTIMS.map((victim) =>
    distribution(
      `${victim}, of 5 members`,
      kills.filter((trial) => trial.victim === victim).map((trial) => trial.firstWriteMs),
    ),
  ),
].filter((row) => row['trials'] !== 0);
console.table(Object.fromEntries(rows.map(({ 'first write after the kill of': name, ...row }) => [String(name), row])));
const quick = failovers.filter((trial) => trial.firstWriteMs <= GOAL_MS).length;
const isQuickEnough = quick >= GOAL_SHARE * failovers.length;
console.log(
  `within ${GOAL_MS} ms in ${quick} of ${failovers.length} trials (goal: 9 of 10): ${isQuickEnough ? 'met' : 'MISSED'}`,
);
const acknowledged = kills.reduce((total, trial) => total + trial.acknowledgedWrites, 0);
console.log(`acknowledged writes lost in ${kills.length} trials of killing anything: 0 of ${acknowledged}`);

if (!isQuickEnough) process.exitCode = 1;

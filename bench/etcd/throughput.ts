/**
 * Measures throughput. Every row gets a new cluster, so that its figures do not depend on the rows that ran before it.
 *
 * docs/reference/benchmarks.md gives the durations and the flags too.
 */
import type { LoadResult } from '../load/h2load.js';
import { RANDOM_PUTS, RANDOM_READS, WORKLOADS, type Workload } from '../load/workloads.js';
import { leaderMember, withCluster } from './cluster.js';
import type { System, SystemMember, SystemName, SystemOptions } from './systems.js';
import { loginAsNewUser } from './users.js';

/** Seconds of each stage. */
const DURATIONS = { warmUp: 3, warmUpMax: 9, round: 20 } as const;
/**
 * With these flags, a round also pays for snapshots and compaction, as a cluster does in the long run. The count is
 * etcd's default.
 */
const FLAGS = { 'snapshot-count': '10000', 'auto-compaction-retention': '10s' };
/**
 * V8 optimizes a function after a number of calls, so a warm-up with a low rate is extended until it has this many
 * requests.
 */
const WARM_UP_REQUESTS = 5_000;

const IN_FLIGHT = [1, 64, 1_008] as const;
const CONNECTIONS_MAX = 16;
const SECURITY = ['', 'users', 'TLS'] as const;

export interface Row {
  readonly name: string;
  readonly workload: Workload;
  readonly inFlight: number;
  readonly security: (typeof SECURITY)[number];
}

function rowOf(workload: Workload, inFlight: number, security: Row['security'] = ''): Row {
  const name = `${workload.name}, ${inFlight.toLocaleString('en')} in flight${security && `, ${security}`}`;
  return { name, workload, inFlight, security };
}

/** The README's rows, by their names there. */
export const SUMMARY_ROWS: Readonly<Record<string, Row>> = {
  'puts a second, 64 at once': rowOf(RANDOM_PUTS, 64),
  'puts a second, 1,008 at once': rowOf(RANDOM_PUTS, 1_008),
  'linearizable reads a second, 64 at once': rowOf(RANDOM_READS, 64),
};

/** The requests of a turn share its fixed costs, so only a saturated member shows its least CPU time per request. */
export const CEILING_ROWS: readonly Row[] = [rowOf(RANDOM_PUTS, 1_008), rowOf(RANDOM_READS, 1_008)];

/** The rows of docs/reference/benchmarks.md. */
const PUBLISHED_ROWS: readonly Row[] = [
  ...IN_FLIGHT.map((inFlight) => rowOf(RANDOM_PUTS, inFlight)),
  rowOf(RANDOM_READS, 64),
  rowOf(RANDOM_READS, 1_008),
];

/** Returns all rows whose name matches the regular expression, or the published rows if there is none. */
export function rowsOf(pattern: string | undefined): readonly Row[] {
  if (pattern === undefined) return PUBLISHED_ROWS;
  const rows = WORKLOADS.flatMap((workload) =>
    IN_FLIGHT.flatMap((inFlight) => SECURITY.map((security) => rowOf(workload, inFlight, security))),
  ).filter(({ name }) => new RegExp(pattern).test(name));
  if (rows.length > 0) return rows;
  const names = WORKLOADS.map(({ name }) => name).join('; ');
  throw new Error(
    `--rows '${pattern}' matches no row. Rows are named like 'put, 64 in flight, TLS'. Workloads: ${names}`,
  );
}

export interface Figures extends LoadResult {
  /** CPU time of all members per request, in microseconds. */
  readonly cpuMicros: number;
  /** CPU time of the leader's main thread per request, in microseconds. It says nothing about etcd. */
  readonly mainThreadMicros: number;
}

/** Sends a row's load to the leader. */
export type Run = (seconds: number) => Promise<Figures>;

/** Starts a new cluster, prepares it for the row, and runs `work`. */
export function withRow<T>(
  name: SystemName,
  { workload, inFlight, security }: Row,
  options: SystemOptions & { readonly timeoutMs?: number },
  work: (run: Run, system: System, leader: SystemMember) => Promise<T>,
): Promise<T> {
  const connections = Math.min(inFlight, CONNECTIONS_MAX);
  return withCluster(name, { ...options, tls: security === 'TLS' }, async (system, leader) => {
    if (security === 'users') system.useToken(await loginAsNewUser(leader.origin));
    await workload.prepare(leader.origin);

    const run: Run = async (seconds) => {
      const target = await leaderMember(system);
      const [cpuBefore, mainThreadBefore] = [system.usage().cpuSeconds, target.mainThreadSeconds()];
      const result = await workload.run(target.origin, {
        connections,
        streams: inFlight / connections,
        durationMs: seconds * 1000,
      });

      const perRequest = (cpuSeconds: number): number => (cpuSeconds * 1e6) / result.calls;
      return {
        ...result,
        cpuMicros: perRequest(system.usage().cpuSeconds - cpuBefore),
        mainThreadMicros: perRequest(target.mainThreadSeconds() - mainThreadBefore),
      };
    };

    return await work(run, system, leader);
  });
}

/** Runs the warm-up. `scale` multiplies its duration. */
export async function warmUp(run: Run, scale = 1): Promise<void> {
  let { calls } = await run(DURATIONS.warmUp * scale);
  for (let seconds = DURATIONS.warmUp; seconds < DURATIONS.warmUpMax && calls < WARM_UP_REQUESTS * scale; seconds++) {
    calls += (await run(scale)).calls;
  }
}

/** Measures a row once. `scale` multiplies all durations. */
export function measureThroughput(name: SystemName, row: Row, scale: number, timeoutMs: number): Promise<Figures> {
  return withRow(name, row, { flags: FLAGS, timeoutMs }, async (run) => {
    await warmUp(run, scale);
    return await run(DURATIONS.round * scale);
  });
}

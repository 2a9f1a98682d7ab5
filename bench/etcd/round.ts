/** Runs one round on one system: starts it with empty data folders and fills the store as the benchmarks require. */
import { leaderMember } from './cluster.js';
import { type Guards, loginAsNewUser, UNGUARDED } from './guards.js';
import type { Measured } from './report.js';
import { fillStore, GROUPS, type Group, type Phase, putFixedKey, type Row, SPREAD_KEYS } from './rows.js';
import { System, type SystemMember, type SystemName } from './systems.js';

export interface Form extends Pick<RoundOptions, 'burst' | 'warmUpCalls'> {
  readonly rounds: number;
  /** Duration of one measurement. */
  readonly seconds: number;
}

export function formOf(name: string): Form {
  if (name === 'short') return { rounds: 3, seconds: 0.3, burst: 20_000, warmUpCalls: 24_000 };
  if (name === 'long') return { rounds: 3, seconds: 4, burst: SPREAD_KEYS, warmUpCalls: 40_000 };
  throw new Error(`--form is short or long, not ${name}`);
}

export interface RoundOptions {
  readonly groups: readonly Group[];
  /** Number of warm-up calls before each group of benchmarks. */
  readonly warmUpCalls: number;
  /** Number of puts that fill the store between the phases `fresh` and `after the burst`. */
  readonly burst: number;
  /** Module to preload into Quorate's processes, as in SystemOptions. */
  readonly preload?: string;
  readonly clone?: string | undefined;
  /** Security features to enable: TLS and user authentication. Default: neither. */
  readonly guards?: Guards;
}

export type RowRunner = (row: Row, system: System, leader: SystemMember) => Promise<void>;

/** Selects the benchmarks whose name and phase match the pattern. Omits groups that end up empty. */
export function matchingGroups(pattern: RegExp): readonly Group[] {
  return GROUPS.map((group) => ({
    ...group,
    rows: group.rows.filter((row) => pattern.test(`${row.name}, ${row.phase}`)),
  })).filter((group) => group.rows.length > 0);
}

export async function runRound(name: SystemName, options: RoundOptions, runRow: RowRunner): Promise<void> {
  const { groups, warmUpCalls, burst } = options;
  const wanted = new Set(groups.map(({ phase }) => phase));
  const runPhase = async (phase: Phase, system: System, leader: SystemMember): Promise<void> => {
    for (const group of groups.filter((one) => one.phase === phase)) {
      await group.warmUp?.(leader.origin, warmUpCalls);
      for (const row of group.rows) await runRow(row, system, leader);
    }
  };
  // The two cold-start phases each need a new cluster that has not served any request.
  for (const cold of ['first seconds after the start', 'first minute'] as const) {
    if (!wanted.has(cold)) continue;
    await onFreshCluster(name, options, async (system, leader) => {
      if (cold === 'first minute') await putFixedKey(leader.origin);
      await runPhase(cold, system, leader);
    });
  }
  if (!wanted.has('fresh') && !wanted.has('after the burst')) return;
  await onFreshCluster(name, options, async (system, leader) => {
    await putFixedKey(leader.origin);
    await runPhase('fresh', system, leader);
    if (wanted.has('after the burst')) await fillStore(leader.origin, burst);
    await runPhase('after the burst', system, leader);
  });
}

export type Figures = Pick<Measured, 'perSecond' | 'p50Ms' | 'p99Ms' | 'cpuMicrosPerCall'>;

export async function measureRow(
  row: Row,
  system: System,
  { origin }: SystemMember,
  seconds: number,
  lastPerSecond?: number,
): Promise<Figures> {
  let cpuSeconds = 0;
  const { perSecond, p50Ms, p99Ms, calls } = await row.run(origin, {
    seconds,
    lastPerSecond,
    measured: async (load) => {
      const before = system.usage();
      const loaded = await load();
      cpuSeconds = system.usage().cpuSeconds - before.cpuSeconds;
      return loaded;
    },
  });
  const cpuMicrosPerCall = (cpuSeconds * 1e6) / Math.max(1, calls);
  return { perSecond: row.isIdle === true ? 1e6 / cpuMicrosPerCall : perSecond, p50Ms, p99Ms, cpuMicrosPerCall };
}

async function onFreshCluster(
  name: SystemName,
  { preload, clone, guards = UNGUARDED }: RoundOptions,
  work: (system: System, leader: SystemMember) => Promise<void>,
): Promise<void> {
  const system = await System.create(name, { preload, clone, tls: guards.tls });
  try {
    system.start();
    const leader = await leaderMember(system);
    if (guards.users) system.useToken(await loginAsNewUser(leader.origin));
    await work(system, leader);
  } finally {
    await system.destroy();
  }
}

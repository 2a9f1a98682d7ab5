/**
 * Jobs for the fairness check: those of misbehaving tenants, and those of well-behaved tenants, which must not be
 * delayed.
 */
import type { NewJob } from '@quorate/api';

/** A job's value, which says how its handler behaves. */
export interface Task {
  readonly workMs: number;
  readonly onAbort: 'throws the abort' | 'throws its own error' | 'goes on';
  readonly failureChance: number;
  readonly hasEffect: boolean;
  /** How the handler misbehaves, if at all. */
  readonly vice?: 'postpones' | 'crashes its worker';
}

const DEFAULT_TASK: Task = { workMs: 600, onAbort: 'throws the abort', failureChance: 0, hasEffect: false };

function jobsOf(tenant: string, length: number, task: Partial<Task>, group?: string): NewJob<Task>[] {
  return Array.from({ length }, (_, at) => ({
    id: `${tenant}-${at}`,
    value: { ...DEFAULT_TASK, ...task },
    ...(group && { group }),
  }));
}

export const CRASHING_JOBS: readonly NewJob<Task>[] = jobsOf('crashes', 1, { vice: 'crashes its worker' }, 'crashes');
/** The jobs of misbehaving tenants. The self-postponing ones alone could fill every worker slot. */
export const NOISY_TENANT_JOBS: readonly NewJob<Task>[] = [
  ...jobsOf('postpones', 5, { vice: 'postpones' }),
  ...jobsOf('fails', 3, { failureChance: 1 }, 'fails'),
  ...jobsOf('backlog', 30, {}, 'backlog'),
];
export const QUIET_TENANT_JOBS: readonly NewJob<Task>[] = [
  ...jobsOf('quiet', 2, {}, 'quiet'),
  ...jobsOf('ungrouped', 1, {}),
];
/**
 * One long job and several short ones. The long job's worker is also offered a short one in advance, while the other
 * worker runs out of jobs.
 */
export const UNEVEN_JOBS: readonly NewJob<Task>[] = [
  ...jobsOf('long', 1, { workMs: 8_000 }),
  ...jobsOf('short', 4, { workMs: 300 }),
];

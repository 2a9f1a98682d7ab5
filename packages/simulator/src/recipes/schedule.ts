/** The workload for schedule(). */
import { require } from '../checks/violation.js';
import { HolderLimitChecker } from './check-helpers.js';
import type { ProgramEnvironment, RecipeWorkload } from './client-processes.js';

const TTL_MS = 3_000;

/**
 * Checks that scheduled runs never overlap, that a begun run is finished before the next begins, and that runs continue
 * after faults stop.
 */
export function schedule(env: ProgramEnvironment): RecipeWorkload {
  const holders = new HolderLimitChecker('schedule', 1);
  /** Number of scheduled runs completed since fault injection ended. */
  const later = { runs: 0 };

  /** Planned times of the run that began last, and of the runs that have finished. */
  let begunMs = 0;
  const finished = new Set([begunMs]);
  const begin = (plannedMs: number): void => {
    const isInOrder = plannedMs === begunMs || (plannedMs > begunMs && finished.has(begunMs));
    require(isInOrder, 'schedule', () =>
      `scheduled runs overlap or are out of order: the run for ${plannedMs} started after the run for ${begunMs}`);
    begunMs = plannedMs;
  };

  return {
    processes: 4,
    program: async (store) => {
      const stopping = new AbortController();
      const scheduled = store.schedule(
        'often',
        '*/5 * * * * *',
        async (run) => {
          const work = (): Promise<void> => env.sleep(store, 1_000);
          const checked = async (): Promise<void> => {
            begin(run.plannedAt.getTime());
            await holders.whileHolding(run, work);
          };
          await (env.areClocksAccurate ? checked().catch(env.fail) : work());
          finished.add(run.plannedAt.getTime());
          if (env.isOver && !run.signal.aborted) later.runs += 1;
        },
        { ttlMs: TTL_MS, attempts: 1_000, catchUp: true, signal: stopping.signal },
      );

      while (!env.isOver || later.runs === 0) await env.sleep(store, 1_000);
      stopping.abort();
      await scheduled;
    },
  };
}

/** The workload for schedule(). */
import { require } from '../checks/violation.js';
import type { Crew, ProgramEnvironment } from './crew.js';
import { Holders } from './judges.js';

const TTL_MS = 3_000;

/** Checks that scheduled runs never overlap, that a begun run is finished before the next begins, and that runs continue after faults stop. */
export function schedule(setting: ProgramEnvironment): Crew {
  const holders = new Holders('schedule', 1);
  /** Number of scheduled runs completed since fault injection ended. */
  const later = { runs: 0 };
  /** Planned times of the run that began last, and of the runs that have finished. */
  let begunMs = 0;
  const finished = new Set([begunMs]);
  const begin = (plannedMs: number): void => {
    const isInOrder = plannedMs === begunMs || (plannedMs > begunMs && finished.has(begunMs));
    require(isInOrder, 'schedule', () =>
      `the run of ${plannedMs} began after that of ${begunMs}, which is later or unfinished`);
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
          const work = (): Promise<void> => setting.sleep(store, 1_000);
          const checked = async (): Promise<void> => {
            begin(run.plannedAt.getTime());
            await holders.during(run, work);
          };
          await (setting.areClocksRight ? checked().catch(setting.fail) : work());
          finished.add(run.plannedAt.getTime());
          if (setting.isOver && !run.signal.aborted) later.runs += 1;
        },
        { ttlMs: TTL_MS, attempts: 1_000, catchUp: true, signal: stopping.signal },
      );
      while (!setting.isOver || later.runs === 0) await setting.sleep(store, 1_000);
      stopping.abort();
      await scheduled;
    },
  };
}

/** Workloads for the recipes that give work to one of many processes: queue and schedule. */
import { require } from '../checks/violation.js';
import type { Crew, Setting } from './crew.js';
import { entriesOf, Holders } from './judges.js';

const TTL_MS = 3_000;

/** Checks that no job is lost and that each job runs in only one process at a time. */
export function queue(setting: Setting): Crew {
  const jobs = 40;
  const holders = new Map<string, Holders>();
  const done = new Set<string>();
  let added = 0;
  return {
    processes: 4,
    program: async (store) => {
      const work = store.queue<number>('work', { retryAfterMs: 1_000, attempts: 1_000 });
      while (added < jobs) {
        const id = String(added);
        await work.add(added, { id, priority: added % 3, delayMs: setting.random() < 0.5 ? 0 : 2_000 });
        added = Math.max(added, Number(id) + 1);
      }
      const stopping = new AbortController();
      const working = work.work(
        async ({ id }, { signal }) => {
          const each = holders.get(id) ?? new Holders('queue', 1);
          holders.set(id, each);
          const attempt = (): Promise<void> => setting.sleep(store, setting.random() * 3_000);
          await (setting.areClocksRight ? each.during({ signal }, attempt).catch(setting.fail) : attempt());
          if (setting.random() < 0.1) throw new Error('by chance');
          done.add(id);
        },
        { parallel: 2, ttlMs: TTL_MS, signal: stopping.signal },
      );
      while (!setting.isOver || done.size < jobs) await setting.sleep(store, 1_000);
      stopping.abort();
      await working;
    },
    judge: (state) => {
      const left = new Set(entriesOf(state, 'work/jobs/').map(({ name }) => name));
      const ended = new Set(entriesOf(state, 'work/done/').map(({ name }) => name));
      for (let id = 0; id < jobs; id += 1) {
        const name = String(id);
        require(done.has(name), 'queue', () => `job ${name} was never done`);
        // Each job must be either queued or recorded as done, but not both. Even a finished job may still be queued: its process may have
        // died before recording the job as done.
        require(left.has(name) !== ended.has(name), 'queue', () => `job ${name} is both done and waiting, or neither`);
      }
      for (const { name } of entriesOf(state, 'work/.queue/')) {
        const isOwned = /^(workers|remembered)\//.test(name) || left.has(name.slice(name.lastIndexOf('/') + 1));
        require(isOwned, 'queue', () => `the mark ${name} has outlived its job`);
      }
    },
  };
}

/** Checks that scheduled runs never overlap, that a begun run is finished before the next begins, and that runs continue after faults stop. */
export function schedule(setting: Setting): Crew {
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

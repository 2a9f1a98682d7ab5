/** Workloads for the recipes in which processes wait for each other: lock, semaphore, election and barrier. */
import { type Fence, type Lock, StoreError } from '@quorate/api';
import { require } from '../checks/violation.js';
import { entriesOf, HolderLimitChecker } from './check-helpers.js';
import type { ProgramEnvironment, RecipeWorkload } from './client-processes.js';

const TTL_MS = 3_000;

/**
 * Tracks the writes that processes make while holding a lock. Each write creates a new key, so the final state shows
 * their order.
 */
class LockedWrites {
  readonly #env: ProgramEnvironment;
  readonly #holders: HolderLimitChecker;
  readonly #rule: string;
  #writes = 0;

  constructor(env: ProgramEnvironment, rule: string) {
    this.#env = env;
    this.#rule = rule;
    this.#holders = new HolderLimitChecker(rule, 1);
  }

  async write(
    store: Parameters<RecipeWorkload['program']>[0],
    lock: Lock,
    options: { readonly fence?: Fence },
  ): Promise<void> {
    const env = this.#env;
    const work = async (): Promise<void> => {
      for (let step = 0; step < 3; step += 1) {
        await env.sleep(store, env.random() * 1_000);
        this.#writes += 1;
        await store.kv.put(`guarded/${this.#writes}`, String(lock.revision), options);
      }
    };
    await (env.areClocksAccurate ? this.#holders.whileHolding(lock, work) : work());
  }

  verify(state: Parameters<NonNullable<RecipeWorkload['verify']>>[0]): void {
    let last = 0;
    for (const { name, text } of entriesOf(state, 'guarded/')) {
      const revision = Number(text);
      require(revision >= last, this.#rule, () =>
        `stale lock holder (revision ${revision}) made write ${name} after a newer holder (revision ${last}) had written`);
      last = revision;
    }
  }
}

function lockWorkload(env: ProgramEnvironment, fenceOf: (lock: Lock) => { readonly fence?: Fence }): RecipeWorkload {
  const writes = new LockedWrites(env, 'lock');
  return {
    processes: 4,
    program: async (store) => {
      await store.lock('job', { ttlMs: TTL_MS }, (lock) => writes.write(store, lock, fenceOf(lock)));
    },
    verify: (state) => writes.verify(state),
  };
}

/** Checks that only one process holds the lock at a time, and that fencing blocks writes by former holders. */
export function lock(env: ProgramEnvironment): RecipeWorkload {
  return lockWorkload(env, (held) => ({ fence: held }));
}

/** A deliberately broken lock workload whose writes are not fenced. The simulator must detect the defect. */
export function lockWithoutFence(env: ProgramEnvironment): RecipeWorkload {
  return lockWorkload(env, () => ({}));
}

export function semaphore(env: ProgramEnvironment): RecipeWorkload {
  const holders = new HolderLimitChecker('semaphore', 2);
  return {
    processes: 5,
    program: async (store) => {
      await store.semaphore('few', { count: 2, ttlMs: TTL_MS }, async (permit) => {
        const work = (): Promise<void> => env.sleep(store, env.random() * 2_000);
        await (env.areClocksAccurate ? holders.whileHolding(permit, work) : work());
      });
    },
  };
}

/** Checks that only one process leads and writes at a time, and that observers see the leaders in order. */
export function election(env: ProgramEnvironment): RecipeWorkload {
  const writes = new LockedWrites(env, 'election');
  return {
    processes: 4,
    program: async (store) => {
      const done = new AbortController();
      const watch = async (): Promise<void> => {
        let last = 0;
        for await (const leader of store.leader('first', { signal: done.signal })) {
          const revision = leader?.revision ?? last;
          require(revision >= last, 'election', () =>
            `an older leader (revision ${revision}) was reported after a newer leader (revision ${last})`);
          last = revision;
        }
      };
      const watching = watch();

      const work = (leadership: Lock): Promise<void> => writes.write(store, leadership, { fence: leadership });
      await store.lead('first', work, { ttlMs: TTL_MS }).finally(() => done.abort());
      await watching;
    },
    verify: (state) => writes.verify(state),
  };
}

/**
 * Ignores a `conflict` error from a barrier, and rethrows other errors. A conflict is expected if the other processes
 * have already left the barrier or died.
 */
function ignoreConflict(error: unknown): undefined {
  if (!(error instanceof StoreError) || error.kind !== 'conflict') throw error;
}

/** Checks that no process passes the barrier before enough processes have arrived. */
export function barrier(env: ProgramEnvironment): RecipeWorkload {
  const count = 3;
  /** The processes that have arrived at each barrier. */
  const arrivals: Set<string>[] = [];
  let round = 0;

  return {
    processes: 4,
    program: async (store) => {
      const present = round;
      const here = (arrivals[present] ??= new Set());
      here.add(store.processName);

      const arrived = await store
        .barrier(`round-${present}`, { count, ttlMs: TTL_MS, waitMs: 10_000 })
        .catch(ignoreConflict);
      if (arrived === undefined) return;

      require(here.size >= count, 'barrier', () =>
        `barrier ${present} opened with only ${here.size} of ${count} processes`);

      round = Math.max(round, present + 1);
      await env.sleep(store, env.random() * 1_000);
      await arrived.release();
    },
  };
}

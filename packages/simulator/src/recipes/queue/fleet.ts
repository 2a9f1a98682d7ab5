/**
 * The workload for queues: two producers, and a fleet of workers that are deployed, killed and frozen. Some runs
 * instead have two workers, for which tenants compete (tenants.ts). ledger.ts and fairness.ts have the rules.
 *
 * The seed decides on groups and their limit, removals, a rate limit, kept results, the size of pages, and whether a
 * few workers have their own dispatchers. A handler obeys its signal or outlasts close(). Fairness is checked from
 * eight seconds after the last fault or crash, when a quiet tenant adds its jobs.
 */
import {
  type Job,
  JobError,
  type JobHandler,
  type NewJob,
  op,
  type QueueOptions,
  type Store,
  when,
} from '@quorate/api';
import { removeJob } from '@quorate/queue/internal';
import { retryUntilAborted } from '@quorate/recipes/internal';
import { pause } from '@quorate/store/common';
import { require } from '../../checks/violation.js';
import { HolderLimitChecker } from '../check-helpers.js';
import type { ProgramEnvironment, RecipeWorkload } from '../client-processes.js';
import { SimulatedDispatchers } from './dispatchers.js';
import { Disruptions } from './disruptions.js';
import { FairnessChecker } from './fairness.js';
import { EFFECTS_PREFIX, JobLedger, KEYS } from './ledger.js';
import { CRASHING_JOBS, NOISY_TENANT_JOBS, QUIET_TENANT_JOBS, type Task, UNEVEN_JOBS } from './tenants.js';

const WORKERS = 16;
const TENANTS_CHANCE = 0.25;
const TENANTS_WORKERS = 2;
const PRODUCERS = 2;
const JOBS_MAX = 30;
const TTL_MS = 3_000;
/** Mean milliseconds between two deploys. */
const DEPLOY_INTERVAL_MS = 700;
/**
 * Once faults have stopped, some job must end within this many milliseconds. The dispatcher's periodic scan of the
 * groups takes longer, so it cannot mask a stuck job.
 */
const STUCK_MS = 30_000;
/** Milliseconds after the last fault until paused workers have resumed, and the leases of dead ones have ended. */
const SETTLING_MS = 8_000;

export function queue(env: ProgramEnvironment): RecipeWorkload {
  return new WorkerFleet(env);
}

class WorkerFleet implements RecipeWorkload {
  readonly processes: number;
  readonly verify: JobLedger['verify'] = (state) => this.#ledger.verify(state);
  readonly #env: ProgramEnvironment;
  readonly #options: QueueOptions<Task>;
  readonly #groups: readonly (string | undefined)[];
  readonly #groupParallel: number;
  /** The revisions of the claims whose handlers have begun. */
  readonly #handledClaims = new Set<number>();
  readonly #ledger: JobLedger;
  readonly #fairness: FairnessChecker;
  readonly #dispatchers: SimulatedDispatchers;
  readonly #disruptions = new Map<string, Disruptions>();
  readonly #holders = new Map<string, HolderLimitChecker>();
  /** The functions that stop the running workers, by their processes' names. */
  readonly #stopFunctions = new Map<string, () => void>();
  #jobs = 0;
  #producers: number;
  /**
   * Whether the tenant workload (tenants.ts) is active. Jobs then keep their duration and misbehaviour after faults
   * stop.
   */
  #hasTenants: boolean;
  #isDone = false;

  constructor(env: ProgramEnvironment) {
    const { pick, nowMs, fail } = env;
    const limit = pick([{}, {}, { rateLimit: { count: 3, perMs: 200 } }, { rateLimit: { count: 8, perMs: 1_000 } }]);
    const rules = { attempts: pick([2, 3, 5]), ...limit };
    const mayHaveCrashed = (process: string, claimedMs: number): boolean =>
      !env.areClocksAccurate || this.#disruptions.get(process)?.hasAnySince(claimedMs - TTL_MS) === true;

    this.#env = env;
    this.#options = { ...rules, retryAfterMs: pick([0, 300]), ...pick([{}, { keepDoneMs: 3_600_000 }]) };
    this.#groups = [undefined, undefined, ...pick([[], ['a'], ['a', 'a/b']])];
    const groupParallel = pick([1, 1, 2, 3]);
    this.#groupParallel = groupParallel;
    this.#ledger = new JobLedger({ ...rules, groupParallel, nowMs, mayHaveCrashed });
    this.#dispatchers = new SimulatedDispatchers(env);
    this.#fairness = new FairnessChecker(this.#ledger, { ...limit, groupParallel, nowMs });

    env.onCommit((events, keyTimeMs) => {
      this.#ledger.observe(events, keyTimeMs);
      this.#fairness.observe(events);
    });

    this.#hasTenants = env.random() < TENANTS_CHANCE;
    this.processes = this.#hasTenants ? TENANTS_WORKERS : WORKERS;
    this.#producers = this.#hasTenants ? 1 : PRODUCERS;
    if (this.#hasTenants) this.#produceForTenants(env.spawn()).catch(fail);
    else for (let i = 0; i < PRODUCERS; i += 1) this.#produce(env.spawn()).catch(fail);
    if (!this.#hasTenants && pick([true, false])) this.#removeSome(env.spawn()).catch(fail);
    this.#deployAndDrain(env.spawn()).catch(fail);
  }

  onFault({ processName }: Store, forMs: number): void {
    this.#disruptions.get(processName)?.add(forMs);
  }

  /** Runs a worker until a deploy stops its process, or all jobs have ended. */
  async program(store: Store): Promise<void> {
    if (this.#isDone) return;

    const { pick, sleep, fail } = this.#env;
    const disruptions = new Disruptions(this.#env, store);
    this.#disruptions.set(store.processName, disruptions);
    this.#dispatchers.attach(store);

    const options = {
      parallel: pick([1, 1, 2, this.#hasTenants ? 1 : 4]),
      ttlMs: TTL_MS,
      graceMs: pick([0, 0, 500, 60_000]),
    };
    const handler: JobHandler<Task> = (job, context) => this.#handle(store, job, context);
    store.queue(KEYS.name, this.#options).work(handler, options).catch(fail);

    await new Promise<void>((resolve) => void this.#stopFunctions.set(store.processName, resolve));
    // A frozen process sees the request to stop only when it wakes up, and a killed one never does.
    await sleep(store, 0);
    await store.close({ timeoutMs: pick([1_000, 3_000]) });
    disruptions.onClosed();
  }

  /**
   * Restarts workers, as a deploy does, during fault injection. No worker is replaced afterwards, because a new one
   * could free a job that is stuck.
   */
  async #deployAndDrain(store: Store): Promise<void> {
    const [env, ledger] = [this.#env, this.#ledger];
    while (!env.isOver) {
      const busy = ledger.queued.flatMap(({ claim }) => claim?.process ?? []);
      if (busy.length > 0) this.#stopFunctions.get(env.pick(busy))?.();
      await env.sleep(store, env.random() * 2 * DEPLOY_INTERVAL_MS);
    }

    const faultsEndedMs = env.nowMs();
    if (!this.#hasTenants) this.#fairness.enforceFromMs = faultsEndedMs + SETTLING_MS;
    while (this.#producers > 0 || ledger.queued.length > 0 || ledger.hasGroupKeys) {
      require(env.nowMs() - Math.max(faultsEndedMs, ledger.lastProgressMs) < STUCK_MS, 'job stuck', () =>
        `${this.#producers} producers and jobs [${ledger.queued.map(({ id }) => id).join()}] are stuck after ${STUCK_MS} ms`);
      this.#fairness.checkSlots();
      await env.sleep(store, 200);
    }

    this.#isDone = true;
    for (const stop of this.#stopFunctions.values()) stop();
  }

  /**
   * Removes jobs during fault injection. A worker that never got the response to its claim would keep the job's group
   * waiting for ten minutes, so a claimed job is removed only once its handler has begun.
   */
  async #removeSome(store: Store): Promise<void> {
    const env = this.#env;
    while (!env.isOver) {
      await env.sleep(store, env.random() * 1_000);
      const { queued } = this.#ledger;
      if (queued.length === 0) continue;

      const record = env.pick(queued.slice(0, 6));
      const handled = this.#handledClaims.has(record.claim?.revision ?? 0) ? record.claim?.revision : undefined;
      const guard = when.createRevision(KEYS.of('claims', record.id), '<', (handled ?? 0) + 1);
      record.mayBeRemoved = true;
      await retryUntilAborted(store, store.closed, () => removeJob(store, KEYS, record.id, () => ({}), [guard]));
    }
  }

  async #limitGroups(store: Store): Promise<void> {
    if (this.#groupParallel === 1) return;
    await retryUntilAborted(store, store.closed, () => store.queue(KEYS.name).setGroupParallel(this.#groupParallel));
  }

  async #produce(store: Store): Promise<void> {
    const env = this.#env;
    const work = store.queue(KEYS.name, this.#options);
    const awaitEnd = async (id: string): Promise<void> => {
      const found = await work.finished(id);
      const { state, claim, mayBeRemoved } = this.#ledger.recordOf(id);
      const isKept = state === 'done' ? this.#options.keepDoneMs !== undefined : state !== 'removed';
      const isRight = found?.state === state && found.result === (state === 'done' ? claim?.revision : undefined);
      // A removal that comes after the job's end deletes its record.
      require(found === undefined ? !isKept || mayBeRemoved === true : isKept && isRight, 'one completion', () =>
        `job ${id} is ${state} (claimed at revision ${claim?.revision}), but finished() returned ${JSON.stringify(found)}`);
    };

    await this.#limitGroups(store);
    let awaited: Promise<void> | undefined;
    while (!env.isOver && this.#jobs < JOBS_MAX) {
      await env.sleep(store, env.random() * 1_500);
      const jobs = Array.from({ length: env.pick([1, 2, 4, 12]) }, () => this.#drawJob());
      for (const { id } of (await retryUntilAborted(store, store.closed, () => work.addMany(jobs))) ?? []) {
        this.#ledger.recordOf(id);
        awaited ??= awaitEnd(id).catch(env.fail);
      }
    }

    await awaited;
    this.#producers -= 1;
  }

  async #produceForTenants(store: Store): Promise<void> {
    const [env, ledger] = [this.#env, this.#ledger];
    const add = (jobs: readonly NewJob<Task>[]): Promise<unknown> =>
      retryUntilAborted(store, store.closed, () => store.queue(KEYS.name).addMany(jobs));
    const ended = async (jobs: readonly NewJob<Task>[]): Promise<void> => {
      while (!env.isOver || jobs.some(({ id = '' }) => ledger.recordOf(id).state === 'queued')) {
        await env.sleep(store, 200);
      }
    };

    await this.#limitGroups(store);
    await add([...CRASHING_JOBS, ...NOISY_TENANT_JOBS]);
    await ended(CRASHING_JOBS);

    this.#fairness.enforceFromMs = env.nowMs() + SETTLING_MS;
    await env.sleep(store, SETTLING_MS);
    await add(QUIET_TENANT_JOBS);
    await ended(QUIET_TENANT_JOBS);

    this.#hasTenants = false;
    await ended(NOISY_TENANT_JOBS);
    this.#hasTenants = true;
    await add(UNEVEN_JOBS);
    this.#producers -= 1;
  }

  #drawJob(): NewJob<Task> {
    const { pick, random } = this.#env;
    const group = pick(this.#groups);
    const value: Task = {
      workMs: random() * pick([0, 10, 500, group === undefined ? 6_000 : 1_500]),
      onAbort: pick(['throws the abort', 'throws its own error', 'goes on', 'goes on']),
      failureChance: pick([0, 0, 0, 0.5]),
      hasEffect: random() < 0.4,
    };
    this.#jobs += 1;
    // A random first letter makes the ids sort differently from the order in which the jobs were added.
    const id = `${pick(['x', 'y', 'z'])}${this.#jobs}`;
    return { value, id, priority: pick([-1, 0, 0, 1]), delayMs: pick([0, 0, 0, 1_000]), ...(group && { group }) };
  }

  async #handle(
    store: Store,
    job: Job<Task>,
    { signal, completion }: Parameters<JobHandler<Task>>[1],
  ): Promise<number> {
    const env = this.#env;
    const { id, value: task, revision } = job;
    const { failedClaims: spent, returnedClaims: returned } = this.#ledger.recordOf(id);
    const holders = this.#holders.get(id) ?? new HolderLimitChecker('one claim', 1);
    this.#holders.set(id, holders);
    this.#handledClaims.add(revision);

    if (task.vice === 'crashes its worker') {
      env.kill(store);
      return await new Promise(() => {});
    }

    const workMs = env.isOver && !this.#hasTenants ? 0 : task.workMs;
    const work = (): Promise<void> =>
      task.onAbort === 'goes on' ? env.sleep(store, workMs) : pause(store.clock, workMs, signal);
    await (env.areClocksAccurate ? holders.whileHolding({ signal }, work).catch(env.fail) : work());
    if (task.onAbort === 'throws the abort') signal.throwIfAborted();
    if (task.onAbort === 'throws its own error' && signal.aborted) throw new Error('interrupted');

    if ((task.vice === 'postpones' && this.#hasTenants) || env.random() < 0.05) {
      throw new JobError('not yet', { postponeMs: env.pick([0, 300]) });
    }
    if (env.random() < task.failureChance) {
      spent.add(revision);
      throw new Error('by chance');
    }

    if (task.hasEffect) completion.do(op.put(EFFECTS_PREFIX + id, String(revision)));
    returned.set(revision, task.hasEffect);
    return revision;
  }
}

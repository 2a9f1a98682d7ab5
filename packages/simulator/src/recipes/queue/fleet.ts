/**
 * The workload for queues: two producers, and a fleet of workers that are deployed, killed and frozen. Some runs instead have two workers,
 * for which tenants compete (tenants.ts). ledger.ts and fairness.ts have the rules.
 */
import { type Job, JobError, type JobHandler, type NewJob, op, type QueueOptions, type Store } from '@quorate/api';
import { pause } from '@quorate/api/common';
import { persist } from '@quorate/api/internal';
import { require } from '../../checks/violation.js';
import type { Crew, ProgramEnvironment } from '../crew.js';
import { Holders } from '../judges.js';
import { SimulatedDispatchers } from './dispatchers.js';
import { Fairness } from './fairness.js';
import { EFFECTS, KEYS, Ledger } from './ledger.js';
import { CRASHING, NOISY, QUIET, type Task, UNEVEN } from './tenants.js';
import { Troubles } from './troubles.js';

const WORKERS = 16;
const TENANTS_CHANCE = 0.25;
const TENANTS_WORKERS = 2;
const PRODUCERS = 2;
const JOBS_MAX = 30;
const TTL_MS = 3_000;
/** Mean milliseconds between two deploys. */
const DEPLOY_MS = 700;
/**
 * Once faults have stopped, some job must end within this many milliseconds. The dispatcher's periodic scan of the groups takes longer, so
 * it cannot mask a stuck job.
 */
const STUCK_MS = 30_000;
/** Milliseconds after the last fault until paused workers have resumed, and the leases of dead ones have ended. */
const SETTLING_MS = 8_000;

export function queue(setting: ProgramEnvironment): Crew {
  return new Fleet(setting);
}

class Fleet implements Crew {
  readonly processes: number;
  readonly judge: Ledger['judge'] = (state) => this.#ledger.judge(state);
  readonly #setting: ProgramEnvironment;
  readonly #options: QueueOptions<Task>;
  readonly #groups: readonly (string | undefined)[];
  readonly #ledger: Ledger;
  readonly #fairness: Fairness;
  readonly #dispatchers: SimulatedDispatchers;
  readonly #troubles = new Map<string, Troubles>();
  readonly #holders = new Map<string, Holders>();
  /** The functions that stop the running workers, by their processes' names. */
  readonly #stops = new Map<string, () => void>();
  #jobs = 0;
  #producers: number;
  /** Whether the tenant workload (tenants.ts) is active. Jobs then keep their duration and misbehaviour after faults stop. */
  #hasTenants: boolean;
  #isDone = false;

  constructor(setting: ProgramEnvironment) {
    const { pick, nowMs, fail } = setting;
    const limit = pick([{}, {}, { rateLimit: { count: 3, perMs: 200 } }, { rateLimit: { count: 8, perMs: 1_000 } }]);
    const rules = { attempts: pick([2, 3, 5]), ...limit };
    const mayHaveCrashed = (process: string, claimedMs: number): boolean =>
      !setting.areClocksRight || this.#troubles.get(process)?.hasAnySince(claimedMs - TTL_MS) === true;
    this.#setting = setting;
    this.#options = { ...rules, retryAfterMs: pick([0, 300]), ...pick([{}, { keepDoneMs: 3_600_000 }]) };
    this.#groups = [undefined, undefined, ...pick([[], ['a'], ['a', 'a/b']])];
    this.#ledger = new Ledger({ ...rules, nowMs, mayHaveCrashed });
    this.#dispatchers = new SimulatedDispatchers(setting);
    this.#fairness = new Fairness(this.#ledger, { ...limit, nowMs });
    setting.follow((events, keyTimeMs) => {
      this.#ledger.see(events, keyTimeMs);
      this.#fairness.see(events);
    });
    this.#hasTenants = setting.random() < TENANTS_CHANCE;
    this.processes = this.#hasTenants ? TENANTS_WORKERS : WORKERS;
    this.#producers = this.#hasTenants ? 1 : PRODUCERS;
    if (this.#hasTenants) this.#produceForTenants(setting.spawn()).catch(fail);
    else for (let i = 0; i < PRODUCERS; i += 1) this.#produce(setting.spawn()).catch(fail);
    this.#operate(setting.spawn()).catch(fail);
  }

  onFault({ processName }: Store, forMs: number): void {
    this.#troubles.get(processName)?.add(forMs);
  }

  /** Runs a worker until a deploy stops its process, or all jobs have ended. */
  async program(store: Store): Promise<void> {
    if (this.#isDone) return;
    const { pick, sleep, fail } = this.#setting;
    const troubles = new Troubles(this.#setting, store);
    this.#troubles.set(store.processName, troubles);
    this.#dispatchers.serve(store);
    const options = {
      parallel: pick([1, 1, 2, this.#hasTenants ? 1 : 4]),
      ttlMs: TTL_MS,
      graceMs: pick([0, 0, 500, 60_000]),
    };
    const handler: JobHandler<Task> = (job, context) => this.#handle(store, job, context);
    store.queue(KEYS.name, this.#options).work(handler, options).catch(fail);
    await new Promise<void>((resolve) => void this.#stops.set(store.processName, resolve));
    // A frozen process sees the request to stop only when it wakes up, and a killed one never does.
    await sleep(store, 0);
    await store.close({ timeoutMs: pick([1_000, 3_000]) });
    troubles.closed();
  }

  /**
   * Restarts workers, as a deploy does, during fault injection. No worker is replaced afterwards, because a new one could free a job that
   * is stuck.
   */
  async #operate(store: Store): Promise<void> {
    const [setting, ledger] = [this.#setting, this.#ledger];
    while (!setting.isOver) {
      const busy = ledger.queued.flatMap(({ claim }) => claim?.process ?? []);
      if (busy.length > 0) this.#stops.get(setting.pick(busy))?.();
      await setting.sleep(store, setting.random() * 2 * DEPLOY_MS);
    }
    const calmMs = setting.nowMs();
    if (!this.#hasTenants) this.#fairness.calmMs = calmMs + SETTLING_MS;
    while (this.#producers > 0 || ledger.queued.length > 0) {
      require(setting.nowMs() - Math.max(calmMs, ledger.progressMs) < STUCK_MS, 'job stuck', () =>
        `${this.#producers} producers and the jobs [${ledger.queued.map(({ id }) => id).join()}] have waited for ${STUCK_MS} ms`);
      this.#fairness.checkSlots();
      await setting.sleep(store, 200);
    }
    this.#isDone = true;
    for (const stop of this.#stops.values()) stop();
  }

  async #produce(store: Store): Promise<void> {
    const setting = this.#setting;
    const work = store.queue(KEYS.name, this.#options);
    const awaitEnd = async (id: string): Promise<void> => {
      const found = await work.finished(id);
      const { state, claim } = this.#ledger.accountOf(id);
      const isKept = state !== 'done' || this.#options.keepDoneMs !== undefined;
      const isRight = found?.state === state && found.result === (state === 'done' ? claim?.revision : undefined);
      require(isKept ? isRight : found === undefined, 'one completion', () =>
        `job ${id} is ${state} after the claim of revision ${claim?.revision}, and finished() gives ${JSON.stringify(found)}`);
    };
    let awaited: Promise<void> | undefined;
    while (!setting.isOver && this.#jobs < JOBS_MAX) {
      await setting.sleep(store, setting.random() * 1_500);
      const jobs = Array.from({ length: setting.pick([1, 2, 4, 12]) }, () => this.#drawJob());
      for (const { id } of (await persist(store, store.closed, () => work.addMany(jobs))) ?? []) {
        this.#ledger.accountOf(id);
        awaited ??= awaitEnd(id).catch(setting.fail);
      }
    }
    await awaited;
    this.#producers -= 1;
  }

  async #produceForTenants(store: Store): Promise<void> {
    const [setting, ledger] = [this.#setting, this.#ledger];
    const add = (jobs: readonly NewJob<Task>[]): Promise<unknown> =>
      persist(store, store.closed, () => store.queue(KEYS.name).addMany(jobs));
    const ended = async (jobs: readonly NewJob<Task>[]): Promise<void> => {
      while (!setting.isOver || jobs.some(({ id = '' }) => ledger.accountOf(id).state === 'queued'))
        await setting.sleep(store, 200);
    };
    await add([...CRASHING, ...NOISY]);
    await ended(CRASHING);
    this.#fairness.calmMs = setting.nowMs() + SETTLING_MS;
    await setting.sleep(store, SETTLING_MS);
    await add(QUIET);
    await ended(QUIET);
    this.#hasTenants = false;
    await ended(NOISY);
    this.#hasTenants = true;
    await add(UNEVEN);
    this.#producers -= 1;
  }

  #drawJob(): NewJob<Task> {
    const { pick, random } = this.#setting;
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
    const setting = this.#setting;
    const { id, value: task, revision } = job;
    const { spent, returned } = this.#ledger.accountOf(id);
    const holders = this.#holders.get(id) ?? new Holders('one claim', 1);
    this.#holders.set(id, holders);
    if (task.vice === 'crashes its worker') {
      setting.kill(store);
      return await new Promise(() => {});
    }
    const workMs = setting.isOver && !this.#hasTenants ? 0 : task.workMs;
    const work = (): Promise<void> =>
      task.onAbort === 'goes on' ? setting.sleep(store, workMs) : pause(store.clock, workMs, signal);
    await (setting.areClocksRight ? holders.during({ signal }, work).catch(setting.fail) : work());
    if (task.onAbort === 'throws the abort') signal.throwIfAborted();
    if (task.onAbort === 'throws its own error' && signal.aborted) throw new Error('interrupted');
    if ((task.vice === 'postpones' && this.#hasTenants) || setting.random() < 0.05)
      throw new JobError('not yet', { postponeMs: setting.pick([0, 300]) });
    if (setting.random() < task.failureChance) {
      spent.add(revision);
      throw new Error('by chance');
    }
    if (task.hasEffect) completion.do(op.put(EFFECTS + id, String(revision)));
    returned.set(revision, task.hasEffect);
    return revision;
  }
}

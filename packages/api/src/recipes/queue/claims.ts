/** The transactions with which a worker claims jobs and records their results. See keys.ts for the keys. */
import { shown } from '../../arguments/values.js';
import { StoreError } from '../../common/errors.js';
import type { Condition, Operation, OperationResult, TxnResult } from '../../store/backend.js';
import { BasicStore } from '../../store/basic-store.js';
import type { Lease } from '../../store/leases.js';
import { Memory } from '../../store/memory.js';
import { op, when } from '../../store/operations.js';
import { commit } from '../reserve.js';
import { firstOf } from '../results.js';
import { isPassing, isPassingSomeDay, persist, warn } from '../retry.js';
import { newToken } from './adding.js';
import type { Entry } from './backlog.js';
import type { Effects } from './completion.js';
import { type Company, CRASHED, jobIn, type KeyState, type QueueKeys, type StoredJob } from './keys.js';

/** The attempts at a job that have ended without a result. */
export interface Crashes {
  readonly alone: number;
  readonly shared: number;
  /** Whether the job had its process to itself at the last crash. */
  readonly wasAlone: boolean;
}

/** A job that a worker has chosen, as the worker saw it then. */
export interface Choice {
  readonly entry: Entry;
  readonly lease: Lease;
  readonly company: Company;
  readonly crashes: Crashes;
  readonly modRevision: number;
  readonly changedRevision: number;
  /** Revision of a claim that the worker holds already, because the response to its request was lost; else 0. */
  readonly heldRevision: number;
}

/** A job that a worker has claimed. */
export interface Claim extends Choice {
  /** Revision at which the worker claimed the job. */
  readonly revision: number;
  /** The value of the job's key. */
  readonly stored: Uint8Array;
}

/** A job that is done, and the job that its slot runs next. */
export interface Step {
  readonly claim: Claim;
  readonly job: StoredJob;
  readonly next: Choice;
}

/** Where a job goes after a failed attempt. */
export type Outcome = { readonly retryAfterMs: number } | { readonly keepMs: number | undefined };

/** Shortest time in milliseconds between two warnings of a worker that the store is full. */
const WARNING_MS = 60_000;

export class Claims {
  /** True once a request that claims jobs has failed with an unknown outcome. */
  mayHoldUnknown = false;
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #memory: Memory;
  readonly #isRunning: Condition;
  readonly #excused = new WeakSet<Claim>();
  #nextWarningMs = Number.NEGATIVE_INFINITY;

  constructor(store: BasicStore, keys: QueueKeys, memory: Memory) {
    this.#store = store;
    this.#keys = keys;
    this.#memory = memory;
    this.#isRunning = when.absent(keys.paused);
  }

  /** Claims a job. Returns undefined if the job has changed since it was chosen, or if the signal is aborted. */
  async take(choice: Choice, signal: AbortSignal): Promise<Claim | undefined> {
    const taken = await this.persist(signal, () => this.#claiming([], [this.#taking(choice)]));
    return taken && claimIn(choice, taken.revision, taken.results[0]);
  }

  /**
   * Deletes jobs that are done, and claims the next ones in the same transaction. Returns the result of each claim, or undefined if the
   * store has not confirmed all deletions.
   */
  async finishAndTake(steps: readonly Step[]): Promise<readonly (Claim | undefined)[] | undefined> {
    const compare = steps.map(({ claim }) => this.#isMine(claim));
    const write = (lease: bigint): Promise<TxnResult> => {
      const operations = steps.map(({ next }) => this.#taking(next));
      for (const { claim, job } of steps) operations.push(...this.#finishing(claim, job, lease));
      return this.#claiming(compare, operations);
    };
    const { succeeded, revision, results } = await this.#remembering(steps, write);
    return succeeded ? steps.map(({ next }, index) => claimIn(next, revision, results[index])) : undefined;
  }

  /** Deletes a job that is done, and remembers its id. A worker that has lost its claim may still do so until another starts the job. */
  async finish(done: Claim, job: StoredJob): Promise<void> {
    const write = (lease: bigint): Promise<TxnResult> => {
      const finishing = this.#finishing(done, job, lease);
      return commit(this.#store, [this.#isMine(done)], finishing, [op.txn(this.#isUntouched(done), finishing)]);
    };
    await this.#recording(done, () => this.#remembering([{ job }], write));
  }

  /**
   * Like finish(), with the handler's writes, whose puts get no reserve. Rejects if the store refuses them, or if one of their conditions is
   * false. Returns false if the job has changed, as it has when the write is repeated after a lost response.
   */
  async finishWith(done: Claim, job: StoredJob, { conditions, operations, mayNeedSpace }: Effects): Promise<boolean> {
    const write = (lease: bigint): Promise<TxnResult> => {
      const compare = this.#excused.has(done) ? [this.#isMine(done)] : this.#isUntouched(done);
      const success = [op.txn(conditions, [...operations, ...this.#finishing(done, job, lease)])];
      if (!mayNeedSpace) return commit(this.#store, compare, success);
      return BasicStore.writesOf(this.#store).run({ compare, success, failure: [] }, {});
    };
    const mayPass = mayNeedSpace ? isPassing : isPassingSomeDay;
    const written = await this.#recording(done, () => this.#remembering([{ job }], write), mayPass);
    const [inner] = written?.results ?? [];
    if (inner?.kind !== 'txn') return written === undefined;
    if (inner.succeeded) return true;
    throw new StoreError(
      'conflict',
      'rejected',
      "a condition of the job's completion is false, so nothing was written",
    );
  }

  /** Ends a claim without counting its attempt. */
  async giveBack(claim: Claim): Promise<void> {
    const { alone, shared } = claim.crashes;
    const job = alone + shared === 0 ? undefined : jobIn(claim.stored);
    if (job === undefined) await this.#ifMine(claim, this.#releasing(claim));
    else await this.record(claim, withCrashes(job, claim.crashes), { retryAfterMs: 0 });
  }

  /** Deletes the mark by which the claim's end would count as a crash. The claim stays, because its handler still runs, and may yet finish. */
  async excuse(claim: Claim): Promise<void> {
    this.#excused.add(claim);
    await commit(this.#store, [this.#isMine(claim)], [op.delete(this.#keys.mark(claim.company, claim.entry.id))]);
  }

  /** Stores a job after an attempt, and ends the claim. Returns false if the worker had lost the claim. */
  async record(claim: Claim, job: StoredJob, outcome: Outcome): Promise<boolean> {
    const keys = this.#keys;
    const { id } = claim.entry;
    const isRetried = 'retryAfterMs' in outcome;
    const moving = (text: string): readonly Operation[] => {
      if (isRetried) return [op.put(keys.of('jobs', id), text)];
      const { keepMs: ttlMs } = outcome;
      return [
        op.delete(keys.of('jobs', id)),
        op.put(keys.of('failed', id), text, ttlMs === undefined ? {} : { ttlMs }),
      ];
    };
    const delayOrRank = isRetried
      ? delaying(this.#store, keys, id, outcome.retryAfterMs)
      : unranking(keys, id, job.priority);
    const ending = [...this.#releasing(claim), ...delayOrRank];
    try {
      return await this.#ifMine(claim, [...moving(JSON.stringify(job)), ...ending]);
    } catch (error) {
      if (!(error instanceof StoreError) || error.kind !== 'invalid') throw error;
      // The job is close to the size limit. Without its error and times, and with few other keys, it needs less room than add() did.
      const bare = {
        ...job,
        error: undefined,
        addedAt: undefined,
        failedAt: undefined,
        excused: undefined,
        token: undefined,
      };
      return (await this.#ifMine(claim, moving(JSON.stringify(bare)))) && (await this.#ifMine(claim, ending));
    }
  }

  /** Ends a claim whose result could not be recorded. The attempt counts as a crash, and the job waits for `delayMs`. */
  async drop(claim: Claim, delayMs: number): Promise<void> {
    const { id } = claim.entry;
    const delay = delaying(this.#store, this.#keys, id, delayMs);
    await this.#ifMine(claim, [op.delete(this.#keys.of('claims', id)), ...delay]);
  }

  /** Deletes marks that have outlived their jobs. */
  async sweep(marks: readonly KeyState[], signal: AbortSignal): Promise<void> {
    const deletions = marks.map(({ key, modRevision }) =>
      op.txn([when.modRevision(key, '=', modRevision)], [op.delete(key)]),
    );
    await this.persist(signal, () => commit(this.#store, [], deletions));
  }

  /** Repeats a write while the store is unreachable or full. Returns undefined once the signal is aborted. */
  persist<Result>(
    signal: AbortSignal,
    write: () => Promise<Result>,
    mayPass: (error: unknown) => boolean = isPassingSomeDay,
  ): Promise<Result | undefined> {
    return persist(this.#store, signal, write, (error) => {
      if (!mayPass(error)) return false;
      const nowMs = this.#store.clock.nowMs();
      if (error instanceof StoreError && error.kind === 'no-space' && nowMs >= this.#nextWarningMs) {
        this.#nextWarningMs = nowMs + WARNING_MS;
        warn(`a worker of ${this.#keys.name} waits for space in the store`, error.message);
      }
      return true;
    });
  }

  /** Calls `write` with the lease for the ids of finished jobs, if any of them is remembered. */
  #remembering(done: readonly Pick<Step, 'job'>[], write: (lease: bigint) => Promise<TxnResult>): Promise<TxnResult> {
    return done.every(({ job }) => job.randomId === true) ? write(0n) : this.#memory.use(() => ({}), write);
  }

  #claiming(compare: readonly Condition[], operations: readonly Operation[]): Promise<TxnResult> {
    return commit(this.#store, compare, operations).catch((error: unknown) => {
      this.mayHoldUnknown ||= error instanceof StoreError && error.outcome === 'unknown';
      throw error;
    });
  }

  /** Only the winner of a claim reads the job, so its value travels once. */
  #taking({ entry: { id }, lease, company, crashes, modRevision, heldRevision }: Choice): Operation {
    const keys = this.#keys;
    const [at, claim] = [keys.of('jobs', id), keys.of('claims', id)];
    const isAsSeen = [when.modRevision(at, '=', modRevision), when.createRevision(claim, '=', heldRevision)];
    if (heldRevision > 0) return op.txn(isAsSeen, [op.get(at)]);
    return op.txn(
      [
        ...isAsSeen,
        this.#isRunning,
        when.absent(keys.of('delays', id)),
        when.version(keys.mark('alone', id), '=', crashes.alone),
        when.version(keys.mark('shared', id), '=', crashes.shared),
      ],
      [op.get(at), op.put(claim, this.#store.processName, { lease: lease.id }), op.put(keys.mark(company, id), '')],
    );
  }

  #finishing(claim: Claim, { priority, token = '', randomId }: StoredJob, lease: bigint): readonly Operation[] {
    const keys = this.#keys;
    const { id } = claim.entry;
    return [
      op.delete(keys.of('jobs', id)),
      ...(randomId === true ? [] : [op.put(keys.of('done', id), token, { lease })]),
      ...this.#releasing(claim),
      ...unranking(keys, id, priority),
    ];
  }

  #releasing({ entry: { id }, company, crashes }: Claim): readonly Operation[] {
    const keys = this.#keys;
    const other = company === 'alone' ? 'shared' : 'alone';
    const releasing = [op.delete(keys.of('claims', id)), op.delete(keys.mark(company, id))];
    if (crashes[other] > 0) releasing.push(op.delete(keys.mark(other, id)));
    return releasing;
  }

  /** Writes if the worker still holds the claim. The write goes on after the worker has stopped, so that its last results are recorded. */
  async #ifMine(claim: Claim, operations: readonly Operation[]): Promise<boolean> {
    let isUnknown = false;
    const written = await this.#recording(claim, () =>
      commit(this.#store, [this.#isMine(claim)], operations).catch((error: unknown) => {
        isUnknown ||= error instanceof StoreError && error.outcome === 'unknown';
        throw error;
      }),
    );
    // After a lost response, the claim has most likely ended by this very write.
    return written !== undefined && (written.succeeded || isUnknown);
  }

  /** Repeats the write of an attempt's result until the store is closed, and warns if that was too soon. */
  async #recording(
    { entry }: Claim,
    write: () => Promise<TxnResult>,
    mayPass?: (error: unknown) => boolean,
  ): Promise<TxnResult | undefined> {
    const written = await this.persist(this.#store.closed, write, mayPass);
    if (written !== undefined) return written;
    const job = `the job ${shown(entry.id)} of ${this.#keys.name}`;
    warn(`${job} may count as crashed and run again`, 'the store was closed before the result was recorded');
    return undefined;
  }

  /** True while the worker holds the claim, and after its loss until the job changes or another worker claims it. */
  #isUntouched({ entry: { id }, company, crashes, modRevision, revision }: Claim): readonly Condition[] {
    const keys = this.#keys;
    const other = company === 'alone' ? 'shared' : 'alone';
    return [
      when.createRevision(keys.of('claims', id), '<', revision + 1),
      when.modRevision(keys.of('jobs', id), '=', modRevision),
      when.modRevision(keys.mark(company, id), '=', revision),
      when.version(keys.mark(other, id), '=', crashes[other]),
    ];
  }

  #isMine({ entry, revision }: Claim): Condition {
    return when.createRevision(this.#keys.of('claims', entry.id), '=', revision);
  }
}

/**
 * Returns the leases of a queue's `done` keys. Each is the lease of a key with `ttlMs`, which follows the date. A granted lease would stand
 * still while the store is closed.
 */
export function memoryOf(store: BasicStore, keys: QueueKeys, rememberMs: number): Memory {
  const grant = async (ttlMs: number): Promise<bigint> => {
    const key = `${keys.own}remembered/${newToken(store)}`;
    const { results } = await commit(store, [], [op.put(key, '', { ttlMs }), op.get(key)]);
    return firstOf(results[1])?.lease as bigint;
  };
  return new Memory(grant, store.clock, rememberMs);
}

/** Moves the crashes from a job's marks into the job. */
export function withCrashes(job: StoredJob, { alone, shared }: Crashes): StoredJob {
  const excused = (job.excused ?? 0) + shared;
  const error = alone > 0 ? CRASHED : job.error;
  return { ...job, error, failures: job.failures + alone, excused: excused === 0 ? undefined : excused };
}

/** Returns the operation that delays a job, if the delay is not 0. */
export function delaying(store: BasicStore, keys: QueueKeys, id: string, delayMs: number): readonly Operation[] {
  if (delayMs === 0) return [];
  return [
    op.put(keys.of('delays', id), String(Math.ceil(store.clock.dateMs() + delayMs)), { ttlMs: Math.ceil(delayMs) }),
  ];
}

/** Returns the operation that deletes the mark of a job's priority, if the job has one. */
export function unranking(keys: QueueKeys, id: string, priority = 0): readonly Operation[] {
  return priority === 0 ? [] : [op.delete(keys.priority(priority, id))];
}

function claimIn(choice: Choice, revision: number, taken: OperationResult | undefined): Claim | undefined {
  const read = taken?.kind === 'txn' ? taken.results[0] : undefined;
  const stored = read?.kind === 'range' ? read.keyValues[0]?.value : undefined;
  return stored && { ...choice, revision: choice.heldRevision || revision, stored };
}

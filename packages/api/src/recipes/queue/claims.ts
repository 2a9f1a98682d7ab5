/** The transactions with which a worker claims jobs and records their results. See keys.ts for the keys. */
import { describeValue, textOf } from '../../arguments/values.js';
import { isTooLarge, StoreError } from '../../common/errors.js';
import { withIdleTimeout } from '../../common/progress.js';
import type { Condition, Operation, OperationResult, TxnResult } from '../../store/backend.js';
import { BasicStore } from '../../store/basic-store.js';
import type { Lease } from '../../store/leases.js';
import { op, when } from '../../store/operations.js';
import { commit } from '../reserve.js';
import { firstKeyValueOf } from '../results.js';
import { isRetryable, isStoreFull, isTransient, retryUntilAborted, warn } from '../retry.js';
import { CompletionWrites } from './completion.js';
import {
  CRASHED_MESSAGE,
  type Crashes,
  crashesOf,
  jobIn,
  NO_ROOM_FOR_ERROR,
  type QueueKeys,
  RESULTS,
  type RunMode,
  type StoredJob,
  textOfJob,
  unparsedJobIn,
} from './keys.js';
import type { QueueSettings } from './options.js';
import { PartWrites } from './part-writes.js';
import { endPartOperations, type PartEnd, partEndOf } from './parts.js';

/** A job that a worker is about to claim, as its dispatcher saw it. */
export interface ChosenJob {
  readonly id: string;
  readonly lease: Lease;
  readonly runMode: RunMode;
  readonly crashes: Crashes;
  readonly modRevision: number;
  /** The permit of the rate limit that the claim takes, or 0. */
  readonly permit: number;
  /**
   * True if the job is next in its group, and takes over the group lock from the job whose result is in the same write.
   */
  readonly isSuccessor?: boolean;
}

/** A job that a worker has claimed. */
export interface Claim extends ChosenJob {
  /** Revision at which the worker claimed the job. */
  readonly revision: number;
  /** The value of the job's key. */
  readonly stored: Uint8Array;
}

/** A job whose handler has returned. */
export interface DoneJob {
  readonly claim: Claim;
  readonly job: StoredJob;
  /** The record to keep, if the queue keeps any (results.ts). */
  readonly resultRecord: Uint8Array | undefined;
  /** The result for the job's parent, if the job is a part. */
  readonly partEnd: PartEnd | undefined;
}

/** A finished job, and the job that the worker claims in the same transaction to run next. */
export interface FinishAndClaim extends DoneJob {
  readonly next: ChosenJob;
}

/** Callbacks that let the write of a job's failure or completion also claim the worker's next job. */
export interface NextJobCallbacks {
  /**
   * Chooses the next job, and removes this entry from `slots`. `allowSuccessor` is true if the write releases the job's
   * group lock.
   */
  choose(allowSuccessor: boolean): ChosenJob | undefined;
  /** Gets the claim, or undefined if another worker has won the job. It is not called if the write has failed. */
  onClaimed(claim: Claim | undefined): void;
  /** Called each time that a full store refuses the job's completion. Returns false once the worker stops. */
  waitsForRoom(): boolean;
}

/** Where a job goes after a failed attempt. */
export type FailedJobMove = { readonly retryAfterMs: number } | { readonly keepMs: number | undefined };

/** Shortest time in milliseconds between two warnings of a worker about a lack of space in the store. */
const WARNING_INTERVAL_MS = 60_000;

export class Claims {
  /** For each running job, the callbacks that choose and receive the job to run after it. */
  readonly slots: Map<Claim, NextJobCallbacks> = new Map();
  readonly parts: PartWrites;
  /** True once a request that claims jobs has failed with an unknown outcome. */
  #mayHaveUnknownClaims = false;
  /**
   * True once this worker may have run a postponed job. Until then, finishing a job only checks that it has no
   * `postponed` marker.
   */
  #expectsPostponed = false;
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #queue: Omit<QueueSettings<never>, 'codec'>;
  readonly #isNotPaused: Condition;
  readonly #excused = new WeakSet<Claim>();
  #nextWarningMs = Number.NEGATIVE_INFINITY;

  constructor(store: BasicStore, queue: Omit<QueueSettings<never>, 'codec'>) {
    this.#store = store;
    this.#keys = queue.keys;
    this.#queue = queue;
    this.#isNotPaused = when.absent(queue.keys.paused);
    this.parts = new PartWrites(store, queue.keys, (signal, write) => this.withRetries(signal, write));
  }

  /** Reads a claim whose response was lost. Returns undefined unless the job has a claim with this lease. */
  async recover(id: string, lease: Lease): Promise<Claim | undefined> {
    const keys = this.#keys;
    const names = [keys.of('jobs', id), keys.of('claims', id), keys.marker('alone', id), keys.marker('shared', id)];
    const gets = names.map((name) => op.get(name));
    const read = await this.withRetries(lease.signal, () => commit(this.#store, [], gets));
    const [job, claim, alone, shared] = read?.results.map(firstKeyValueOf) ?? [];
    if (job === undefined || claim?.lease !== lease.id) return undefined;
    const revision = claim.createRevision;
    const runMode = alone?.modRevision === revision ? 'alone' : 'shared';
    const crashes = crashesOf({ alone, shared, claim });
    return { id, lease, runMode, crashes, modRevision: job.modRevision, permit: 0, revision, stored: job.value };
  }

  /**
   * Releases the claims whose responses were lost. Their jobs have not started, but the end of the lease would count as
   * their crash.
   */
  async releaseUnknown(lease: Lease, known: ReadonlyMap<string, unknown>): Promise<void> {
    if (!this.#mayHaveUnknownClaims) return;
    const [prefix, { signal }] = [this.#keys.of('claims', ''), lease];
    const read = await this.withRetries(signal, () => this.#store.kv.range(withIdleTimeout({ prefix, signal })));
    for (const found of read?.keyValues ?? []) {
      const id = textOf(found.key).slice(prefix.length);
      const claim = found.lease === lease.id && !known.has(id) && (await this.recover(id, lease));
      if (claim) await this.release(claim);
    }
  }

  /** Claims a job. Returns undefined if the job has changed since it was chosen, or if the signal is aborted. */
  async take(choice: ChosenJob, signal: AbortSignal): Promise<Claim | undefined> {
    const taken = await this.withRetries(signal, () =>
      this.#trackUnknownClaim(commit(this.#store, [], [this.#claimOperation(choice)])),
    );
    return taken && claimIn(choice, taken.revision, taken.results[0]);
  }

  /**
   * Deletes jobs that are done, and claims the next ones in the same transaction. Returns the result of each claim, or
   * undefined if the store has not confirmed all deletions.
   */
  async finishAndTake(steps: readonly FinishAndClaim[]): Promise<readonly (Claim | undefined)[] | undefined> {
    const write = (lease: bigint): Promise<TxnResult> => {
      const compare = steps.map(({ claim }) => this.#isClaimHeld(claim));
      const operations = steps.map((step) => this.#claimOperation(step.next, step));
      for (const step of steps) {
        operations.push(...this.#finishOperations(step, lease, step.next));
        if (this.#expectsPostponed) operations.push(op.delete(this.#postponedKey(step.claim)));
        else compare.push(when.absent(this.#postponedKey(step.claim)));
      }
      operations.push(...endPartOperations(...steps.map(({ partEnd }) => partEnd)));
      return this.#trackUnknownClaim(this.#write(compare, operations, steps.some(takesSpace)));
    };

    const { succeeded, revision, results } = await this.#withDoneLease(steps, write);
    this.#expectsPostponed ||= !succeeded;
    return succeeded ? steps.map(({ next }, index) => claimIn(next, revision, results[index])) : undefined;
  }

  /**
   * Deletes a job that is done, and remembers its id. A worker that has lost its claim may still do so until another
   * starts the job.
   */
  async finish(done: DoneJob): Promise<void> {
    const { claim } = done;
    // The last write below has its operations in both branches, and so would carry a result twice.
    if ((done.resultRecord ?? done.partEnd) && (await this.finishWith(done, new CompletionWrites()))) return;
    if (done.partEnd !== undefined) return await this.release(claim);

    const write = async (lease: bigint): Promise<TxnResult> => {
      const finishing = this.#finishOperations({ ...done, resultRecord: undefined }, lease);
      if (!this.#expectsPostponed) {
        const plain = await commit(
          this.#store,
          [this.#isClaimHeld(claim), when.absent(this.#postponedKey(claim))],
          finishing,
        );
        if (plain.succeeded) return plain;
        this.#expectsPostponed = true;
      }

      const all = [...finishing, op.delete(this.#postponedKey(claim))];
      return await commit(this.#store, [this.#isClaimHeld(claim)], all, [op.txn(this.#isUntouched(claim), all)]);
    };

    await this.#writeResult(claim, () => this.#withDoneLease([done], write));
  }

  /**
   * Like finish(), with the handler's writes, whose puts may not use the store's reserved space, and so wait
   * while it is full. Rejects if the store refuses them for another reason, or if one of their conditions is false.
   * Returns false if the job has changed, as it has when the write is repeated after a lost response.
   */
  async finishWith(done: DoneJob, { conditions, operations, mayNeedSpace }: CompletionWrites): Promise<boolean> {
    const { claim } = done;
    const writeWithRecord = (resultRecord: DoneJob['resultRecord'], lease: bigint): Promise<TxnResult> => {
      const compare = this.#excused.has(claim) ? [this.#isClaimHeld(claim)] : this.#isUntouched(claim);
      return this.#writeWithNextClaim(claim, done, (next, claimOperations) => {
        const finishing = this.#finishOperations({ ...done, resultRecord }, lease, next);
        const own = [...finishing, op.delete(this.#postponedKey(claim)), ...endPartOperations(done.partEnd)];
        const all = [...operations, ...own, ...claimOperations];
        const success = [op.txn(conditions, all)];
        const isGrowing = mayNeedSpace || takesSpace({ ...done, resultRecord });
        return this.#write(compare, success, isGrowing).catch((error: unknown) => {
          if (!isStoreFull(error) || mayNeedSpace || resultRecord || done.partEnd === undefined) throw error;
          return this.parts.writeIntoReserve(done.partEnd, error, () => commit(this.#store, compare, success));
        });
      });
    };

    const write = (lease: bigint): Promise<TxnResult> =>
      writeWithRecord(done.resultRecord, lease).catch((error: unknown) => {
        if (done.resultRecord === undefined || !lacksSpace(error)) throw error;
        this.#warn('cannot retain a finished job', error);
        return writeWithRecord(undefined, lease);
      });

    const slot = this.slots.get(claim);
    const shouldRetry = (error: unknown): boolean =>
      (!isStoreFull(error) || slot?.waitsForRoom() !== false) && isRetryable(error);
    const written = await this.#writeResult(claim, () => this.#withDoneLease([done], write), shouldRetry);

    const [inner] = written?.results ?? [];
    if (inner?.kind !== 'txn') return written === undefined;
    if (inner.succeeded) return true;
    throw new StoreError(
      'conflict',
      'rejected',
      "a condition of the job's completion is false, so nothing was written",
    );
  }

  /**
   * Ends a claim without counting its attempt. The job then waits for `delayMs`. A `reason` goes into the `postponed`
   * marker, whose revision sends the job to the back of the queue for later dispatchers too. The job itself is written
   * again only to keep its count of crashes.
   */
  async release(claim: Claim, delayMs = 0, reason?: string): Promise<void> {
    const { id, stored, crashes } = claim;
    const job = crashes.alone + crashes.shared === 0 ? undefined : jobIn(stored);
    this.#expectsPostponed ||= reason !== undefined;

    if (job === undefined) {
      const marking = reason === undefined ? [] : [op.put(this.#postponedKey(claim), reason)];
      await this.#writeIfClaimHeld(claim, [
        ...this.#releaseOperations(claim),
        ...marking,
        ...delayOperations(this.#store, this.#keys, id, delayMs),
      ]);
      return;
    }

    const counted = withCrashes(job, crashes);
    await this.record(
      claim,
      { ...counted, error: reason ?? counted.error, stack: undefined },
      { retryAfterMs: delayMs },
    );
  }

  /**
   * Ends a claim for which no handler has run, and returns its permit of the rate limit. `preferred` replaces
   * `operations` if the store has room.
   */
  async putBack(claim: Claim, operations: readonly Operation[], preferred?: readonly Operation[]): Promise<void> {
    const permit = this.#permitKey(claim.permit);
    const ending = [...this.#releaseOperations(claim)];
    if (permit !== undefined) ending.push(op.txn([when.modRevision(permit, '=', claim.revision)], [op.delete(permit)]));
    await this.#writeIfClaimHeld(claim, [...ending, ...operations], preferred && [...ending, ...preferred]);
  }

  /**
   * Deletes the marker by which the claim's end would count as a crash. The claim stays, because its handler still
   * runs, and may yet finish.
   */
  async deleteCrashMarker(claim: Claim): Promise<void> {
    this.#excused.add(claim);
    const deletion = op.delete(this.#keys.marker(claim.runMode, claim.id));
    await this.withRetries(this.#store.closed, () => commit(this.#store, [this.#isClaimHeld(claim)], [deletion]));
  }

  /** Stores a job after an attempt, and ends the claim. Returns false if the worker had lost the claim. */
  async record(claim: Claim, { value, stack, ...job }: StoredJob, outcome: FailedJobMove): Promise<boolean> {
    const keys = this.#keys;
    const { id } = claim;
    const isRetried = 'retryAfterMs' in outcome;
    const moveOperations = (fields: Omit<StoredJob, 'value'>): readonly Operation[] => {
      const text = textOfJob(JSON.stringify(value), fields);
      if (isRetried) return [op.put(keys.of('jobs', id), text)];
      const { keepMs: ttlMs } = outcome;
      return [
        op.delete(keys.of('jobs', id)),
        op.put(keys.of('failed', id), text, ttlMs === undefined ? {} : { ttlMs }),
      ];
    };

    const delayOrLeave = isRetried
      ? delayOperations(this.#store, keys, id, outcome.retryAfterMs)
      : dequeueOperations(keys, id, job);
    const ending = [...this.#releaseOperations(claim), op.delete(this.#postponedKey(claim)), ...delayOrLeave];
    if (!isRetried) {
      const partEnd = partEndOf(keys, id, job, 'failed', { error: job.error ?? NO_ROOM_FOR_ERROR });
      ending.push(...this.#resultOperations(id, undefined), ...endPartOperations(partEnd));
      if (job.parts !== undefined && outcome.keepMs !== undefined) {
        ending.push(...(await this.parts.expiryOperations(id, job.parts, outcome.keepMs, this.#isClaimHeld(claim))));
      }
    }

    try {
      const withStack = stack && [...moveOperations({ ...job, stack }), ...ending];
      return await this.#writeIfClaimHeld(claim, [...moveOperations(job), ...ending], withStack);
    } catch (error) {
      if (!(error instanceof StoreError) || error.kind !== 'invalid') throw error;
      // The job is close to the size limit. Without its error and times, and with few other keys, it needs less space
      // than add() did.
      const bare = {
        ...job,
        error: undefined,
        addedAt: undefined,
        failedAt: undefined,
        excused: undefined,
        token: undefined,
      };
      return (
        (await this.#writeIfClaimHeld(claim, moveOperations(bare))) && (await this.#writeIfClaimHeld(claim, ending))
      );
    }
  }

  /**
   * Ends a claim whose result could not be recorded. The attempt counts as a crash, and the job waits for `delayMs`.
   */
  async drop(claim: Claim, delayMs: number): Promise<void> {
    const { id } = claim;
    const delay = delayOperations(this.#store, this.#keys, id, delayMs);
    // The cause may be a permission that has been revoked.
    this.parts.forgetPermissions();
    await this.#writeIfClaimHeld(claim, [op.delete(this.#keys.of('claims', id)), ...delay]);
  }

  /** Repeats a write while the store is unreachable or full. Returns undefined once the signal is aborted. */
  withRetries<Result>(
    signal: AbortSignal,
    write: () => Promise<Result>,
    shouldRetry: (error: unknown) => boolean = isRetryable,
  ): Promise<Result | undefined> {
    return retryUntilAborted(this.#store, signal, write, (error) => {
      if (!shouldRetry(error)) return false;
      if (isStoreFull(error)) this.#warn('is waiting for free space in the store', error);
      return true;
    });
  }

  /**
   * Calls `write` with the lease for `done` keys, which detect duplicate ids. Jobs with random ids need no such key.
   */
  #withDoneLease(done: readonly DoneJob[], write: (lease: bigint) => Promise<TxnResult>): Promise<TxnResult> {
    const { doneLeases } = this.#queue;
    if (doneLeases === undefined || done.every(({ job }) => job.randomId === true)) return write(0n);
    return doneLeases.use(() => ({}), write);
  }

  /**
   * A write that grows the store may not use its reserved space, which the workers of all queues need to drain a full
   * store.
   */
  #write(compare: readonly Condition[], success: readonly Operation[], isGrowing: boolean): Promise<TxnResult> {
    if (!isGrowing) return commit(this.#store, compare, success);
    return BasicStore.writesOf(this.#store).run({ compare, success, failure: [] }, withIdleTimeout({}));
  }

  #warn(what: string, error: StoreError): void {
    const nowMs = this.#store.clock.nowMs();
    if (nowMs < this.#nextWarningMs) return;
    this.#nextWarningMs = nowMs + WARNING_INTERVAL_MS;
    warn(`a worker of ${this.#keys.name} ${what}`, error.message);
  }

  /**
   * Writes a job's result. The first try also claims the next job, as its last operation. With `done`, both are in a
   * nested transaction.
   */
  async #writeWithNextClaim(
    claim: Claim,
    done: DoneJob | undefined,
    write: (next: ChosenJob | undefined, claimOperations: readonly Operation[]) => Promise<TxnResult>,
  ): Promise<TxnResult> {
    const slot = this.slots.get(claim);
    const next = slot?.choose(done !== undefined);
    if (slot === undefined || next === undefined) return await write(undefined, []);

    try {
      const written = await this.#trackUnknownClaim(write(next, [this.#claimOperation(next, done)]));
      const [inner] = written.results;
      const { succeeded, results } = done !== undefined && inner?.kind === 'txn' ? inner : written;
      if (succeeded) slot.onClaimed(claimIn(next, written.revision, results.at(-1)));
      return written;
    } catch (error) {
      // The store may have refused only the claim: it needs space and a lease, and makes the request larger.
      if (!(error instanceof StoreError) || error.outcome === 'unknown' || isTransient(error)) throw error;
      return await write(undefined, []);
    }
  }

  #trackUnknownClaim(write: Promise<TxnResult>): Promise<TxnResult> {
    return write.catch((error: unknown) => {
      this.#mayHaveUnknownClaims ||= error instanceof StoreError && error.outcome === 'unknown';
      throw error;
    });
  }

  /**
   * Returns the operation that claims a job. Only the worker that wins the claim reads the job, so its value is sent
   * once.
   */
  #claimOperation(
    { id, lease, runMode, crashes, modRevision, permit, isSuccessor }: ChosenJob,
    done?: DoneJob,
  ): Operation {
    const keys = this.#keys;
    const [at, claim] = [keys.of('jobs', id), keys.of('claims', id)];
    const conditions = [
      when.modRevision(at, '=', modRevision),
      when.absent(claim),
      this.#isNotPaused,
      when.absent(keys.of('delays', id)),
      when.version(keys.marker('alone', id), '=', crashes.alone),
      when.version(keys.marker('shared', id), '=', crashes.shared),
    ];

    const operations = [
      op.get(at),
      op.put(claim, this.#store.processName, { lease: lease.id }),
      op.put(keys.marker(runMode, id), ''),
    ];

    const permitKey = this.#permitKey(permit);
    if (permitKey !== undefined) {
      conditions.push(when.absent(permitKey));
      operations.push(op.put(permitKey, '', { ttlMs: this.#queue.rateLimit?.perMs }));
    }

    const group = isSuccessor ? done?.job.group : undefined;
    if (done === undefined || group === undefined) {
      conditions.push(when.absent(keys.behind(id)));
      return op.txn(conditions, operations);
    }

    const groupPrefix = keys.groupPrefix(group);
    conditions.push(when.value(groupPrefix, '=', done.claim.id), when.modRevision(groupPrefix + id, '=', modRevision));
    operations.push(op.delete(groupPrefix + id), op.delete(keys.behind(id)), op.put(groupPrefix, id));
    return op.txn(conditions, operations, [unlockGroupOperation(groupPrefix, done.claim.id)]);
  }

  #finishOperations({ claim, job, resultRecord }: DoneJob, lease: bigint, next?: ChosenJob): readonly Operation[] {
    const keys = this.#keys;
    const { id } = claim;
    const isRemembered = this.#queue.doneLeases !== undefined && job.randomId !== true;
    return [
      op.delete(keys.of('jobs', id)),
      ...(isRemembered ? [op.put(keys.of('done', id), job.token ?? '', { lease })] : []),
      ...this.#resultOperations(id, resultRecord),
      ...(job.parts === undefined ? [] : [op.delete({ prefix: keys.parts(id) })]),
      ...this.#releaseOperations(claim),
      // If the group's next job is claimed too, that claim handles the group lock: a transaction may not both delete
      // and put a key.
      ...dequeueOperations(keys, id, next?.isSuccessor ? { ...job, group: undefined } : job),
    ];
  }

  /**
   * Stores the result record. Without one, deletes the record of any earlier job with this id, which would be mistaken
   * for this job's.
   */
  #resultOperations(id: string, resultRecord: DoneJob['resultRecord']): readonly Operation[] {
    const { keys, keepDoneMs: ttlMs } = this.#queue;
    if (ttlMs === undefined) return [];
    return [
      resultRecord === undefined
        ? op.delete(keys.of(RESULTS, id))
        : op.put(keys.of(RESULTS, id), resultRecord, { ttlMs }),
    ];
  }

  #releaseOperations({ id, runMode, crashes }: Claim): readonly Operation[] {
    const keys = this.#keys;
    const other = runMode === 'alone' ? 'shared' : 'alone';
    const releasing = [op.delete(keys.of('claims', id)), op.delete(keys.marker(runMode, id))];
    if (crashes[other] > 0) releasing.push(op.delete(keys.marker(other, id)));
    return releasing;
  }

  /**
   * Writes if the worker still holds the claim. The write goes on after the worker has stopped, so that its last
   * results are recorded. `preferred` replaces `operations` if it fits into a request and into the quota.
   */
  async #writeIfClaimHeld(
    claim: Claim,
    operations: readonly Operation[],
    preferred?: readonly Operation[],
  ): Promise<boolean> {
    const compare = [this.#isClaimHeld(claim)];
    const write = (_: unknown, claimOperations: readonly Operation[]): Promise<TxnResult> => {
      const plain = (): Promise<TxnResult> => commit(this.#store, compare, [...operations, ...claimOperations]);
      if (preferred === undefined) return plain();
      return this.#write(compare, [...preferred, ...claimOperations], true).catch((error: unknown) => {
        if (!lacksSpace(error)) throw error;
        return plain();
      });
    };

    let isUnknown = false;
    const written = await this.#writeResult(claim, () =>
      this.#writeWithNextClaim(claim, undefined, write).catch((error: unknown) => {
        isUnknown ||= error instanceof StoreError && error.outcome === 'unknown';
        throw error;
      }),
    );
    // After a lost response, the claim has most likely ended by this very write.
    return written !== undefined && (written.succeeded || isUnknown);
  }

  /** Retries the write of an attempt's result. Warns if the store is closed before the write succeeds. */
  async #writeResult(
    claim: Claim,
    write: () => Promise<TxnResult>,
    shouldRetry?: (error: unknown) => boolean,
  ): Promise<TxnResult | undefined> {
    const written = await this.withRetries(this.#store.closed, write, shouldRetry);
    if (written?.succeeded === false) await this.#releaseRetainedLock(claim);
    if (written !== undefined) return written;
    const job = `the job ${describeValue(claim.id)} of ${this.#keys.name}`;
    warn(`${job} may count as crashed and run again`, 'the store was closed before the result was recorded');
    return undefined;
  }

  /** Releases the group lock that a job still holds if it was removed while it ran (removal.ts). */
  async #releaseRetainedLock({ stored, lease, revision }: Claim): Promise<void> {
    const group = unparsedJobIn(stored)?.group;
    if (group === undefined) return;
    const ending = unlockGroupOperation(
      this.#keys.groupPrefix(group),
      this.#keys.retainedLockValue(lease.id, revision),
    );
    await this.withRetries(lease.signal, () => commit(this.#store, [], [ending]));
  }

  /** True while the worker holds the claim, and after its loss until the job changes or another worker claims it. */
  #isUntouched({ id, runMode, crashes, modRevision, revision }: Claim): readonly Condition[] {
    const keys = this.#keys;
    const other = runMode === 'alone' ? 'shared' : 'alone';
    return [
      when.createRevision(keys.of('claims', id), '<', revision + 1),
      when.modRevision(keys.of('jobs', id), '=', modRevision),
      when.modRevision(keys.marker(runMode, id), '=', revision),
      when.version(keys.marker(other, id), '=', crashes[other]),
    ];
  }

  #permitKey(permit: number): string | undefined {
    const { rateLimit } = this.#queue;
    return rateLimit && `${this.#keys.permits}${Math.ceil(rateLimit.perMs)}/${permit}`;
  }

  #postponedKey({ id }: Claim): string {
    return this.#keys.marker('postponed', id);
  }

  #isClaimHeld({ id, revision }: Claim): Condition {
    return when.createRevision(this.#keys.of('claims', id), '=', revision);
  }
}

/** Whether the records of a finished job take more space than its deletion frees. */
function takesSpace({ claim, resultRecord, partEnd }: DoneJob): boolean {
  return resultRecord !== undefined || (partEnd?.record.length ?? 0) > claim.stored.length;
}

/** Returns the job with the crashes that its marker keys have counted added to its own fields. */
export function withCrashes(job: StoredJob, { alone, shared }: Crashes): StoredJob {
  const excused = (job.excused ?? 0) + shared;
  const error = alone > 0 ? CRASHED_MESSAGE : job.error;
  return { ...job, error, failures: job.failures + alone, excused: excused === 0 ? undefined : excused };
}

/** Returns the operation that delays a job, if the delay is not 0. */
export function delayOperations(store: BasicStore, keys: QueueKeys, id: string, delayMs: number): readonly Operation[] {
  if (delayMs === 0) return [];
  return [
    op.put(keys.of('delays', id), String(Math.ceil(store.clock.dateMs() + delayMs)), { ttlMs: Math.ceil(delayMs) }),
  ];
}

/**
 * Returns the operations for a job that leaves the queue: they delete its priority marker, and release its group lock.
 */
export function dequeueOperations(
  keys: QueueKeys,
  id: string,
  { priority = 0, group }: Omit<StoredJob, 'value'>,
): Operation[] {
  const operations = priority === 0 ? [] : [op.delete(keys.priority(priority, id))];
  if (group !== undefined) operations.push(unlockGroupOperation(keys.groupPrefix(group), id));
  return operations;
}

function lacksSpace(error: unknown): error is StoreError {
  return error instanceof StoreError && (error.code === 'no-space' || isTooLarge(error));
}

function unlockGroupOperation(groupPrefix: string, holder: string): Operation {
  return op.txn([when.value(groupPrefix, '=', holder)], [op.delete(groupPrefix)]);
}

function claimIn(choice: ChosenJob, revision: number, taken: OperationResult | undefined): Claim | undefined {
  const read = taken?.kind === 'txn' ? taken.results[0] : undefined;
  const stored = read?.kind === 'range' ? read.keyValues[0]?.value : undefined;
  return stored && { ...choice, revision, stored };
}

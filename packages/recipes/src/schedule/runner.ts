/** One attempt at a run: takes the lock, calls the function, and records the result. */
import { pluralize } from '@quorate/common/plural';
import { onAbort } from '@quorate/runtime/on-abort';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Condition, Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { octets } from '@quorate/store/common/octets';
import { withIdleTimeout } from '@quorate/store/common/progress';
import { type LinkedSignal, linkSignals } from '@quorate/store/common/signals';
import { RUN_TRACING } from '@quorate/store/common/tracing';
import type { Lease } from '@quorate/store/leases/leases';
import { messageWithCauses } from '../common/error-text.js';
import { type FollowedChange, keyIdOf } from '../common/follow.js';
import { commitWithReserve } from '../common/reserve.js';
import { firstKeyValueOf } from '../common/results.js';
import { isRetryable, retryUntilAborted } from '../common/retry.js';
import type { MissedRun } from './missed-runs.js';
import type { Run } from './options.js';
import { isLastRunInFuture } from './plan.js';
import { withLease } from './presence.js';
import {
  type BegunRun,
  type EndedRun,
  RUNS_MAX,
  type ScheduleKeys,
  type ScheduleState,
  toStartedRun,
} from './state.js';

/** Milliseconds for which a stopped schedule without a lease still waits for the write of a run's result. */
const LAST_WRITE_MS = 2_000;

const CRASHED_MESSAGE = 'the process ended before the run did';
const MISSED_MESSAGE = 'no process was up when the run was due';

export interface ScheduleParticipant {
  readonly store: BasicStore;
  readonly name: string;
  readonly keys: ScheduleKeys;
  readonly work: (run: Run) => unknown;
  readonly onError: (error: unknown) => void;
  readonly ttlMs: number;
  readonly attempts: number;
  readonly catchUp: boolean;
  /** Aborted when no run may start any more. */
  readonly stopping: AbortSignal;
  /** Aborted when a running function must end too. */
  readonly interrupted: AbortSignal;
}

/** A run that is to start, or to be repeated. */
export type PendingRun = Pick<BegunRun, 'plannedAt' | 'triggered'> & Partial<Pick<BegunRun, 'attempt' | 'counted'>>;

interface LockedRun {
  readonly key: string;
  readonly revision: number;
  readonly lease: Lease;
  readonly begun: BegunRun;
  /** The schedule just before the lock was taken. */
  readonly state: ScheduleState;
  /** The run's signal. */
  readonly controller: LinkedSignal;
}

function encodeRunHistory(newest: EndedRun, { runs }: ScheduleState): string {
  return JSON.stringify([newest, ...runs].slice(0, RUNS_MAX));
}

/** Returns an error without stack frames. They would all be Quorate's, and make a mere restart look like a bug. */
function noticeOf(message: string): Error {
  return Object.assign(new Error(message), { stack: `Error: ${message}` });
}

export class Runner {
  readonly #participant: ScheduleParticipant;
  #current: LockedRun | undefined;

  constructor(participant: ScheduleParticipant) {
    this.#participant = participant;
  }

  /** Aborts the current run if its lock has been deleted. */
  abortIfLockDeleted({ state, revision }: FollowedChange): void {
    const locked = this.#current;
    if (locked === undefined || revision < locked.revision || state.has(keyIdOf(octets(locked.key)))) return;
    locked.controller.abort(new StoreError('lock-lost', 'rejected', `${locked.key} was deleted`));
  }

  /** Executes a run, unless the schedule has changed since `state`, in which the lock was free. */
  async run(state: ScheduleState, wanted: PendingRun): Promise<void> {
    const { store, ttlMs, attempts, stopping } = this.#participant;
    if (state.begun !== undefined && state.begun.counted >= attempts) return await this.#giveUp(state, state.begun);

    await withLease(store, ttlMs, stopping, async (lease, held) => {
      const locked = await this.#lockAndBegin(state, wanted, lease, held);
      if (locked === undefined) return;

      this.#current = locked;
      try {
        await store.running(this.#attempt(locked));
      } finally {
        this.#current = undefined;
        locked.controller.abort(new StoreError('lock-lost', 'rejected', 'the run has ended'));
        locked.controller.end();
      }
    });
  }

  /**
   * Records and reports a missed run. The key `last` is unchanged, so a process that was only cut off from the store
   * still starts the run.
   */
  async recordMissedRun(state: ScheduleState, { plannedAt, untilMs }: MissedRun): Promise<void> {
    const { store, name, keys, onError, stopping: signal } = this.#participant;
    const run = { plannedAt, startedAt: untilMs, process: store.processName, attempt: 0, triggered: false };
    const runs = encodeRunHistory({ ...run, error: MISSED_MESSAGE }, state);
    if (await this.#commitRuns(state.unchanged, [op.put(keys.runs, runs)], runs, signal)) {
      onError(noticeOf(`schedule ${name} missed its run at ${new Date(plannedAt).toISOString()}: ${MISSED_MESSAGE}`));
    }
  }

  /** Takes the lock and marks the run as begun, in one transaction. */
  async #lockAndBegin(
    state: ScheduleState,
    wanted: PendingRun,
    lease: Lease,
    signal: AbortSignal,
  ): Promise<LockedRun | undefined> {
    const { store, keys, stopping, interrupted } = this.#participant;
    const key = `${keys.lock}/${lease.id.toString(16)}`;
    const begun: BegunRun = {
      plannedAt: wanted.plannedAt,
      startedAt: store.clock.dateMs(),
      process: store.processName,
      attempt: (wanted.attempt ?? 0) + 1,
      triggered: wanted.triggered,
      key,
      counted: (wanted.counted ?? 0) + 1,
      lastVersion: state.last?.version ?? 0,
    };

    const writes = [op.put(key, store.processName, { lease: lease.id }), op.put(keys.begun, JSON.stringify(begun))];
    if (begun.triggered && begun.attempt === 1) writes.push(op.delete(keys.trigger));
    // The failure branch finds the key of an earlier try whose response was lost.
    const take = (): ReturnType<typeof commitWithReserve> =>
      commitWithReserve(store, state.unchanged, writes, [op.get(key)], { signal });
    const result = await retryUntilAborted(store, signal, take, isRetryable);
    // The transaction may have been applied although its process was told to stop.
    if (result === undefined && stopping.aborted) await this.#refundAttempt(begun, lease);

    const revision = result?.succeeded === true ? result.revision : firstKeyValueOf(result?.results[0])?.createRevision;
    if (revision === undefined) return undefined;
    return { key, revision, lease, begun, state, controller: linkSignals(lease.signal, interrupted) };
  }

  async #attempt(locked: LockedRun): Promise<void> {
    const { store, keys, work, onError, stopping, interrupted } = this.#participant;
    const { key, revision, begun, lease } = locked;
    const { signal } = locked.controller;
    // An aborted signal fires no further event, so a function that started now could wait for ever.
    if (stopping.aborted || signal.aborted) return await this.#refundAttempt(begun, lease);

    const startedMs = store.clock.nowMs();
    let recorded: Promise<boolean> | undefined;
    let isSignalRead = false;
    const end = (failure?: { readonly error: string }): Promise<boolean> => {
      const durationMs = Math.round(store.clock.nowMs() - startedMs);
      const mayHaveQuit = isSignalRead && signal.aborted;
      recorded ??= this.#recordResult(locked, { durationMs, ...failure }, !mayHaveQuit && failure === undefined);
      return recorded;
    };
    const release = async (): Promise<void> => {
      if (!signal.aborted) await end().catch(() => {});
      locked.controller.abort(new StoreError('lock-lost', 'rejected', 'the lock was released'));
    };

    const run: Run = {
      name: keys.lock,
      key,
      revision,
      plannedAt: new Date(begun.plannedAt),
      attempt: begun.attempt,
      triggered: begun.triggered,
      get signal() {
        isSignalRead = true;
        return signal;
      },
      release,
      [Symbol.asyncDispose]: release,
    };

    // Refund the attempt as soon as the run is interrupted, because the process may exit before the function ends.
    let refund: Promise<void> | undefined;
    const unsubscribe = onAbort(interrupted, () => {
      refund = this.#refundAttempt(begun, lease);
    });

    let failure: { readonly error: unknown } | undefined;
    try {
      await RUN_TRACING.run({ name: this.#participant.name }, () => work(run));
    } catch (error) {
      failure = { error };
    }
    unsubscribe();
    await refund;

    // An error after an abort does not fail the run. The run stays unfinished and is retried.
    if (failure !== undefined && signal.aborted && recorded === undefined) return;
    // A failed run is recorded too. Otherwise each process would repeat the run and hit the same error.
    const isRecorded = await end(failure && { error: messageWithCauses(failure.error) });
    if (isRecorded && failure !== undefined) onError(failure.error);
  }

  /**
   * Excludes the attempt from the `attempts` limit, so that a rolling deployment cannot use up the attempts of a long
   * run. The write needs the lock, so it gives up when the lock's lease ends.
   */
  async #refundAttempt(begun: BegunRun, { signal }: Lease): Promise<void> {
    const { store, keys } = this.#participant;
    const put = op.put(keys.begun, JSON.stringify({ ...begun, counted: begun.counted - 1 }));
    await commitWithReserve(
      store,
      [when.exists(begun.key), when.exists(keys.begun)],
      [put],
      [],
      withIdleTimeout({ signal }),
    ).catch(() => {});
  }

  /**
   * Ends the run and frees its lock. Returns false if the lock is lost, so that the run is repeated. Work that is
   * complete needs no lock, even if another process repeats it by now: a function that blocks its process for longer
   * than `ttlMs` would otherwise run again and again.
   */
  async #recordResult(
    locked: LockedRun,
    result: Pick<EndedRun, 'durationMs' | 'error'>,
    isComplete: boolean,
  ): Promise<boolean> {
    const { keys, interrupted } = this.#participant;
    const { key, revision, begun, state } = locked;
    const runs = encodeRunHistory({ ...toStartedRun(begun), ...result }, state);
    const writes = [...this.#endRunWrites(state, begun, runs), op.delete(key)];
    if (await this.#commitRuns([when.createRevision(key, '=', revision)], writes, runs, locked.lease.signal)) {
      return true;
    }

    const isStillBegun = [
      when.exists(keys.begun),
      when.createRevision(keys.begun, '<', revision + 1),
      when.version(keys.last, '=', begun.lastVersion),
    ];
    return isComplete && (await this.#commitRuns(isStillBegun, writes, runs, interrupted));
  }

  /** Commits writes that store `runs`, and returns whether they were applied. */
  async #commitRuns(
    conditions: readonly Condition[],
    writes: readonly Operation[],
    runs: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { store, keys, interrupted } = this.#participant;
    // A write in flight outlives the lease, or the run would be repeated. Only a stop in an outage cuts it short.
    const cancel = new AbortController();
    let stopTimer: (() => void) | undefined;
    const startTimer = (): void => {
      if (signal.aborted && interrupted.aborted) stopTimer ??= store.clock.after(LAST_WRITE_MS, () => cancel.abort());
    };
    const listeners = [signal, interrupted].map((one) => onAbort(one, startTimer));

    // The failure branch finds the record of an earlier try whose response was lost.
    const write = (): ReturnType<typeof commitWithReserve> =>
      commitWithReserve(store, conditions, writes, [op.get(keys.runs)], withIdleTimeout({ signal: cancel.signal }));
    const done = await retryUntilAborted(store, signal, write, isRetryable).finally(() => {
      for (const stop of [...listeners, stopTimer]) stop?.();
    });
    const stored = firstKeyValueOf(done?.results[0]);
    return done?.succeeded === true || (stored !== undefined && decodeUtf8(stored.value) === runs);
  }

  /** Records a run as failed. Without a limit, a run that kills its process would do so after every restart. */
  async #giveUp(state: ScheduleState, begun: BegunRun): Promise<void> {
    const { store, name, onError, stopping: signal } = this.#participant;
    const runs = encodeRunHistory({ ...toStartedRun(begun), error: CRASHED_MESSAGE }, state);
    const writes = this.#endRunWrites(state, begun, runs);
    const record = (): ReturnType<typeof commitWithReserve> =>
      commitWithReserve(store, state.unchanged, writes, [], { signal });
    if ((await retryUntilAborted(store, signal, record, isRetryable))?.succeeded !== true) return;
    onError(
      noticeOf(`schedule ${name} abandoned a run after ${pluralize(begun.attempt, 'attempt')}: ${CRASHED_MESSAGE}`),
    );
  }

  /**
   * Returns the writes that end a run. `last` gets the present time, so every process skips the runs that fell due
   * meanwhile.
   */
  #endRunWrites(state: ScheduleState, { plannedAt, triggered }: BegunRun, runs: string): readonly Operation[] {
    const { store, keys } = this.#participant;
    const nowMs = store.clock.dateMs();
    // `last` must not go back, or a run that a process with a faster clock has done would fall due again.
    const doneMs = Number.isNaN(state.lastMs) || isLastRunInFuture(state, nowMs) ? 0 : state.lastMs;
    const last = new Date(Math.max(nowMs, doneMs, triggered ? 0 : plannedAt));
    return [op.put(keys.last, last.toISOString()), op.put(keys.runs, runs), op.delete(keys.begun)];
  }
}

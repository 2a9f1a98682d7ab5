/**
 * The calls in flight, with their deadlines and signals.
 *
 * All calls share one timer, which is set for the earliest deadline and is left running when that call ends. Calls with
 * the same signal share one listener. A call that succeeds in time therefore costs no timer, and no listener unless it
 * has a signal of its own.
 */

import { GRPC_CODES } from '@quorate/proto';
import { type OnProgress, onlyNewProgress } from '@quorate/store/common';
import { DURATION_MAX_MS } from '../arguments/client-options.js';
import type { CallFailure } from '../common/errors.js';
import type { Backoff } from '../transport/backoff.js';
import { allowManyListeners, cancelMessageOf } from '../transport/cancellation.js';
import type { CallLimits, Interruptible } from '../transport/grpc-call.js';
import { afterPolling } from '../transport/timers.js';

/** The state of one call, shared by all of its attempts. */
export class PendingCall implements CallLimits {
  deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  /** Position in the list of pending calls. */
  index = 0;
  /** The reason why the call must end: its deadline, its signal, or the closing of the client. */
  interruption: CallFailure | undefined;
  /** Retry backoff, created at the first failure. */
  backoff: Backoff | undefined;
  tokenRenewals = 0;
  /** The error of the last attempt that was retried. */
  lastError: Error | undefined;
  onProgress: OnProgress | undefined;
  readonly #timeoutMs: number;
  #work: Interruptible | undefined;

  constructor(timeoutMs: number, signal: AbortSignal | undefined) {
    this.#timeoutMs = timeoutMs;
    this.deadlineMs = performance.now() + timeoutMs;
    this.signal = signal;
  }

  interruptWith(work: Interruptible): void {
    this.#work = work;
    const { interruption } = this;
    if (interruption !== undefined) work.cancel(interruption.grpcCode, interruption.message, interruption.cause);
  }

  /** Turns the timeout into an idle timeout: each transferred byte restarts it. */
  useIdleTimeout(onProgress: OnProgress): void {
    this.onProgress = onlyNewProgress((bytes) => {
      this.deadlineMs = performance.now() + this.#timeoutMs;
      onProgress(bytes);
    });
  }

  check(nowMs: number): void {
    // Reading `aborted` makes a lease's signal notice that the lease has expired.
    if (this.signal?.aborted === true) this.abort(this.signal.reason);
    else if (nowMs >= this.deadlineMs) this.expire();
  }

  abort(reason: unknown): void {
    this.#interrupt(GRPC_CODES.CANCELED, cancelMessageOf(reason), reason);
  }

  expire(): void {
    this.#interrupt(GRPC_CODES.DEADLINE_EXCEEDED, `no response within ${Math.ceil(this.#timeoutMs)} ms`, undefined);
  }

  /**
   * Waits for `work`, or until the call is interrupted. The work itself is not canceled, because other calls may share
   * it.
   */
  waitFor<T>(work: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      work.then(resolve, reject);
      this.interruptWith({ cancel: () => resolve(undefined) });
    });
  }

  /**
   * Resolves after the delay, or once `failedOver` resolves with true. Rejects with `lastError` as soon as the call is
   * interrupted.
   */
  pause(pauseMs: number, lastError: Error, failedOver?: Promise<boolean>): Promise<void> {
    this.lastError = lastError;
    return new Promise((resolve, reject) => {
      const timer = pauseMs > 0 ? setTimeout(resolve, pauseMs) : undefined;
      this.interruptWith({
        cancel: () => {
          clearTimeout(timer);
          reject(lastError);
        },
      });

      if (timer === undefined) resolve();
      void failedOver?.then((hasMoved) => {
        if (!hasMoved) return;
        clearTimeout(timer);
        resolve();
      });
    });
  }

  #interrupt(grpcCode: number, message: string, cause: unknown): void {
    if (this.interruption !== undefined) return;
    this.interruption = { grpcCode, message, stage: 'unsent', cause };
    this.#work?.cancel(grpcCode, message, cause);
  }
}

/** The calls that share a signal, and their listener. */
interface Subscription {
  readonly calls: Set<PendingCall>;
  readonly listener: () => void;
}

export class PendingCalls {
  readonly #calls: PendingCall[] = [];
  readonly #subscriptions = new Map<AbortSignal, Subscription>();
  #timer: NodeJS.Timeout | undefined;
  /** Time for which the timer is set, in milliseconds of performance.now(). */
  #timerMs = Infinity;
  /**
   * The setTimeout() that created the timer. If an application's test had faked it, the timer never fires after the
   * real one is restored.
   */
  #timerFunction: unknown;
  readonly #idleWaiters: (() => void)[] = [];

  add(timeoutMs: number, signal: AbortSignal | undefined): PendingCall {
    const call = new PendingCall(timeoutMs, signal);
    call.index = this.#calls.push(call) - 1;
    if (this.#timerFunction === setTimeout) this.#armTimer(call.deadlineMs);
    else this.#rearmTimer(-Infinity);
    if (signal?.aborted === true) call.abort(signal.reason);
    else if (signal !== undefined) this.#subscribe(signal).calls.add(call);
    return call;
  }

  delete(call: PendingCall): void {
    const last = this.#calls.pop() as PendingCall;
    if (last !== call) {
      last.index = call.index;
      this.#calls[call.index] = last;
    }
    if (call.signal !== undefined) this.#unsubscribe(call.signal, call);
    if (this.#idleWaiters.length > 0 && this.#calls.length === 0) {
      for (const resolve of this.#idleWaiters.splice(0)) resolve();
    }
  }

  /** Cancels every call, and resolves when all have ended. */
  async close(reason: unknown): Promise<void> {
    clearTimeout(this.#timer);
    for (const call of this.#calls.slice()) call.abort(reason);
    if (this.#calls.length === 0) return;
    await new Promise<void>((resolve) => {
      this.#idleWaiters.push(resolve);
    });
  }

  #subscribe(signal: AbortSignal): Subscription {
    const known = this.#subscriptions.get(signal);
    if (known !== undefined) return known;
    const calls = new Set<PendingCall>();
    const listener = (): void => {
      for (const call of calls) call.abort(signal.reason);
    };
    allowManyListeners(signal);
    signal.addEventListener('abort', listener);
    const subscription = { calls, listener };
    this.#subscriptions.set(signal, subscription);
    return subscription;
  }

  #unsubscribe(signal: AbortSignal, call: PendingCall): void {
    const subscription = this.#subscriptions.get(signal);
    subscription?.calls.delete(call);
    if (subscription?.calls.size !== 0) return;
    this.#subscriptions.delete(signal);
    signal.removeEventListener('abort', subscription.listener);
  }

  #armTimer(deadlineMs: number): void {
    if (deadlineMs >= this.#timerMs) return;
    clearTimeout(this.#timer);
    const nowMs = performance.now();
    const timerMs = Math.min(deadlineMs, nowMs + DURATION_MAX_MS - 1);
    this.#timerMs = timerMs;
    this.#timer = setTimeout(() => this.#onTimer(timerMs), Math.max(1, Math.ceil(timerMs - nowMs)));
    // A pending call keeps the process alive through its socket, or through its backoff timer.
    this.#timer.unref();
  }

  /**
   * Fails the calls whose deadline has passed, but only after the next I/O poll: a response may have arrived while the
   * process was busy.
   */
  #onTimer(timerMs: number): void {
    const dueMs = Math.max(timerMs, performance.now());
    afterPolling(() => {
      for (const call of this.#calls.filter(({ deadlineMs }) => deadlineMs <= dueMs)) call.expire();
      // Progress during the poll may have extended an overdue call's deadline, so set the timer again.
      this.#rearmTimer(dueMs);
    });
    this.#rearmTimer(dueMs);
  }

  /** Resets the timer to the earliest deadline after `afterMs`. */
  #rearmTimer(afterMs: number): void {
    let nextMs = Infinity;
    for (const { deadlineMs } of this.#calls) if (deadlineMs > afterMs) nextMs = Math.min(nextMs, deadlineMs);
    this.#timerMs = Infinity;
    this.#timerFunction = setTimeout;
    this.#armTimer(nextMs);
  }
}

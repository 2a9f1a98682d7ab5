/**
 * Runs a leader's bucket requests, collects their errors, and cancels them all when the leadership ends.
 *
 * Retries have two levels. The archive retries single requests for as long as the bucket is unavailable. After an error
 * that needs an operator, such as a missing permission, retry() runs the whole step again.
 */
import { messageOf } from '@quorate/common/message-of';
import type { Clock, EventLoop } from '@quorate/io';
import { type RetryPolicy, retryDelayMs, timeoutMessage } from '../bucket/retrying-bucket.js';
import type { Archive } from '../format/archive.js';
import type { UploadLimits } from './limits.js';

const RETRY_FOREVER = {
  retryForMs: Number.POSITIVE_INFINITY,
  firstContactMs: Number.POSITIVE_INFINITY,
} satisfies Partial<RetryPolicy>;

type Request<Result> = (signal: AbortSignal) => Promise<Result>;

interface RunnerDependencies {
  readonly loop: EventLoop;
  readonly counts: { errors: number };
  readonly limits: UploadLimits;
  changed(): void;
}

class InvariantError extends Error {}

/** Asserts a rule of docs/internals/invariants.md. A failure halts the uploader, and never the member [U6]. */
export function invariant(holds: boolean, problem: string): asserts holds {
  if (!holds) throw new InvariantError(problem);
}

function noop(): void {}

export class RequestRunner {
  readonly #deps: RunnerDependencies;
  /** Functions that end the waits and the requests in progress. */
  readonly #cancels = new Set<(reason: Error) => void>();
  /** The latest error of each request that is being retried. */
  readonly #problems = new Map<object, string>();
  #endReason: Error | undefined;

  constructor(deps: RunnerDependencies) {
    this.#deps = deps;
  }

  get hasEnded(): boolean {
    return this.#endReason !== undefined;
  }

  /** The error of the request that has been failing for the longest time. */
  get problem(): string | undefined {
    const [first] = this.#problems.values();
    return first;
  }

  /** Makes every wait and request reject, now and later. */
  end(): void {
    this.#endReason ??= new Error('the backup uploader for this Raft term has been stopped');
    for (const cancel of this.#cancels) cancel(this.#endReason);
  }

  /** Returns an archive that retries each request for as long as the bucket is unavailable. */
  withEndlessRetries(archive: Archive, clock: Clock): Archive {
    return archive.withRetries(
      { ...this.#deps.limits, ...RETRY_FOREVER },
      {
        nowMs: () => clock.nowMs(),
        after: (forMs, fire) => this.#startTimer(forMs, fire),
        onDelay: (request, problem, isRoutine) => this.#recordFailure(request, problem, isRoutine),
        ended: (request) => void this.#problems.delete(request),
      },
    );
  }

  /** Repeats a step until it succeeds. */
  async retry<Result>(step: Request<Result>): Promise<Result> {
    const key = {};
    try {
      for (let failures = 1; ; failures += 1) {
        try {
          return await this.#run(step);
        } catch (error) {
          if (this.hasEnded) throw error;
          this.#recordFailure(key, messageOf(error));
        }
        await this.sleep(retryDelayMs(failures, this.#deps.limits));
      }
    } finally {
      this.#problems.delete(key);
    }
  }

  /**
   * Runs a step once, with a timeout of `limits.timeoutMs` plus `extraMs`. Rejects at the timeout even if the step
   * ignores its signal.
   */
  runOnce<Result>(step: Request<Result>, extraMs = 0): Promise<Result> {
    return this.#run(step, this.#deps.limits.timeoutMs + extraMs);
  }

  #run<Result>(step: Request<Result>, limitMs?: number): Promise<Result> {
    const controller = new AbortController();
    return this.#cancellable<Result>(
      (resolve, reject) => {
        Promise.resolve(controller.signal).then(step).then(resolve, reject);
        return limitMs === undefined
          ? noop
          : this.#startTimer(limitMs, () => reject(new Error(timeoutMessage(limitMs))));
      },
      (reason) => controller.abort(reason),
    );
  }

  #recordFailure(request: object, problem: string, isRoutine = false): void {
    if (!isRoutine) this.#problems.set(request, problem);
    this.#deps.counts.errors += 1;
    this.#deps.changed();
  }

  /** Starts a timer that does not outlive the leadership, and returns a function that stops it. */
  #startTimer(forMs: number, fire: () => void): () => void {
    if (this.hasEnded) return noop;
    const timer = this.#deps.loop.timer(fire);
    const stop = (): void => {
      timer.stop();
      this.#cancels.delete(stop);
    };
    this.#cancels.add(stop);
    timer.start(forMs);
    return stop;
  }

  sleep(forMs: number): Promise<void> {
    return this.#cancellable((resolve) => this.#startTimer(forMs, resolve));
  }

  /** Lets the member handle pending requests and messages. */
  yieldToEventLoop(): Promise<void> {
    return this.#cancellable((resolve) => {
      this.#deps.loop.soon(resolve);
      return noop;
    });
  }

  /** Like `new Promise(begin)`, but rejects when end() is called. `begin` returns a clean-up function. */
  async #cancellable<Result>(
    begin: (resolve: (result: Result) => void, reject: (reason: unknown) => void) => () => void,
    rejected?: (reason: unknown) => void,
  ): Promise<Result> {
    if (this.#endReason !== undefined) throw this.#endReason;

    let cleanUp: () => void = noop;
    let cancel: (reason: Error) => void = noop;
    try {
      const result = await new Promise<Result>((resolve, reject) => {
        cancel = reject;
        this.#cancels.add(cancel);
        cleanUp = begin(resolve, reject);
      });
      if (this.hasEnded) throw this.#endReason;
      return result;
    } catch (error) {
      rejected?.(error);
      throw error;
    } finally {
      this.#cancels.delete(cancel);
      cleanUp();
    }
  }
}

type UploadTask = 'log' | 'full' | 'end-note' | 'clock-note' | 'suspect-note';
type CheckTask = 'check' | 'check-ends' | 'check-ancestors' | 'destination';
type Task = 'takeover' | UploadTask | CheckTask | 'retention' | 'abandoned';

/** Runs a leader's backup tasks concurrently, at most one of each kind. */
export class TaskRunner {
  /** The error of a task that is pausing before it may start again. */
  lastError: string | undefined;
  readonly #requests: RequestRunner;
  readonly #deps: RunnerDependencies;
  readonly #halt: (error: Error) => void;
  readonly #running = new Set<Task>();

  constructor(requests: RequestRunner, deps: RunnerDependencies, halt: (error: Error) => void) {
    this.#requests = requests;
    this.#deps = deps;
    this.#halt = halt;
  }

  isRunning(task: Task): boolean {
    return this.#running.has(task);
  }

  start(task: Task, work: () => Promise<void>): void {
    if (this.#running.has(task) || this.#requests.hasEnded) return;
    this.#running.add(task);
    void this.#run(task, work);
  }

  /** Never rejects. A task that fails, such as a full backup that was given up, may start again after a pause. */
  async #run(task: Task, work: () => Promise<void>): Promise<void> {
    const { counts, limits } = this.#deps;
    try {
      await work();
    } catch (error) {
      if (this.#requests.hasEnded) return;
      if (error instanceof InvariantError) return this.#halt(error);

      counts.errors += 1;
      this.lastError = messageOf(error);
      this.#deps.changed();
      await this.#requests.sleep(limits.retryMsMax).catch(() => {});
      this.lastError = undefined;
    }

    this.#running.delete(task);
    this.#deps.changed();
  }
}

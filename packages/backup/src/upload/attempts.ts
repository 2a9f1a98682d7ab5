/**
 * Runs a leader's bucket requests, collects their errors, and cancels them all when the leadership ends.
 *
 * Retries have two levels. The archive retries single requests for as long as the bucket is unavailable. After an error that needs an
 * operator, such as a missing permission, retry() runs the whole step again.
 */
import { messageOf } from '@quorate/api/common';
import type { Clock, EventLoop } from '@quorate/io';
import { overdue, pauseAfter, type RetryPolicy } from '../bucket/retrying-bucket.js';
import type { Archive } from '../format/archive.js';
import type { UploadLimits } from './limits.js';

const FOR_EVER = {
  patienceMs: Number.POSITIVE_INFINITY,
  firstContactMs: Number.POSITIVE_INFINITY,
} satisfies Partial<RetryPolicy>;

type Request<Result> = (signal: AbortSignal) => Promise<Result>;

interface AttemptsOwner {
  readonly loop: EventLoop;
  readonly counts: { errors: number };
  readonly limits: UploadLimits;
  changed(): void;
}

class BrokenInvariant extends Error {}

/** Asserts a rule of docs/internals/invariants.md. A failure halts the uploader, and never the member [U6]. */
export function invariant(holds: boolean, problem: string): asserts holds {
  if (!holds) throw new BrokenInvariant(problem);
}

function nothing(): void {}

export class Attempts {
  readonly #member: AttemptsOwner;
  /** Functions that end the waits and the requests in progress. */
  readonly #cancels = new Set<(reason: Error) => void>();
  /** The latest error of each request that is being retried. */
  readonly #problems = new Map<object, string>();
  #ended: Error | undefined;

  constructor(member: AttemptsOwner) {
    this.#member = member;
  }

  get hasEnded(): boolean {
    return this.#ended !== undefined;
  }

  /** The error of the request that has been failing for the longest time. */
  get problem(): string | undefined {
    const [first] = this.#problems.values();
    return first;
  }

  /** Makes every wait and request reject, now and later. */
  end(): void {
    this.#ended ??= new Error('the uploads of this leadership have ended');
    for (const cancel of this.#cancels) cancel(this.#ended);
  }

  /** Returns an archive that retries each request for as long as the bucket is unavailable. */
  patient(archive: Archive, clock: Clock): Archive {
    return archive.retrying(
      { ...this.#member.limits, ...FOR_EVER },
      {
        nowMs: () => clock.nowMs(),
        after: (forMs, fire) => this.#after(forMs, fire),
        waits: (request, problem) => this.#note(request, problem),
        ended: (request) => void this.#problems.delete(request),
      },
    );
  }

  /** Repeats a step until it succeeds. */
  async repeated<Result>(step: Request<Result>): Promise<Result> {
    const key = {};
    try {
      for (let failures = 1; ; failures += 1) {
        try {
          return await this.#run(step);
        } catch (error) {
          if (this.hasEnded) throw error;
          this.#note(key, messageOf(error));
        }
        await this.sleep(pauseAfter(failures, this.#member.limits));
      }
    } finally {
      this.#problems.delete(key);
    }
  }

  /** Runs a step once, with a timeout of `limits.timeoutMs` plus `extraMs`. Rejects at the timeout even if the step ignores its signal. */
  once<Result>(step: Request<Result>, extraMs = 0): Promise<Result> {
    return this.#run(step, this.#member.limits.timeoutMs + extraMs);
  }

  #run<Result>(step: Request<Result>, limitMs?: number): Promise<Result> {
    const controller = new AbortController();
    return this.#until<Result>(
      (resolve, reject) => {
        Promise.resolve(controller.signal).then(step).then(resolve, reject);
        return limitMs === undefined ? nothing : this.#after(limitMs, () => reject(new Error(overdue(limitMs))));
      },
      (reason) => controller.abort(reason),
    );
  }

  #note(request: object, problem: string): void {
    this.#problems.set(request, problem);
    this.#member.counts.errors += 1;
    this.#member.changed();
  }

  /** Starts a timer that does not outlive the leadership, and returns a function that stops it. */
  #after(forMs: number, fire: () => void): () => void {
    if (this.hasEnded) return nothing;
    const timer = this.#member.loop.timer(fire);
    const stop = (): void => {
      timer.stop();
      this.#cancels.delete(stop);
    };
    this.#cancels.add(stop);
    timer.start(forMs);
    return stop;
  }

  sleep(forMs: number): Promise<void> {
    return this.#until((resolve) => this.#after(forMs, resolve));
  }

  /** Lets the member handle pending requests and messages. */
  breathe(): Promise<void> {
    return this.#until((resolve) => {
      this.#member.loop.soon(resolve);
      return nothing;
    });
  }

  /** Like `new Promise(begin)`, but rejects when end() is called. `begin` returns a clean-up function. */
  async #until<Result>(
    begin: (resolve: (result: Result) => void, reject: (reason: unknown) => void) => () => void,
    rejected?: (reason: unknown) => void,
  ): Promise<Result> {
    if (this.#ended !== undefined) throw this.#ended;
    let cleanUp: () => void = nothing;
    let cancel: (reason: Error) => void = nothing;
    try {
      const result = await new Promise<Result>((resolve, reject) => {
        cancel = reject;
        this.#cancels.add(cancel);
        cleanUp = begin(resolve, reject);
      });
      if (this.hasEnded) throw this.#ended;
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
type Task = 'takeover' | UploadTask | CheckTask | 'retention';

/** Runs a leader's backup tasks concurrently, at most one of each kind. */
export class Tasks {
  /** The error of a task that is pausing before it may start again. */
  fault: string | undefined;
  readonly #attempts: Attempts;
  readonly #member: AttemptsOwner;
  readonly #halt: (error: Error) => void;
  readonly #running = new Set<Task>();

  constructor(attempts: Attempts, member: AttemptsOwner, halt: (error: Error) => void) {
    this.#attempts = attempts;
    this.#member = member;
    this.#halt = halt;
  }

  isRunning(task: Task): boolean {
    return this.#running.has(task);
  }

  start(task: Task, work: () => Promise<void>): void {
    if (this.#running.has(task) || this.#attempts.hasEnded) return;
    this.#running.add(task);
    void this.#run(task, work);
  }

  /** Never rejects. A task that fails, such as a full backup that was given up, may start again after a pause. */
  async #run(task: Task, work: () => Promise<void>): Promise<void> {
    const { counts, limits } = this.#member;
    try {
      await work();
    } catch (error) {
      if (this.#attempts.hasEnded) return;
      if (error instanceof BrokenInvariant) return this.#halt(error);
      counts.errors += 1;
      this.fault = messageOf(error);
      this.#member.changed();
      await this.#attempts.sleep(limits.retryMsMax).catch(() => {});
      this.fault = undefined;
    }
    this.#running.delete(task);
    this.#member.changed();
  }
}

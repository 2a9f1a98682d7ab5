/**
 * Runs the requests of one leadership, collects their problems, and ends them all with the leadership.
 *
 * The archive's retry policy repeats each request that finds the bucket unavailable, and never gives up here. That leaves the errors that
 * need an operator, such as a missing permission, after which a whole step begins again.
 */
import { messageOf } from '@quorate/api/common/errors';
import { type Archive, overdue, pauseAfter } from '@quorate/archive';
import type { Clock, EventLoop } from '../../seams/index.js';
import type { UploadLimits } from './limits.js';

const FOR_EVER = { patienceMs: Number.POSITIVE_INFINITY, doubtMs: Number.POSITIVE_INFINITY };

type Request<Result> = (signal: AbortSignal) => Promise<Result>;

function nothing(): void {}

export class Attempts {
  readonly #loop: EventLoop;
  readonly #limits: UploadLimits;
  readonly #failed: () => void;
  /** Functions that end the waits and the requests in progress. */
  readonly #cancels = new Set<(reason: Error) => void>();
  /** The latest error of each request that is being repeated. */
  readonly #problems = new Map<object, string>();
  #ended: Error | undefined;

  constructor(loop: EventLoop, limits: UploadLimits, failed: () => void) {
    this.#loop = loop;
    this.#limits = limits;
    this.#failed = failed;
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

  /** Returns an archive whose requests outlast a bucket that is unavailable. */
  patient(archive: Archive, clock: Clock): Archive {
    return archive.retrying(
      { ...this.#limits, ...FOR_EVER },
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
        await this.sleep(pauseAfter(failures, this.#limits));
      }
    } finally {
      this.#problems.delete(key);
    }
  }

  /** Runs a step that may take `extraMs` longer than a small request. Rejects when the time is over, even if the step ignores its signal. */
  once<Result>(step: Request<Result>, extraMs = 0): Promise<Result> {
    return this.#run(step, this.#limits.timeoutMs + extraMs);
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
    this.#failed();
  }

  /** Starts a timer that does not outlive the leadership, and returns a function that stops it. */
  #after(forMs: number, fire: () => void): () => void {
    if (this.hasEnded) return nothing;
    const timer = this.#loop.timer(fire);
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

  /** Lets the member handle its inputs. */
  breathe(): Promise<void> {
    return this.#until((resolve) => {
      this.#loop.soon(resolve);
      return nothing;
    });
  }

  /** `begin` returns a function that cleans up. */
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

type Task =
  | 'takeover'
  | 'place'
  | 'log'
  | 'chain'
  | 'full'
  | 'survey'
  | 'prune'
  | 'note'
  | 'choice'
  | 'clock'
  | 'doubt';

interface TaskContext {
  readonly counts: { errors: number };
  readonly limits: UploadLimits;
  changed(): void;
}

/** Runs the tasks of a leadership side by side, at most one of each kind. */
export class Tasks {
  /** The error of a task that is pausing before it may start again. */
  fault: string | undefined;
  readonly #attempts: Attempts;
  readonly #context: TaskContext;
  readonly #running = new Set<Task>();

  constructor(attempts: Attempts, context: TaskContext) {
    this.#attempts = attempts;
    this.#context = context;
  }

  isRunning(task: Task): boolean {
    return this.#running.has(task);
  }

  start(task: Task, work: () => Promise<void>): void {
    if (this.#running.has(task) || this.#attempts.hasEnded) return;
    this.#running.add(task);
    void this.#run(task, work);
  }

  /** Requests are repeated inside `work`, so an error here is a bug or the end of the leadership. Neither may stop the member. */
  async #run(task: Task, work: () => Promise<void>): Promise<void> {
    const { counts, limits } = this.#context;
    try {
      await work();
    } catch (error) {
      if (this.#attempts.hasEnded) return;
      counts.errors += 1;
      this.fault = messageOf(error);
      this.#context.changed();
      await this.#attempts.sleep(limits.retryMsMax).catch(() => {});
      this.fault = undefined;
    }
    this.#running.delete(task);
    this.#context.changed();
  }
}

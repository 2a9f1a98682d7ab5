/** Runs the requests of one leadership: gives each a time limit, repeats it until it succeeds, and ends them all with the leadership. */
import type { EventLoop } from '../../seams/index.js';
import type { UploadLimits } from './limits.js';

/** The slowest connection that a large file's time limit allows for: 64 kB/s. */
const BYTES_PER_MS_MIN = 64;
const FIRST_PAUSE_SHARE = 1 / 16;

type Request<Result> = (signal: AbortSignal) => Promise<Result>;

export function transferMs(bytes: number): number {
  return bytes / BYTES_PER_MS_MIN;
}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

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

  /** Repeats a request until it succeeds. Each attempt may take `extraMs` longer than a small request. */
  async repeated<Result>(request: Request<Result>, extraMs = 0): Promise<Result> {
    const { retryMsMax } = this.#limits;
    const key = {};
    try {
      for (let pauseMs = retryMsMax * FIRST_PAUSE_SHARE; ; pauseMs = Math.min(retryMsMax, 2 * pauseMs)) {
        try {
          return await this.once(request, extraMs);
        } catch (error) {
          if (this.hasEnded) throw error;
          this.#problems.set(key, reasonOf(error));
          this.#failed();
        }
        await this.sleep(pauseMs);
      }
    } finally {
      this.#problems.delete(key);
    }
  }

  /** Rejects when the time is over, even if the request ignores its signal. */
  once<Result>(request: Request<Result>, extraMs = 0): Promise<Result> {
    const limitMs = this.#limits.timeoutMs + extraMs;
    const controller = new AbortController();
    return this.#until<Result>(
      (resolve, reject) => {
        const timer = this.#loop.timer(() => {
          reject(new Error(`the bucket has not responded within ${Math.round(limitMs / 1000)} s`));
        });
        timer.start(limitMs);
        Promise.resolve(controller.signal).then(request).then(resolve, reject);
        return () => timer.stop();
      },
      (reason) => controller.abort(reason),
    );
  }

  sleep(forMs: number): Promise<void> {
    return this.#until((resolve) => {
      const timer = this.#loop.timer(resolve);
      timer.start(forMs);
      return () => timer.stop();
    });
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

/**
 * Adds retries and timeouts to a bucket. It retries single requests, so a caller keeps what it has read, and a listing
 * resumes after its last page. Every request is idempotent, because a file name always has the same bytes.
 *
 * Only `unavailable` is retried. Any other error is permanent, and goes to the caller at once.
 *
 * - Unavailable means no connection, status 5xx or 429, or a response that is cut off. The pauses grow from 250 ms to
 *   4 s.
 * - If the service has never responded, the address is probably wrong, so every caller but a running member gives up
 *   after 2 s.
 * - A refused write succeeds if the bucket has the same bytes.
 * - A write, deletion or check without a response is sent again after 2 s, and fails after 30 s, each plus a second for
 *   64 kB.
 * - A read or listing without a response is reported after 30 s plus a second for 64 kB, and fails after 10 minutes.
 */
import { backoffMs } from '@quorate/common/backoff';
import { BucketError } from '../common/errors.js';
import type { Bucket, ListedFile } from './bucket.js';

export interface RetryPolicy {
  /** Longest pause in milliseconds after a failed request. The first pause is a sixteenth of it. */
  readonly retryMsMax: number;
  /** Milliseconds after which a small request counts as failed. After a sixteenth of them, it is sent a second time. */
  readonly timeoutMs: number;
  /**
   * Timeout in milliseconds of a read, or of one page of a listing. It ignores the size, because parallel reads share
   * the bandwidth.
   */
  readonly readTimeoutMs: number;
  /** Milliseconds after which the retries of one request end. */
  readonly retryForMs: number;
  /**
   * Milliseconds after which retries end if the service has never responded, because its address is then probably
   * wrong.
   */
  readonly firstContactMs: number;
}

export const RETRY_POLICY: RetryPolicy = {
  retryMsMax: 4_000,
  timeoutMs: 30_000,
  readTimeoutMs: 600_000,
  retryForMs: 300_000,
  firstContactMs: 1_500,
};

/** The clock, timers and callbacks that retries use. A member supplies its own, so that it can be simulated. */
export interface RetryHooks {
  nowMs(): number;
  /** Returns a function that cancels the timer. */
  after(forMs: number, fire: () => void): () => void;
  /**
   * Reports that a request has failed or is overdue, and is still being tried. `request` serves only as an id.
   * `isRoutine` marks a request's first error from the service, such as a 503, which a healthy one sends now and then.
   */
  onDelay(request: object, problem: string, isRoutine?: boolean): void;
  /** Reports the end of any request. */
  ended?(request: object): void;
}

const FIRST_DELAY_FRACTION = 1 / 16;
/** The slowest connection that a large file's time limit allows for: 64 kB/s. */
const BYTES_PER_MS_MIN = 64;
const NOTIFY_INTERVAL_MS = 10_000;

/** Returns the pause after a request's first, second or later failure in a row. */
export function retryDelayMs(failures: number, { retryMsMax }: Pick<RetryPolicy, 'retryMsMax'>): number {
  return backoffMs(failures - 1, FIRST_DELAY_FRACTION * retryMsMax, retryMsMax);
}

export function timeoutMessage(limitMs: number): string {
  return `the bucket did not respond within ${Math.round(limitMs / 1000)} s`;
}

/**
 * Uses the system's clock and timers. `notify` gets at most one problem per NOTIFY_INTERVAL_MS, because many requests
 * fail together.
 */
export function systemRetryHooks(notify: (problem: string) => void): RetryHooks {
  let notifiedAtMs = Number.NEGATIVE_INFINITY;
  return {
    nowMs: () => performance.now(),
    after: (forMs, fire) => {
      const timer = setTimeout(fire, forMs);
      return () => clearTimeout(timer);
    },
    onDelay: (_request, problem, isRoutine) => {
      if (isRoutine || performance.now() - notifiedAtMs < NOTIFY_INTERVAL_MS) return;
      notifiedAtMs = performance.now();
      notify(problem);
    },
  };
}

type Send<Result> = (signal: AbortSignal) => Promise<Result>;

/** The deadlines of one attempt, in milliseconds from its start. */
interface AttemptDeadlines {
  readonly limitMs: number;
  /**
   * Delay before a duplicate (hedged) request is sent. The first one keeps running, because the bucket may merely be
   * slow.
   */
  readonly hedgeAfterMs?: number;
  /** Delay before the request is reported as slow. */
  readonly overdueMs?: number;
}

export class RetryingBucket implements Bucket {
  readonly url: string;
  readonly #bucket: Bucket;
  readonly #policy: RetryPolicy;
  readonly #hooks: RetryHooks;
  #hasResponded = false;

  constructor(bucket: Bucket, policy: RetryPolicy, hooks: RetryHooks) {
    this.url = bucket.url;
    this.#bucket = bucket;
    this.#policy = policy;
    this.#hooks = hooks;
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    return this.#retry(
      (requestSignal) => this.#bucket.put(name, bytes, requestSignal),
      this.#writeDeadlines(bytes.length),
      signal,
    );
  }

  get(name: string, bytesMax: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#retry(
      (requestSignal) => this.#bucket.get(name, bytesMax, requestSignal),
      this.#readDeadlines(bytesMax),
      signal,
    );
  }

  has(name: string, signal?: AbortSignal): Promise<boolean> {
    return this.#retry((requestSignal) => this.#bucket.has(name, requestSignal), this.#writeDeadlines(0), signal);
  }

  async *list(folder: string, after: string, signal?: AbortSignal): AsyncGenerator<readonly ListedFile[]> {
    let last = after;
    let open: { readonly pages: AsyncIterator<readonly ListedFile[]>; readonly stop: AbortController } | undefined;
    const next: Send<IteratorResult<readonly ListedFile[]>> = (attempt) => {
      // One iterator serves all pages. It is aborted, and later reopened, only if the attempt to get a page fails.
      const stop = open?.stop ?? new AbortController();
      open ??= { stop, pages: this.#bucket.list(folder, last, stop.signal)[Symbol.asyncIterator]() };
      attempt.addEventListener('abort', () => {
        open = undefined;
        stop.abort(attempt.reason);
      });
      return open.pages.next();
    };

    for (;;) {
      const page = await this.#retry(next, this.#readDeadlines(0), signal);
      if (page.done === true) return;
      last = page.value.at(-1)?.name ?? last;
      yield page.value;
    }
  }

  delete(name: string, signal?: AbortSignal): Promise<void> {
    return this.#retry((requestSignal) => this.#bucket.delete(name, requestSignal), this.#writeDeadlines(0), signal);
  }

  generation(signal?: AbortSignal): Promise<number | undefined> {
    return this.#retry(
      async (requestSignal) => this.#bucket.generation?.(requestSignal),
      this.#readDeadlines(0),
      signal,
    );
  }

  raiseGeneration(signal?: AbortSignal): Promise<number | undefined> {
    return this.#retry(
      async (requestSignal) => this.#bucket.raiseGeneration?.(requestSignal),
      this.#readDeadlines(0),
      signal,
    );
  }

  #writeDeadlines(bytes: number): AttemptDeadlines {
    const { timeoutMs } = this.#policy;
    const transferMs = bytes / BYTES_PER_MS_MIN;
    return { hedgeAfterMs: timeoutMs * FIRST_DELAY_FRACTION + transferMs, limitMs: timeoutMs + transferMs };
  }

  #readDeadlines(bytesMax: number): AttemptDeadlines {
    return { overdueMs: this.#policy.timeoutMs + bytesMax / BYTES_PER_MS_MIN, limitMs: this.#policy.readTimeoutMs };
  }

  async #retry<Result>(
    send: Send<Result>,
    deadlines: AttemptDeadlines,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    const hooks = this.#hooks;
    const request = {};
    const begunMs = hooks.nowMs();

    try {
      for (let failures = 1; ; failures += 1) {
        try {
          const result = await this.#attempt(request, send, deadlines, signal);
          this.#hasResponded = true;
          return result;
        } catch (error) {
          signal?.throwIfAborted();
          if (!(error instanceof BucketError) || error.kind !== 'unavailable') throw error;
          this.#hasResponded ||= error.isFromService;

          const { retryForMs, firstContactMs } = this.#policy;
          if (hooks.nowMs() - begunMs >= (this.#hasResponded ? retryForMs : firstContactMs)) throw error;
          // A mistyped address soon fails with its own error, so its retries are not reported.
          if (this.#hasResponded || firstContactMs >= retryForMs) {
            hooks.onDelay(request, error.message, failures === 1 && error.isFromService);
          }
        }

        await this.#abortable<void>(signal, (resolve) => [hooks.after(retryDelayMs(failures, this.#policy), resolve)]);
      }
    } finally {
      hooks.ended?.(request);
    }
  }

  /** Rejects when the time is over, even if the request ignores its signal. */
  async #attempt<Result>(
    request: object,
    send: Send<Result>,
    deadlines: AttemptDeadlines,
    signal?: AbortSignal,
  ): Promise<Result> {
    const { limitMs, hedgeAfterMs, overdueMs } = deadlines;
    const hooks = this.#hooks;
    const stop = new AbortController();
    let running = 0;

    try {
      const result = await this.#abortable<Result>(signal, (resolve, reject) => {
        const start = (): void => {
          running += 1;
          send(stop.signal).then(resolve, (error: unknown) => {
            if (--running === 0) reject(error);
          });
        };
        start();

        const timers = [hooks.after(limitMs, () => reject(new BucketError('unavailable', timeoutMessage(limitMs))))];
        if (hedgeAfterMs !== undefined) timers.push(hooks.after(hedgeAfterMs, start));
        if (overdueMs !== undefined) {
          timers.push(hooks.after(overdueMs, () => hooks.onDelay(request, timeoutMessage(overdueMs))));
        }
        return timers;
      });

      if (running > 1) stop.abort();
      return result;
    } catch (error) {
      stop.abort(error);
      throw error;
    }
  }

  /** Like `new Promise(begin)`, but rejects on abort. `begin` returns the functions that cancel its timers. */
  async #abortable<Result>(
    signal: AbortSignal | undefined,
    begin: (resolve: (result: Result) => void, reject: (reason: unknown) => void) => (() => void)[],
  ): Promise<Result> {
    signal?.throwIfAborted();
    const cleanUps: (() => void)[] = [];
    try {
      return await new Promise<Result>((resolve, reject) => {
        const abort = (): void => reject(signal?.reason);
        signal?.addEventListener('abort', abort);
        cleanUps.push(() => signal?.removeEventListener('abort', abort), ...begin(resolve, reject));
      });
    } finally {
      for (const cleanUp of cleanUps) cleanUp();
    }
  }
}

/**
 * In-process locks on names, such as keys, which serialize the conflicting callers of one store.
 *
 * A caller waits in the queue of its busiest name only, so 300 customers who pay one shop do not block their own
 * accounts. At the front of that queue it requests the locks of all its names, and runs when their earlier holders have
 * released them.
 *
 * A name has one queue for callers with a deadline and one for those without, and the two alternate. Load shedding
 * never removes a caller without a deadline, so in one queue those callers would starve the others until long after a
 * burst. A caller without a deadline first lets the earlier ones with a deadline finish, so that it does not halve
 * their rate.
 */

/**
 * The weight of the newest sample in the moving averages. They start at 0, so that one stalled commit does not shed a
 * whole burst.
 */
const WEIGHT = 1 / 8;
/** An overloaded queue rejects a new caller whose expected wait exceeds this fraction of its timeout. */
const WAIT_SHARE_MAX = 0.8;
/**
 * The fraction of its timeout that a caller of an overloaded queue must have left to start. The margin keeps a process
 * pause from causing an unknown outcome.
 */
const TIME_LEFT_SHARE_MIN = 0.05;
/**
 * The number of callers at the front of a queue among which the next one is chosen, and the number of times that one
 * can be overtaken.
 */
const OVERTAKES_MAX = 8;

function movingAverage(meanMs: number, tookMs: number): number {
  return meanMs + WEIGHT * (tookMs - meanMs);
}

/**
 * The callers that wait for one lock, with the timings for load shedding. If an overloaded queue served everybody, each
 * caller would reach the front just before its deadline, and none would see the response to its commit.
 */
export class LocalWaitQueue<Caller = unknown> {
  /** The lock's name. Undefined for the private queue of a caller that locks nothing. */
  readonly name: string | undefined;
  /** The callers in the order of their arrival. */
  readonly callers: Set<Caller> = new Set();
  #meanHoldMs = 0;
  /**
   * The longest recent hold time. The holders of a semaphore may release together, and the mean then hides the long
   * gaps.
   */
  #peakHoldMs = 0;
  #meanCommitMs = 0;
  /** The longest timeout that has expired in this queue, in milliseconds. */
  #longestExpiredMs = 0;

  constructor(name: string | undefined) {
    this.name = name;
  }

  recordHoldTime(tookMs: number): void {
    this.#meanHoldMs = movingAverage(this.#meanHoldMs, tookMs);
    this.#peakHoldMs = Math.max(tookMs, movingAverage(this.#peakHoldMs, tookMs));
  }

  recordCommitTime(tookMs: number): void {
    this.#meanCommitMs = movingAverage(this.#meanCommitMs, tookMs);
  }

  recordTimeout(timeoutMs: number): void {
    this.#longestExpiredMs = Math.max(this.#longestExpiredMs, timeoutMs);
  }

  /** Forgets past timeouts, because one slow holder has caused them, and not overload. */
  resetTimeouts(): void {
    this.#longestExpiredMs = 0;
  }

  /** Whether a caller with `timeoutMs` until its deadline should wait at all. */
  mayJoin(timeoutMs: number): boolean {
    return !this.#isOverloadedFor(timeoutMs) || this.callers.size * this.#meanHoldMs <= WAIT_SHARE_MAX * timeoutMs;
  }

  /**
   * Returns the delay after which a rejected caller tries to join a second and last time. The current holder may be the
   * last slow one, so the delay lets it finish, and later holders correct the estimate. The minimum makes a caller that
   * retries at once yield.
   */
  recheckDelayMs(timeoutMs: number): number {
    return Math.max(1, Math.min(timeoutMs / 100, 100), Math.min(2 * this.#peakHoldMs, timeoutMs / 3));
  }

  /** Whether a caller that got the lock has enough time left to start. If not, it passes the lock on. */
  mayBegin(timeoutMs: number, leftMs: number): boolean {
    if (this.callers.size === 1 || !this.#isOverloadedFor(timeoutMs)) return this.mayCommit(timeoutMs, leftMs);
    return leftMs > Math.max(TIME_LEFT_SHARE_MIN * timeoutMs, 2 * this.#meanHoldMs);
  }

  /**
   * Whether a commit can expect its response in time. Without overload, a small chance is enough, so that a burst is
   * served whole.
   */
  mayCommit(timeoutMs: number, leftMs: number): boolean {
    return leftMs > (this.#isOverloadedFor(timeoutMs) ? 2 : 1 / 8) * this.#meanCommitMs;
  }

  /**
   * Estimates count only after a caller with a similar deadline has run out of time. The first holders of a burst are
   * its slowest, so an earlier estimate would refuse callers that the queue can serve.
   */
  #isOverloadedFor(timeoutMs: number): boolean {
    return this.#longestExpiredMs > WAIT_SHARE_MAX * timeoutMs;
  }
}

export interface LocalLock {
  readonly acquired: Promise<unknown>;
  /** Releases the locks, or cancels the wait for them. Safe to call twice. */
  readonly release: () => void;
}

export interface LocalLockWaiter {
  readonly names: readonly string[];
  readonly requestLocks: () => void;
  /** The number of later callers that got the lock before this one. */
  overtakes: number;
}

export class LocalLocks {
  /** The non-empty wait queues, by lock name. */
  readonly #withDeadline = new Map<string | undefined, LocalWaitQueue<LocalLockWaiter>>();
  readonly #withoutDeadline = new Map<string | undefined, LocalWaitQueue<LocalLockWaiter>>();
  /** For each name, a promise that resolves when all its current callers with a deadline have finished. */
  readonly #completions = new Map<string, Promise<void>>();
  /** For each locked name, a promise that resolves when its latest requester releases it. */
  readonly #releases = new Map<string, Promise<unknown>>();

  /** Whether a caller holds the name's lock, or is next to get it. */
  isLocked(name: string): boolean {
    return this.#releases.has(name);
  }

  /**
   * Returns promises for the completion of earlier callers with a deadline. A caller without one awaits them before it
   * queues.
   */
  earlierWithDeadline(names: readonly string[]): readonly Promise<void>[] {
    return names.flatMap((name) => this.#completions.get(name) ?? []);
  }

  /** Returns the wait queue of the busiest name. */
  queueFor(names: readonly string[], timeoutMs: number): LocalWaitQueue<LocalLockWaiter> {
    const loadOf = (name: string): number =>
      (this.#withDeadline.get(name)?.callers.size ?? 0) +
      (this.#withoutDeadline.get(name)?.callers.size ?? 0) +
      Number(this.isLocked(name));
    if (names.length === 0) return new LocalWaitQueue(undefined);
    const busiest = names.reduce((best, name) => (loadOf(name) > loadOf(best) ? name : best));
    return this.#queuesFor(timeoutMs).get(busiest) ?? new LocalWaitQueue(busiest);
  }

  #queuesFor(timeoutMs: number): Map<string | undefined, LocalWaitQueue<LocalLockWaiter>> {
    return timeoutMs === Infinity ? this.#withoutDeadline : this.#withDeadline;
  }

  join(queue: LocalWaitQueue<LocalLockWaiter>, names: readonly string[], timeoutMs: number): LocalLock {
    const queues = this.#queuesFor(timeoutMs);
    let lock: LocalLock | undefined;
    let requestLocks!: () => void;
    const acquired = new Promise((resolve) => {
      requestLocks = () => resolve((lock ??= this.#lockAll(names)).acquired);
    });

    const caller = { names, requestLocks, overtakes: 0 };
    if (queue.callers.add(caller).size === 1) {
      if (queue.name !== undefined) queues.set(queue.name, queue);
      requestLocks();
    }

    const leave = timeoutMs === Infinity || queue.name === undefined ? undefined : this.#trackCompletion(queue.name);
    const release = (): void => {
      leave?.();
      if (!queue.callers.delete(caller) || lock === undefined) return;
      lock.release();
      const next = this.#pickNextWaiter(queue);
      if (next === undefined) queues.delete(queue.name);
      else next.requestLocks();
    };
    return { acquired, release };
  }

  /** Tracks a caller with a deadline. Returns the function to call when that caller has finished. */
  #trackCompletion(name: string): () => void {
    let leave!: () => void;
    const own = new Promise<void>((resolve) => (leave = resolve));
    // Wait for the earlier callers too: the newest may leave first, by an abort or a short deadline.
    const all: Promise<void> = Promise.all([this.#completions.get(name), own]).then(() => {
      if (this.#completions.get(name) === all) this.#completions.delete(name);
    });
    this.#completions.set(name, all);
    return leave;
  }

  /**
   * Prefers a caller whose other locks are free. Otherwise this queue's lock would be idle while the first caller waits
   * for another.
   */
  #pickNextWaiter(queue: LocalWaitQueue<LocalLockWaiter>): LocalLockWaiter | undefined {
    const blocked: LocalLockWaiter[] = [];
    for (const caller of queue.callers) {
      if (caller.names.every((name) => name === queue.name || !this.isLocked(name))) {
        for (const earlier of blocked) earlier.overtakes += 1;
        return caller;
      }
      blocked.push(caller);
      if (Math.max(blocked.length, caller.overtakes) >= OVERTAKES_MAX) break;
    }
    return blocked[0];
  }

  /** A caller requests all its locks at once, which rules out deadlocks. */
  #lockAll(names: readonly string[]): LocalLock {
    const acquired = Promise.all(names.flatMap((name) => this.#releases.get(name) ?? []));
    let release!: () => void;
    const ended: Promise<void> = Promise.all([acquired, new Promise<void>((resolve) => (release = resolve))]).then(
      () => {
        for (const name of names) if (this.#releases.get(name) === ended) this.#releases.delete(name);
      },
    );
    for (const name of names) this.#releases.set(name, ended);
    return { acquired, release };
  }
}

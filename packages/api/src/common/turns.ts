/**
 * In-process locks on names, such as keys, which serialize the conflicting callers of one store.
 *
 * A caller waits in the queue of its busiest name only, so 300 customers who pay one shop do not block their own accounts. At the front of
 * that queue it requests the locks of all its names, and runs when their earlier holders have released them.
 *
 * A name has one queue for callers with a deadline and one for those without, and the two alternate. Load shedding never removes a caller
 * without a deadline, so in one queue those callers would starve the others until long after a burst. A caller without a deadline first
 * lets the earlier ones with a deadline finish, so that it does not halve their rate.
 */

/** The weight of the newest sample in the moving averages. They start at 0, so that one stalled commit does not shed a whole burst. */
const WEIGHT = 1 / 8;
/** An overloaded queue rejects a new caller whose expected wait exceeds this fraction of its timeout. */
const WAIT_SHARE_MAX = 0.8;
/**
 * The fraction of its timeout that a caller of an overloaded queue must have left to start. The margin keeps a process pause from causing
 * an unknown outcome.
 */
const SPARE_SHARE = 0.05;
/** The number of callers at the front of a queue among which the next one is chosen, and the number of times that one can be overtaken. */
const OVERTAKES_MAX = 8;

function meanWith(meanMs: number, tookMs: number): number {
  return meanMs + WEIGHT * (tookMs - meanMs);
}

/**
 * The callers that wait for one lock, with the timings for load shedding. If an overloaded queue served everybody, each caller would reach
 * the front just before its deadline, and none would see the response to its commit.
 */
export class Line<Caller = unknown> {
  /** The lock's name. Undefined for the private queue of a caller that locks nothing. */
  readonly name: string | undefined;
  /** The callers in the order of their arrival. */
  readonly callers: Set<Caller> = new Set();
  #turnMs = 0;
  /** The longest recent hold time. The holders of a semaphore may release together, and the mean then hides the long gaps. */
  #peakTurnMs = 0;
  #commitMs = 0;
  /** The longest timeout that has expired in this queue, in milliseconds. */
  #missedMs = 0;

  constructor(name: string | undefined) {
    this.name = name;
  }

  noteTurn(tookMs: number): void {
    this.#turnMs = meanWith(this.#turnMs, tookMs);
    this.#peakTurnMs = Math.max(tookMs, meanWith(this.#peakTurnMs, tookMs));
  }

  noteCommit(tookMs: number): void {
    this.#commitMs = meanWith(this.#commitMs, tookMs);
  }

  noteMiss(givenMs: number): void {
    this.#missedMs = Math.max(this.#missedMs, givenMs);
  }

  /** Forgets past timeouts, because one slow holder has caused them, and not overload. */
  noteStall(): void {
    this.#missedMs = 0;
  }

  /** Whether a caller with `timeoutMs` until its deadline should wait at all. */
  mayJoin(givenMs: number): boolean {
    return !this.#isOverloadedFor(givenMs) || this.callers.size * this.#turnMs <= WAIT_SHARE_MAX * givenMs;
  }

  /**
   * Returns the delay after which a rejected caller tries to join a second and last time. The current holder may be the last slow one, so
   * the delay lets it finish, and later holders correct the estimate. The minimum makes a caller that retries at once yield.
   */
  recheckDelayMs(givenMs: number): number {
    return Math.max(1, Math.min(givenMs / 100, 100), Math.min(2 * this.#peakTurnMs, givenMs / 3));
  }

  /** Whether a caller that got the lock has enough time left to start. If not, it passes the lock on. */
  mayBegin(givenMs: number, leftMs: number): boolean {
    if (this.callers.size === 1 || !this.#isOverloadedFor(givenMs)) return this.mayCommit(givenMs, leftMs);
    return leftMs > Math.max(SPARE_SHARE * givenMs, 2 * this.#turnMs);
  }

  /** Whether a commit can expect its response in time. Without overload, a small chance is enough, so that a burst is served whole. */
  mayCommit(givenMs: number, leftMs: number): boolean {
    return leftMs > (this.#isOverloadedFor(givenMs) ? 2 : 1 / 8) * this.#commitMs;
  }

  /**
   * Estimates count only after a caller with a similar deadline has run out of time. The first holders of a burst are its slowest, so an
   * earlier estimate would refuse callers that the queue can serve.
   */
  #isOverloadedFor(givenMs: number): boolean {
    return this.#missedMs > WAIT_SHARE_MAX * givenMs;
  }
}

export interface Turn {
  readonly begun: Promise<unknown>;
  /** Releases the locks, or cancels the wait for them. Safe to call twice. */
  readonly end: () => void;
}

export interface TurnTaker {
  readonly names: readonly string[];
  readonly claim: () => void;
  /** The number of later callers that got the lock before this one. */
  overtakes: number;
}

export class TurnOrder {
  /** The non-empty wait queues, by lock name. */
  readonly #withDeadline = new Map<string | undefined, Line<TurnTaker>>();
  readonly #withoutDeadline = new Map<string | undefined, Line<TurnTaker>>();
  /** For each name, a promise that resolves when all its current callers with a deadline have finished. */
  readonly #ends = new Map<string, Promise<void>>();
  /** For each locked name, a promise that resolves when its latest requester releases it. */
  readonly #claims = new Map<string, Promise<unknown>>();

  /** Whether a caller holds the name's lock, or is next to get it. */
  isClaimed(name: string): boolean {
    return this.#claims.has(name);
  }

  /** Returns promises for the completion of earlier callers with a deadline. A caller without one awaits them before it queues. */
  earlierWithDeadline(names: readonly string[]): readonly Promise<void>[] {
    return names.flatMap((name) => this.#ends.get(name) ?? []);
  }

  /** Returns the wait queue of the busiest name. */
  lineFor(names: readonly string[], givenMs: number): Line<TurnTaker> {
    const loadOf = (name: string): number =>
      (this.#withDeadline.get(name)?.callers.size ?? 0) +
      (this.#withoutDeadline.get(name)?.callers.size ?? 0) +
      Number(this.isClaimed(name));
    if (names.length === 0) return new Line(undefined);
    const busiest = names.reduce((best, name) => (loadOf(name) > loadOf(best) ? name : best));
    return this.#linesFor(givenMs).get(busiest) ?? new Line(busiest);
  }

  #linesFor(givenMs: number): Map<string | undefined, Line<TurnTaker>> {
    return givenMs === Infinity ? this.#withoutDeadline : this.#withDeadline;
  }

  join(line: Line<TurnTaker>, names: readonly string[], givenMs: number): Turn {
    const lines = this.#linesFor(givenMs);
    let claimed: Turn | undefined;
    let claim!: () => void;
    const begun = new Promise((resolve) => {
      claim = () => resolve((claimed ??= this.#claim(names)).begun);
    });
    const caller = { names, claim, overtakes: 0 };
    if (line.callers.add(caller).size === 1) {
      if (line.name !== undefined) lines.set(line.name, line);
      claim();
    }
    const leave = givenMs === Infinity || line.name === undefined ? undefined : this.#noteEnd(line.name);
    const end = (): void => {
      leave?.();
      if (!line.callers.delete(caller) || claimed === undefined) return;
      claimed.end();
      const next = this.#nextOf(line);
      if (next === undefined) lines.delete(line.name);
      else next.claim();
    };
    return { begun, end };
  }

  /** Tracks a caller with a deadline. Returns the function to call when that caller has finished. */
  #noteEnd(name: string): () => void {
    let leave!: () => void;
    const own = new Promise<void>((resolve) => (leave = resolve));
    // Wait for the earlier callers too: the newest may leave first, by an abort or a short deadline.
    const all: Promise<void> = Promise.all([this.#ends.get(name), own]).then(() => {
      if (this.#ends.get(name) === all) this.#ends.delete(name);
    });
    this.#ends.set(name, all);
    return leave;
  }

  /** Prefers a caller whose other locks are free. Otherwise this queue's lock would be idle while the first caller waits for another. */
  #nextOf(line: Line<TurnTaker>): TurnTaker | undefined {
    const blocked: TurnTaker[] = [];
    for (const caller of line.callers) {
      if (caller.names.every((name) => name === line.name || !this.isClaimed(name))) {
        for (const earlier of blocked) earlier.overtakes += 1;
        return caller;
      }
      blocked.push(caller);
      if (Math.max(blocked.length, caller.overtakes) >= OVERTAKES_MAX) break;
    }
    return blocked[0];
  }

  /** A caller requests all its locks at once, which rules out deadlocks. */
  #claim(names: readonly string[]): Turn {
    const begun = Promise.all(names.flatMap((name) => this.#claims.get(name) ?? []));
    let end!: () => void;
    const ended: Promise<void> = Promise.all([begun, new Promise<void>((resolve) => (end = resolve))]).then(() => {
      for (const name of names) if (this.#claims.get(name) === ended) this.#claims.delete(name);
    });
    for (const name of names) this.#claims.set(name, ended);
    return { begun, end };
  }
}

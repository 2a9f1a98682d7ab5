/**
 * Lets the callers of one store take turns on names, such as keys.
 *
 * A caller waits in the line of its busiest name only, so 300 customers who pay one shop do not block their own accounts. At the front of
 * that line it claims all its names, and its turn begins when the earlier claims on them have ended.
 *
 * A name has one line for callers with a deadline and one for those without, and their fronts alternate. No overload removes a caller
 * without a deadline, so in one line those callers would shut the others out until long after a rush. A caller without a deadline first
 * lets the earlier ones with a deadline finish, so that it does not halve their rate.
 */

/** The weight of the newest duration in a line's means. The means start at 0, so that one stalled commit does not refuse a whole burst. */
const WEIGHT = 1 / 8;
/** The share of its time for which a new caller of an overloaded line may expect to wait. */
const WAIT_SHARE_MAX = 0.8;
/** The share of its time that a caller of an overloaded line needs for its turn. A pause of the process then leaves no outcome unknown. */
const SPARE_SHARE = 0.05;
/** The number of callers at the front of a line among which the next one is chosen, and the number of times that one can be overtaken. */
const OVERTAKES_MAX = 8;

function meanWith(meanMs: number, tookMs: number): number {
  return meanMs + WEIGHT * (tookMs - meanMs);
}

/**
 * The callers that wait for one name, and the pace of their turns. In an overloaded line that served everybody, each caller would reach
 * the front just before its deadline, and none would see the response to its commit.
 */
export class Line<Caller = unknown> {
  /** Undefined for the own line of a caller without names. */
  readonly name: string | undefined;
  /** The callers in the order of their arrival. */
  readonly callers: Set<Caller> = new Set();
  #turnMs = 0;
  /** The duration of the longest recent turn. The holders of a semaphore may leave together, and the mean then hides the long gaps. */
  #peakTurnMs = 0;
  #commitMs = 0;
  /** The longest time in milliseconds that has not been enough for a caller. */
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

  /** Forgets the misses, because one long turn has caused them, and not the number of callers. */
  noteStall(): void {
    this.#missedMs = 0;
  }

  /** Whether a caller with `givenMs` until its deadline should wait at all. */
  mayJoin(givenMs: number): boolean {
    return !this.#isOverloadedFor(givenMs) || this.callers.size * this.#turnMs <= WAIT_SHARE_MAX * givenMs;
  }

  /**
   * Returns the time after which a caller that may not join asks a second and last time. The running turn may be the last slow one, so
   * the delay lets that turn end, and later turns correct the estimate. The minimum makes a caller that retries at once yield.
   */
  recheckDelayMs(givenMs: number): number {
    return Math.max(1, Math.min(givenMs / 100, 100), Math.min(2 * this.#peakTurnMs, givenMs / 3));
  }

  /** Whether a caller should use its turn, instead of leaving the turn to a caller with more time. */
  mayBegin(givenMs: number, leftMs: number): boolean {
    if (this.callers.size === 1 || !this.#isOverloadedFor(givenMs)) return this.mayCommit(givenMs, leftMs);
    return leftMs > Math.max(SPARE_SHARE * givenMs, 2 * this.#turnMs);
  }

  /** Whether a commit can expect its response in time. Without overload, a small chance is enough, so that a burst is served whole. */
  mayCommit(givenMs: number, leftMs: number): boolean {
    return leftMs > (this.#isOverloadedFor(givenMs) ? 2 : 1 / 8) * this.#commitMs;
  }

  /**
   * Estimates count only after a caller with a similar deadline has run out of time. The first turns of a burst are its slowest, so an
   * earlier estimate would refuse callers that the line can serve.
   */
  #isOverloadedFor(givenMs: number): boolean {
    return this.#missedMs > WAIT_SHARE_MAX * givenMs;
  }
}

export interface Turn {
  readonly begun: Promise<unknown>;
  /** Ends the turn, or the wait for it. Safe to call twice. */
  readonly end: () => void;
}

export interface TurnTaker {
  readonly names: readonly string[];
  readonly claim: () => void;
  /** The number of later callers that have had their turn first. */
  overtakes: number;
}

export class TurnOrder {
  /** The lines that have callers, by name. */
  readonly #withDeadline = new Map<string | undefined, Line<TurnTaker>>();
  readonly #withoutDeadline = new Map<string | undefined, Line<TurnTaker>>();
  /** For each name, the end of all its present callers with a deadline. */
  readonly #ends = new Map<string, Promise<void>>();
  /** For each claimed name, the end of its last claim. */
  readonly #claims = new Map<string, Promise<unknown>>();

  /** Whether a caller has its turn on the name, or is next. */
  isClaimed(name: string): boolean {
    return this.#claims.has(name);
  }

  /** Returns the ends that a caller without a deadline awaits before it chooses its line. */
  earlierWithDeadline(names: readonly string[]): readonly Promise<void>[] {
    return names.flatMap((name) => this.#ends.get(name) ?? []);
  }

  /** Returns the line of the busiest name. */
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

  /** Returns the function that the caller calls at its end. */
  #noteEnd(name: string): () => void {
    let leave!: () => void;
    const own = new Promise<void>((resolve) => (leave = resolve));
    // The newest caller may be the first to leave, for its signal or its short deadline.
    const all: Promise<void> = Promise.all([this.#ends.get(name), own]).then(() => {
      if (this.#ends.get(name) === all) this.#ends.delete(name);
    });
    this.#ends.set(name, all);
    return leave;
  }

  /** Prefers a caller whose other names are free. The line's name would be idle while the first caller waits for a second busy name. */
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

  /** A caller claims all its names at once, so no two callers can wait for each other. */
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

/**
 * Repeats an optimistic write, which reads first and commits only if nothing that it read has changed.
 *
 * If n callers change one key and all repeat at once, each round has one winner, which makes n² attempts. So the callers of one store take
 * turns once one of them has lost. Only one caller of each process then competes, and processes keep out of each other's way by random
 * pauses. Turns and pauses only save attempts: the commit's conditions alone make a write correct.
 */
import { type Bounds, bounded } from './bounds.js';
import { type Clock, pause } from './clock.js';

export const CONFLICT: unique symbol = Symbol('conflict');

/**
 * One attempt. Before its commit, it gives `mayCommit` the names of what it has both read and changed. If that returns false, other callers
 * are waiting for one of these, and the attempt ends as a conflict.
 */
export type ContendedAttempt<Result> = (
  mayCommit: (names: readonly string[]) => boolean,
) => Promise<Result | typeof CONFLICT>;

/** Milliseconds after which a turn no longer holds up the next caller. Its function may hang, always lose, or wait for that very caller. */
const TURN_MS_MAX = 1_000;
const PAUSE_MS_MAX = 100;
/** The longest pause after a conflict, as a multiple of the attempt's duration. */
const PAUSE_ATTEMPTS = 2;
/**
 * The share of turns that end with a gap, and the gap as a multiple of the attempt's duration. A process whose callers commit without a
 * gap would always beat a slower one, and would never notice.
 */
const GAP_CHANCE = 1 / 16;
const GAP_ATTEMPTS = 4;

interface Turn {
  readonly begun: Promise<unknown>;
  readonly end: () => void;
}

export class Contention {
  readonly #clock: Clock;
  readonly #random: () => number;
  /** For each name that callers wait for, the end of the last one's turn. */
  readonly #lastTurns = new Map<string, Promise<unknown>>();

  constructor(clock: Clock, random: () => number) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Runs `attempt` until it has no conflict. The attempt itself must fail once the bounds in `left` are reached. */
  async run<Result>(left: () => Bounds, attempt: ContendedAttempt<Result>): Promise<Result> {
    let names: readonly string[] = [];
    const first = await attempt((contended) => {
      names = contended;
      return !names.some((name) => this.#lastTurns.has(name));
    });
    if (first !== CONFLICT) return first;
    const turn = this.#enqueue(names);
    let gapMs = 0;
    let stopTimer: (() => void) | undefined;
    try {
      await bounded(this.#clock, left(), 'rejected', () => turn.begun);
      stopTimer = this.#clock.after(TURN_MS_MAX, turn.end);
      for (;;) {
        const begunMs = this.#clock.nowMs();
        const result = await attempt(() => true);
        const tookMs = this.#clock.nowMs() - begunMs;
        if (result !== CONFLICT) {
          if (this.#random() < GAP_CHANCE) gapMs = GAP_ATTEMPTS * tookMs;
          return result;
        }
        await this.#pause(this.#random() * PAUSE_ATTEMPTS * tookMs, left().signal);
      }
    } finally {
      stopTimer?.();
      void this.#pause(gapMs).then(turn.end);
    }
  }

  /** A caller joins the queues of all its names at once, so no two callers can wait for each other. */
  #enqueue(names: readonly string[]): Turn {
    const begun = Promise.all(names.flatMap((name) => this.#lastTurns.get(name) ?? []));
    let end!: () => void;
    const ended: Promise<void> = Promise.all([begun, new Promise<void>((resolve) => (end = resolve))]).then(() => {
      for (const name of names) if (this.#lastTurns.get(name) === ended) this.#lastTurns.delete(name);
    });
    for (const name of names) this.#lastTurns.set(name, ended);
    return { begun, end };
  }

  /** A timer would lengthen a shorter pause to a millisecond. */
  async #pause(delayMs: number, signal?: AbortSignal): Promise<void> {
    if (delayMs >= 1) await pause(this.#clock, Math.min(delayMs, PAUSE_MS_MAX), signal);
  }
}

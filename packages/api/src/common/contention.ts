/**
 * Retries an optimistic write, which reads first and commits only if nothing that it read has changed.
 *
 * If n callers change one key and all retry at once, each round has one winner, which makes n² attempts. So after a conflict, the callers
 * of one store queue for in-process locks on their keys (local-locks.ts). Only one caller of each process then competes, and processes
 * avoid each other by random backoff. Locks and backoff only save attempts: the commit's conditions alone make a write correct.
 */
import { type Bounds, bounded } from './bounds.js';
import { type Clock, pause } from './clock.js';
import { StoreError } from './errors.js';
import { cancelled } from './signals.js';
import { type Line, TurnOrder, type TurnTaker } from './turns.js';

export const CONFLICT: unique symbol = Symbol('conflict');

export interface OptimisticWrite<Result> {
  readonly left: () => Bounds;
  /**
   * Makes one attempt, which must fail on timeout or abort. Just before its commit, it gives `mayCommit` the keys that it has both read and
   * changed. If that returns false, the attempt ends as a conflict.
   */
  attempt(mayCommit: (names: readonly string[]) => boolean): Promise<Result | typeof CONFLICT>;
  /** Returns the error for a write that ran out of time because of conflicts. `hotKey` is the key for which it had to wait, if any. */
  refusal(busy: string | undefined): Error;
}

/** Milliseconds after which a local lock is released by force. Its holder may hang, always conflict, or wait for the next caller. */
const TURN_MS_MAX = 1_000;
const PAUSE_MS_MAX = 100;
/** The longest pause after a conflict, as a multiple of the attempt's duration. */
const PAUSE_ATTEMPTS = 2;
/**
 * The probability of an idle gap after a commit, and the gap's length as a multiple of the attempt's duration. A process whose callers
 * commit without a gap would starve a slower process, and would never notice.
 */
const GAP_CHANCE = 1 / 16;
const GAP_ATTEMPTS = 4;

/** Whether the error is the timeout of this deadline, and not of another call's. Timers may fire a moment early. */
export function isOutOfTime(error: unknown, { deadlineMs = Infinity }: Bounds): boolean {
  return error instanceof StoreError && error.code === 'timeout' && deadlineMs <= 5;
}

export class Contention {
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #turns = new TurnOrder();

  constructor(clock: Clock, random: () => number) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Makes attempts until one has no conflict. */
  async run<Result>(write: OptimisticWrite<Result>): Promise<Result> {
    let names: readonly string[] = [];
    const first = await write.attempt((contended) => {
      names = contended;
      return !names.some((name) => this.#turns.isClaimed(name));
    });
    if (first !== CONFLICT) return first;
    const { deadlineMs: givenMs = Infinity, signal } = write.left();
    const earlier = givenMs === Infinity ? this.#turns.earlierWithDeadline(names) : [];
    if (earlier.length > 0) await bounded(this.#clock, write.left(), 'rejected', () => Promise.all(earlier));
    let line = this.#turns.lineFor(names, givenMs);
    const busy = line.name !== undefined && this.#turns.isClaimed(line.name) ? line.name : undefined;
    if (!line.mayJoin(givenMs)) {
      const delayMs = line.recheckDelayMs(givenMs);
      await pause(this.#clock, delayMs, signal);
      if (signal?.aborted === true) throw cancelled(signal);
      line = this.#turns.lineFor(names, givenMs);
      if (!line.mayJoin(givenMs - delayMs)) throw write.refusal(busy);
    }
    const result = await this.#inTurn(write, line, names);
    if (result === CONFLICT) throw write.refusal(busy);
    return result;
  }

  /** Waits for the local locks, and makes attempts while holding them. Returns CONFLICT if too little time remains. */
  async #inTurn<Result>(
    write: OptimisticWrite<Result>,
    line: Line<TurnTaker>,
    names: readonly string[],
  ): Promise<Result | typeof CONFLICT> {
    const clock = this.#clock;
    const leftMs = (): number => write.left().deadlineMs ?? Infinity;
    const givenMs = leftMs();
    const turn = this.#turns.join(line, names, givenMs);
    let gapMs = 0;
    let turnBegunMs: number | undefined;
    let stopTimer: (() => void) | undefined;
    try {
      await bounded(clock, write.left(), 'rejected', () => turn.begun);
      stopTimer = clock.after(TURN_MS_MAX, turn.end);
      for (let hasTime = line.mayBegin(givenMs, leftMs()); hasTime; hasTime = line.mayCommit(givenMs, leftMs())) {
        const begunMs = clock.nowMs();
        turnBegunMs ??= begunMs;
        let sentMs: number | undefined;
        const result = await write.attempt(() => {
          if (line.mayCommit(givenMs, leftMs())) sentMs = clock.nowMs();
          return sentMs !== undefined;
        });
        if (sentMs !== undefined) line.noteCommit(Math.min(clock.nowMs() - sentMs, TURN_MS_MAX));
        const tookMs = clock.nowMs() - begunMs;
        if (result !== CONFLICT) {
          if (this.#random() < GAP_CHANCE) gapMs = Math.min(GAP_ATTEMPTS * tookMs, PAUSE_MS_MAX);
          return result;
        }
        await this.#pause(Math.min(this.#random() * PAUSE_ATTEMPTS * tookMs, leftMs()), write.left().signal);
      }
      line.noteMiss(givenMs);
    } catch (error) {
      if (!isOutOfTime(error, write.left())) throw error;
      line.noteMiss(givenMs);
      if ((error as StoreError).outcome === 'unknown') throw error;
    } finally {
      stopTimer?.();
      if (turnBegunMs !== undefined) line.noteTurn(Math.min(clock.nowMs() - turnBegunMs + gapMs, TURN_MS_MAX));
      void this.#pause(gapMs).then(turn.end);
    }
    return CONFLICT;
  }

  /** Skips pauses below a millisecond, which a timer would round up. */
  async #pause(delayMs: number, signal?: AbortSignal): Promise<void> {
    if (delayMs >= 1) await pause(this.#clock, Math.min(delayMs, PAUSE_MS_MAX), signal);
  }
}

/**
 * Measures how long each turn of a member's main loop takes, and reports the work done in long turns.
 *
 * Clients and other members wait while a turn runs, so each part of a turn has a limit on its work or its duration.
 * This meter shows whether the limits hold. Measuring a turn costs two readings of the clock and a few additions.
 */
import type { Clock, Tracer } from '@quorate/io';

/** A turn of the main loop or a tick is reported if it takes longer than this many milliseconds. */
export const SLOW_TURN_MS = 50;

/**
 * A member counts as lightly loaded after this many consecutive main loop turns that each handled at most one entry or
 * read.
 */
const QUIET_TURNS = 16;
/** A member also counts as lightly loaded after this many milliseconds without work. */
const QUIET_MS = 20;

export class TurnMeter {
  readonly #clock: Clock;
  readonly #trace: Tracer;
  readonly #observe: (milliseconds: number) => void;
  #startedMs = 0;
  // Counters for the work done in the current main loop turn.
  entriesAppended = 0;
  entriesApplied = 0;
  messagesSent = 0;
  readsServed = 0;
  snapshotBytes = 0;
  watchEvents = 0;
  keysSwept = 0;
  /**
   * Milliseconds spent waiting for the disk. Starts at -0 so that V8 stores a double from the beginning. A plain 0 is
   * stored as an integer, and adding a fraction to it would deoptimise the code.
   */
  diskMs = -0;
  slowTotal = 0;
  #isRunning = false;
  #quietTurns = 0;
  /** The time at which the last non-idle main loop turn ended. */
  #workedMs = 0;

  /** `observe` is called with the duration of every main loop turn. */
  constructor(clock: Clock, trace: Tracer, observe: (milliseconds: number) => void) {
    this.#clock = clock;
    this.#trace = trace;
    this.#observe = observe;
  }

  /** True while the member is running a turn of its main loop, or a tick. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** The time at which the current or the last turn began. */
  get startedMs(): number {
    return this.#startedMs;
  }

  /** True under light load: the current main loop turn and the recent ones each handled at most one entry or read. */
  get isQuiet(): boolean {
    return this.#quietTurns >= QUIET_TURNS && this.#work <= 1;
  }

  get #work(): number {
    return Math.max(this.entriesAppended, this.entriesApplied, this.readsServed);
  }

  begin(): void {
    this.#isRunning = true;
    this.#startedMs = this.#clock.nowMs();
    if (this.#startedMs - this.#workedMs > QUIET_MS) this.#quietTurns = QUIET_TURNS;
    this.entriesAppended = 0;
    this.entriesApplied = 0;
    this.messagesSent = 0;
    this.readsServed = 0;
    this.snapshotBytes = 0;
    this.watchEvents = 0;
    this.keysSwept = 0;
    this.diskMs = 0;
  }

  end(kind: 'turn' | 'tick'): void {
    this.#isRunning = false;
    const work = this.#work;
    if (work > 1) this.#quietTurns = 0;
    else this.#quietTurns += work;

    const endedMs = this.#clock.nowMs();
    if (work > 0) this.#workedMs = endedMs;
    const milliseconds = endedMs - this.#startedMs;
    this.#observe(milliseconds);

    if (milliseconds <= SLOW_TURN_MS) return;
    this.slowTotal += 1;
    const { entriesAppended, entriesApplied, messagesSent, readsServed, snapshotBytes, watchEvents, keysSwept } = this;
    const diskMs = Math.round(this.diskMs);
    this.#trace.event('slow-turn', {
      kind,
      milliseconds: Math.round(milliseconds),
      limitMs: SLOW_TURN_MS,
      entriesAppended,
      entriesApplied,
      messagesSent,
      readsServed,
      snapshotBytes,
      watchEvents,
      keysSwept,
      diskMs,
    });
  }
}

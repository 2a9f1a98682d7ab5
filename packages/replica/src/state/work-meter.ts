/**
 * Measures the parts of a replica's work, for metrics.
 *
 * Most commands are plain put requests, which take 1 to 2 µs each. Consecutive put requests are measured together,
 * because reading the clock for each one would add about 10% overhead.
 */

import type { Clock } from '@quorate/io';
import type { Command } from '@quorate/state-machine';

export type CommandKind = Command['operation']['kind'] | 'no-command';

export type Work =
  /** Time spent applying entries in one iteration of the main loop. */
  | 'batch-applied'
  /**
   * Time spent delivering events to watchers in one iteration of the main loop. Reported as a total and as an average
   * per event.
   */
  | 'events-published'
  | 'event-published'
  /** Time spent freeing compacted versions: per slice, and for the whole sweep. */
  | 'slice-swept'
  | 'swept'
  /** Time spent on a local snapshot: for serialising it, for syncing the file, and in total. */
  | 'snapshot-encoded'
  | 'snapshot-synced'
  | 'snapshot-taken'
  /** Time spent syncing the file of a received snapshot, and total time spent receiving the snapshot. */
  | 'received-synced'
  | 'snapshot-received';

/** A listener for the measured durations. */
export interface WorkListener {
  took(work: Work, milliseconds: number): void;
  /** Reports `count` consecutive commands of one kind. `isDone` is true if they succeeded. */
  applied(kind: CommandKind, isDone: boolean, milliseconds: number, count: number): void;
}

export const noWorkListener: WorkListener = { took: () => {}, applied: () => {} };

/** Measures how long it takes to apply the entries in one iteration of the replica's main loop. */
export class WorkMeter {
  readonly #clock: Clock;
  readonly #listener: WorkListener;
  #startedMs = 0;
  /** The end of the last measured interval. */
  #atMs = 0;
  #plainPuts = 0;
  #sweptSinceMs: number | undefined;

  constructor(clock: Clock, listener: WorkListener) {
    this.#clock = clock;
    this.#listener = listener;
  }

  begin(): void {
    this.#startedMs = this.#clock.nowMs();
    this.#atMs = this.#startedMs;
  }

  plainPut(): void {
    this.#plainPuts += 1;
  }

  /** Call before applying any command other than a plain put. */
  beginCommand(): void {
    this.endCommands();
  }

  endCommand(kind: CommandKind, isDone: boolean): void {
    this.#listener.applied(kind, isDone, this.#takeElapsedMs(), 1);
  }

  eventsPublished(events: number): void {
    const milliseconds = this.#takeElapsedMs();
    this.#listener.took('events-published', milliseconds);
    this.#listener.took('event-published', milliseconds / events);
  }

  end(): void {
    this.#listener.took('batch-applied', this.#atMs - this.#startedMs);
  }

  /** Whether a sweep of compacted versions is in progress. */
  get isSweeping(): boolean {
    return this.#sweptSinceMs !== undefined;
  }

  /**
   * Runs and times one step of the sweep that frees compacted versions. The `sweep` callback returns true if work
   * remains.
   */
  sweep(sweep: () => boolean): void {
    const startedMs = this.#clock.nowMs();
    const hasMore = sweep();
    if (!hasMore && this.#sweptSinceMs === undefined) return;
    const endedMs = this.#clock.nowMs();
    this.#sweptSinceMs ??= startedMs;
    this.#listener.took('slice-swept', endedMs - startedMs);
    if (hasMore) return;
    this.#listener.took('swept', endedMs - this.#sweptSinceMs);
    this.#sweptSinceMs = undefined;
  }

  /** Call this after applying the last command in an iteration of the main loop. */
  endCommands(): void {
    const count = this.#plainPuts;
    const milliseconds = this.#takeElapsedMs();
    if (count === 0) return;
    this.#plainPuts = 0;
    this.#listener.applied('put', true, milliseconds, count);
  }

  #takeElapsedMs(): number {
    const beforeMs = this.#atMs;
    this.#atMs = this.#clock.nowMs();
    return this.#atMs - beforeMs;
  }
}

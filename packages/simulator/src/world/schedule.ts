/** Virtual time: a queue of events, ordered by their time and then by the order of scheduling. */
import { Heap, type HeapItem } from '@quorate/common/heap';

interface ScheduledEvent extends HeapItem {
  readonly atMs: number;
  readonly sequence: number;
  readonly run: () => void;
}

export class EventQueue {
  readonly #heap = new Heap<ScheduledEvent>(isBefore);
  #nowMs = 0;
  #sequence = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Number of events executed so far. */
  executedCount = 0;

  get pending(): number {
    return this.#heap.size;
  }

  readonly after = (delayMs: number, run: () => void): void => this.at(this.#nowMs + Math.max(0, delayMs), run);

  /** Schedules an event at `atMs`, which must not be in the past. */
  at(atMs: number, run: () => void): void {
    this.#sequence += 1;
    this.#heap.add({ atMs, sequence: this.#sequence, run, heapIndex: 0 });
  }

  /** Runs the next event. If none is due by `untilMs`, advances the time to `untilMs` and returns false. */
  next(untilMs: number): boolean {
    const first = this.#heap.first;
    if (first === undefined || first.atMs > untilMs) {
      this.#nowMs = Math.max(this.#nowMs, untilMs);
      return false;
    }
    this.#heap.remove(first);
    this.#nowMs = first.atMs;
    this.executedCount += 1;
    first.run();
    return true;
  }
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence);
}

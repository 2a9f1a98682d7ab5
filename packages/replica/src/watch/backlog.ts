/**
 * The revisions that up-to-date watchers have yet to receive because a large deletion comes first.
 *
 * These watchers do not catch up from the store's history. Reading all of it could take longer than writing it, and a compaction could end
 * them. Instead, the hub adds each later publication to their backlog, which keeps only the events that they watch. A watcher that
 * is paused leaves the backlog, and reads the history like any other slow watcher.
 */
import type { HeldHistory } from '../store/index.js';
import type { WatchEvent, WatchLimits } from './types.js';

/** Maximum number of events in a backlog. Beyond it the backlog closes, and its watchers read the later revisions from the history. */
const EVENTS_MAX = 100_000;
/** A held history counts as this many events. */
const HISTORY_EVENTS = 100;
/** This many bytes of a key count as one more event. Values count less, because they are outside the heap. */
const KEY_BYTES_PER_EVENT = 256;
const VALUE_BYTES_PER_EVENT = 1024;

/** The revisions `from` to `through`: either their events, or the history from which to read them. `weight` counts towards EVENTS_MAX. */
export type BacklogPart = { readonly from: number; through: number; weight: number } & (
  | { readonly events: WatchEvent[]; readonly history?: undefined }
  | { readonly events?: undefined; readonly history: HeldHistory }
);

export class Backlog {
  /** Whether the hub still adds publications. */
  isOpen = true;
  /** The last revision that was added. No watched event up to this revision is missing from the parts. */
  through = 0;
  readonly #parts: BacklogPart[] = [];
  readonly #partEventsMax: number;
  #eventsLeft: number;

  constructor({ changesPerReadMax, eventsPerRevisionMax }: WatchLimits) {
    this.#partEventsMax = changesPerReadMax;
    // The second limit is the lower one on a small heap.
    this.#eventsLeft = Math.min(EVENTS_MAX, eventsPerRevisionMax);
  }

  get first(): BacklogPart | undefined {
    return this.#parts[0];
  }

  /** Adds the watched events up to the revision `through`. The backlog keeps the array. */
  addEvents(events: WatchEvent[], through: number): void {
    const last = this.#parts.at(-1);
    const weight = events.reduce((sum, event) => sum + weightOf(event), 0);
    if (last?.events !== undefined && last.events.length + events.length <= this.#partEventsMax) {
      for (const event of events) last.events.push(event);
      last.through = through;
      last.weight += weight;
    } else if (events[0] !== undefined) {
      this.#parts.push({ from: events[0].keyValue.modRevision, through, weight, events });
    }
    this.#added(weight, through);
  }

  /** Adds revisions that must be read from `history`. The backlog releases that history. */
  addHistory(history: HeldHistory, from: number, through: number): void {
    this.#parts.push({ from, through, weight: HISTORY_EVENTS, history });
    this.#added(HISTORY_EVENTS, through);
  }

  #added(weight: number, through: number): void {
    this.through = through;
    this.#eventsLeft -= weight;
    this.isOpen &&= this.#eventsLeft > 0;
  }

  removeFirst(): void {
    const part = this.#parts.shift();
    this.#eventsLeft += part?.weight ?? 0;
    part?.history?.release();
  }

  discard(): void {
    this.isOpen = false;
    while (this.#parts.length > 0) this.removeFirst();
  }
}

function weightOf({ keyValue, previous }: WatchEvent): number {
  const valueBytes = keyValue.value.length + (previous?.value.length ?? 0);
  return 1 + keyValue.key.length / KEY_BYTES_PER_EVENT + valueBytes / VALUE_BYTES_PER_EVENT;
}

/**
 * The revisions that up-to-date watchers have yet to receive because a large deletion comes first.
 *
 * These watchers do not catch up from the store's history. Reading all of it could take longer than writing it, and a compaction could end
 * them. Instead, the hub adds each later publication to their backlog, which keeps only the events that they watch.
 */
import type { HeldHistory } from '../store/index.js';
import type { WatchEvent } from './types.js';

/** Maximum number of events in a backlog. Beyond it the backlog closes, and its watchers read the later revisions from the history. */
const EVENTS_MAX = 100_000;
/** A held history counts as this many events. */
const HISTORY_EVENTS = 100;

/** The revisions `from` to `through`: either their events, or the history from which to read them. */
export type BacklogPart = { readonly from: number; through: number } & (
  | { readonly events: WatchEvent[]; readonly history?: undefined }
  | { readonly events?: undefined; readonly history: HeldHistory }
);

export class Backlog {
  /** Whether the hub still adds publications. */
  isOpen = true;
  /** The last revision that was added. No watched event up to this revision is missing from the parts. */
  through = 0;
  readonly #parts: BacklogPart[] = [];
  #eventsLeft: number;

  /** `eventsMax` lowers the limit on a small heap. */
  constructor(eventsMax: number) {
    this.#eventsLeft = Math.min(EVENTS_MAX, eventsMax);
  }

  get first(): BacklogPart | undefined {
    return this.#parts[0];
  }

  /** Adds the watched events up to the revision `through`. The backlog keeps the array. */
  addEvents(events: WatchEvent[], through: number): void {
    const last = this.#parts.at(-1);
    if (last?.events !== undefined) {
      for (const event of events) last.events.push(event);
      last.through = through;
    } else if (events[0] !== undefined) {
      this.#parts.push({ from: events[0].keyValue.modRevision, through, events });
    }
    this.#added(events.length, through);
  }

  /** Adds revisions that must be read from `history`. The backlog releases that history. */
  addHistory(history: HeldHistory, from: number, through: number): void {
    this.#parts.push({ from, through, history });
    this.#added(HISTORY_EVENTS, through);
  }

  #added(events: number, through: number): void {
    this.through = through;
    this.#eventsLeft -= events;
    this.isOpen &&= this.#eventsLeft > 0;
  }

  removeFirst(): void {
    const part = this.#parts.shift();
    this.#eventsLeft += part?.events?.length ?? HISTORY_EVENTS;
    part?.history?.release();
  }

  discard(): void {
    this.isOpen = false;
    while (this.#parts.length > 0) this.removeFirst();
  }
}

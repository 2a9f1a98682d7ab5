/**
 * Filters a batch of events for watchers. Results are computed lazily and cached per filter, so watchers with the same
 * filter share an array. If a filter drops nothing, the original array is returned.
 */
import type { WatchEvent, WatchOptions } from './types.js';

const NO_PUT = 1;
const NO_DELETE = 2;

export function filterOf(options: WatchOptions): number {
  return (options.noPut ? NO_PUT : 0) | (options.noDelete ? NO_DELETE : 0);
}

export class EventSelection {
  readonly #byFilter: (readonly WatchEvent[] | undefined)[];

  constructor(events: readonly WatchEvent[]) {
    this.#byFilter = [events, undefined, undefined, undefined];
  }

  /** Returns the events that pass the filter and whose revision is at least `from`. */
  eventsFor(filter: number, from: number): readonly WatchEvent[] {
    const events = this.#byFilter[filter] ?? this.#filtered(filter);
    const [first] = events;
    if (first === undefined || first.keyValue.modRevision >= from) return events;
    // Slow path: the watcher's start revision falls in the middle of these events. This happens at most once per
    // watcher.
    return events.filter((event) => event.keyValue.modRevision >= from);
  }

  #filtered(filter: number): readonly WatchEvent[] {
    const all = this.#byFilter[0] ?? [];
    const passing = all.filter(({ type }) => (filter & (type === 'put' ? NO_PUT : NO_DELETE)) === 0);
    const events = passing.length === all.length ? all : passing;
    this.#byFilter[filter] = events;
    return events;
  }
}

/**
 * Converts batches of events for a sink that passes them on in another form. A large batch is converted in advance,
 * SLICE_EVENTS at a time.
 */
import type { WatchEvent } from './types.js';

const SLICE_EVENTS = 1_000;

export class ConvertedEvents<Converted> {
  readonly #convert: (event: WatchEvent) => Converted;
  /** The events converted so far, for each batch that was passed to prepare(). */
  readonly #prepared = new WeakMap<readonly WatchEvent[], Converted[]>();

  constructor(convert: (event: WatchEvent) => Converted) {
    this.#convert = convert;
  }

  /** Implements WatchSink.prepare(). */
  prepare(events: readonly WatchEvent[]): boolean {
    const converted = this.#prepared.get(events) ?? [];
    this.#prepared.set(events, converted);
    const slice = events.slice(converted.length, converted.length + SLICE_EVENTS);
    for (const event of slice) converted.push(this.#convert(event));
    return converted.length < events.length;
  }

  of(events: readonly WatchEvent[]): Converted[] {
    const prepared = this.#prepared.get(events);
    return prepared?.length === events.length ? prepared : events.map(this.#convert);
  }
}

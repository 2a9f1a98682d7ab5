/** Encodes watch events in etcd's protobuf format. */
import { type Event, WatchResponse, Writer } from '@quorate/proto';
import type { WatchEvent } from '@quorate/state-machine';
import { type EncodedSlice, REFERENCED_BYTES_MIN } from '../common/service.js';
import { keyBytes, keyValueMessage } from '../common/translate.js';

/** Watch events, encoded as the `events` field of a WatchResponse. */
export interface EncodedEvents {
  readonly parts: readonly Uint8Array[];
  readonly bytes: number;
}

/** The content of an event: its key without the value, its key and value, or also the previous key and value. */
export type EventDetail = 'keys' | 'plain' | 'previous';

/**
 * Caches the encoding of each array of events. The watch hub passes the same array to many watchers, so they share one
 * encoding.
 */
const ENCODED = new WeakMap<readonly WatchEvent[], Partial<Record<EventDetail, EncodedEvents>>>();

export function encodedEvents(events: readonly WatchEvent[], detail: EventDetail): EncodedEvents {
  let encoded = ENCODED.get(events);
  if (encoded === undefined) {
    encoded = {};
    ENCODED.set(events, encoded);
  }
  return (encoded[detail] ??= concatIfSmall(encode(events, detail)));
}

/** Encodes the events as a list of buffers. Large values reference the store's memory instead of being copied. */
function encode(events: readonly WatchEvent[], detail: EventDetail): readonly Uint8Array[] {
  const message = { events: events.map((event) => eventMessage(event, detail)) };
  const isLarge = events.some(
    ({ keyValue, previous }) =>
      keyValue.value.length >= REFERENCED_BYTES_MIN ||
      (detail === 'previous' && previous !== undefined && previous.value.length >= REFERENCED_BYTES_MIN),
  );
  if (!isLarge || detail === 'keys') return [WatchResponse.encode(message)];
  const parts = new Writer(undefined, REFERENCED_BYTES_MIN);
  WatchResponse.encodeInto(parts, message);
  return parts.takeParts();
}

function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((bytes, part) => bytes + part.length, 0);
}

/** Concatenates the buffers into one if they are small on average. */
function concatIfSmall(parts: readonly Uint8Array[]): EncodedEvents {
  const bytes = lengthOf(parts);
  const areSmall = parts.length > 1 && bytes < parts.length * REFERENCED_BYTES_MIN;
  return { parts: areSmall ? [Buffer.concat(parts)] : parts, bytes };
}

/** Encodes several batches of events and concatenates the results. */
export function encodedBatches(batches: readonly (readonly WatchEvent[])[], detail: EventDetail): EncodedEvents {
  return concatIfSmall(batches.flatMap((events) => encodedEvents(events, detail).parts));
}

/** Returns the total size of the events' keys and values, in bytes. */
export function bytesOf(events: readonly WatchEvent[]): number {
  let bytes = 0;
  for (const { keyValue, previous } of events) {
    bytes += keyValue.key.length + keyValue.value.length + (previous === undefined ? 0 : previous.value.length);
  }
  return bytes;
}

/** Counts the distinct revisions in `events`, which must be sorted by revision. */
export function countRevisions(events: readonly WatchEvent[]): number {
  let revisions = 0;
  let last = 0;
  for (const { keyValue } of events) {
    if (keyValue.modRevision !== last) revisions += 1;
    last = keyValue.modRevision;
  }
  return revisions;
}

function eventMessage(event: WatchEvent, detail: EventDetail): Event {
  const kv =
    event.type === 'put'
      ? keyValueMessage(detail === 'keys' ? { ...event.keyValue, value: NO_BYTES } : event.keyValue)
      : // A delete event carries only the key and the revision [E21].
        {
          key: keyBytes(event.keyValue.key),
          modRevision: event.keyValue.modRevision,
          createRevision: 0,
          version: 0,
          value: NO_BYTES,
          lease: 0n,
        };
  return {
    type: event.type === 'put' ? 'PUT' : 'DELETE',
    kv,
    prevKv:
      detail === 'previous' && event.previous !== undefined && !isCreation(event)
        ? keyValueMessage(event.previous)
        : undefined,
  };
}

/**
 * Whether the event creates its key. Such an event is sent without a previous value, even if the key was deleted
 * earlier in the same revision [E21].
 */
function isCreation({ type, keyValue }: WatchEvent): boolean {
  return type === 'put' && keyValue.createRevision === keyValue.modRevision;
}

const NO_BYTES = new Uint8Array(0);

/** Number of events that SlicedEncoding encodes per step: about a millisecond of work. */
const SLICE_EVENTS = 400;

/**
 * Encodes events in steps, as messages of at most `bytesMax` bytes. An event that exceeds this limit gets a message of
 * its own.
 */
export class SlicedEncoding {
  /** The messages so far. Every message but the last is a fragment. */
  readonly messages: EncodedSlice[][] = [[]];
  readonly #events: readonly WatchEvent[];
  readonly #detail: EventDetail;
  readonly #bytesMax: number;
  #encoded = 0;
  /** Size of the last message. */
  #bytes = 0;

  constructor(events: readonly WatchEvent[], detail: EventDetail, bytesMax: number) {
    this.#events = events;
    this.#detail = detail;
    this.#bytesMax = bytesMax;
  }

  /** Encodes the next events. Returns false if there were none left. */
  step(): boolean {
    const events = this.#events.slice(this.#encoded, this.#encoded + SLICE_EVENTS);
    if (events.length === 0) return false;
    this.#encoded += events.length;
    const parts = encode(events, this.#detail);
    if (this.#bytes + lengthOf(parts) <= this.#bytesMax) this.#add(parts);
    else this.#split(events);
    return true;
  }

  #split(events: readonly WatchEvent[]): void {
    let parts: Uint8Array[] = [];
    let bytes = this.#bytes;
    for (const event of events) {
      const next = encode([event], this.#detail);
      if (bytes > 0 && bytes + lengthOf(next) > this.#bytesMax) {
        this.#add(parts);
        this.messages.push([]);
        this.#bytes = 0;
        parts = [];
        bytes = 0;
      }
      parts.push(...next);
      bytes += lengthOf(next);
    }

    this.#add(parts);
  }

  #add(parts: readonly Uint8Array[]): void {
    if (parts.length === 0) return;
    const slice = concatIfSmall(parts);
    this.messages.at(-1)?.push(slice.parts);
    this.#bytes += slice.bytes;
  }
}

/** The encodings of large batches, shared like those in ENCODED. The inner key names the encoding's settings. */
const SLICED = new WeakMap<readonly WatchEvent[], Map<string, SlicedEncoding>>();

/** Returns the shared encoding of a large batch. The encoding may be unfinished. */
export function slicedEncoding(events: readonly WatchEvent[], detail: EventDetail, bytesMax: number): SlicedEncoding {
  const encodings = SLICED.get(events) ?? new Map<string, SlicedEncoding>();
  const settings = `${detail} ${bytesMax}`;
  const encoding = encodings.get(settings) ?? new SlicedEncoding(events, detail, bytesMax);
  SLICED.set(events, encodings.set(settings, encoding));
  return encoding;
}

/** Whether slicedEncoding() has been called for the batch. */
export function isSliced(events: readonly WatchEvent[]): boolean {
  return SLICED.has(events);
}

/** A watch over the JSON gateway. After a disconnect it resumes after the last complete revision. */
import { GRPC_CODES, SERVICES, type WatchResponse, type KeyValue as WireKeyValue } from '@quorate/proto';
import {
  type KeyRange,
  type KeyValue,
  leaving,
  linked,
  octets,
  type Watch,
  type WatchBatch,
  type WatchEvent,
  type WatchSettings,
} from '@quorate/recipes';
import { ClientError, invalidRequest, isPassing } from '../common/errors.js';
import type { HttpCalls } from './http-calls.js';

/** Pause in milliseconds before the watch connects again. It doubles up to PAUSE_MS_MAX. */
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 2_000;

export function keyValueOf({ key, value, ...numbers }: WireKeyValue): KeyValue {
  const { createRevision, modRevision, version, lease } = numbers;
  return { key: octets(key), value: octets(value), createRevision, modRevision, version, lease };
}

export class HttpWatch implements Watch {
  readonly #calls: HttpCalls;
  readonly #range: KeyRange;
  readonly #settings: WatchSettings;
  readonly #closed: AbortSignal;
  readonly #left = new AbortController();
  #nextRevision: number;
  #isIterated = false;

  constructor(calls: HttpCalls, range: KeyRange, settings: WatchSettings, closed: AbortSignal) {
    this.#calls = calls;
    this.#range = range;
    this.#settings = settings;
    this.#closed = closed;
    this.#nextRevision = settings.startRevision;
  }

  get nextRevision(): number {
    return this.#nextRevision;
  }

  [Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    return leaving(eventsOf(this.batches()), () => this.#left.abort());
  }

  batches(): AsyncGenerator<WatchBatch, void, undefined> {
    if (this.#isIterated) throw invalidRequest('a watch can be iterated once; make another one, from nextRevision on');
    this.#isIterated = true;
    return leaving(this.#batches(), () => this.#left.abort());
  }

  async *#batches(): AsyncGenerator<WatchBatch, void, undefined> {
    const ends = linked(this.#settings.signal, this.#closed, this.#left.signal);
    let pauseMs = PAUSE_MS;
    try {
      while (!ends.signal.aborted) {
        try {
          for await (const response of this.#responses(ends.signal)) {
            pauseMs = PAUSE_MS;
            const batch = this.#batch(response);
            if (batch !== undefined) yield batch;
          }
        } catch (error) {
          if (ends.signal.aborted) return;
          if (!(error instanceof ClientError) || !isPassing(error)) throw error;
        }
        await new Promise((resolve) => setTimeout(resolve, pauseMs));
        pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
      }
    } finally {
      this.#left.abort();
      ends.end();
    }
  }

  #responses(signal: AbortSignal): AsyncGenerator<WatchResponse, void, undefined> {
    const { previous, noPut, noDelete } = this.#settings;
    const filters = [...(noPut ? (['NOPUT'] as const) : []), ...(noDelete ? (['NODELETE'] as const) : [])];
    const createRequest = { ...this.#range, startRevision: this.#nextRevision, prevKv: previous, filters };
    return this.#calls.stream(SERVICES['etcdserverpb.Watch'].Watch, { createRequest }, signal);
  }

  #batch({ header, created, canceled, compactRevision, cancelReason, events }: WatchResponse): WatchBatch | undefined {
    if (canceled && compactRevision > 0) {
      const message = 'etcdserver: mvcc: required revision has been compacted';
      throw new ClientError(GRPC_CODES.OUT_OF_RANGE, 'invalid', message, { compactRevision });
    }
    if (canceled) throw new ClientError(GRPC_CODES.UNAVAILABLE, 'rejected', cancelReason || 'the watch was canceled');
    if (created) {
      if (this.#nextRevision === 0) this.#nextRevision = (header?.revision ?? 0) + 1;
      return { revision: this.#nextRevision - 1, events: [] };
    }
    const revision = events.at(-1)?.kv?.modRevision ?? 0;
    if (revision < this.#nextRevision) return undefined;
    this.#nextRevision = revision + 1;
    return {
      revision,
      events: events.flatMap(({ type, kv, prevKv }) =>
        kv === undefined
          ? []
          : {
              type: type === 'DELETE' ? 'delete' : 'put',
              keyValue: keyValueOf(kv),
              previous: prevKv && keyValueOf(prevKv),
            },
      ),
    };
  }
}

async function* eventsOf(batches: AsyncIterable<WatchBatch>): AsyncGenerator<WatchEvent, void, undefined> {
  for await (const { events } of batches) yield* events;
}

/**
 * Watches. Each watch has its own stream, so a slow reader does not delay other watches. Unread events fill a bounded buffer in the client,
 * which then applies backpressure to the server.
 *
 * If the stream is lost, the watch resumes at another endpoint after the last complete revision, without missing or repeating events. If
 * that revision has been compacted, the watch fails.
 *
 * A server may split one revision's events across several response fragments. A revision counts as complete once the client receives the
 * last fragment, an event from a later revision, or a progress notification for that revision.
 */

import { type WatchOptions as StoreWatchOptions, WATCH_OPTIONS, type WatchBatch, type WatchEvent } from '@quorate/api';
import type { Table } from '@quorate/api/arguments/index';
import {
  ETCD_ERRORS,
  etcdErrorNameOf,
  GRPC_CODES,
  type MessageInit,
  SERVICES,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
  type Event as WireEvent,
} from '@quorate/proto';
import { checks, optionsOf } from './arguments/kinds.js';
import { rangeOf, type WireRange } from './arguments/selection.js';
import type { Calls } from './calls/calls.js';
import type { ClientStream } from './calls/stream.js';
import { ClientError, invalidRequest, isPassing } from './common/errors.js';
import { keyValueOf } from './key-value.js';
import { pause } from './transport/backoff.js';
import { Cancellation } from './transport/cancellation.js';

/** The watch reports every key unless you set `key`, `prefix`, `from` or `to`. */
export interface WatchOptions extends StoreWatchOptions {
  /** Whether to fail over to another member when the connected member has no leader. Default: true. */
  readonly requireLeader?: boolean;
}

type Stream = ClientStream<WatchRequest, WatchResponse>;

const WATCH: Table<WatchOptions> = { ...WATCH_OPTIONS, requireLeader: checks.flag };

/**
 * An async iterable of a watch's events. You can loop over it only once. The loop ends when you break out, abort the signal or close
 * the client. If the watch cannot continue, the loop throws a ClientError.
 */
export class Watch implements AsyncIterable<WatchEvent> {
  readonly #calls: Calls;
  readonly #options: WatchOptions;
  readonly #range: WireRange;
  /** Aborted when the caller leaves its `for await` loop over the watch. */
  readonly #left = new AbortController();
  /** First revision that has not been fully delivered, or 0 if not yet known. */
  #nextRevision: number;
  #clusterId: bigint | undefined;
  #resumptions = 0;
  #isIterated = false;

  /** Created by Client.watch. */
  constructor(calls: Calls, options: unknown) {
    this.#calls = calls;
    this.#options = optionsOf('watch', options, WATCH);
    this.#range = rangeOf('watch', this.#options, 'every key');
    this.#nextRevision = this.#options.startRevision ?? 0;
  }

  /**
   * Next revision that the watch will report. For a watch without a start revision, the value is 0 until the server has created the watch.
   */
  get nextRevision(): number {
    return this.#nextRevision;
  }

  /** Number of times that the watch has opened a new stream after an error. */
  get resumptions(): number {
    return this.#resumptions;
  }

  [Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    return this.#leaving(eventsOf(this.batches()));
  }

  /** Yields events in batches, each with its revision. The first batch is empty and signals that the server has created the watch. */
  batches(): AsyncGenerator<WatchBatch, void, undefined> {
    // Reject a second loop over the watch, because it would miss the events buffered by the first loop.
    if (this.#isIterated) throw invalidRequest('a watch can be iterated once; make another one, from nextRevision on');
    this.#isIterated = true;
    return this.#leaving(this.#batches());
  }

  /**
   * Makes the generator's return() abort the watch first. Without the abort, return() would queue behind a pending next(), and so hang
   * until the next event arrives.
   */
  #leaving<T>(generator: AsyncGenerator<T, void, undefined>): AsyncGenerator<T, void, undefined> {
    const leave = generator.return.bind(generator);
    return Object.assign(generator, {
      return: (value: void | PromiseLike<void>) => {
        this.#left.abort();
        return leave(value);
      },
    });
  }

  async *#batches(): AsyncGenerator<WatchBatch, void, undefined> {
    const { signal, requireLeader = true } = this.#options;
    const cancellation = new Cancellation(this.#left.signal, this.#calls.closing, signal);
    const backoff = this.#calls.backoff();
    const call = { signal: this.#left.signal, metadata: requireLeader ? { hasleader: 'true' } : {} };
    const stop = cancellation.listen(() => this.#left.abort());
    try {
      while (!cancellation.isCanceled) {
        let stream: Stream | undefined;
        try {
          // No deadline: a watch waits until an endpoint can be reached.
          stream = await this.#calls.stream(SERVICES['etcdserverpb.Watch'].Watch, call, Infinity);
          await stream.send({ createRequest: this.#request() });
          for await (const batch of this.#read(stream)) {
            backoff.reset();
            yield batch;
          }
        } catch (error) {
          if (cancellation.isCanceled) return;
          if (!(error instanceof ClientError) || !this.#goesOnAfter(error)) throw error;
        } finally {
          stream?.cancel();
        }
        this.#resumptions += 1;
        await pause(backoff.nextMs(stream === undefined), cancellation);
      }
    } finally {
      stop();
    }
  }

  #goesOnAfter(error: ClientError): boolean {
    // The client itself refuses new calls once `callsMax` calls are open. If this happens while an established watch reconnects, the watch
    // retries instead of failing.
    const isCrowdedOut = error.endpoint === undefined && error.grpcCode === GRPC_CODES.RESOURCE_EXHAUSTED;
    return isPassing(error) || (isCrowdedOut && this.#clusterId !== undefined) || this.#calls.renewsToken(error);
  }

  #request(): MessageInit<WatchCreateRequest> {
    const { previous, noPut, noDelete } = this.#options;
    return {
      ...this.#range,
      startRevision: this.#nextRevision,
      prevKv: previous,
      filters: [...(noPut === true ? (['NOPUT'] as const) : []), ...(noDelete === true ? (['NODELETE'] as const) : [])],
      fragment: true,
      progressNotify: true,
    };
  }

  async *#read(stream: Stream): AsyncGenerator<WatchBatch, void, undefined> {
    /** Buffered events of the latest revision. The next response fragment may contain more events of that revision. */
    let incomplete: WireEvent[] = [];
    for await (const response of stream) {
      this.#check(response, stream.endpoint);
      const { created, fragment, events, header } = response;
      const revision = header?.revision ?? 0;
      if (created) {
        if (this.#nextRevision === 0) this.#nextRevision = revision + 1;
        yield { revision: this.#nextRevision - 1, events: [] };
        continue;
      }
      const all = incomplete.length === 0 ? events : [...incomplete, ...events];
      const lastRevision = all.at(-1)?.kv?.modRevision ?? 0;
      const isComplete = (event: WireEvent): boolean => !fragment || (event.kv?.modRevision ?? 0) < lastRevision;
      const complete = all.filter(isComplete);
      incomplete = all.filter((event) => !isComplete(event));
      // Take the revision from the last complete event. The header's revision can be newer, so use the header only if the response has no
      // events.
      const upTo = complete.at(-1)?.kv?.modRevision ?? (all.length === 0 ? revision : 0);
      if (upTo < this.#nextRevision) continue;
      this.#nextRevision = upTo + 1;
      yield { revision: upTo, events: complete.map(eventOf) };
    }
  }

  /** Throws if the server refused or ended the watch, or if the endpoint belongs to another cluster. */
  #check({ header, canceled, compactRevision, cancelReason }: WatchResponse, endpoint: string): void {
    if (canceled) {
      if (compactRevision > 0) {
        const message = 'etcdserver: mvcc: required revision has been compacted';
        throw new ClientError(GRPC_CODES.OUT_OF_RANGE, 'invalid', message, { endpoint, compactRevision });
      }
      const reason = cancelReason === '' ? 'etcdserver: watch canceled' : cancelReason.replace(GO_ERROR_PREFIX, '');
      const name = etcdErrorNameOf(reason);
      const code = name === undefined ? GRPC_CODES.INVALID_ARGUMENT : ETCD_ERRORS[name].grpcCode;
      // This member has no leader. Report a transient error, so that the watch tries another member.
      const isPassingReason = reason.includes('etcdserver: no leader');
      if (isPassingReason) throw new ClientError(GRPC_CODES.UNAVAILABLE, 'rejected', reason, { endpoint });
      throw new ClientError(code, 'invalid', reason, { endpoint });
    }
    const clusterId = header?.clusterId ?? 0n;
    if (clusterId === 0n) return;
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId) {
      const message = 'etcdserver: cluster ID mismatch';
      throw new ClientError(GRPC_CODES.FAILED_PRECONDITION, 'rejected', message, { endpoint });
    }
  }
}

/** Prefix that Go's error formatting adds to some of etcd's `cancelReason` messages. */
const GO_ERROR_PREFIX = /^rpc error: code = \w+ desc = /;

async function* eventsOf(batches: AsyncIterable<WatchBatch>): AsyncGenerator<WatchEvent, void, undefined> {
  for await (const { events } of batches) yield* events;
}

function eventOf({ type, kv, prevKv }: WireEvent): WatchEvent {
  const keyValue = keyValueOf(kv ?? EMPTY);
  const previous = prevKv === undefined ? undefined : keyValueOf(prevKv);
  return { type: type === 'DELETE' ? 'delete' : 'put', keyValue, previous };
}

const NOTHING = new Uint8Array(0);
const EMPTY = { key: NOTHING, value: NOTHING, createRevision: 0, modRevision: 0, version: 0, lease: 0n };

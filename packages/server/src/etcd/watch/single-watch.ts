/**
 * A single watch on a stream: receives events from the member's watch hub and sends them as etcd WatchResponses.
 *
 * While catching up, a watch batches events as etcd does: up to BUFFERED_REVISIONS_MAX revisions per response.
 *
 * One write may notify thousands of watches, and CPU cache misses are the main cost of doing so. To touch less memory,
 * the watch receives events through its own methods instead of closures, and allocates nothing for events that it sends
 * immediately.
 */

import type { Watcher, WatchSink } from '@quorate/member';
import { type WatchRequest, WatchResponse, Writer } from '@quorate/proto';
import type { AuthState, KeyRange, WatchEvent, WatchOptions } from '@quorate/state-machine';
import type { EtcdDependencies } from '../common/dependencies.js';
import { encodingFailed } from '../common/errors.js';
import type { Duplex, RpcFailure } from '../common/service.js';
import {
  bytesOf,
  countRevisions,
  type EncodedEvents,
  type EventDetail,
  encodedBatches,
  encodedEvents,
  isSliced,
  SlicedEncoding,
  slicedEncoding,
} from './events.js';

/** Maximum number of revisions per response while a watch is catching up. */
const BUFFERED_REVISIONS_MAX = 1000;
/**
 * Maximum bytes of keys and values in one catch-up response. A single revision may exceed this limit. etcd has no limit
 * here, but many gRPC clients refuse messages above 4 MiB by default.
 */
const BUFFERED_BYTES_MAX = 3.5 * 1024 * 1024;
/**
 * Maximum number of events that all watches of the process may buffer, since the memory budget does not count them.
 * Further events are sent at once.
 */
const BUFFERED_EVENTS_MAX = 20_000;
let bufferedEventCount = 0;

/** Shared writer that #head() uses to encode the leading fields of each response. */
const writer = new Writer();

/** A watch's view of the stream that carries it. Several watches share one stream. */
export interface WatchDependencies {
  readonly etcd: EtcdDependencies;
  readonly stream: Duplex<WatchRequest, WatchResponse>;
  readonly client?: WatchSink['client'];
  /** Ends the stream. */
  readonly fail: (failure: RpcFailure) => void;
  /**
   * Called when the stream's send buffer is full. The stream then calls the watch's resume() as soon as there is room.
   */
  awaitDrain(watch: SingleWatch): void;
  /**
   * Whether a watch may add a large revision to the full send buffer. Returns true at most once each time the buffer
   * has drained.
   */
  mayOverfill(): boolean;
  /** Called when a watch that is up to date is about to get new events. */
  markLive(): void;
  /** Called when the watch ends because its permission was revoked. */
  denied(id: number, failure: RpcFailure): void;
  /** Called when the watch ends because its next revision is compacted. */
  compacted(id: number, compactRevision: number): void;
}

/** Unsent events, buffered while the watch catches up. */
interface BufferedEvents {
  readonly batches: (readonly WatchEvent[])[];
  events: number;
  revisions: number;
  bytes: number;
  /** Highest revision whose events are all in `batches`. */
  through: number;
}

/** How a watch's events are sent. */
interface DeliveryOptions {
  readonly mayFragment: boolean;
  readonly wantsProgress: boolean;
  readonly keysOnly: boolean;
}

const AUTH_STATE_IDS = new WeakMap<AuthState, symbol>();

/**
 * Returns a symbol that identifies this auth state, so that an idle watch need not retain an old copy of all users and
 * roles. The auth revision cannot serve, because enabling authentication does not change it.
 */
function authStateIdOf(auth: AuthState): symbol {
  const known = AUTH_STATE_IDS.get(auth);
  if (known !== undefined) return known;
  const identity = Symbol('users and roles');
  AUTH_STATE_IDS.set(auth, identity);
  return identity;
}

export class SingleWatch implements WatchSink {
  readonly id: number;
  readonly watcher: Watcher;
  readonly wantsProgress: boolean;
  /** Whether events were sent since the last progress notification. If so, the next notification is skipped. */
  isActive = false;
  /** The revision after which the client would resume this watch. */
  sentRevision: number;
  #buffered: BufferedEvents | undefined;
  readonly #stream: Duplex<WatchRequest, WatchResponse>;
  readonly #etcd: EtcdDependencies;
  readonly #deps: WatchDependencies;
  readonly #detail: EventDetail;
  readonly #mayFragment: boolean;
  readonly #range: KeyRange;
  /** Identifies the auth state at this watch's last permission check. */
  #checkedAuthStateId: symbol;

  constructor(
    deps: WatchDependencies,
    id: number,
    options: WatchOptions,
    { mayFragment, wantsProgress, keysOnly }: DeliveryOptions,
  ) {
    this.id = id;
    this.wantsProgress = wantsProgress;
    this.#stream = deps.stream;
    this.#etcd = deps.etcd;
    this.#deps = deps;
    this.#detail = keysOnly ? 'keys' : options.previous ? 'previous' : 'plain';
    this.#mayFragment = mayFragment;
    this.#range = { key: options.key, rangeEnd: options.rangeEnd };

    this.#checkedAuthStateId = authStateIdOf(deps.etcd.executor.rights().auth);
    this.watcher = deps.etcd.executor.watch(options, this);
    this.sentRevision = this.watcher.revision;
  }

  get client(): WatchSink['client'] {
    return this.#deps.client;
  }

  /** Whether the watch has caught up and has no unsent events. */
  get isCaughtUp(): boolean {
    return this.watcher.isSynced && this.#buffered === undefined;
  }

  /** Called when the stream's send buffer has room again. */
  resume(): void {
    if (!this.reauthorize()) return;
    if (!this.watcher.isBehind) this.#sendBuffered();
    this.watcher.resume();
  }

  prepare(events: readonly WatchEvent[]): boolean {
    try {
      const encoding = this.#slicedEncoding(events);
      return encoding.step() || this.#stream.slices?.prepare(encoding.messages.flat()) === true;
    } catch (error) {
      encodingFailed(error, this.#deps);
      return false;
    }
  }

  #slicedEncoding(events: readonly WatchEvent[]): SlicedEncoding {
    const bytesMax = this.#mayFragment ? this.#etcd.settings.requestBytesMax : Number.POSITIVE_INFINITY;
    return slicedEncoding(events, this.#detail, bytesMax);
  }

  events(events: readonly WatchEvent[], revision: number): boolean {
    if (!this.reauthorize()) return true;
    if (this.#buffered !== undefined || this.watcher.isBehind) {
      if (isSliced(events)) this.#sendPrepared(events, revision);
      else this.#buffer(events, revision);
      return true;
    }
    try {
      this.#send(events, encodedEvents(events, this.#detail), revision);
    } catch (error) {
      encodingFailed(error, this.#deps);
    }
    return true;
  }

  /**
   * Returns whether the connection's send buffer, which all of its watches share, is full. As a side effect, a full
   * buffer queues this watch to be resumed later.
   */
  isFull(isRetry = false): boolean {
    if (!this.watcher.isBehind && this.#buffered === undefined) this.#deps.markLive();
    if (!this.#stream.isFull || (isRetry && this.#deps.mayOverfill())) return false;
    this.#deps.awaitDrain(this);
    return true;
  }

  caughtUp(): void {
    if (this.#buffered !== undefined && this.reauthorize() && !this.isFull()) this.#sendBuffered();
  }

  compacted(compactRevision: number): void {
    if (!this.reauthorize()) return;
    this.#sendBuffered();
    this.#deps.compacted(this.id, compactRevision);
  }

  /**
   * Returns whether the watch still has its permission, and ends the watch otherwise. Call it before each message. The
   * permission is checked only after users or roles have changed.
   */
  reauthorize(): boolean {
    const auth = authStateIdOf(this.#etcd.executor.rights().auth);
    if (auth === this.#checkedAuthStateId) return true;
    const denial = this.#etcd.recheckPermission?.({ kind: 'watch', ...this.#range });
    if (denial === undefined) {
      this.#checkedAuthStateId = auth;
      return true;
    }
    this.close();
    this.#deps.denied(this.id, denial);
    return false;
  }

  /**
   * Ends the watch now if its client must log in again. By the next message, a compaction could prevent the client from
   * resuming. A revoked permission is left until that message, because it may be granted again.
   */
  endIfOutdated(): void {
    if (authStateIdOf(this.#etcd.executor.rights().auth) === this.#checkedAuthStateId) return;
    if (this.#etcd.recheckPermission?.({ kind: 'watch', ...this.#range })?.refusal !== 'PermissionDenied') {
      this.reauthorize();
    }
  }

  close(): void {
    this.#takeBuffered();
    this.watcher.close();
  }

  #buffer(events: readonly WatchEvent[], revision: number): void {
    const bytes = bytesOf(events);
    const revisions = countRevisions(events);
    const before = this.#buffered;
    if (
      before !== undefined &&
      (before.bytes + bytes > BUFFERED_BYTES_MAX || before.revisions + revisions > BUFFERED_REVISIONS_MAX)
    ) {
      // Give the response header the revision of the batch's last event. etcd uses the store's current revision
      // instead, which can make a client miss events if it resumes from that revision.
      this.#sendBuffered(before.through);
    }

    this.#buffered ??= { batches: [], events: 0, revisions: 0, bytes: 0, through: 0 };
    const buffered = this.#buffered;
    buffered.batches.push(events);
    buffered.events += events.length;
    bufferedEventCount += events.length;
    buffered.revisions += revisions;
    buffered.bytes += bytes;
    buffered.through = revision;

    if (!this.watcher.isBehind || bufferedEventCount > BUFFERED_EVENTS_MAX) this.#sendBuffered(revision);
  }

  #takeBuffered(): BufferedEvents | undefined {
    const buffered = this.#buffered;
    this.#buffered = undefined;
    bufferedEventCount -= buffered?.events ?? 0;
    return buffered;
  }

  #noteSent(events: readonly WatchEvent[]): void {
    this.isActive = true;
    this.sentRevision = events.at(-1)?.keyValue.modRevision ?? this.sentRevision;
  }

  #sendPrepared(events: readonly WatchEvent[], revision: number): void {
    if (this.#buffered !== undefined) this.#sendBuffered(this.#buffered.through);
    this.#noteSent(events);
    const { messages } = this.#slicedEncoding(events);
    const stream = this.#stream;
    for (const [at, slices] of messages.entries()) {
      const head = this.#head(revision, at < messages.length - 1);
      if (stream.slices === undefined) stream.sendEncoded(slices.flat(), head);
      else stream.slices.send(slices, head);
    }
  }

  #sendBuffered(revision: number = this.watcher.revision): void {
    const buffered = this.#takeBuffered();
    if (buffered === undefined) return;
    const { batches } = buffered;
    try {
      this.#send(batches.flat(), encodedBatches(batches, this.#detail), revision);
    } catch (error) {
      // The events could not be encoded. End the stream, so that the client does not miss them silently.
      encodingFailed(error, this.#deps);
    }
  }

  #send(events: readonly WatchEvent[], { parts, bytes }: EncodedEvents, revision: number): void {
    this.#noteSent(events);
    const { requestBytesMax } = this.#etcd.settings;
    if (!this.#mayFragment || bytes <= requestBytesMax) {
      this.#stream.sendEncoded(parts, this.#head(revision, false));
      return;
    }
    const encoding = new SlicedEncoding(events, this.#detail, requestBytesMax);
    while (encoding.step());
    const fragments = encoding.messages;
    for (const [i, fragment] of fragments.entries()) {
      this.#stream.sendEncoded(fragment.flat(), this.#head(revision, i < fragments.length - 1));
    }
  }

  /**
   * Encodes every field of a watch response except the events. Set `hasMore` if more fragments follow.
   *
   * The caller can append the encoded events, because protobuf merges concatenated encodings into one message. The
   * returned bytes are valid until this method is called again.
   */
  #head(revision: number, hasMore: boolean): Uint8Array {
    const { id } = this;
    const header = this.#etcd.headers.encodeEmptyResponse(revision);
    if (id === 0 && !hasMore) return header;
    writer.clear();
    writer.raw(header);
    WatchResponse.encodeInto(writer, { watchId: id, fragment: hasMore });
    return writer.view();
  }
}

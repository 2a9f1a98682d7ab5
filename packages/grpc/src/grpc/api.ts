/** The API through which a handler interacts with its call. */
import type { GrpcStatus } from '../common/status.js';
import type { Metadata, MetadataFields } from './metadata.js';

/**
 * Why a call was cancelled: a client cancellation, a missed deadline, a closed connection, a protocol or limit
 * violation, or a server shutdown.
 */
export type CancelReason = 'client' | 'deadline' | 'connection' | 'protocol' | 'stopping';

interface Call {
  /** The method's path, in the form `/package.Service/Method`. */
  readonly path: string;
  readonly authority: string;
  readonly metadata: Metadata;
  /** The client's address and port. */
  readonly peer: string;
  /** Common name in the client's verified certificate, as given to accept(). */
  readonly certificateName: string | undefined;
  /** When the request's headers arrived, as a `performance.now()` timestamp. */
  readonly startedMs: number;
  /** The call's deadline as a `performance.now()` timestamp, or Infinity if the client sent no `grpc-timeout`. */
  readonly deadlineMs: number;
  /** True if the call was cancelled before its handler finished. Any messages or status sent afterwards are dropped. */
  readonly isCancelled: boolean;

  readonly cancelReason: CancelReason | undefined;
  /**
   * Calls `fn` once on cancellation, or immediately if the call is already cancelled. Replaces any previous callback.
   */
  onCancel(fn: (reason: CancelReason) => void): void;
  /** Sends the response headers with this metadata. Must be called before the first message. */
  sendMetadata(metadata: MetadataFields): void;
}

export interface UnaryCall extends Call {
  /** Sends the response and ends the call as OK. The caller may reuse the message's buffer afterwards. */
  reply(message: Uint8Array, trailers?: MetadataFields): void;
  /**
   * Like reply(), but takes the message as a list of parts. Do not modify the parts afterwards. Each part takes a queue
   * entry, so concatenate small parts first.
   */
  replyParts(parts: readonly Uint8Array[], trailers?: MetadataFields): void;
  /**
   * Starts a response of the given size, to be sent in parts. Call replyPart() while `isFull` is false, and end() after
   * the last part.
   */
  replyBegin(bytes: number): void;
  /** Sends or queues one part of the response. Do not modify the part until `bytesQueued` drops to 0. */
  replyPart(part: Uint8Array): void;
  readonly isFull: boolean;
  readonly bytesQueued: number;
  /**
   * Calls `fn` once, when the send queue has drained or the call is cancelled. Use this method when `isFull` is true.
   */
  onDrain(fn: () => void): void;
  end(code: GrpcStatus): void;
  /**
   * Calls `fn` as soon as the connection has capacity for another response, which is usually immediately. Build a large
   * response inside `fn`, so that it takes no memory while the call waits.
   *
   * A cancellation also triggers `fn`, so `fn` should check `isCancelled`.
   */
  whenRoom(fn: () => void): void;
  /**
   * Reserves additional memory for the decoded request. Call this before acting on the request. Returns false if the
   * call has failed for lack of memory.
   * @internal
   */
  keep(bytes: number): boolean;
  /** Ends the call with an error. */
  fail(code: GrpcStatus, message: string, trailers?: MetadataFields): void;
}

export interface StreamCall extends Call {
  /**
   * Sets the callback for incoming messages, which arrive in order and are valid only until `fn` returns. Until a
   * callback is set, messages are buffered, up to the flow-control window.
   */
  onMessage(fn: (message: Uint8Array) => void): void;
  /** Calls `fn` when the client has sent its last message. The call stays open until end(). */
  onHalfClose(fn: () => void): void;
  /**
   * Sends or queues a message. Returns false if more than `callQueueBytesHigh` bytes are queued; the caller should then
   * wait for onDrain.
   *
   * `message` may be queued without being copied, so do not modify it afterwards. Several calls may share one
   * `message`.
   *
   * `head`, if given, is copied and sent as the first bytes of the message.
   */
  send(message: Uint8Array, head?: Uint8Array): boolean;
  /**
   * Like send(), but takes the message as a list of parts. Each part takes a queue entry, so concatenate small parts
   * first.
   */
  sendParts(parts: readonly Uint8Array[], head?: Uint8Array): boolean;
  /**
   * Whether the call or its connection is under backpressure. If so, wait for onDrain before building a large message.
   */
  readonly isFull: boolean;
  /** Bytes that are queued on this call. */
  readonly bytesQueued: number;
  /**
   * Calls `fn` when backpressure ends, so that sending can resume. Use this after send() returns false or when `isFull`
   * is true. Incoming messages are not delivered while this call's send queue is backed up.
   */
  onDrain(fn: () => void): void;
  /** Ends the call after the queued messages. */
  end(code: GrpcStatus, message?: string, trailers?: MetadataFields): void;
  /** Stops delivering messages until resume(). The client blocks once it has used up its flow-control window. */
  pause(): void;
  resume(): void;
}

/** `request` is a view of the socket's buffer, valid only until the handler returns: copy the bytes that you keep. */
export type UnaryHandler = (call: UnaryCall, request: Uint8Array) => void;
/** `request` is valid only until the handler returns. */
export type ServerStreamHandler = (call: StreamCall, request: Uint8Array) => void;
export type StreamHandler = (call: StreamCall) => void;

/**
 * Defines the interfaces between the handlers of etcd's RPCs and the two transports that carry the calls: gRPC
 * (grpc-binding.ts) and the JSON gateway (gateway.ts).
 *
 * The interfaces use callbacks instead of promises, so that a put request takes no additional iterations of the event
 * loop.
 */
import type { Method, ResponseHeader } from '@quorate/proto';
import { REFUSAL_TRAILER, type RefusalCode } from '@quorate/proto/refusals';
import { FINAL_TRAILER, type WireRequestId } from '@quorate/proto/request-ids';
import type { LongResponse } from '@quorate/state-machine';
import type { Requester } from '../../auth/callers.js';
import type { Reservation } from '../../budget/reservation.js';

/**
 * A gRPC status code and its message. The message must match etcd's exactly, because etcd's clients recognize errors by
 * their text.
 */
export interface RpcFailure {
  readonly code: number;
  readonly message: string;
  /** The code by which Quorate's client decides what to do. */
  readonly refusal: RefusalCode;
  /** Milliseconds after which the client may try again; sent as `retry-after`, in seconds. */
  readonly retryAfterMs?: number | undefined;
  /** HTTP status for the JSON gateway to send. By default, the gateway derives the status from `code`. */
  readonly httpStatus?: number;
  /** See ErrorResponse.isFinal. */
  readonly isFinal?: true;
}

/** Returns the gRPC trailers of a failure, which the JSON gateway sends as headers. */
export function trailersOf({ refusal, isFinal, retryAfterMs }: RpcFailure): readonly (readonly [string, string])[] {
  const trailers: [string, string][] = [[REFUSAL_TRAILER, refusal]];
  if (isFinal === true) trailers.push([FINAL_TRAILER, '1']);
  if (retryAfterMs !== undefined) trailers.push(['retry-after', String(Math.ceil(retryAfterMs / 1000))]);
  return trailers;
}

/** Properties of a call besides its message. */
export interface CallContext extends Requester {
  /** The first value of a header. `name` is in lower case. */
  metadata(name: string): string | undefined;
  /** Size of the received request, in bytes. */
  readonly requestBytes: number;
  /**
   * The request id that deduplicates a retried write. Only gRPC carries it, and only to the methods of
   * REQUEST_ID_PATHS, which must pass it to the store.
   */
  readonly requestId?: WireRequestId | undefined;
  /**
   * The call's reservation in the memory budget. Undefined for trusted local callers, which the budget does not limit.
   */
  readonly reservation?: Reservation | undefined;
  /** Whether the client has stopped waiting for the response. */
  readonly isCancelled: boolean;
  /** Calls `listener` if the call ends without a response. The listener runs at most once. */
  onCancel(listener: () => void): void;
}

export function authorizationOf(call: Pick<CallContext, 'metadata'>): string | undefined {
  return call.metadata('token') ?? call.metadata('authorization');
}

/**
 * The response to a Range, DeleteRange or Txn call whose key-values are still to be read. A transport reads and sends
 * them in slices.
 */
export interface ListResponse extends LongResponse {
  readonly header: ResponseHeader;
  /** Whether this is the response to a write, which is already applied. */
  readonly isWrite: boolean;
  /** Call this before each slice. Returns the reason if the response cannot be completed. */
  failure(): RpcFailure | undefined;
  /** The error for a response that exceeds the transport's limit. */
  tooLarge(bytes: number, bytesMax: number): RpcFailure;
  /** Call this when the results are no longer needed. A second call does nothing. */
  release(): void;
}

/**
 * Responds to a unary call. Exactly one of ok(), list() and fail() is called, also after a cancellation: responding
 * releases the call's memory reservation.
 */
export interface Reply<Response> {
  ok(message: Response): void;
  fail(failure: RpcFailure): void;
  /**
   * Responds with many key-values. They are encoded one slice at a time, at the pace at which the client reads them.
   */
  list(list: ListResponse): void;
  /**
   * Provides backpressure for large responses. The callback runs when the client has read enough of its earlier
   * responses, which is usually immediately. The callback never runs if the call ends first.
   */
  whenCapacity(then: () => void): void;
  /** Reports that a Lock or Campaign has written its key, which may be long before the response. */
  queued?(candidate: { readonly key: Uint8Array; readonly lease: bigint }, mustWait: boolean): void;
}

/** A unary call for a handler that works on encoded messages. */
export interface DirectCall
  extends Pick<CallContext, 'metadata' | 'authorization' | 'certificateName' | 'address' | 'requestId'>,
    Omit<Reply<unknown>, 'list'> {
  /**
   * The key of a plain get, or the command of a plain put, which the handler has anyway. The log of slow requests reads
   * the key from it.
   */
  subject?: string | Uint8Array | undefined;
  /** Like Reply.ok(), but takes an encoded message. The caller may reuse the buffer once this method returns. */
  okEncoded(message: Uint8Array): void;
}

/**
 * Fast path that serves an encoded request, whose bytes are valid only during the call. Returns false, without side
 * effects, to fall back to the ordinary handler.
 */
export type DirectHandler = (request: Uint8Array, call: DirectCall) => boolean;

/** Some items of a message's repeated field, encoded as a message of their own. */
export type EncodedSlice = readonly Uint8Array[];

/**
 * Sends a very large message over a transport that must convert its encoding first, which takes too long to do without
 * yielding.
 */
export interface SliceSender {
  /** Converts one more slice. Returns false if all are converted. */
  prepare(slices: readonly EncodedSlice[]): boolean;
  /**
   * Like Duplex.sendEncoded(). All slices must be prepared, and must hold the same field, which comes after the fields
   * of `head`.
   */
  send(slices: readonly EncodedSlice[], head: Uint8Array): void;
}

/** A streaming call. In a server-streaming call, the client sends one message and then half-closes. */
export interface Duplex<Request, Response> {
  /** The message and its byte fields are valid only until `listener` returns. */
  onMessage(listener: (request: Request) => void): void;
  onHalfClose(listener: () => void): void;
  /** Queues the message. Returns false if the sender should wait for onDrain() before sending more. */
  send(message: Response): boolean;
  /**
   * Like send(), but takes an already encoded message as a list of byte arrays. Never modify these arrays, because many
   * streams may share them. The optional `head` is copied and sent first.
   */
  sendEncoded(parts: readonly Uint8Array[], head?: Uint8Array): boolean;
  /** Undefined if the transport sends encoded messages as they are. */
  readonly slices?: SliceSender | undefined;
  /**
   * Whether the send buffer of this stream or its connection is full. Wait for onDrain() before creating a large
   * message.
   */
  readonly isFull: boolean;
  onDrain(listener: () => void): void;
  /**
   * Pauses message delivery until resume() is called. Meanwhile, flow control throttles a client that keeps sending.
   */
  pause(): void;
  resume(): void;
  /**
   * Ends the stream after the queued messages, as OK or with a failure. A handler also calls this after a cancellation,
   * as soon as no pending operation references the call. That sends nothing, and releases the call's memory
   * reservation.
   */
  end(failure?: RpcFailure): void;
}

export type UnaryMethodHandler<Request, Response> = (
  request: Request,
  call: CallContext,
  reply: Reply<Response>,
) => void;
export type StreamMethodHandler<Request, Response> = (stream: Duplex<Request, Response>, call: CallContext) => void;

/** A method with its implementation. */
export type ServedMethod =
  | {
      readonly kind: 'unary';
      readonly method: Method<unknown, unknown>;
      readonly handler: UnaryMethodHandler<unknown, unknown>;
      /** Optional fast path. Transports that receive protobuf bytes try it before `handler`. */
      readonly direct?: DirectHandler | undefined;
    }
  | {
      readonly kind: 'stream';
      readonly method: Method<unknown, unknown>;
      readonly handler: StreamMethodHandler<unknown, unknown>;
    };

/** A value of at least this many bytes is sent directly from the store's memory instead of being copied. */
export const REFERENCED_BYTES_MIN = 4096;

/** Connects a method with its implementation. */
export function unary<Request, Response>(
  method: Method<Request, Response, 'unary'>,
  handler: UnaryMethodHandler<Request, Response>,
  direct?: DirectHandler,
): ServedMethod {
  return {
    kind: 'unary',
    method: method as unknown as Method<unknown, unknown>,
    handler: handler as UnaryMethodHandler<unknown, unknown>,
    direct,
  };
}

export function stream<Request, Response>(
  method: Method<Request, Response, 'server-stream' | 'duplex'>,
  handler: StreamMethodHandler<Request, Response>,
): ServedMethod {
  return {
    kind: 'stream',
    method: method as unknown as Method<unknown, unknown>,
    handler: handler as unknown as StreamMethodHandler<unknown, unknown>,
  };
}

/** Serves the services over gRPC: decodes requests and encodes responses. */
import { GrpcServer, type GrpcServerOptions, GrpcStatus, type StreamCall, type UnaryCall } from '@quorate/grpc';
import { type Codec, type MessageInit, ProtoError, Writer } from '@quorate/proto';
import {
  REQUEST_ID_BYTES,
  REQUEST_ID_ENCODING,
  REQUEST_ID_PATHS,
  readRequestId,
  type WireRequestId,
} from '@quorate/proto/request-ids';
import { TooManyPartsError } from '@quorate/proto/serving';
import { Reservation } from '../../budget/reservation.js';
import { encodingFailed } from '../common/errors.js';
import {
  authorizationOf,
  type CallContext,
  type DirectCall,
  type Duplex,
  type ListResponse,
  REFERENCED_BYTES_MIN,
  type Reply,
  type RpcFailure,
  type ServedMethod,
  trailersOf,
} from '../common/service.js';
import { type CallCount, type CallCounts, CLIENT_VERSION_HEADER } from './call-counts.js';
import type { RequestDetails } from './call-traffic.js';
import { GrpcListSender } from './grpc-list.js';
import { RequestDecodeLimits } from './request-parts.js';

export function grpcServer(
  served: readonly ServedMethod[],
  counts: CallCounts,
  { txnOperationsMax, ...options }: GrpcServerOptions & { readonly txnOperationsMax: number },
): GrpcServer {
  const server = new GrpcServer(options);
  for (const one of served) {
    const { path, kind, request, response } = one.method;
    const count = counts.of(one.method);
    const parts = new RequestDecodeLimits(request, txnOperationsMax);

    if (one.kind === 'unary') {
      const serve = unaryOf(one, count, parts);
      server.unary(path, (call, bytes) => serve(call, bytes, undefined));
      if (REQUEST_ID_PATHS.has(path)) server.unaryEncoded(path, REQUEST_ID_ENCODING, withRequestId(serve));
    } else if (kind === 'server-stream') {
      server.serverStream(path, (call, bytes) => {
        const context = new GrpcContext(call, bytes.length);
        const stream = new GrpcDuplex(call, context, { request, parts, response, count });
        one.handler(stream, context);
        stream.deliver(bytes);
      });
    } else {
      server.bidi(path, (call) => {
        const context = new GrpcContext(call, 0);
        const stream = new GrpcDuplex(call, context, { request, parts, response, count });
        one.handler(stream, context);
        stream.listen();
      });
    }
  }

  return server;
}

type Serve = (call: UnaryCall, bytes: Uint8Array, requestId: WireRequestId | undefined) => void;

function unaryOf(
  { method, handler, direct }: ServedMethod & { kind: 'unary' },
  count: CallCount,
  parts: RequestDecodeLimits,
): Serve {
  const { request, response } = method;
  return (call, bytes, requestId) => {
    const reply = new GrpcReply(call, response, count, bytes.length, requestId);
    try {
      if (direct?.(bytes, reply) === true) return;
      const message = decodeOrFail(request, parts, bytes, UNARY_MALFORMED, (failure) => reply.fail(failure));
      if (message === undefined) return;

      count.traffic?.recordRequest(reply, message);
      const weight = parts.estimateHeapBytes(message);
      if (typeof weight !== 'number') reply.fail(weight);
      else if (weight > 0 && !call.keep(weight)) reply.fail(BUDGET_EXHAUSTED);
      else handler(message, new GrpcContext(call, bytes.length, requestId), reply);
    } catch (error) {
      reply.unpin?.();
      throw error;
    }
  };
}

function withRequestId(serve: Serve): (call: UnaryCall, bytes: Uint8Array) => void {
  return (call, bytes) => {
    const requestId = readRequestId(bytes);
    if (requestId === undefined) call.fail(GrpcStatus.invalidArgument, 'etcdserver: malformed request id');
    else serve(call, bytes.subarray(REQUEST_ID_BYTES), requestId);
  };
}

/** grpc-go's error messages for a malformed request, in unary and streaming calls respectively. */
const UNARY_MALFORMED = 'grpc: error unmarshalling request';
const STREAM_MALFORMED = 'grpc: failed to unmarshal the received message';

/** Only the metrics see this failure, because the memory budget has already failed the call. */
const BUDGET_EXHAUSTED: RpcFailure = {
  code: GrpcStatus.resourceExhausted,
  refusal: 'NoRoom',
  message: 'memory budget exhausted',
};

/** Decodes a message. If it is malformed or has too many parts, calls `refuse` and returns undefined. */
function decodeOrFail<Message>(
  codec: Codec<Message>,
  parts: RequestDecodeLimits,
  bytes: Uint8Array,
  problem: string,
  refuse: (failure: RpcFailure) => void,
): Message | undefined {
  try {
    return codec.decode(bytes, parts.limits);
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    if (error instanceof TooManyPartsError) refuse(parts.failureOf(error));
    else refuse({ code: GrpcStatus.internal, refusal: 'Failed', message: `${problem}: ${error.message}` });
    return undefined;
  }
}

function reservationOf(call: UnaryCall | StreamCall): Reservation | undefined {
  const { reservation } = call as { readonly reservation?: unknown };
  return reservation instanceof Reservation ? reservation : undefined;
}

class GrpcContext implements CallContext {
  readonly requestBytes: number;
  readonly requestId: WireRequestId | undefined;
  readonly #call: UnaryCall | StreamCall;
  #onCancel: (() => void) | undefined;
  #onEnd: (() => void) | undefined;
  #isRefused = false;

  constructor(call: UnaryCall | StreamCall, requestBytes: number, requestId?: WireRequestId) {
    this.#call = call;
    this.requestBytes = requestBytes;
    this.requestId = requestId;
  }

  metadata(name: string): string | undefined {
    return this.#call.metadata.get(name);
  }

  get authorization(): string | undefined {
    return authorizationOf(this);
  }

  get certificateName(): string | undefined {
    return this.#call.certificateName;
  }

  get address(): string {
    return this.#call.peer;
  }

  get reservation(): Reservation | undefined {
    return reservationOf(this.#call);
  }

  get isCancelled(): boolean {
    return this.#isRefused || this.#call.isCancelled;
  }

  onCancel(listener: () => void): void {
    this.#onCancel = listener;
    this.#call.onCancel(() => this.#cancelled());
  }

  /**
   * Registers a callback with which the transport learns that the stream was cancelled. The handler's own onCancel()
   * listener is called too.
   */
  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    this.#call.onCancel(() => this.#cancelled());
  }

  #cancelled(): void {
    const onEnd = this.#onEnd;
    this.#onEnd = undefined;
    onEnd?.();
    this.#onCancel?.();
  }

  /**
   * Calls the handler's onCancel() listener after a malformed message has ended the stream. gRPC itself reports no
   * cancellation in this case.
   */
  refused(): void {
    this.#isRefused = true;
    this.#onCancel?.();
  }
}

/** Status of a call that was cancelled or timed out, otherwise undefined. */
function cancelStatusOf({ cancelReason }: UnaryCall | StreamCall): GrpcStatus | undefined {
  if (cancelReason === undefined) return undefined;
  return cancelReason === 'deadline' ? GrpcStatus.deadlineExceeded : GrpcStatus.cancelled;
}

/**
 * Maximum size at which the shared buffer for encoding replies is kept. If a large reply grows the buffer beyond this
 * size, the buffer is replaced. Sharing one buffer is safe, because gRPC copies each reply.
 */
const WRITER_BYTES_KEPT = 1024 * 1024;
const newWriter = (): Writer => new Writer(undefined, REFERENCED_BYTES_MIN);
let writer = newWriter();

class GrpcReply<Response> implements Reply<Response>, DirectCall, RequestDetails {
  subject: RequestDetails['subject'] = undefined;
  isReadOnly = false;
  readonly requestBytes: number;
  readonly requestId: WireRequestId | undefined;
  phases: RequestDetails['phases'] = undefined;
  /**
   * Called when the handler finishes. Until then the request's memory stays reserved, even if its client has
   * disconnected.
   */
  readonly unpin: (() => void) | undefined;
  readonly #call: UnaryCall;
  readonly #codec: Codec<Response>;
  readonly #count: CallCount;

  constructor(
    call: UnaryCall,
    codec: Codec<Response>,
    count: CallCount,
    requestBytes: number,
    requestId: WireRequestId | undefined,
  ) {
    this.requestBytes = requestBytes;
    this.requestId = requestId;
    this.#call = call;
    this.unpin = reservationOf(call)?.pin();
    this.#codec = codec;
    this.#count = count;
    count.begin(call.metadata.get(CLIENT_VERSION_HEADER));
  }

  metadata(name: string): string | undefined {
    return this.#call.metadata.get(name);
  }

  get authorization(): string | undefined {
    return authorizationOf(this);
  }

  get certificateName(): string | undefined {
    return this.#call.certificateName;
  }

  get address(): string {
    return this.#call.peer;
  }

  okEncoded(message: Uint8Array): void {
    this.#recordEnd(GrpcStatus.ok, message.length);
    if (!this.#call.isCancelled) this.#call.reply(message);
  }

  list(list: ListResponse): void {
    this.#count.traffic?.recordListStart(this, this.#call.startedMs);
    const sender: GrpcListSender = new GrpcListSender(this.#call, list, (code) => this.#recordEnd(code, sender.bytes));
    sender.begin();
  }

  ok(message: Response): void {
    if (cancelStatusOf(this.#call) !== undefined) {
      this.#recordEnd(GrpcStatus.ok, 0);
      return;
    }

    writer.clear();
    try {
      this.#codec.encodeInto(writer, message as MessageInit<Response>);
    } catch (error) {
      writer = newWriter();
      encodingFailed(error, this);
      return;
    }

    const parts = writer.hasReferences ? writer.takeParts() : undefined;
    this.#recordEnd(GrpcStatus.ok, parts === undefined ? writer.length : lengthOf(parts));
    if (parts !== undefined) this.#call.replyParts(parts);
    else this.#call.reply(writer.view());
    if (writer.capacity > WRITER_BYTES_KEPT) writer = newWriter();
  }

  whenCapacity(then: () => void): void {
    this.#call.whenRoom(() => {
      const ended = cancelStatusOf(this.#call);
      try {
        if (ended === undefined) then();
        else this.#recordEnd(ended, 0);
      } catch (error) {
        this.unpin?.();
        throw error;
      }
    });
  }

  fail(failure: RpcFailure): void {
    this.#recordEnd(failure.code, 0);
    if (!this.#call.isCancelled) this.#call.fail(failure.code as GrpcStatus, failure.message, trailersOf(failure));
  }

  /** `handlerCode` is the call's status unless the client has stopped waiting. */
  #recordEnd(handlerCode: number, responseBytes: number): void {
    this.unpin?.();
    const code = cancelStatusOf(this.#call) ?? handlerCode;
    const startedMs = this.#call.startedMs;
    const milliseconds = this.#count.end(code, startedMs);
    const { traffic } = this.#count;
    if (traffic?.shouldRecord(milliseconds) !== true) return;
    traffic.recordEnd(this, this, { protocol: 'grpc', code, handlerCode, startedMs, milliseconds, responseBytes });
  }
}

interface DuplexOptions<Request, Response> {
  readonly request: Codec<Request>;
  readonly parts: RequestDecodeLimits;
  readonly response: Codec<Response>;
  readonly count: CallCount;
}

class GrpcDuplex<Request, Response> implements Duplex<Request, Response> {
  readonly #call: StreamCall;
  readonly #context: GrpcContext;
  readonly #request: Codec<Request>;
  readonly #parts: RequestDecodeLimits;
  readonly #response: Codec<Response>;
  readonly #count: CallCount;
  readonly #unpin: (() => void) | undefined;
  #receive: (request: Request) => void = () => {};
  #onHalfClose: () => void = () => {};
  #isEnded = false;

  constructor(
    call: StreamCall,
    context: GrpcContext,
    { request, parts, response, count }: DuplexOptions<Request, Response>,
  ) {
    this.#call = call;
    this.#context = context;
    this.#unpin = context.reservation?.pin();
    this.#request = request;
    this.#parts = parts;
    this.#response = response;
    this.#count = count;

    count.begin(call.metadata.get(CLIENT_VERSION_HEADER));
    context.onEnd(() => {
      if (!this.#isEnded) count.end(cancelStatusOf(call) ?? GrpcStatus.cancelled, this.#call.startedMs);
    });
  }

  onMessage(listener: (request: Request) => void): void {
    this.#receive = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#onHalfClose = listener;
  }

  send(message: Response): boolean {
    if (this.#isEnded || this.#call.isCancelled) return true;
    let encoded: Uint8Array;
    try {
      encoded = this.#response.encode(message as MessageInit<Response>);
    } catch (error) {
      encodingFailed(error, { fail: (failure) => this.#refuse(failure) });
      return true;
    }
    this.#count.streamedOut += 1;
    this.#count.traffic?.recordStreamMessage(this.#context, 0, encoded.length);
    return this.#call.send(encoded);
  }

  sendEncoded(parts: readonly Uint8Array[], head?: Uint8Array): boolean {
    if (this.#isEnded || this.#call.isCancelled) return true;
    this.#count.streamedOut += 1;
    const { traffic } = this.#count;
    if (traffic?.isMeasured === true) {
      traffic.recordStreamMessage(this.#context, 0, lengthOf(parts) + (head?.length ?? 0));
    }
    const [only] = parts;
    return only !== undefined && parts.length === 1 ? this.#call.send(only, head) : this.#call.sendParts(parts, head);
  }

  get isFull(): boolean {
    return !this.#isEnded && this.#call.isFull;
  }

  onDrain(listener: () => void): void {
    this.#call.onDrain(listener);
  }

  pause(): void {
    this.#call.pause();
  }

  resume(): void {
    this.#call.resume();
  }

  end(failure?: RpcFailure): void {
    this.#unpin?.();
    if (!this.#context.isCancelled) this.#finish(failure);
  }

  #finish(failure: RpcFailure | undefined): void {
    if (this.#isEnded || this.#call.isCancelled) return;
    this.#isEnded = true;
    this.#count.end(failure?.code ?? GrpcStatus.ok, this.#call.startedMs);
    this.#call.end((failure?.code ?? GrpcStatus.ok) as GrpcStatus, failure?.message, failure && trailersOf(failure));
  }

  /** Passes the single request of a server-streaming call to the handler. */
  deliver(bytes: Uint8Array): void {
    this.#count.traffic?.recordStreamMessage(this.#context, 1, bytes.length);
    const message = decodeOrFail(this.#request, this.#parts, bytes, STREAM_MALFORMED, (failure) =>
      this.#refuse(failure),
    );
    if (message === undefined || this.#isEnded) return;
    this.#receive(message);
    this.#onHalfClose();
  }

  listen(): void {
    this.#call.onMessage((bytes) => {
      this.#count.streamedIn += 1;
      this.#count.traffic?.recordStreamMessage(this.#context, 1, bytes.length);
      const message = decodeOrFail(this.#request, this.#parts, bytes, STREAM_MALFORMED, (failure) =>
        this.#refuse(failure),
      );
      if (message !== undefined && !this.#isEnded) this.#receive(message);
    });
    this.#call.onHalfClose(() => this.#onHalfClose());
  }

  #refuse(failure: RpcFailure): void {
    this.#context.refused();
    this.#finish(failure);
  }
}

function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}

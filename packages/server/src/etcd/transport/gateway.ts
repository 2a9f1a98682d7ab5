/**
 * The JSON gateway [E45]. Exposes each gRPC method as a POST route under `/v3/` (or the older alias `/v3beta/`),
 * reusing the gRPC handlers. gateway-stream.ts implements streams, and @quorate/proto parses the JSON (json/codec.ts).
 *
 * Requests are subject to gRPC's message size limit. The JSON body may be twice that size, mainly to allow for base64.
 * Responses have no size limit and are streamed as the client reads (json-sender.ts).
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { COSTLY_BYTES, eventLoopBudget } from '@quorate/grpc/serving';
import { slicedWork } from '@quorate/member/serving';
import {
  type Codec,
  type DecodeLimits,
  GRPC_CODES,
  type KeyValue,
  METHODS_BY_HTTP_PATH,
  type MessageInit,
  ProtoError,
  parseJson,
} from '@quorate/proto';
import { refusalOfInvalid } from '@quorate/proto/refusal-texts';
import { type JsonPart, jsonPartLength, TooManyPartsError } from '@quorate/proto/serving';
import { CHEAP_READ_STEPS_MAX, nextSlice, SLICE_STEPS } from '@quorate/state-machine';
import { readBody } from '../../http/request-body.js';
import { reservationOf } from '../../http/reservations.js';
import { encodingFailed, STARTING } from '../common/errors.js';
import type { ListResponse, Reply, RpcFailure, ServedMethod } from '../common/service.js';
import { keyValueMessage } from '../common/translate.js';
import { type CallCount, type CallCounts, CLIENT_VERSION_HEADER } from './call-counts.js';
import type { RequestDetails } from './call-traffic.js';
import { evictionFailure, HttpCallContext, sendFailure, sendResponse, timeoutOf, writeHead } from './gateway-http.js';
import { GatewayStream } from './gateway-stream.js';
import { sendJsonList } from './json-list.js';
import { JsonObjectSplitter } from './json-objects.js';
import { JsonSender } from './json-sender.js';
import { RequestDecodeLimits } from './request-parts.js';

export interface GatewayOptions {
  /** Maximum size of a request encoded as protobuf, in bytes (gRPC's limit). */
  readonly messageBytesMax: number;
  /** Maximum size of a write request, in bytes (etcd's limit, lower than `messageBytesMax`). */
  readonly requestBytesMax: number;
  /** Maximum number of operations in each list of a transaction. */
  readonly txnOperationsMax: number;
  /** Milliseconds for which a response may stay unread. Default: 60 s. */
  readonly unreadMs?: number | undefined;
  /** Time limit for the body of a unary call, in milliseconds. */
  readonly receiveTimeoutMs: number;
  readonly onFault: (error: unknown) => void;
  readonly counts: CallCounts;
  /** Called with the result of every request. The status is 0 if the client disconnected. */
  readonly observe?: ((method: string, path: string, status: number, seconds: number) => void) | undefined;
}

const PREFIX = '/v3/';
const OLDER_PREFIX = '/v3beta/';
/** Maximum JSON body size, as a multiple of the maximum message size. */
const JSON_EXPANSION = 2;

const UNREAD_MS = 60_000;

/** Maximum body bytes to drain from a rejected request. If the body is longer, the connection is closed. */
const REFUSED_BODY_BYTES_MAX = 64 * 1024;

const NOT_FOUND: RpcFailure = { code: GRPC_CODES.NOT_FOUND, refusal: 'Rejected', message: 'Not Found' };
const NOT_POST: RpcFailure = {
  code: GRPC_CODES.UNIMPLEMENTED,
  refusal: 'Unimplemented',
  message: 'Method Not Allowed',
};
const SLOW_BODY: RpcFailure = {
  code: GRPC_CODES.DEADLINE_EXCEEDED,
  refusal: 'DeadlineExceeded',
  message: 'the request did not arrive in time',
};
const STOPPED: RpcFailure = { code: GRPC_CODES.UNAVAILABLE, refusal: 'Stopped', message: 'etcdserver: server stopped' };

export class Gateway {
  readonly #options: GatewayOptions;
  readonly #methods = new Map<string, ServedMethod>();
  readonly #streams = new Set<GatewayStream>();
  readonly #unreadMs: number;
  #isStopping = false;

  constructor(options: GatewayOptions) {
    this.#options = options;
    this.#unreadMs = options.unreadMs ?? UNREAD_MS;
  }

  get bodyBytesMax(): number {
    return this.#options.messageBytesMax * JSON_EXPANSION;
  }

  /** Registers the methods to serve. Requests that arrive before this call fail with UNAVAILABLE. */
  serve(served: readonly ServedMethod[]): void {
    for (const one of served) this.#methods.set(one.method.path, one);
  }

  /** Ends streams. Unary calls in flight may finish. */
  beginStop(): void {
    this.#isStopping = true;
    for (const stream of this.#streams) stream.stop(STOPPED);
  }

  /** Handles the request, or returns false if its path does not belong to the gateway. */
  handle(incoming: IncomingMessage, outgoing: ServerResponse): boolean {
    const path = gatewayPath(incoming.url ?? '');
    if (path === undefined) return false;
    this.#observe(incoming, outgoing, path);

    const method = METHODS_BY_HTTP_PATH.get(path);
    const served = method && this.#methods.get(method.path);
    const timeout = timeoutOf(incoming);
    if (method === undefined) this.#refuse(incoming, outgoing, NOT_FOUND);
    else if (incoming.method !== 'POST') this.#refuse(incoming, outgoing, NOT_POST);
    else if (served === undefined) this.#refuse(incoming, outgoing, STARTING);
    else if (this.#isStopping && served.kind === 'stream') this.#refuse(incoming, outgoing, STOPPED);
    else if (typeof timeout === 'object') this.#refuse(incoming, outgoing, timeout);
    else {
      const declaredBytes = Number(incoming.headers['content-length'] ?? 0);
      if (incoming.headers.expect !== undefined && declaredBytes <= this.bodyBytesMax) outgoing.writeContinue();
      if (served.kind === 'unary') this.#unary(served, incoming, outgoing);
      else this.#stream(served, incoming, outgoing);
    }

    return true;
  }

  #refuse(incoming: IncomingMessage, outgoing: ServerResponse, failure: RpcFailure): void {
    const call = new HttpCallContext(incoming, outgoing, () => {
      sendFailure(outgoing, failure, true);
      call.finish();
    });

    if (incoming.headers.expect !== undefined) {
      // There is no body to drain, because the client is still waiting for `100 Continue`.
      sendFailure(outgoing, failure, true);
      call.finish();
      return;
    }

    const limits = { bytesMax: REFUSED_BODY_BYTES_MAX, timeoutMs: this.#options.receiveTimeoutMs };
    readBody(incoming, outgoing, limits, (body) => {
      call.reservation?.enter('working');
      if (call.isDone) return;
      sendFailure(outgoing, failure, this.#isStopping || typeof body === 'string');
      call.finish();
    });
  }

  #unary(served: ServedMethod & { kind: 'unary' }, incoming: IncomingMessage, outgoing: ServerResponse): void {
    const refusal = reservationOf(incoming)?.takeRequestSlot();
    if (refusal !== undefined) {
      this.#refuse(incoming, outgoing, evictionFailure(refusal));
      return;
    }

    const call = new HttpCallContext(incoming, outgoing, (failure) => reply.abort(failure));
    const { response } = served.method;
    const count = this.#options.counts.of(served.method);
    const reply = new HttpReply(call, outgoing, {
      codec: response,
      count,
      isLast: () => this.#isStopping,
      unreadMs: this.#unreadMs,
    });

    this.#receive(served.method.request, outgoing, call, reply, (message) => {
      count.traffic?.recordRequest(reply, message);
      call.isServed = true;
      reply.run(() => served.handler(message, call, reply));
    });
  }

  #stream(served: ServedMethod & { kind: 'stream' }, incoming: IncomingMessage, outgoing: ServerResponse): void {
    const stream = new GatewayStream(served.method, incoming, outgoing, {
      messageBytesMax: this.bodyBytesMax,
      isLast: () => this.#isStopping,
      unreadMs: this.#unreadMs,
      onFault: this.#options.onFault,
      count: this.#options.counts.of(served.method),
    });
    this.#streams.add(stream);
    outgoing.once('close', () => this.#streams.delete(stream));

    stream.call.isServed = true;
    try {
      served.handler(stream, stream.call);
    } catch (error) {
      this.#fault(error, { fail: (failure) => stream.end(failure) });
      return;
    }

    if (served.method.kind === 'duplex') stream.listen();
    else {
      const failed = { fail: (failure: RpcFailure) => stream.stop(failure) };
      this.#receive(served.method.request, outgoing, stream.call, failed, (message) => stream.deliver(message));
    }
  }

  /** Reads and decodes the request of a call that takes a single message. */
  #receive(
    codec: Codec<unknown>,
    outgoing: ServerResponse,
    call: HttpCallContext,
    reply: Pick<Reply<never>, 'fail'>,
    then: (message: unknown) => void,
  ): void {
    const limits = { bytesMax: this.bodyBytesMax, timeoutMs: this.#options.receiveTimeoutMs };
    readBody(outgoing.req, outgoing, limits, (body) => {
      call.reservation?.enter('working');
      if (call.isDone) return;

      if (body === 'too-slow') {
        reply.fail(SLOW_BODY);
        return;
      }
      if (body === 'too-large') {
        const declaredBytes = Number(outgoing.req.headers['content-length'] ?? this.bodyBytesMax);
        reply.fail(tooLarge(declaredBytes, this.#options.messageBytesMax));
        return;
      }

      // Keep the memory reserved: the queue of throttled requests references the body even if the client disconnects.
      const unpin = call.reservation?.pin();
      const serve = (): void => {
        try {
          const message = call.isDone ? undefined : this.#decodeWithinLimits(codec, body, call, reply);
          if (message !== undefined) then(message);
        } catch (error) {
          this.#fault(error, reply);
        }
        unpin?.();
      };
      if (body.length < COSTLY_BYTES) serve();
      else eventLoopBudget.run(serve);
    });
  }

  /** Decodes a request within its limits. Returns undefined if the call has failed instead. */
  #decodeWithinLimits(
    codec: Codec<unknown>,
    body: Buffer,
    call: HttpCallContext,
    reply: Pick<Reply<never>, 'fail'>,
  ): unknown {
    const { messageBytesMax, requestBytesMax, txnOperationsMax } = this.#options;
    const parts = new RequestDecodeLimits(codec, txnOperationsMax);
    const message = decodeOrFail(codec, parts, body, reply);
    if (message === undefined) return undefined;

    // The size limits apply to the request's protobuf encoding. That encoding is never longer than the JSON, so encode
    // and measure the request only if the JSON exceeds the limit.
    call.requestBytes = body.length > requestBytesMax ? codec.encode(message).length : body.length;
    const weight =
      call.requestBytes > messageBytesMax
        ? tooLarge(call.requestBytes, messageBytesMax)
        : parts.estimateHeapBytes(message);
    if (typeof weight !== 'number') {
      reply.fail(weight);
      return undefined;
    }

    return weight > 0 && call.reservation?.keep(body.length + weight) === false ? undefined : message;
  }

  #fault(error: unknown, reply: Pick<Reply<never>, 'fail'>): void {
    this.#options.onFault(error);
    reply.fail({ code: GRPC_CODES.INTERNAL, refusal: 'Failed', message: 'internal error' });
  }

  #observe(incoming: IncomingMessage, outgoing: ServerResponse, path: string): void {
    const { observe } = this.#options;
    if (observe === undefined) return;
    const startedAtMs = performance.now();
    outgoing.once('close', () => {
      const seconds = (performance.now() - startedAtMs) / 1000;
      observe(incoming.method ?? 'POST', path, outgoing.writableFinished ? outgoing.statusCode : 0, seconds);
    });
  }
}

/** Returns the path under `/v3/` without its query, or undefined if the path does not belong to the gateway. */
function gatewayPath(target: string): string | undefined {
  if (!target.startsWith('/v3')) return undefined;
  const queryStart = target.indexOf('?');
  const path = queryStart === -1 ? target : target.slice(0, queryStart);
  if (path.startsWith(PREFIX)) return path;
  return path.startsWith(OLDER_PREFIX) ? PREFIX + path.slice(OLDER_PREFIX.length) : undefined;
}

/** gRPC's error for an oversized request. */
function tooLarge(bytes: number, bytesMax: number): RpcFailure {
  const message = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`;
  return { code: GRPC_CODES.RESOURCE_EXHAUSTED, refusal: 'RequestTooLarge', message };
}

/**
 * Decodes the body's first JSON value and ignores the rest, like etcd's gateway. On error, fails the call and returns
 * undefined.
 */
function decodeOrFail(
  codec: Codec<unknown>,
  parts: RequestDecodeLimits,
  body: Buffer,
  reply: Pick<Reply<never>, 'fail'>,
): unknown {
  try {
    return codec.fromJson(firstValue(body.toString('utf8'), body, parts.limits));
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    if (error instanceof TooManyPartsError) reply.fail(parts.failureOf(error));
    else {
      reply.fail({
        code: GRPC_CODES.INVALID_ARGUMENT,
        refusal: refusalOfInvalid(error.message),
        message: error.message,
      });
    }
    return undefined;
  }
}

function firstValue(text: string, body: Buffer, limits: DecodeLimits): unknown {
  try {
    return parseJson(text, limits);
  } catch (error) {
    if (error instanceof TooManyPartsError) throw error;
    let first: string | undefined;
    const objects = new JsonObjectSplitter(body.length, (object) => {
      first ??= object;
    });
    objects.push(body);
    if (first === undefined || first.length === text.length) throw error;
    return parseJson(first, limits);
  }
}

interface HttpReplyOptions<Response> {
  readonly codec: Codec<Response>;
  readonly count: CallCount;
  /** Whether the server is stopping, in which case the connection closes after the response. */
  readonly isLast: () => boolean;
  readonly unreadMs: number;
}

class HttpReply<Response> implements Reply<Response>, RequestDetails {
  subject: RequestDetails['subject'] = undefined;
  isReadOnly = false;
  phases: RequestDetails['phases'] = undefined;
  readonly #call: HttpCallContext;
  readonly #outgoing: ServerResponse;
  readonly #options: HttpReplyOptions<Response>;
  readonly #startedMs: number;
  #hasResponded = false;
  #unpin: (() => void) | undefined;

  constructor(call: HttpCallContext, outgoing: ServerResponse, options: HttpReplyOptions<Response>) {
    this.#call = call;
    this.#outgoing = outgoing;
    this.#options = options;
    this.#startedMs = performance.now();
    options.count.begin(call.metadata(CLIENT_VERSION_HEADER));
    outgoing.once('close', () => {
      if (!this.#hasResponded) this.#count(GRPC_CODES.CANCELED, 0);
    });
  }

  get requestBytes(): number {
    return this.#call.requestBytes;
  }

  /**
   * Runs the handler, or its next step. The request's memory stays reserved until the handler finishes, even if the
   * client disconnects.
   */
  run(step: () => void): void {
    this.#unpin = this.#call.reservation?.pin();
    try {
      step();
    } catch (error) {
      this.#unpin?.();
      throw error;
    }
  }

  ok(message: Response): void {
    this.#unpin?.();
    if (this.#isEnded) return;

    const { codec, unreadMs, isLast } = this.#options;
    let parts: readonly JsonPart[];
    try {
      parts = codec.toJsonParts(message as MessageInit<Response>);
    } catch (error) {
      encodingFailed(error, this);
      return;
    }

    const bytes = parts.reduce((sum, part) => sum + jsonPartLength(part), 0);
    this.#recordEnd(GRPC_CODES.OK, bytes);
    const [only] = parts;
    if (only !== undefined && parts.length === 1) {
      // A single-part response can be written directly. The socket buffers any data that the client has not read yet.
      sendResponse(this.#outgoing, 200, only.bytes, isLast());
      this.#call.finish();
      return;
    }

    writeHead(this.#outgoing, 200, bytes, isLast());
    const sender = new JsonSender(this.#outgoing, unreadMs);
    sender.send(parts);
    sender.end();
    this.#call.finish();
  }

  list(list: ListResponse): void {
    const { header, walks, response } = list;
    if (this.#isEnded) {
      list.release();
      this.#unpin?.();
      return;
    }

    this.#options.count.traffic?.recordListStart(this, this.#startedMs);
    const walk = response.kind === 'range' ? walks.get(response) : undefined;
    let kvs: KeyValue[] = [];
    if (walk !== undefined) {
      kvs = nextSlice(walk, slicedWork.mayBegin() ? SLICE_STEPS : CHEAP_READ_STEPS_MAX).map(keyValueMessage);
      if (walk.isDone) {
        list.release();
        this.ok({ header, kvs, more: walk.more, count: walk.count } as Response);
        return;
      }
    }

    for (const each of walks.values()) each.retain();
    writeHead(this.#outgoing, 200, undefined, this.#options.isLast());
    const sender = new JsonSender(this.#outgoing, this.#options.unreadMs);
    const { socket } = this.#outgoing;
    const bytesBefore = socket?.bytesWritten ?? 0;
    sendJsonList(list, kvs, this.#outgoing, sender, (isComplete) => {
      this.#unpin?.();
      if (!isComplete) return;
      this.#recordEnd(GRPC_CODES.OK, (socket?.bytesWritten ?? 0) - bytesBefore);
      this.#call.finish();
    });
  }

  fail(failure: RpcFailure): void {
    this.#unpin?.();
    this.abort(failure);
  }

  /** Sends an error response while the handler may still be running. */
  abort(failure: RpcFailure): void {
    if (this.#isEnded) return;
    this.#recordEnd(failure.code, 0);
    // A streamed response has sent its status already, so only a broken connection can tell the client that the
    // response is incomplete.
    if (this.#outgoing.headersSent) this.#outgoing.destroy();
    else sendFailure(this.#outgoing, failure, this.#options.isLast());
    this.#call.finish();
  }

  whenCapacity(then: () => void): void {
    const { reservation } = this.#call;
    if (!this.#isEnded && reservation?.hasRoom !== false) return then();
    // No need to pin the reservation here: the memory budget drops the callback if the call ends during the wait.
    this.#unpin?.();
    if (!this.#isEnded) reservation?.whenRoom(() => this.run(() => this.whenCapacity(then)));
  }

  get #isEnded(): boolean {
    return this.#hasResponded || this.#outgoing.destroyed;
  }

  #recordEnd(code: number, responseBytes: number): void {
    this.#hasResponded = true;
    this.#count(code, responseBytes);
  }

  #count(code: number, responseBytes: number): void {
    const { count } = this.#options;
    const startedMs = this.#startedMs;
    const milliseconds = count.end(code, startedMs);
    if (count.traffic?.shouldRecord(milliseconds) !== true) return;
    count.traffic.recordEnd(this.#call, this, {
      protocol: 'gateway',
      code,
      handlerCode: code,
      startedMs,
      milliseconds,
      responseBytes,
    });
  }
}

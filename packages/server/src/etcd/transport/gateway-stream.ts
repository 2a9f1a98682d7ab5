/**
 * Implements a streaming call of the JSON gateway. Each message to the client is one line, `{"result":…}`. If the call
 * fails, the last line is `{"error":…}`. The client sends its messages as consecutive JSON objects in the request body.
 *
 * Each line is one HTTP chunk, as in etcd, because some clients (Python's etcd3gw) parse chunk by chunk. A large line
 * is written in slices, and node:http would make a chunk of each, so this file frames the chunks itself.
 *
 * Response headers are delayed until the first line, so that an early failure can still set the HTTP status.
 *
 * Backpressure works as in gRPC. send() returns false while the client has not read earlier data, and the caller must
 * then wait for onDrain(). The request body is read only as fast as its messages are processed.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { COSTLY_BYTES, eventLoopBudget } from '@quorate/grpc/serving';
import { type Codec, GRPC_CODES, type Method, ProtoError, parseJson } from '@quorate/proto';
import { type JsonPart, jsonPartLength } from '@quorate/proto/serving';
import { encodingFailed } from '../common/errors.js';
import type { Duplex, RpcFailure, SliceSender } from '../common/service.js';
import { type CallCount, CLIENT_VERSION_HEADER } from './call-counts.js';
import { HttpCallContext, statusOfFailure, streamErrorLine, writeHead } from './gateway-http.js';
import { JsonObjectSplitter, type SplitResult } from './json-objects.js';
import { JsonSender } from './json-sender.js';
import { convertNextSlice, joinSlices } from './json-slices.js';
import { PLAIN_LIMITS } from './request-parts.js';

export interface GatewayStreamOptions {
  /** Maximum size of one JSON message in the request body, in bytes. */
  readonly messageBytesMax: number;
  readonly unreadMs: number;
  /** Whether the server is stopping, in which case the connection closes after the response. */
  readonly isLast: () => boolean;
  readonly onFault: (error: unknown) => void;
  readonly count: CallCount;
}

export class GatewayStream implements Duplex<unknown, unknown> {
  readonly call: HttpCallContext;
  readonly #request: Codec<unknown>;
  readonly #response: Codec<unknown>;
  readonly #incoming: IncomingMessage;
  readonly #outgoing: ServerResponse;
  readonly #options: GatewayStreamOptions;
  readonly #sender: JsonSender;
  readonly #objects: JsonObjectSplitter;
  readonly #startedMs: number;
  readonly #isDuplex: boolean;
  readonly #unpin: (() => void) | undefined;
  /** Received messages, buffered while the stream is paused. */
  #inbox: string[] = [];
  /** Characters of the messages in #inbox that have yet to be delivered. */
  #inboxChars = 0;
  /** Number of messages at the start of #inbox that have already been passed to the handler. */
  #delivered = 0;
  #hasBodyEnded = false;
  #isHalfClosed = false;
  #isPaused = false;
  #isThrottled = false;
  /** Whether requests wait until the client has read the responses to earlier ones. */
  #awaitsDrain = false;
  #isEnded = false;
  #hasReceived = false;
  /** False for a client of HTTP/1.0, which has no chunks. */
  #isChunked = false;
  #receive: (request: unknown) => void = () => {};
  #onHalfClose: () => void = () => {};
  #onDrain: () => void = () => {};

  constructor(
    method: Method<unknown, unknown>,
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    options: GatewayStreamOptions,
  ) {
    this.#isDuplex = method.kind === 'duplex';
    this.#request = method.request;
    this.#response = method.response;
    this.#incoming = incoming;
    this.#outgoing = outgoing;
    this.#options = options;

    this.#objects = new JsonObjectSplitter(options.messageBytesMax, (text) => {
      this.#inbox.push(text);
      this.#inboxChars += text.length;
    });

    this.call = new HttpCallContext(incoming, outgoing, (failure) => this.#finish(failure));
    this.#unpin = this.call.reservation?.pin();
    const startedMs = performance.now();
    options.count.begin(this.call.metadata(CLIENT_VERSION_HEADER));
    this.#startedMs = startedMs;
    outgoing.once('close', () => {
      if (!this.#isEnded) options.count.end(GRPC_CODES.CANCELED, startedMs);
    });

    // Do not drop slow readers of duplex streams, such as watches. A stalled watch costs little memory, because the
    // server keeps only the watch's position in the history.
    this.#sender = new JsonSender(outgoing, this.#isDuplex ? undefined : options.unreadMs);
    this.#sender.onDrain(() => {
      // Deliver buffered requests first, because the handler's drain listener may fill the send queue again.
      if (this.#awaitsDrain) {
        this.#awaitsDrain = false;
        this.#run(() => this.#proceed());
      }
      this.#run(this.#onDrain);
    });
  }

  onMessage(listener: (request: unknown) => void): void {
    this.#receive = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#onHalfClose = listener;
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  /** Starts reading messages from the request body of a bidirectional stream. */
  listen(): void {
    this.#reserveInputMemory(true);
    this.#incoming.on('data', (chunk: Buffer) => this.#read(chunk));
    this.#incoming.once('end', () => {
      if (!this.#objects.isEmpty) {
        this.#refuse({
          code: GRPC_CODES.INVALID_ARGUMENT,
          refusal: 'Invalid',
          message: 'the request body ends in the middle of a message',
        });
        return;
      }

      this.#hasBodyEnded = true;
      this.#deliverInbox();
    });
  }

  /** Passes the single request of a server-streaming call to the handler. */
  deliver(message: unknown): void {
    this.#options.count.traffic?.recordStreamMessage(this.call, 1, this.call.requestBytes);
    this.#hasReceived = true;
    this.call.reservation?.enter('standing');
    this.#run(() => this.#receive(message));
    this.#run(this.#onHalfClose);
  }

  send(message: unknown): boolean {
    return this.#sendJson(() => this.#response.toJsonParts(message));
  }

  readonly slices: SliceSender = {
    prepare: (slices) => convertNextSlice(this.#response, slices),
    send: (slices, head) => void this.#sendJson(() => joinSlices(this.#response, slices, head)),
  };

  #sendJson(json: () => readonly JsonPart[]): boolean {
    if (this.#isDone) return true;

    let result: readonly JsonPart[];
    try {
      result = json();
    } catch (error) {
      encodingFailed(error, { fail: (failure) => this.stop(failure) });
      return true;
    }

    const { count } = this.#options;
    count.streamedOut += 1;
    if (count.traffic?.isMeasured === true) count.traffic.recordStreamMessage(this.call, 0, lengthOf(result));

    this.#writeHead(200);
    this.#sendLine([RESULT_PREFIX, ...result, RESULT_SUFFIX]);
    return !this.#sender.isFull;
  }

  sendEncoded(parts: readonly Uint8Array[], head?: Uint8Array): boolean {
    if (this.#isDone) return true;
    return this.send(this.#response.decode(Buffer.concat(head === undefined ? parts : [head, ...parts])));
  }

  get isFull(): boolean {
    return !this.#isDone && this.#sender.isFull;
  }

  pause(): void {
    this.#isPaused = true;
    this.#incoming.pause();
    this.#reserveInputMemory(true);
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#proceed();
  }

  end(failure?: RpcFailure): void {
    this.#unpin?.();
    if (!this.call.isCancelled) this.#finish(failure);
  }

  #finish(failure: RpcFailure | undefined): void {
    if (this.#isDone) return;
    this.#isEnded = true;
    this.#options.count.end(failure?.code ?? GRPC_CODES.OK, this.#startedMs);
    this.#clearInbox();
    this.#objects.clear();
    if (failure === undefined) this.#writeHead(200);
    else {
      this.#writeHead(statusOfFailure(failure));
      this.#sendLine([text(streamErrorLine(failure))]);
    }
    if (this.#isChunked) this.#sender.send([LAST_CHUNK]);
    this.#sender.end();
    this.call.finish();
  }

  /** Cancels the handler and sends the failure to the client. */
  stop(failure: RpcFailure): void {
    if (this.#isEnded) return;
    this.call.cancel();
    this.#finish(failure);
  }

  get #isDone(): boolean {
    return this.#isEnded || this.#outgoing.destroyed;
  }

  get #isReceiving(): boolean {
    return !this.#isPaused && !this.#isThrottled && !this.#awaitsDrain && !this.#isDone;
  }

  #read(chunk: Buffer): void {
    if (this.#isDone) return;
    this.call.reservation?.progress(chunk.length);
    const wasBetween = this.#objects.isEmpty;
    const result = this.#objects.push(chunk);
    const isNew = wasBetween || this.#inbox.length > 0;
    this.#deliverInbox();
    if (result !== 'ok') this.#refuseBody(result);
    this.#reserveInputMemory(isNew);
  }

  /**
   * Reserves memory for a duplex stream's buffered input. With `isNew`, restarts the deadline for a partly received
   * message.
   */
  #reserveInputMemory(isNew: boolean): void {
    const { reservation } = this.call;
    if (reservation === undefined || !this.#isDuplex || this.#isDone) return;
    const { heldBytes } = this.#objects;
    if (isNew) reservation.enter(heldBytes > 0 && !this.#isPaused && !this.#awaitsDrain ? 'waiting' : 'standing');
    reservation.keep(heldBytes + MESSAGE_OVERHEAD_BYTES * this.#inbox.length + 2 * this.#inboxChars);
  }

  /**
   * Handles an invalid message in the request body. As in etcd's gateway, an invalid first message is an error, but any
   * later invalid message is treated as the end of the body.
   */
  #refuseBody(result: SplitResult): void {
    const message = result === 'too-large' ? 'a message is too large' : 'a message is not a JSON object';
    this.#refuse({ code: GRPC_CODES.INVALID_ARGUMENT, refusal: 'Invalid', message });
  }

  #refuse(failure: RpcFailure): void {
    this.#incoming.removeAllListeners('data');
    this.#incoming.removeAllListeners('end');
    this.#incoming.resume();
    this.#clearInbox();
    this.#objects.clear();
    this.#reserveInputMemory(true);
    if (!this.#hasReceived) {
      this.stop(failure);
      return;
    }
    this.#hasBodyEnded = true;
    this.#deliverInbox();
  }

  #deliverInbox(): void {
    while (this.#isReceiving) {
      const text = this.#inbox[this.#delivered];
      if (text === undefined) break;
      if (this.#sender.hasQueuedParts) this.#awaitDrain();
      else if (text.length < COSTLY_BYTES) this.#deliverText(text);
      else if (eventLoopBudget.isSpent) this.#throttle();
      else eventLoopBudget.run(() => this.#deliverText(text));
    }
    if (this.#delivered < this.#inbox.length) return;
    this.#clearInbox();
    if (!this.#hasBodyEnded || this.#isHalfClosed || this.#isDone) return;
    this.#isHalfClosed = true;
    this.#run(this.#onHalfClose);
  }

  #deliverText(text: string): void {
    // The text is freed at once, because the inbox may stay for as long as the stream is paused.
    this.#inbox[this.#delivered++] = '';
    this.#inboxChars -= text.length;

    let message: unknown;
    try {
      message = this.#request.fromJson(parseJson(text, PLAIN_LIMITS));
    } catch (error) {
      if (!(error instanceof ProtoError)) throw error;
      this.#refuse({ code: GRPC_CODES.INVALID_ARGUMENT, refusal: 'Invalid', message: error.message });
      return;
    }

    this.#hasReceived = true;
    this.#options.count.streamedIn += 1;
    this.#options.count.traffic?.recordStreamMessage(this.call, 1, text.length);
    this.#run(() => this.#receive(message));
  }

  #awaitDrain(): void {
    this.#awaitsDrain = true;
    this.#incoming.pause();
  }

  #throttle(): void {
    this.#isThrottled = true;
    this.#incoming.pause();
    eventLoopBudget.wait(() => {
      this.#isThrottled = false;
      this.#run(() => this.#proceed());
    });
  }

  #proceed(): void {
    this.#deliverInbox();
    this.#reserveInputMemory(true);
    if (this.#isReceiving) this.#incoming.resume();
  }

  #clearInbox(): void {
    this.#inbox = [];
    this.#inboxChars = 0;
    this.#delivered = 0;
  }

  #writeHead(status: number): void {
    if (this.#outgoing.headersSent) return;
    writeHead(this.#outgoing, status, undefined, this.#options.isLast());
    this.#isChunked = this.#outgoing.chunkedEncoding;
    this.#outgoing.chunkedEncoding = false;
  }

  #sendLine(line: readonly JsonPart[]): void {
    const parts = this.#isChunked ? [text(`${lengthOf(line).toString(16)}\r\n`), ...line, CHUNK_END] : line;
    const isOneWrite = line.length <= PLAIN_LINE_PARTS && line.every(({ isBase64 }) => !isBase64);
    this.#sender.send(
      isOneWrite ? [{ bytes: Buffer.concat(parts.map(({ bytes }) => bytes)), isBase64: false }] : parts,
    );
  }

  /** Runs a handler callback. If the callback throws, ends the stream instead of crashing the process. */
  #run(act: () => void): void {
    if (this.#isDone) return;
    try {
      act();
    } catch (error) {
      this.#options.onFault(error);
      this.stop({ code: GRPC_CODES.INTERNAL, refusal: 'Failed', message: 'internal error' });
    }
  }
}

/** Overhead of a buffered message, in bytes. Each character takes up to two more. */
const MESSAGE_OVERHEAD_BYTES = 40;

const RESULT_PREFIX = text('{"result":');
const RESULT_SUFFIX = text('}\n');
const CHUNK_END = text('\r\n');
const LAST_CHUNK = text('0\r\n\r\n');
/** Number of parts in the line of a message without large values: RESULT_PREFIX, the message and RESULT_SUFFIX. */
const PLAIN_LINE_PARTS = 3;

function lengthOf(parts: readonly JsonPart[]): number {
  return parts.reduce((sum, part) => sum + jsonPartLength(part), 0);
}

function text(content: string): JsonPart {
  return { bytes: Buffer.from(content), isBase64: false };
}

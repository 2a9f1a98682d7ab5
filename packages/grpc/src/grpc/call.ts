/**
 * One gRPC call. A single object holds the HTTP/2 stream's state and provides the handler's API, which saves an
 * allocation per request.
 *
 * This file implements receiving. A message within one DATA frame is normally delivered as a view of that frame. Other
 * messages are reassembled in an Inbox. The Sender class implements sending, and manages the fields in the "Sending"
 * section below.
 */
import { gunzipSync } from 'node:zlib';
import { COSTLY_BYTES, eventLoopBudget } from '../common/event-loop-budget.js';
import type { ServerLimits } from '../common/options.js';
import { readU32, STREAM_ID_MAX } from '../common/protocol.js';
import type { Accountant, CallReservation } from '../common/reservations.js';
import { GrpcStatus } from '../common/status.js';
import type { CancelReason, StreamCall, UnaryCall } from './api.js';
import type { DeadlineEntry } from './deadline-wheel.js';
import { Inbox } from './inbox.js';
import type { Metadata, MetadataFields } from './metadata.js';
import type { RequestHead } from './request-head.js';

const PREFIX_BYTES = 5;
/** A request up to this size needs no extra memory reservation: the fixed amount per call covers it. */
const FREE_REQUEST_BYTES = 512;

/** Backpressure: decides when a handler may produce more responses. */
export interface CallBackpressure {
  checkQueueLong(call: ServerCall): boolean;
  isFull(call: ServerCall): boolean;
  mayRespond(call: ServerCall): boolean;
}

/** Sends a handler's messages, metadata and status. */
export interface CallSender {
  readonly backpressure: CallBackpressure;
  reply(call: ServerCall, message: Uint8Array, trailers: MetadataFields | undefined): void;
  replyParts(call: ServerCall, parts: readonly Uint8Array[], trailers: MetadataFields | undefined): void;
  replyBegin(call: ServerCall, bytes: number): void;
  replyPart(call: ServerCall, part: Uint8Array): void;
  send(call: ServerCall, message: Uint8Array, head?: Uint8Array): void;
  sendParts(call: ServerCall, parts: readonly Uint8Array[], head?: Uint8Array): void;
  sendHead(call: ServerCall, metadata: MetadataFields | undefined): void;
  end(call: ServerCall, trailers: Trailers): void;
  drop(call: ServerCall): void;
}

/** Milliseconds by which a call whose missed deadline is explained ends early, at most. */
const EXPLANATION_LEAD_MS = 100;

export interface CallDependencies {
  readonly limits: ServerLimits;
  readonly peer: string;
  readonly certificateName: string | undefined;
  readonly sender: CallSender;
  readonly accountant: Accountant | undefined;
  /** See GrpcServerOptions. */
  readonly explainDeadline?: ((message: string) => string) | undefined;
  /**
   * Adds `bytes` to the connection's count of buffered bytes; a negative value releases bytes. Returns false and adds
   * nothing if the count would exceed `heldBytesMax`.
   */
  reserve(bytes: number): boolean;
  /** Returns flow-control credit to the client for the bytes that the call's handler has consumed. */
  credit(call: ServerCall): void;
  /** Resets a stream whose response is complete. */
  resetAfterResponse(call: ServerCall): void;
  handlerFailed(error: unknown): void;
}

export interface Trailers {
  readonly code: GrpcStatus;
  readonly message: string;
  readonly metadata: MetadataFields | undefined;
}

/**
 * This class uses TypeScript's `private` instead of `#` fields. With `#` fields, gRPC calls are about 10% slower in
 * Node.js 20, and a handler cannot wrap its call in a Proxy.
 */
export class ServerCall implements UnaryCall, StreamCall, DeadlineEntry {
  readonly id: number;
  readonly head: RequestHead;
  readonly deadlineMs: number;
  readonly startedMs: number;
  private readonly deps: CallDependencies;

  // Sending.
  /**
   * The stream's send window, relative to the client's initial window size. The value starts at 0, grows with each
   * WINDOW_UPDATE, and shrinks with each byte sent.
   */
  sendCredit = 0;
  hasSentHead = false;
  /** True once the final status is known. The status is sent after the queued messages. */
  isEnding = false;
  /** True once the server has sent END_STREAM. */
  isLocalClosed = false;
  queue: Uint8Array[] | undefined = undefined;
  /** Index of the first chunk that is not completely sent. */
  queueAt = 0;
  /** Bytes of `queue[queueAt]` already sent. */
  queueOffset = 0;
  bytesQueued = 0;
  /**
   * Set when the send queue exceeds `callQueueBytesHigh`. Incoming messages are then paused until the queue drains to
   * half that limit.
   */
  isQueueLong = false;
  /** True while the handler is waiting for backpressure to ease. */
  isBlocked = false;
  /** Number of connection ticks (one per `tickMs`) for which this call has had data queued but has sent none of it. */
  stalledTicks = 0;
  isReady = false;
  readyPrevious: ServerCall | undefined = undefined;
  readyNext: ServerCall | undefined = undefined;
  /** Encoded trailers, or undefined for a plain OK status with no message or metadata. */
  trailers: Uint8Array | undefined = undefined;

  // Receiving.
  receiveWindow: number;
  /** Received bytes not yet acknowledged with a WINDOW_UPDATE. */
  uncreditedBytes = 0;
  dataBytes = 0;
  isRemoteClosed = false;
  reservedBytes = 0;
  private inbox: Inbox | undefined = undefined;
  private messageCount = 0;
  /** Size of a call's only request, which its handler may keep until the call ends. */
  private requestBytes = 0;
  private isParsing = false;
  private isPaused = false;
  private isThrottled = false;
  private hasSeenEnd = false;

  // Lifecycle.
  reservation: CallReservation | undefined = undefined;
  isCancelled = false;
  /** Whether the connection has removed the call. */
  isRemoved = false;
  lingerTicks = 0;
  deadlinePrevious: DeadlineEntry | undefined = undefined;
  deadlineNext: DeadlineEntry | undefined = undefined;
  deadlineSlot = -1;
  cancelReason: CancelReason | undefined = undefined;
  private cancelHandler: ((reason: CancelReason) => void) | undefined = undefined;
  private messageHandler: ((message: Uint8Array) => void) | undefined = undefined;
  private halfCloseHandler: (() => void) | undefined = undefined;
  /** Called when backpressure eases. A unary call uses this callback once; a stream keeps it registered. */
  private resumeHandler: (() => void) | undefined = undefined;

  constructor(deps: CallDependencies, id: number, head: RequestHead, nowMs: number) {
    if (id > STREAM_ID_MAX) throw new Error('stream id exceeds 2^31-1');
    this.deps = deps;
    this.id = id;
    this.head = head;
    const leadMs = deps.explainDeadline === undefined ? 0 : Math.min(EXPLANATION_LEAD_MS, head.timeoutMs / 10);
    this.deadlineMs = nowMs + head.timeoutMs - leadMs;
    this.startedMs = nowMs;
    this.receiveWindow = deps.limits.callWindowBytes;
  }

  get path(): string {
    return this.head.path;
  }

  get authority(): string {
    return this.head.authority;
  }

  get metadata(): Metadata {
    return this.head.metadata;
  }

  get peer(): string {
    return this.deps.peer;
  }

  get certificateName(): string | undefined {
    return this.deps.certificateName;
  }

  // Methods called by handlers.

  reply(message: Uint8Array, trailers?: MetadataFields): void {
    if (this.isCancelled) return;
    this.assertOpen();
    this.deps.sender.reply(this, message, trailers);
  }

  replyParts(parts: readonly Uint8Array[], trailers?: MetadataFields): void {
    if (this.isCancelled) return;
    this.assertOpen();
    this.deps.sender.replyParts(this, parts, trailers);
  }

  replyBegin(bytes: number): void {
    if (this.isCancelled) return;
    this.assertOpen();
    this.deps.sender.replyBegin(this, bytes);
  }

  replyPart(part: Uint8Array): void {
    if (!this.isCancelled) this.deps.sender.replyPart(this, part);
  }

  whenRoom(fn: () => void): void {
    if (this.isCancelled || this.deps.sender.backpressure.mayRespond(this)) this.run(fn, undefined);
    else this.resumeHandler = fn;
  }

  keep(bytes: number): boolean {
    this.requestBytes += bytes;
    // Count the request as undelivered meanwhile, so that evict() would report to the client that it had no effect.
    this.messageCount = 0;
    const isReserved = this.reservation?.keep(this.requestBytes) !== false;
    this.messageCount = 1;
    return isReserved;
  }

  fail(code: GrpcStatus, message: string, trailers?: MetadataFields): void {
    this.end(code, message, trailers);
  }

  end(code: GrpcStatus, message = '', trailers?: MetadataFields): void {
    if (this.isCancelled) return;
    this.assertOpen();
    this.deps.sender.end(this, { code, message, metadata: trailers });
  }

  send(message: Uint8Array, head?: Uint8Array): boolean {
    if (this.isCancelled) return false;
    this.assertOpen();
    this.deps.sender.send(this, message, head);
    return !this.deps.sender.backpressure.checkQueueLong(this);
  }

  sendParts(parts: readonly Uint8Array[], head?: Uint8Array): boolean {
    if (this.isCancelled) return false;
    this.assertOpen();
    this.deps.sender.sendParts(this, parts, head);
    return !this.deps.sender.backpressure.checkQueueLong(this);
  }

  get isFull(): boolean {
    return this.isCancelled || this.deps.sender.backpressure.isFull(this);
  }

  sendMetadata(metadata: MetadataFields): void {
    if (this.isCancelled) return;
    this.assertOpen();
    if (this.hasSentHead) throw new Error('response headers have already been sent');
    this.deps.sender.sendHead(this, metadata);
  }

  onCancel(fn: (reason: CancelReason) => void): void {
    this.cancelHandler = fn;
    // Treat the call as long-lived: a unary handler listens for cancellation only if it may wait indefinitely, as for a
    // lock.
    if (this.head.method?.kind === 'unary') this.reservation?.enter('standing');
    if (this.cancelReason !== undefined) this.run(fn, this.cancelReason);
  }

  onMessage(fn: (message: Uint8Array) => void): void {
    this.messageHandler = fn;
    this.drainInbox();
  }

  onHalfClose(fn: () => void): void {
    this.halfCloseHandler = fn;
    if (this.hasSeenEnd && !this.isEnding) this.run(fn, undefined);
  }

  onDrain(fn: () => void): void {
    this.resumeHandler = fn;
  }

  pause(): void {
    this.isPaused = true;
    // The rest of a message cannot arrive while the call is paused, so stop the timeout for incomplete messages.
    if (this.isDuplex) this.reservation?.enter('standing');
  }

  resume(): void {
    if (this.isPaused && this.isDuplex && this.inbox !== undefined) this.reservation?.enter('waiting');
    this.isPaused = false;
    this.drainInbox();
  }

  private assertOpen(): void {
    if (this.isEnding) throw new Error(`the call to ${this.path} has already ended`);
  }

  // Methods called by the connection.

  /**
   * Whether incoming messages can be delivered: a handler is set, the call is not paused, and the send queue is not
   * backed up.
   */
  get isReceiving(): boolean {
    return (
      !this.isPaused &&
      !this.isThrottled &&
      !this.isQueueLong &&
      (this.messageHandler !== undefined || this.head.method?.kind !== 'stream')
    );
  }

  /**
   * Whether even a short DATA frame can complete a message that is expensive to decode: a compressed or a partly
   * buffered one.
   */
  get mayBeCostly(): boolean {
    return this.head.isGzip || this.inbox !== undefined;
  }

  /**
   * True if the `unreadMs` timeout applies to this call. That timeout aborts a call whose client reads nothing.
   * Client-streaming and bidirectional calls are exempt until their final status is known.
   */
  get hasUnreadTimeout(): boolean {
    return this.isEnding || this.head.method?.kind !== 'stream';
  }

  /**
   * Starts the handler now if the call is client-streaming or bidirectional. Other handlers start when their request
   * message arrives.
   */
  begin(): void {
    if (this.head.method?.kind === 'stream') this.run(this.head.method.handler, this);
  }

  /** Handles a DATA frame's payload. For the last frame, the caller must set `isRemoteClosed` first. */
  receive(bytes: Buffer, start: number, end: number): void {
    let from = start;
    if (this.inbox === undefined) {
      this.isParsing = true;
      from = this.parse(bytes, from, end);
      this.isParsing = false;
    }
    if (from < end && !this.isEnding) this.bufferInput(bytes, from, end);
  }

  /**
   * Handles the client's half-close, which ends the request stream. Fails the call if a request message is missing or
   * incomplete. Otherwise a streaming handler is notified.
   */
  receiveEnd(): void {
    if (!this.isRemoteClosed || this.hasSeenEnd || this.isEnding) return;
    if (this.inbox !== undefined) {
      if (this.isReceiving) this.abort(GrpcStatus.internal, 'unexpected EOF', 'protocol');
      return;
    }
    this.hasSeenEnd = true;
    if (this.head.method?.kind === 'stream') {
      if (this.halfCloseHandler !== undefined) this.run(this.halfCloseHandler, undefined);
    } else if (this.messageCount === 0) {
      this.abort(GrpcStatus.internal, 'cardinality violation: received no request message', 'protocol');
    }
  }

  expire(): void {
    const message = 'context deadline exceeded';
    this.abort(GrpcStatus.deadlineExceeded, this.deps.explainDeadline?.(message) ?? message, 'deadline');
  }

  /**
   * Ends the call with the given status, even if the handler has already set one. Drops queued messages so that the
   * status goes out at once.
   */
  abort(code: GrpcStatus, message: string, reason: CancelReason, metadata?: MetadataFields): void {
    if (this.isLocalClosed || this.isRemoved) return;
    const wasEnding = this.isEnding;
    this.deps.sender.drop(this);
    this.deps.sender.end(this, { code, message, metadata });
    if (!wasEnding) this.notifyCancelled(reason);
  }

  /** Ends the call for lack of memory, and frees its stream at once. */
  evict(reason: string): void {
    // RESOURCE_EXHAUSTED tells a client that its request had no effect. UNAVAILABLE makes etcd's clients open a stream
    // again.
    const isUnserved = this.messageCount === 0 && this.head.method?.kind === 'unary';
    this.abort(
      isUnserved ? GrpcStatus.resourceExhausted : GrpcStatus.unavailable,
      reason,
      'protocol',
      this.evictionTrailers,
    );
    if (!this.isRemoved) this.deps.resetAfterResponse(this);
  }

  get evictionTrailers(): readonly (readonly [string, string])[] | undefined {
    return this.deps.accountant?.trailersOf?.(this.messageCount === 0);
  }

  /** Notifies the handler, as a cancellation, that the server has evicted the call and sent the response itself. */
  reportEviction(): void {
    this.notifyCancelled('protocol');
  }

  /** Ends the call without a status, because its stream was reset or its connection is closed. */
  cancel(reason: CancelReason): void {
    const wasEnding = this.isEnding;
    this.isEnding = true;
    if (!wasEnding) this.notifyCancelled(reason);
  }

  /**
   * Frees the call's buffered input. Those bytes and the call's metadata then stop counting towards the connection's
   * `heldBytesMax`.
   */
  release(): void {
    this.inbox = undefined;
    this.unreserve(this.reservedBytes);
  }

  reserve(bytes: number): boolean {
    if (!this.deps.reserve(bytes)) return false;
    this.reservedBytes += bytes;
    return true;
  }

  /** Delivers incoming messages that were buffered while the send queue was backed up. */
  receiveMore(): void {
    if (!this.isEnding) this.drainInbox();
  }

  runResumeHandler(): void {
    const handler = this.resumeHandler;
    if (handler === undefined || this.isEnding) return;
    if (this.head.method?.kind === 'unary') this.resumeHandler = undefined;
    this.run(handler, undefined);
  }

  private unreserve(bytes: number): void {
    this.deps.reserve(-bytes);
    this.reservedBytes -= bytes;
  }

  private notifyCancelled(reason: CancelReason): void {
    this.isCancelled = true;
    this.cancelReason = reason;
    if (this.cancelHandler !== undefined) this.run(this.cancelHandler, reason);
    // Wake a handler that is waiting in whenRoom(), so that it notices the cancellation.
    if (this.head.method?.kind === 'unary' && this.resumeHandler !== undefined) this.run(this.resumeHandler, undefined);
  }

  /** Runs a handler. If the handler throws, only this call fails. */
  private run<T>(fn: (argument: T) => void, argument: T): void {
    try {
      fn(argument);
    } catch (error) {
      this.handlerFailed(error);
    }
  }

  private handlerFailed(error: unknown): void {
    this.abort(GrpcStatus.internal, 'internal error', 'protocol');
    this.deps.handlerFailed(error);
  }

  private get isDuplex(): boolean {
    return this.head.method?.kind === 'stream' && !this.head.isHttp;
  }

  private bufferInput(bytes: Buffer, start: number, end: number): void {
    const isBeginning = this.inbox === undefined;
    this.inbox ??= new Inbox();
    const { inbox } = this;

    const capacity = Math.ceil(inbox.capacityFor(end - start));
    const growth = capacity - inbox.buffer.length;
    if (growth > 0 && this.reservation?.keep(capacity + this.requestBytes) === false) return;
    if (this.isEnding) return;
    if (isBeginning && this.isDuplex && this.isReceiving) this.reservation?.enter('waiting');
    if (growth > 0 && !this.reserve(growth)) {
      return this.abort(
        GrpcStatus.resourceExhausted,
        'grpc: too many incomplete messages on this connection',
        'protocol',
        this.evictionTrailers,
      );
    }

    this.reservation?.progress(end - start);
    inbox.append(bytes, start, end);
    this.drainInbox();
  }

  /** Delivers all complete messages in the inbox. */
  private drainInbox(): void {
    // Return if a handler has re-entered this method from within parse(). The running parse() will deliver the next
    // message.
    if (this.isParsing) return;

    const inbox = this.inbox;
    if (inbox !== undefined && this.isReceiving) {
      const before = this.messageCount;
      this.isParsing = true;
      inbox.from = this.parse(inbox.buffer, inbox.from, inbox.to);
      this.isParsing = false;

      if (inbox.from === inbox.to && this.inbox !== undefined) {
        this.unreserve(inbox.buffer.length);
        this.inbox = undefined;
        this.reservation?.keep(this.requestBytes);
      }
      if (this.isDuplex && this.messageCount > before && !this.isEnding) {
        this.reservation?.enter(this.inbox !== undefined && this.isReceiving ? 'waiting' : 'standing');
      }
    }

    if (this.isReceiving && !this.isRemoved) {
      this.deps.credit(this);
      this.receiveEnd();
    }
  }

  /** Delivers the complete messages between `start` and `end`. Returns the offset of the first incomplete message. */
  private parse(bytes: Buffer, start: number, end: number): number {
    if (this.head.isHttp) return this.deliverHttpBody(bytes, start, end);

    const max = this.deps.limits.messageBytesMax;
    let from = start;
    while (end - from >= PREFIX_BYTES && this.isReceiving && !this.isEnding) {
      const flag = bytes[from] as number;
      const length = readU32(bytes, from + 1);
      if (flag > 1) {
        this.abort(GrpcStatus.internal, `grpc: received unexpected payload format ${flag}`, 'protocol');
      } else if (length > max) {
        const message = `grpc: received message larger than max (${length} vs. ${max})`;
        this.abort(GrpcStatus.resourceExhausted, message, 'protocol');
      }

      const next = from + PREFIX_BYTES + length;
      if (this.isEnding || next > end) break;

      // `new Uint8Array` is faster than a Buffer's subarray(), which runs one more constructor.
      const message = new Uint8Array(bytes.buffer, bytes.byteOffset + from + PREFIX_BYTES, length);
      const isSmall = (flag === 0 || this.head.isOwnEncoding) && length < COSTLY_BYTES;
      // A stream's small messages count as CPU-heavy too: one frame holds thousands, and each may make the handler
      // visit all its watches.
      if (isSmall && !this.isDuplex) this.deliver(message);
      else if (!this.deliverCostly(message, !isSmall && flag === 1, isSmall)) break;
      from = next;
    }

    // If the call is ending, report all bytes as consumed, so that the rest of the input is dropped.
    return this.isEnding ? end : from;
  }

  /**
   * Delivers a message within the event loop's time budget, or returns false if it must wait. The connection throttles
   * only whole frames, and one frame or the inbox may hold many messages.
   */
  private deliverCostly(message: Uint8Array, isCompressed: boolean, isSmall: boolean): boolean {
    if (eventLoopBudget.isSpent && this.isDuplex && !(isSmall && eventLoopBudget.admits(this, message.length))) {
      this.isThrottled = true;
      eventLoopBudget.wait(() => {
        this.isThrottled = false;
        this.receiveMore();
      });
      return false;
    }
    const begunMs = performance.now();
    if (isCompressed) this.deliverCompressed(message);
    else this.deliver(message);
    eventLoopBudget.spend(performance.now() - begunMs);
    return true;
  }

  /** Like parse(), for the body of an HTTP request, which is not divided into messages. */
  private deliverHttpBody(bytes: Buffer, start: number, end: number): number {
    if (this.isEnding) return end;
    if (!this.isReceiving) return start;
    this.deliver(bytes.subarray(start, end));
    return end;
  }

  private deliver(message: Uint8Array): void {
    const method = this.head.method;
    if (method === undefined) return;
    if (method.kind === 'stream') {
      this.messageCount += 1;
      if (this.messageHandler !== undefined) this.run(this.messageHandler, message);
      return;
    }

    if (this.messageCount > 0) {
      return this.abort(GrpcStatus.internal, 'cardinality violation: received multiple request messages', 'protocol');
    }
    if (message.length > FREE_REQUEST_BYTES) {
      this.requestBytes = message.length;
      if (this.reservation?.keep(message.length) === false) return;
    }

    this.messageCount = 1;
    this.reservation?.enter(method.kind === 'unary' ? 'working' : 'standing');
    try {
      method.handler(this, message);
    } catch (error) {
      this.handlerFailed(error);
    }
  }

  private deliverCompressed(message: Uint8Array): void {
    if (this.head.isOwnEncoding) return this.deliver(message);
    if (!this.head.isGzip) {
      const text = 'grpc: compressed flag set with identity or empty encoding';
      return this.abort(GrpcStatus.internal, text, 'protocol');
    }

    const max = this.deps.limits.messageBytesMax;
    let plain: Uint8Array;
    try {
      plain = gunzipSync(message, { maxOutputLength: max });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') {
        const text = `grpc: received message after decompression larger than max ${max}`;
        return this.abort(GrpcStatus.resourceExhausted, text, 'protocol');
      }
      const text = `grpc: failed to decompress the received message: ${(error as Error).message}`;
      return this.abort(GrpcStatus.internal, text, 'protocol');
    }

    this.deliver(plain);
  }
}

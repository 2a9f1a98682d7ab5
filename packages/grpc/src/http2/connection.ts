/**
 * The server side of one HTTP/2 connection (RFC 9113). Manages the socket, the calls and the rate limits, from preface
 * to close.
 *
 * Connection-level errors are thrown as ConnectionError. #read() catches the error, sends GOAWAY, stops reading, and
 * gives the client `lingerMs` to read the reason.
 */
import type { Socket } from 'node:net';
import { eventLoopBudget } from '../common/event-loop-budget.js';
import type { GrpcServerOptions, ServerLimits } from '../common/options.js';
import {
  CLIENT_PREFACE,
  ConnectionError,
  ErrorCode,
  FRAME_BYTES_DEFAULT,
  INITIAL_WINDOW_BYTES,
  STREAM_ID_MAX,
} from '../common/protocol.js';
import type { Accountant, Evictable } from '../common/reservations.js';
import { GrpcStatus } from '../common/status.js';
import { type CallDependencies, ServerCall } from '../grpc/call.js';
import type { DeadlineWheel } from '../grpc/deadline-wheel.js';
import type { MethodTable } from '../grpc/method-table.js';
import type { EarlyRefusal, RequestHead } from '../grpc/request-head.js';
import { ResponseEncoder } from '../hpack/encoder.js';
import { BufferReservations } from './buffer-reservations.js';
import { CallQueue } from './call-queue.js';
import { CallTable } from './call-table.js';
import { ClosedStreams, StreamEnding } from './closed-streams.js';
import { ControlWriter } from './control-writer.js';
import { FrameReader } from './frame-reader.js';
import type { HeadSize } from './header-blocks.js';
import { type HttpHandler, HttpStream } from './http-stream.js';
import { Output, type OutputDependencies, type OutputPool } from './output.js';
import type { QueuedMemory } from './queued-memory.js';
import { PingPolicy, TokenBucket } from './rate-limits.js';
import { Receiver, type ReceiverDependencies } from './receiver.js';
import { Sender, type SenderDependencies } from './sender.js';
import { type PeerSettings, serverSettings } from './settings.js';

/** Cumulative counters since the server started. */
export interface ServerCounters {
  callsStarted: number;
  callsRefused: number;
  callsCancelled: number;
  connectionErrors: number;
  bytesRead: number;
  bytesWritten: number;
}

export interface ConnectionDependencies {
  readonly limits: ServerLimits;
  readonly methods: MethodTable;
  readonly deadlines: DeadlineWheel;
  readonly counters: ServerCounters;
  readonly pool: OutputPool;
  readonly memory: QueuedMemory;
  readonly accountantOf?: GrpcServerOptions['accountantOf'];
  readonly explainDeadline?: GrpcServerOptions['explainDeadline'];
  now(): number;
  /** Schedules flush() for the end of this event-loop iteration. */
  scheduleFlush(connection: Connection): void;
  connectionClosed(connection: Connection): void;
  handlerFailed(error: unknown): void;
  /** Milliseconds between two calls of tick(). */
  readonly tickMs: number;
  /** Schedules resumeBlocked() for a later event-loop iteration. */
  scheduleResume(connection: Connection): void;
}

/**
 * States of a connection. `draining`: a graceful shutdown is in progress. `closing`: all input is ignored. `gone`: the
 * socket is closed.
 */
type State = 'open' | 'draining' | 'closing' | 'gone';

/** Payloads of the server's pings. The ACK echoes the payload, which identifies the ping. */
const PING_ALIVE = Buffer.from('quorate?');
const PING_DRAIN = Buffer.from('goodbye?');

/**
 * Number of timer ticks to wait for the client's half-close after the response is complete. The server then resets the
 * stream.
 */
const LINGER_TICKS = 2;

/** Metadata up to this size does not count towards `heldBytesMax`, because every call needs a little metadata. */
const FREE_HEAD_BYTES = 1024;

/**
 * Number of control frames that the client may send for each DATA frame that it receives. The client needs one
 * WINDOW_UPDATE for the stream and one for the connection.
 */
const FRAMES_PER_DATA = 2;

/**
 * Age after which a call can be cancelled without counting against the rate limit. Cancelling a slow call is normal
 * client behaviour.
 */
const CANCEL_FREE_MS = 10;

/** A client cancellation within this many milliseconds of the deadline is treated as a timeout. */
const DEADLINE_SLACK_MS = 20;

/**
 * When a client changes its initial window size, the server must update open calls. For the rate limit, every
 * CALLS_PER_IDLE_FRAME updated calls count as one control frame.
 */
const CALLS_PER_IDLE_FRAME = 8;

const TOO_MUCH_BUFFERED: EarlyRefusal = {
  httpStatus: 200,
  code: GrpcStatus.resourceExhausted,
  message: 'grpc: too much metadata on this connection',
};

export class Connection implements CallDependencies, SenderDependencies, ReceiverDependencies, OutputDependencies {
  readonly limits: ServerLimits;
  readonly methods: MethodTable;
  readonly pool: OutputPool;
  readonly memory: QueuedMemory;
  readonly calls: CallTable<ServerCall> = new CallTable();
  readonly closed: ClosedStreams = new ClosedStreams();
  readonly sender: Sender;
  readonly control: ControlWriter;
  readonly peer: string;
  readonly certificateName: string | undefined;
  readonly #deps: ConnectionDependencies;
  readonly #socket: Socket;
  readonly #onHttp: HttpHandler | undefined;
  readonly accountant: Accountant | undefined;
  readonly explainDeadline: GrpcServerOptions['explainDeadline'];
  readonly #bufferReservations: BufferReservations | undefined;
  readonly #output: Output;
  readonly #encoder: ResponseEncoder = new ResponseEncoder();
  readonly #receiver: Receiver;
  readonly #reader: FrameReader;
  readonly #cancelLimiter: TokenBucket;
  readonly #controlFrameLimiter: TokenBucket;
  readonly #pingPolicy: PingPolicy;
  #state: State = 'open';
  #prefaceBytes = 0;
  /** Input that waits for a later iteration of the event loop. The socket is paused meanwhile. */
  #deferredInput: Buffer | undefined;
  /** The time when the current chunk arrived. */
  #nowMs: number;
  readonly #startedMs: number;
  #lastReceivedMs: number;
  /** When the unanswered keep-alive ping was sent, or 0 if none is outstanding. */
  #pingSentMs = 0;
  #blockedSinceMs = 0;
  #closingSinceMs = 0;
  /**
   * True during a graceful close. The client then gets `keepAliveTimeoutMs` to read the remaining output, instead of
   * the shorter `lingerMs`.
   */
  #isGraceful = false;
  #drainingSinceMs = 0;
  #isDrainAnnounced = false;
  #reservedBytes = 0;
  /** Number of written bytes already added to `counters.bytesWritten`. */
  #countedBytes = 0;
  /** Calls whose response is complete but whose client has not half-closed yet. */
  readonly #lingering = new CallQueue<ServerCall>();
  /**
   * Number of late RST_STREAM frames that are exempt from the rate limit. A client may reset a call just as the server
   * ends it, so each call that ends without a client reset adds one to this number.
   */
  #lateResetsAllowed = 0;
  #isChangingWindows = false;

  constructor(deps: ConnectionDependencies, socket: Socket, certificateName?: string, onHttp?: HttpHandler) {
    this.#onHttp = onHttp;
    this.#deps = deps;
    this.limits = deps.limits;
    this.methods = deps.methods;
    this.pool = deps.pool;
    this.memory = deps.memory;
    this.#socket = socket;

    this.explainDeadline = deps.explainDeadline;
    this.accountant = deps.accountantOf?.(socket);
    this.#bufferReservations = this.accountant && new BufferReservations(this.accountant, this);
    this.peer = `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`;
    this.certificateName = certificateName;

    this.#nowMs = deps.now();
    this.#startedMs = this.#nowMs;
    this.#lastReceivedMs = this.#nowMs;

    this.#output = new Output(socket, this, deps.limits.socketQueueBytesHigh);
    this.control = new ControlWriter(this.#output);
    this.sender = new Sender(this, this.#output, this.#encoder);
    this.#receiver = new Receiver(this);
    this.#reader = new FrameReader(this.#receiver, FRAME_BYTES_DEFAULT);

    this.#cancelLimiter = new TokenBucket(deps.limits.cancelBurst, deps.limits.cancelsPerSecond, this.#nowMs);
    this.#controlFrameLimiter = new TokenBucket(
      deps.limits.idleFrameBurst,
      deps.limits.idleFramesPerSecond,
      this.#nowMs,
    );
    this.#pingPolicy = new PingPolicy(deps.limits.pingIntervalMsMin);
  }

  /** Starts serving the connection. `head` contains any bytes that the caller has already read from the socket. */
  start(head: Uint8Array | undefined): void {
    const socket = this.#socket;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('drain', () => this.#onDrain());
    socket.on('end', () => this.#finish());
    // Ignore errors: Node.js always emits `close` afterwards, and #onClose() cleans up then.
    socket.on('error', () => undefined);
    socket.on('close', () => this.#onClose());

    this.control.settings(serverSettings(this.limits));
    const more = this.limits.connectionWindowBytes - INITIAL_WINDOW_BYTES;
    if (more > 0) this.control.windowUpdate(0, more);

    if (head !== undefined && head.length > 0) {
      this.#onData(Buffer.from(head.buffer, head.byteOffset, head.byteLength));
    }
    // The code that accepted the socket may have paused it.
    socket.resume();
    if (socket.destroyed) this.#onClose();
  }

  // Reading.

  #onData(chunk: Buffer): void {
    if (this.#state === 'closing' || this.#state === 'gone') return;
    this.#deps.counters.bytesRead += chunk.length;
    if (this.#deferredInput === undefined) this.#read(chunk);
    else {
      this.#deferredInput = Buffer.concat([this.#deferredInput, chunk]);
      this.#socket.pause();
    }
  }

  #read(chunk: Buffer): void {
    this.#nowMs = this.#deps.now();
    this.#lastReceivedMs = this.#nowMs;
    if (!eventLoopBudget.admits(this, chunk.length)) return this.#defer(chunk);

    const begunMs = performance.now();
    try {
      const from = this.#prefaceBytes < CLIENT_PREFACE.length ? this.#preface(chunk) : 0;
      const rest = from < chunk.length ? this.#reader.push(from === 0 ? chunk : chunk.subarray(from)) : undefined;
      if (rest !== undefined) this.#defer(rest);
    } catch (error) {
      if (error instanceof ConnectionError) return this.#fail(error.code, error.message);
      this.#fail(ErrorCode.internalError, 'internal error');
      this.#deps.handlerFailed(error);
    } finally {
      eventLoopBudget.spend(performance.now() - begunMs);
    }
  }

  /**
   * Postpones parsing `rest` to a later event-loop iteration. Copies it, because the next socket read overwrites the
   * buffer.
   */
  #defer(rest: Buffer): void {
    this.#deferredInput = Buffer.from(rest);
    this.#socket.pause();
    eventLoopBudget.wait(() => {
      const deferred = this.#deferredInput;
      this.#deferredInput = undefined;
      if (deferred === undefined || this.#state === 'closing' || this.#state === 'gone') return;
      this.#read(deferred);
      if (this.#deferredInput === undefined && this.#blockedSinceMs === 0) this.#socket.resume();
    });
  }

  /**
   * Checks the client's connection preface (RFC 9113 3.4). Returns the offset in the chunk at which the preface ends.
   */
  #preface(chunk: Buffer): number {
    const taken = Math.min(CLIENT_PREFACE.length - this.#prefaceBytes, chunk.length);
    const expected = CLIENT_PREFACE.subarray(this.#prefaceBytes, this.#prefaceBytes + taken);
    if (expected.compare(chunk, 0, taken) !== 0) {
      throw new ConnectionError(ErrorCode.protocolError, 'invalid HTTP/2 connection preface');
    }
    this.#prefaceBytes += taken;
    return taken;
  }

  /** Begins a call. `head` is undefined if the request is malformed. */
  begin(streamId: number, head: RequestHead | undefined, isLast: boolean, size: HeadSize): void {
    if (head === undefined) return this.#refuseStream(streamId, ErrorCode.protocolError);
    if (isLast && head.contentLength > 0) return this.#refuseStream(streamId, ErrorCode.protocolError);
    // REFUSED_STREAM promises that the call had no effect, so the client may retry it elsewhere (RFC 9113 8.7).
    const isFull = this.calls.size >= this.limits.callsPerConnectionMax;
    if (isFull || this.#isDrainAnnounced) return this.#refuseStream(streamId, ErrorCode.refusedStream);

    this.#deps.counters.callsStarted += 1;
    const call = new ServerCall(this, streamId, head, this.#nowMs);
    call.isRemoteClosed = isLast;
    this.calls.add(call);

    if (head.isHttp && this.#onHttp !== undefined) return this.#beginHttp(call, size, this.#onHttp);
    if (!this.#reserveMemory(call, size.heapBytes, call)) return;
    call.reservation?.enter(head.method?.kind === 'stream' ? 'standing' : 'waiting');

    let refusal = head.refusal;
    if (size.freshBytes > FREE_HEAD_BYTES && !call.reserve(size.freshBytes)) refusal ??= TOO_MUCH_BUFFERED;
    if (refusal !== undefined) {
      this.#deps.counters.callsRefused += 1;
      return this.sender.refuse(call, refusal);
    }

    if (call.deadlineMs !== Infinity) this.#deps.deadlines.add(call);
    call.begin();
    if (isLast && !call.isRemoved) call.receiveEnd();
  }

  #beginHttp(call: ServerCall, size: HeadSize, onHttp: HttpHandler): void {
    const stream = new HttpStream(call, this.sender);
    if (!this.#reserveMemory(call, size.heapBytes, stream)) return;
    if (size.freshBytes > FREE_HEAD_BYTES && !call.reserve(size.freshBytes)) stream.refuse();
    else onHttp(stream);
  }

  /** Reserves memory for a new call. Returns false if the call has failed for lack of memory. */
  #reserveMemory(call: ServerCall, headBytes: number, evictable: Evictable): boolean {
    const reservation = this.accountant?.claimCall(call.head, headBytes, this.#nowMs, evictable);
    if (typeof reservation === 'string') {
      this.#deps.counters.callsRefused += 1;
      evictable.evict(reservation);
      return false;
    }
    // The reservation may have evicted this very connection to free memory.
    if (call.isRemoved) reservation?.release();
    else call.reservation = reservation;
    return !call.isRemoved;
  }

  setHeaderBlockBytes(bytes: number): void {
    this.#bufferReservations?.setBlock(bytes);
  }

  /** Closes the connection, because the memory budget has evicted its header block or its unread output. */
  evict(reason: string): void {
    this.#fail(ErrorCode.enhanceYourCalm, reason);
  }

  applySettings(settings: PeerSettings): void {
    if (settings.headerTableBytes !== undefined) this.#encoder.setTableBytesMax(settings.headerTableBytes);
    // Acknowledge the SETTINGS frame before applying the new window size. A larger window may let queued DATA frames go
    // out, and frames that rely on the new settings must follow the acknowledgement (RFC 9113 6.5.3).
    this.control.settingsAck();
    if (settings.initialWindowBytes === undefined) return;
    this.#isChangingWindows = true;
    const callsVisited = this.sender.setPeerInitialWindow(settings.initialWindowBytes, this.calls);
    this.#isChangingWindows = false;
    if (callsVisited > 0) this.#chargeControlFrames(Math.ceil(callsVisited / CALLS_PER_IDLE_FRAME));
  }

  onPing(payload: Uint8Array): void {
    if (!this.#pingPolicy.ping(this.#nowMs, this.calls.size > 0)) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, 'too_many_pings');
    }
    this.control.ping(payload, true);
  }

  onPingAck(payload: Uint8Array): void {
    if (this.#state === 'draining' && PING_DRAIN.equals(payload)) this.#announceDrain();
  }

  resetByClient(call: ServerCall): void {
    // A cancellation counts against the rate limit only if the call has just begun and is still unanswered. Such
    // cancellations waste the server's work.
    if (!call.isLocalClosed && this.#nowMs - call.startedMs < CANCEL_FREE_MS) this.#chargeCancellation();
    this.#remove(call, StreamEnding.resetByPeer);
    this.#deps.counters.callsCancelled += 1;
    call.cancel(this.#nowMs + DEADLINE_SLACK_MS >= call.deadlineMs ? 'deadline' : 'client');
  }

  /** Handles a reset for a call that has already ended. */
  resetAfterEnd(): void {
    if (this.#lateResetsAllowed > 0) this.#lateResetsAllowed -= 1;
    else this.#chargeControlFrames(1);
  }

  /** Counts a frame that carries no request or data. Throws a ConnectionError if there are too many. */
  countControlFrame(): void {
    this.#chargeControlFrames(1);
  }

  #chargeControlFrames(amount: number): void {
    if (this.#controlFrameLimiter.take(this.#nowMs, amount)) return;
    throw new ConnectionError(ErrorCode.enhanceYourCalm, 'too many no-op frames');
  }

  #chargeCancellation(): void {
    if (this.#cancelLimiter.take(this.#nowMs, 1)) return;
    throw new ConnectionError(ErrorCode.enhanceYourCalm, 'too many cancelled calls');
  }

  // Methods called by ServerCall and Sender.

  reserve(bytes: number): boolean {
    if (bytes > 0 && this.#reservedBytes + bytes > this.limits.heldBytesMax) return false;
    this.#reservedBytes += bytes;
    return true;
  }

  credit(call: ServerCall): void {
    if (call.isRemoteClosed || call.isEnding || call.uncreditedBytes * 2 < this.limits.callWindowBytes) return;
    this.control.windowUpdate(call.id, call.uncreditedBytes);
    call.receiveWindow += call.uncreditedBytes;
    call.uncreditedBytes = 0;
  }

  handlerFailed(error: unknown): void {
    this.#deps.handlerFailed(error);
  }

  dataSent(): void {
    // Clients respond to DATA frames with control frames, so each DATA frame sent adds to the client's budget for
    // control frames. Data that a SETTINGS frame has unblocked adds nothing, or else a flood of SETTINGS frames could
    // refill its own budget.
    if (!this.#isChangingWindows) this.#controlFrameLimiter.give(FRAMES_PER_DATA);
    // Exempt the client's next ping from the ping rate limit. While receiving a long response, grpc-go sends one ping
    // per round trip to estimate the bandwidth.
    this.#pingPolicy.allowNextPing();
  }

  localClosed(call: ServerCall): void {
    this.#pingPolicy.allowNextPing();
    this.#deps.deadlines.remove(call);
    if (call.isRemoteClosed) return this.complete(call);
    this.#lingering.add(call);
    call.reservation?.enter('waiting');
  }

  /** Removes a call after both sides have closed its stream. */
  complete(call: ServerCall): void {
    this.#remove(call, StreamEnding.complete);
  }

  /** Asks the client not to send the rest of its request, since the response is complete (RFC 9113 8.1). */
  resetAfterResponse(call: ServerCall): void {
    this.abandon(call, ErrorCode.noError);
  }

  /**
   * Resets a stream on the server's initiative. This does not count towards the client's rate limit for cancellations.
   */
  abandon(call: ServerCall, code: number): void {
    this.control.resetStream(call.id, code);
    this.#remove(call, StreamEnding.resetByUs);
  }

  /**
   * Resets a stream after a protocol error by the client. The reset counts against the rate limit for cancellations.
   * Otherwise a client could bypass that limit by provoking resets (CVE-2025-8671).
   */
  resetStream(call: ServerCall, code: number): void {
    this.control.resetStream(call.id, code);
    this.#remove(call, StreamEnding.resetByUs);
    call.cancel('protocol');
    this.#chargeCancellation();
  }

  resetClosedStream(streamId: number, code: number): void {
    this.control.resetStream(streamId, code);
    this.closed.add(streamId, StreamEnding.resetByUs);
  }

  #refuseStream(streamId: number, code: number): void {
    this.#chargeCancellation();
    this.#deps.counters.callsRefused += 1;
    this.resetClosedStream(streamId, code);
  }

  #remove(call: ServerCall, ending: StreamEnding): void {
    if (call.isRemoved) return;
    call.isRemoved = true;
    this.calls.delete(call.id);
    this.closed.add(call.id, ending);
    if (ending !== StreamEnding.resetByPeer && this.#lateResetsAllowed < this.limits.callsPerConnectionMax) {
      this.#lateResetsAllowed += 1;
    }
    if (call.isLocalClosed) this.#lingering.delete(call);
    if (call.deadlineSlot >= 0) this.#deps.deadlines.remove(call);
    if (call.bytesQueued > 0 || call.isBlocked) this.sender.drop(call);
    if (call.reservedBytes > 0) call.release();
    call.reservation?.release();
    if (this.#isDrainAnnounced && this.calls.size === 0) this.#finish();
  }

  // Writing.

  scheduleFlush(): void {
    this.#deps.scheduleFlush(this);
  }

  /** Writes the buffered output to the socket. Stops reading from a client that is not reading its responses. */
  flush(): void {
    this.#output.flush();
    this.resumeBlocked();
    this.#deps.counters.bytesWritten += this.#output.bytesWritten - this.#countedBytes;
    this.#countedBytes = this.#output.bytesWritten;
    // Pause reading only if `writableNeedDrain` is set. Without that flag, Node.js would not emit the `drain` event,
    // and reading would never resume.
    const { writableLength, writableNeedDrain } = this.#socket;
    if (this.#state === 'open') this.#bufferReservations?.setOutput(writableNeedDrain ? writableLength : 0);
    const isBehind = writableNeedDrain && writableLength > this.limits.socketQueueBytesMax;
    if (!isBehind || this.#blockedSinceMs > 0 || this.#state === 'closing') return;
    this.#blockedSinceMs = this.#deps.now();
    this.#socket.pause();
  }

  /** Resumes handlers blocked by backpressure, if the send queues have free space. */
  resumeBlocked(): void {
    const { backpressure } = this.sender;
    if (backpressure.hasWaiters && this.#state !== 'gone' && backpressure.serve()) this.#deps.scheduleResume(this);
  }

  #onDrain(): void {
    if (this.#state === 'gone') return;
    this.#bufferReservations?.setOutput(0);
    if (this.#blockedSinceMs > 0) {
      this.#blockedSinceMs = 0;
      this.#socket.resume();
    }
    this.sender.pump();
  }

  // Lifecycle.

  /** Checks every time limit; called every `tickMs`. */
  tick(nowMs: number): void {
    if (this.#state === 'closing') {
      const isGraceful = this.#isGraceful && this.#socket.writableLength > 0;
      const limitMs = isGraceful ? this.limits.keepAliveTimeoutMs : this.limits.lingerMs;
      if (nowMs - this.#closingSinceMs >= limitMs) this.#socket.destroy();
      return;
    }

    if (!this.#receiver.hasSettings && nowMs - this.#startedMs >= this.limits.handshakeMs) {
      return this.#fail(ErrorCode.protocolError, 'timed out waiting for the connection preface and SETTINGS');
    }
    if (this.#blockedSinceMs > 0 && nowMs - this.#blockedSinceMs >= this.limits.keepAliveTimeoutMs) {
      this.#socket.destroy();
      return;
    }

    this.#keepAlive(nowMs);
    this.#endLingering();
    this.calls.trim();
    for (const call of this.sender.backpressure.tick(this.#deps.tickMs)) this.abortStalledCall(call);
    this.resumeBlocked();
    if (this.#state === 'draining' && nowMs - this.#drainingSinceMs >= this.limits.lingerMs) this.#announceDrain();
  }

  /** Ends a call whose client does not read the response. */
  abortStalledCall(call: ServerCall): void {
    // Use UNAVAILABLE, because it makes etcd's clients resume their watches where they left off.
    call.abort(GrpcStatus.unavailable, 'grpc: the client did not read the response', 'protocol');
  }

  #keepAlive(nowMs: number): void {
    if (this.#pingSentMs > 0 && this.#lastReceivedMs >= this.#pingSentMs) this.#pingSentMs = 0;
    if (this.#pingSentMs > 0) {
      if (nowMs - this.#pingSentMs >= this.limits.keepAliveTimeoutMs) this.#socket.destroy();
      return;
    }
    if (nowMs - this.#lastReceivedMs < this.limits.keepAliveIntervalMs) return;
    this.#pingSentMs = nowMs;
    this.control.ping(PING_ALIVE, false);
  }

  #endLingering(): void {
    for (let call = this.#lingering.first; call !== undefined; ) {
      const next = call.readyNext;
      call.lingerTicks += 1;
      if (call.lingerTicks > LINGER_TICKS) this.resetAfterResponse(call);
      call = next;
    }
  }

  /**
   * Shuts down gracefully (RFC 9113 6.8) by sending GOAWAY and then a ping. Calls that arrive before the ping's ACK are
   * still served, and the connection closes when the last call ends.
   */
  drain(): void {
    if (this.#state !== 'open') return;
    this.#state = 'draining';
    this.#isGraceful = true;
    this.#drainingSinceMs = this.#deps.now();
    this.control.goAway(STREAM_ID_MAX, ErrorCode.noError, 'server is stopping');
    this.control.ping(PING_DRAIN, false);
  }

  #announceDrain(): void {
    if (this.#isDrainAnnounced) return;
    this.#isDrainAnnounced = true;
    this.control.goAway(this.#receiver.lastStreamId, ErrorCode.noError, 'server is stopping');
    if (this.calls.size === 0) this.#finish();
  }

  /** Fails all open calls with UNAVAILABLE and closes the connection. */
  stop(): void {
    this.#isGraceful = false;
    if (this.#state === 'closing' || this.#state === 'gone') return;
    for (const call of this.calls.all()) call.abort(GrpcStatus.unavailable, 'server is stopping', 'stopping');
    this.#announceDrain();
    this.#finish();
  }

  #fail(code: number, message: string): void {
    if (this.#state === 'closing' || this.#state === 'gone') return;
    this.#deps.counters.connectionErrors += 1;
    this.#isGraceful = false;
    this.control.goAway(this.#receiver.lastStreamId, code, message);
    this.#finish();
  }

  /**
   * Flushes the output and half-closes the socket. Further input is discarded until the client closes too, or until a
   * timeout (normally `lingerMs`).
   */
  #finish(): void {
    if (this.#state === 'closing' || this.#state === 'gone') return;
    this.#state = 'closing';
    this.#closingSinceMs = this.#deps.now();
    this.#reader.stop();
    this.#cancelAll();
    this.flush();
    this.#socket.resume();
    this.#socket.end();
  }

  #onClose(): void {
    if (this.#state === 'gone') return;
    this.#state = 'gone';
    this.#reader.stop();
    this.#cancelAll();
    this.#deps.connectionClosed(this);
  }

  #cancelAll(): void {
    this.#receiver.stop();
    this.#bufferReservations?.setOutput(0);
    for (const call of this.calls.all()) {
      this.#remove(call, StreamEnding.resetByUs);
      call.cancel('connection');
    }
  }
}

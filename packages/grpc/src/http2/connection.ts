/**
 * The server side of one HTTP/2 connection (RFC 9113). Manages the socket, the calls and the rate limits, from preface to close.
 *
 * Connection-level errors are thrown as ConnectionError. #read() catches the error, sends GOAWAY, stops reading, and gives the client
 * `lingerMs` to read the reason.
 */
import type { Socket } from 'node:net';
import type { Accountant, Claimant } from '../common/claims.js';
import type { GrpcServerOptions, ServerLimits } from '../common/options.js';
import {
  CLIENT_PREFACE,
  ConnectionError,
  ErrorCode,
  FRAME_BYTES_DEFAULT,
  INITIAL_WINDOW_BYTES,
  STREAM_ID_MAX,
} from '../common/protocol.js';
import { GrpcStatus } from '../common/status.js';
import { turns } from '../common/turns.js';
import { type CallOwner, ServerCall } from '../grpc/call.js';
import type { DeadlineWheel } from '../grpc/deadline-wheel.js';
import type { MethodTable } from '../grpc/method-table.js';
import type { EarlyRefusal, RequestHead } from '../grpc/request-head.js';
import { ResponseEncoder } from '../hpack/encoder.js';
import { PingRule, TokenBucket } from './budgets.js';
import { BufferClaims } from './buffer-claims.js';
import { CallQueue } from './call-queue.js';
import { CallTable } from './call-table.js';
import { ClosedStreams, StreamEnding } from './closed-streams.js';
import { ControlWriter } from './control-writer.js';
import { FrameReader } from './frame-reader.js';
import type { HeadSize } from './header-blocks.js';
import { type HttpHandler, HttpStream } from './http-stream.js';
import { Output, type OutputOwner, type OutputPool } from './output.js';
import type { QueuedMemory } from './queued-memory.js';
import { Receiver, type ReceiverOwner } from './receiver.js';
import { Sender, type SenderOwner } from './sender.js';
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

export interface ConnectionOwner {
  readonly limits: ServerLimits;
  readonly methods: MethodTable;
  readonly deadlines: DeadlineWheel;
  readonly counters: ServerCounters;
  readonly pool: OutputPool;
  readonly memory: QueuedMemory;
  readonly accountantOf?: GrpcServerOptions['accountantOf'];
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
 * States of a connection. `draining`: a graceful shutdown is in progress. `closing`: all input is ignored. `gone`: the socket is closed.
 */
type State = 'open' | 'draining' | 'closing' | 'gone';

/** Payloads of the server's pings. The ACK echoes the payload, which identifies the ping. */
const PING_ALIVE = Buffer.from('quorate?');
const PING_DRAIN = Buffer.from('goodbye?');

/** Number of timer ticks to wait for the client's half-close after the response is complete. The server then resets the stream. */
const LINGER_TICKS = 2;

/** Metadata up to this size does not count towards `heldBytesMax`, because every call needs a little metadata. */
const FREE_HEAD_BYTES = 1024;

/**
 * Number of control frames that the client may send for each DATA frame that it receives. The client needs one WINDOW_UPDATE for the
 * stream and one for the connection.
 */
const FRAMES_PER_DATA = 2;

/** Age after which a call can be cancelled without counting against the rate limit. Cancelling a slow call is normal client behaviour. */
const CANCEL_FREE_MS = 10;

/** A client cancellation within this many milliseconds of the deadline is treated as a timeout. */
const DEADLINE_SLACK_MS = 20;

/**
 * When a client changes its initial window size, the server must update open calls. For the rate limit, every CALLS_PER_IDLE_FRAME updated
 * calls count as one control frame.
 */
const CALLS_PER_IDLE_FRAME = 8;

const TOO_MUCH_BUFFERED: EarlyRefusal = {
  httpStatus: 200,
  code: GrpcStatus.resourceExhausted,
  message: 'grpc: too much metadata on this connection',
};

export class Connection implements CallOwner, SenderOwner, ReceiverOwner, OutputOwner {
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
  readonly #owner: ConnectionOwner;
  readonly #socket: Socket;
  readonly #onHttp: HttpHandler | undefined;
  readonly accountant: Accountant | undefined;
  readonly #buffers: BufferClaims | undefined;
  readonly #output: Output;
  readonly #encoder: ResponseEncoder = new ResponseEncoder();
  readonly #receiver: Receiver;
  readonly #reader: FrameReader;
  readonly #cancels: TokenBucket;
  readonly #idleFrames: TokenBucket;
  readonly #pings: PingRule;
  #state: State = 'open';
  #prefaceBytes = 0;
  /** Input that waits for a later iteration of the event loop. The socket is paused meanwhile. */
  #deferred: Buffer | undefined;
  /** The time when the current chunk arrived. */
  #nowMs: number;
  readonly #startedMs: number;
  #heardMs: number;
  /** When the unanswered keep-alive ping was sent, or 0 if none is outstanding. */
  #pingedMs = 0;
  #blockedSinceMs = 0;
  #closingSinceMs = 0;
  /**
   * True during a graceful close. The client then gets `keepAliveTimeoutMs` to read the remaining output, instead of the shorter
   * `lingerMs`.
   */
  #isPatient = false;
  #drainingSinceMs = 0;
  #isDrainAnnounced = false;
  #reservedBytes = 0;
  /** Number of written bytes already added to `counters.bytesWritten`. */
  #countedBytes = 0;
  /** Calls whose response is complete but whose client has not half-closed yet. */
  readonly #lingering = new CallQueue<ServerCall>();
  /**
   * Number of late RST_STREAM frames that are exempt from the rate limit. A client may reset a call just as the server ends it, so each
   * call that ends without a client reset adds one to this number.
   */
  #resetsDue = 0;
  #isChangingWindows = false;

  constructor(owner: ConnectionOwner, socket: Socket, certificateName?: string, onHttp?: HttpHandler) {
    this.#onHttp = onHttp;
    this.#owner = owner;
    this.limits = owner.limits;
    this.methods = owner.methods;
    this.pool = owner.pool;
    this.memory = owner.memory;
    this.#socket = socket;
    this.accountant = owner.accountantOf?.(socket);
    this.#buffers = this.accountant && new BufferClaims(this.accountant, this);
    this.peer = `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`;
    this.certificateName = certificateName;
    this.#nowMs = owner.now();
    this.#startedMs = this.#nowMs;
    this.#heardMs = this.#nowMs;
    this.#output = new Output(socket, this, owner.limits.socketQueueBytesHigh);
    this.control = new ControlWriter(this.#output);
    this.sender = new Sender(this, this.#output, this.#encoder);
    this.#receiver = new Receiver(this);
    this.#reader = new FrameReader(this.#receiver, FRAME_BYTES_DEFAULT);
    this.#cancels = new TokenBucket(owner.limits.cancelBurst, owner.limits.cancelsPerSecond, this.#nowMs);
    this.#idleFrames = new TokenBucket(owner.limits.idleFrameBurst, owner.limits.idleFramesPerSecond, this.#nowMs);
    this.#pings = new PingRule(owner.limits.pingIntervalMsMin);
  }

  /** Starts serving the connection. `head` contains any bytes that the caller has already read from the socket. */
  start(head: Uint8Array | undefined): void {
    const socket = this.#socket;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#received(chunk));
    socket.on('drain', () => this.#drained());
    socket.on('end', () => this.#finish());
    // Ignore errors: Node.js always emits `close` afterwards, and #onClose() cleans up then.
    socket.on('error', () => undefined);
    socket.on('close', () => this.#gone());
    this.control.settings(serverSettings(this.limits));
    const more = this.limits.connectionWindowBytes - INITIAL_WINDOW_BYTES;
    if (more > 0) this.control.windowUpdate(0, more);
    if (head !== undefined && head.length > 0) {
      this.#received(Buffer.from(head.buffer, head.byteOffset, head.byteLength));
    }
    // The code that accepted the socket may have paused it.
    socket.resume();
    if (socket.destroyed) this.#gone();
  }

  // Reading.

  #received(chunk: Buffer): void {
    if (this.#state === 'closing' || this.#state === 'gone') return;
    this.#owner.counters.bytesRead += chunk.length;
    if (this.#deferred === undefined) this.#read(chunk);
    else {
      this.#deferred = Buffer.concat([this.#deferred, chunk]);
      this.#socket.pause();
    }
  }

  #read(chunk: Buffer): void {
    this.#nowMs = this.#owner.now();
    this.#heardMs = this.#nowMs;
    if (!turns.admits(this, chunk.length)) return this.#defer(chunk);
    const begunMs = performance.now();
    try {
      const from = this.#prefaceBytes < CLIENT_PREFACE.length ? this.#preface(chunk) : 0;
      const rest = from < chunk.length ? this.#reader.push(from === 0 ? chunk : chunk.subarray(from)) : undefined;
      if (rest !== undefined) this.#defer(rest);
    } catch (error) {
      if (error instanceof ConnectionError) return this.#fail(error.code, error.message);
      this.#fail(ErrorCode.internalError, 'internal error');
      this.#owner.handlerFailed(error);
    } finally {
      turns.spend(performance.now() - begunMs);
    }
  }

  /** Postpones parsing `rest` to a later event-loop iteration. Copies it, because the next socket read overwrites the buffer. */
  #defer(rest: Buffer): void {
    this.#deferred = Buffer.from(rest);
    this.#socket.pause();
    turns.wait(() => {
      const deferred = this.#deferred;
      this.#deferred = undefined;
      if (deferred === undefined || this.#state === 'closing' || this.#state === 'gone') return;
      this.#read(deferred);
      if (this.#deferred === undefined && this.#blockedSinceMs === 0) this.#socket.resume();
    });
  }

  /** Checks the client's connection preface (RFC 9113 3.4). Returns the offset in the chunk at which the preface ends. */
  #preface(chunk: Buffer): number {
    const taken = Math.min(CLIENT_PREFACE.length - this.#prefaceBytes, chunk.length);
    const expected = CLIENT_PREFACE.subarray(this.#prefaceBytes, this.#prefaceBytes + taken);
    if (expected.compare(chunk, 0, taken) !== 0) throw new ConnectionError(ErrorCode.protocolError, 'not HTTP/2');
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
    this.#owner.counters.callsStarted += 1;
    const call = new ServerCall(this, streamId, head, this.#nowMs);
    call.isRemoteClosed = isLast;
    this.calls.add(call);
    if (head.isHttp && this.#onHttp !== undefined) return this.#beginHttp(call, size, this.#onHttp);
    if (!this.#claim(call, size.heapBytes, call)) return;
    call.claim?.enter(head.method?.kind === 'stream' ? 'standing' : 'waiting');
    let refusal = head.refusal;
    if (size.freshBytes > FREE_HEAD_BYTES && !call.reserve(size.freshBytes)) refusal ??= TOO_MUCH_BUFFERED;
    if (refusal !== undefined) {
      this.#owner.counters.callsRefused += 1;
      return this.sender.refuse(call, refusal);
    }
    if (call.deadlineMs !== Infinity) this.#owner.deadlines.add(call);
    call.begin();
    if (isLast && !call.isGone) call.receiveEnd();
  }

  #beginHttp(call: ServerCall, size: HeadSize, onHttp: HttpHandler): void {
    const stream = new HttpStream(call, this.sender);
    if (!this.#claim(call, size.heapBytes, stream)) return;
    if (size.freshBytes > FREE_HEAD_BYTES && !call.reserve(size.freshBytes)) stream.refuse();
    else onHttp(stream);
  }

  /** Reserves memory for a new call. Returns false if the call has failed for lack of memory. */
  #claim(call: ServerCall, headBytes: number, claimant: Claimant): boolean {
    const claim = this.accountant?.claimCall(call.head, headBytes, this.#nowMs, claimant);
    if (typeof claim === 'string') {
      this.#owner.counters.callsRefused += 1;
      claimant.evict(claim);
      return false;
    }
    // The reservation may have evicted this very connection to free memory.
    if (call.isGone) claim?.release();
    else call.claim = claim;
    return !call.isGone;
  }

  blockHeld(bytes: number): void {
    this.#buffers?.setBlock(bytes);
  }

  /** Closes the connection, because the memory budget has evicted its header block or its unread output. */
  evict(reason: string): void {
    this.#fail(ErrorCode.enhanceYourCalm, reason);
  }

  applySettings(settings: PeerSettings): void {
    if (settings.headerTableBytes !== undefined) this.#encoder.setTableBytesMax(settings.headerTableBytes);
    // Acknowledge the SETTINGS frame before applying the new window size. A larger window may let queued DATA frames go out, and frames
    // that rely on the new settings must follow the acknowledgement (RFC 9113 6.5.3).
    this.control.settingsAck();
    if (settings.initialWindowBytes === undefined) return;
    this.#isChangingWindows = true;
    const callsVisited = this.sender.setPeerInitialWindow(settings.initialWindowBytes, this.calls);
    this.#isChangingWindows = false;
    if (callsVisited > 0) this.#takeIdle(Math.ceil(callsVisited / CALLS_PER_IDLE_FRAME));
  }

  pinged(payload: Uint8Array): void {
    if (!this.#pings.ping(this.#nowMs, this.calls.size > 0)) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, 'too_many_pings');
    }
    this.control.ping(payload, true);
  }

  pingAnswered(payload: Uint8Array): void {
    if (this.#state === 'draining' && PING_DRAIN.equals(payload)) this.#announceDrain();
  }

  resetByClient(call: ServerCall): void {
    // A cancellation counts against the rate limit only if the call has just begun and is still unanswered. Such cancellations waste the
    // server's work.
    if (!call.isLocalClosed && this.#nowMs - call.startedMs < CANCEL_FREE_MS) this.#takeCancel();
    this.#remove(call, StreamEnding.resetByPeer);
    this.#owner.counters.callsCancelled += 1;
    call.cancel(this.#nowMs + DEADLINE_SLACK_MS >= call.deadlineMs ? 'deadline' : 'client');
  }

  /** Handles a reset for a call that has already ended. */
  resetAfterEnd(): void {
    if (this.#resetsDue > 0) this.#resetsDue -= 1;
    else this.#takeIdle(1);
  }

  /** Counts a frame that carries no request or data. Throws a ConnectionError if there are too many. */
  idleFrame(): void {
    this.#takeIdle(1);
  }

  #takeIdle(amount: number): void {
    if (this.#idleFrames.take(this.#nowMs, amount)) return;
    throw new ConnectionError(ErrorCode.enhanceYourCalm, 'too many frames that do nothing');
  }

  #takeCancel(): void {
    if (this.#cancels.take(this.#nowMs, 1)) return;
    throw new ConnectionError(ErrorCode.enhanceYourCalm, 'too many cancelled calls');
  }

  // Methods called by ServerCall and Sender.

  reserve(bytes: number): boolean {
    if (bytes > 0 && this.#reservedBytes + bytes > this.limits.heldBytesMax) return false;
    this.#reservedBytes += bytes;
    return true;
  }

  credit(call: ServerCall): void {
    if (call.isRemoteClosed || call.isEnding || call.uncredited * 2 < this.limits.callWindowBytes) return;
    this.control.windowUpdate(call.id, call.uncredited);
    call.receiveWindow += call.uncredited;
    call.uncredited = 0;
  }

  handlerFailed(error: unknown): void {
    this.#owner.handlerFailed(error);
  }

  dataSent(): void {
    // Clients respond to DATA frames with control frames, so each DATA frame sent adds to the client's budget for control frames. Data that
    // a SETTINGS frame has unblocked adds nothing, or else a flood of SETTINGS frames could refill its own budget.
    if (!this.#isChangingWindows) this.#idleFrames.give(FRAMES_PER_DATA);
    // Exempt the client's next ping from the ping rate limit. While receiving a long response, grpc-go sends one ping per round trip to
    // estimate the bandwidth.
    this.#pings.forgive();
  }

  localClosed(call: ServerCall): void {
    this.#pings.forgive();
    this.#owner.deadlines.remove(call);
    if (call.isRemoteClosed) return this.complete(call);
    this.#lingering.add(call);
    call.claim?.enter('waiting');
  }

  /** Removes a call after both sides have closed its stream. */
  complete(call: ServerCall): void {
    this.#remove(call, StreamEnding.complete);
  }

  /** Asks the client not to send the rest of its request, since the response is complete (RFC 9113 8.1). */
  stopClient(call: ServerCall): void {
    this.abandon(call, ErrorCode.noError);
  }

  /** Resets a stream on the server's initiative. This does not count towards the client's rate limit for cancellations. */
  abandon(call: ServerCall, code: number): void {
    this.control.resetStream(call.id, code);
    this.#remove(call, StreamEnding.resetByUs);
  }

  /**
   * Resets a stream after a protocol error by the client. The reset counts against the rate limit for cancellations. Otherwise a client
   * could bypass that limit by provoking resets (CVE-2025-8671).
   */
  resetStream(call: ServerCall, code: number): void {
    this.control.resetStream(call.id, code);
    this.#remove(call, StreamEnding.resetByUs);
    call.cancel('protocol');
    this.#takeCancel();
  }

  resetClosedStream(streamId: number, code: number): void {
    this.control.resetStream(streamId, code);
    this.closed.add(streamId, StreamEnding.resetByUs);
  }

  #refuseStream(streamId: number, code: number): void {
    this.#takeCancel();
    this.#owner.counters.callsRefused += 1;
    this.resetClosedStream(streamId, code);
  }

  #remove(call: ServerCall, ending: StreamEnding): void {
    if (call.isGone) return;
    call.isGone = true;
    this.calls.delete(call.id);
    this.closed.add(call.id, ending);
    if (ending !== StreamEnding.resetByPeer && this.#resetsDue < this.limits.callsPerConnectionMax)
      this.#resetsDue += 1;
    if (call.isLocalClosed) this.#lingering.delete(call);
    if (call.deadlineSlot >= 0) this.#owner.deadlines.remove(call);
    if (call.bytesQueued > 0 || call.isBlocked) this.sender.drop(call);
    if (call.reservedBytes > 0) call.release();
    call.claim?.release();
    if (this.#isDrainAnnounced && this.calls.size === 0) this.#finish();
  }

  // Writing.

  scheduleFlush(): void {
    this.#owner.scheduleFlush(this);
  }

  /** Writes the buffered output to the socket. Stops reading from a client that is not reading its responses. */
  flush(): void {
    this.#output.flush();
    this.resumeBlocked();
    this.#owner.counters.bytesWritten += this.#output.bytesWritten - this.#countedBytes;
    this.#countedBytes = this.#output.bytesWritten;
    // Pause reading only if `writableNeedDrain` is set. Without that flag, Node.js would not emit the `drain` event, and reading would
    // never resume.
    const { writableLength, writableNeedDrain } = this.#socket;
    if (this.#state === 'open') this.#buffers?.setOutput(writableNeedDrain ? writableLength : 0);
    const isBehind = writableNeedDrain && writableLength > this.limits.socketQueueBytesMax;
    if (!isBehind || this.#blockedSinceMs > 0 || this.#state === 'closing') return;
    this.#blockedSinceMs = this.#owner.now();
    this.#socket.pause();
  }

  /** Resumes handlers blocked by backpressure, if the send queues have free space. */
  resumeBlocked(): void {
    const { backpressure } = this.sender;
    if (backpressure.isAwaited && this.#state !== 'gone' && backpressure.serve()) this.#owner.scheduleResume(this);
  }

  #drained(): void {
    if (this.#state === 'gone') return;
    this.#buffers?.setOutput(0);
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
      const isPatient = this.#isPatient && this.#socket.writableLength > 0;
      const limitMs = isPatient ? this.limits.keepAliveTimeoutMs : this.limits.lingerMs;
      if (nowMs - this.#closingSinceMs >= limitMs) this.#socket.destroy();
      return;
    }
    if (!this.#receiver.hasSettings && nowMs - this.#startedMs >= this.limits.handshakeMs) {
      return this.#fail(ErrorCode.protocolError, 'no preface and settings in time');
    }
    if (this.#blockedSinceMs > 0 && nowMs - this.#blockedSinceMs >= this.limits.keepAliveTimeoutMs) {
      this.#socket.destroy();
      return;
    }
    this.#keepAlive(nowMs);
    this.#endLingering();
    this.calls.trim();
    for (const call of this.sender.backpressure.tick(this.#owner.tickMs)) this.endUnread(call);
    this.resumeBlocked();
    if (this.#state === 'draining' && nowMs - this.#drainingSinceMs >= this.limits.lingerMs) this.#announceDrain();
  }

  /** Ends a call whose client does not read the response. */
  endUnread(call: ServerCall): void {
    // Use UNAVAILABLE, because it makes etcd's clients resume their watches where they left off.
    call.abort(GrpcStatus.unavailable, 'grpc: the client did not read the response', 'protocol');
  }

  #keepAlive(nowMs: number): void {
    if (this.#pingedMs > 0 && this.#heardMs >= this.#pingedMs) this.#pingedMs = 0;
    if (this.#pingedMs > 0) {
      if (nowMs - this.#pingedMs >= this.limits.keepAliveTimeoutMs) this.#socket.destroy();
      return;
    }
    if (nowMs - this.#heardMs < this.limits.keepAliveIntervalMs) return;
    this.#pingedMs = nowMs;
    this.control.ping(PING_ALIVE, false);
  }

  #endLingering(): void {
    for (let call = this.#lingering.first; call !== undefined; ) {
      const next = call.readyNext;
      call.lingerTicks += 1;
      if (call.lingerTicks > LINGER_TICKS) this.stopClient(call);
      call = next;
    }
  }

  /**
   * Shuts down gracefully (RFC 9113 6.8) by sending GOAWAY and then a ping. Calls that arrive before the ping's ACK are still served, and
   * the connection closes when the last call ends.
   */
  drain(): void {
    if (this.#state !== 'open') return;
    this.#state = 'draining';
    this.#isPatient = true;
    this.#drainingSinceMs = this.#owner.now();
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
    this.#isPatient = false;
    if (this.#state === 'closing' || this.#state === 'gone') return;
    for (const call of this.calls.all()) call.abort(GrpcStatus.unavailable, 'server is stopping', 'stopping');
    this.#announceDrain();
    this.#finish();
  }

  #fail(code: number, message: string): void {
    if (this.#state === 'closing' || this.#state === 'gone') return;
    this.#owner.counters.connectionErrors += 1;
    this.#isPatient = false;
    this.control.goAway(this.#receiver.lastStreamId, code, message);
    this.#finish();
  }

  /**
   * Flushes the output and half-closes the socket. Further input is discarded until the client closes too, or until a timeout (normally
   * `lingerMs`).
   */
  #finish(): void {
    if (this.#state === 'closing' || this.#state === 'gone') return;
    this.#state = 'closing';
    this.#closingSinceMs = this.#owner.now();
    this.#reader.stop();
    this.#cancelAll();
    this.flush();
    this.#socket.resume();
    this.#socket.end();
  }

  #gone(): void {
    if (this.#state === 'gone') return;
    this.#state = 'gone';
    this.#reader.stop();
    this.#cancelAll();
    this.#owner.connectionClosed(this);
  }

  #cancelAll(): void {
    this.#receiver.stop();
    this.#buffers?.setOutput(0);
    for (const call of this.calls.all()) {
      this.#remove(call, StreamEnding.resetByUs);
      call.cancel('connection');
    }
  }
}

/**
 * An HTTP/2 connection with an endpoint: the socket and its lifecycle, from the preface to the close.
 *
 * No request is sent until the server's SETTINGS frame arrives. If the endpoint turns out not to speak HTTP/2, every
 * request can therefore be retried safely at another endpoint. An open connection keeps the process alive only while it
 * has calls.
 */
import type { Socket } from 'node:net';
import {
  CLIENT_PREFACE,
  ConnectionError,
  ControlWriter,
  ErrorCode,
  FRAME_BYTES_DEFAULT,
  FrameReader,
  INITIAL_WINDOW_BYTES,
  Output,
  OutputPool,
  PING_BYTES,
  Setting,
  STREAM_ID_MAX,
  settingsPayload,
} from '@quorate/grpc/wire';
import type { Settings } from '../arguments/client-options.js';
import type { TlsConnectOptions } from '../arguments/tls-options.js';
import {
  certificateRejectedError,
  type DialOptions,
  dial,
  earlyCloseError,
  explainConnectError,
  wrongProtocolError,
} from './dial.js';
import {
  type CallConnection,
  type CallDependencies,
  GrpcCall,
  type GrpcRequest,
  STREAM_WINDOW_BYTES,
} from './grpc-call.js';
import { Heartbeat, type HeartbeatDependencies } from './heartbeat.js';
import { CONNECTION_WINDOW_BYTES, Receiver, type ReceiverDependencies } from './receiver.js';
import { RequestEncoder } from './request-headers.js';
import { HEADER_BYTES_MAX } from './response-headers.js';
import { Sender } from './sender.js';
import { afterPolling, realTimers, setStallTolerantTimeout } from './timers.js';
import { LARGE_REQUEST_BYTES, TICK_MS, UnresponsiveDetector } from './unresponsive-detector.js';

/**
 * Limit on the bytes that wait in the socket. Only replies to a server that sends pings or settings and does not read
 * can reach it.
 */
const UNWRITTEN_BYTES_MAX = 1024 * 1024;
/** Number of calls after which a connection has used all stream ids. Only odd ids are the client's. */
const CONNECTION_CALLS_MAX = (STREAM_ID_MAX + 1) / 2;
/** Milliseconds without a write after which the connection reads its socket before it sends a request. */
const STALE_MS = 100;
/** Number of new calls that are written without waiting for the end of the event-loop iteration. */
const BATCH_CALLS = 32;

/**
 * Fraction of the server's stream limit that long-lived calls may use. The rest stays free, because a watch may depend
 * on another call.
 */
const LONG_LIVED_FRACTION = 0.75;

const POOL = new OutputPool();
const SETTINGS = settingsPayload([
  [Setting.enablePush, 0],
  [Setting.initialWindowSize, STREAM_WINDOW_BYTES],
  [Setting.maxHeaderListSize, HEADER_BYTES_MAX],
]);

export interface ConnectionDependencies {
  readonly settings: Settings;
  readonly security: TlsConnectOptions;
  readonly leaseClock: LeaseClock;
  /** Sends a small request, which sets the connection's `memberId`. Resolves with whether the member takes requests. */
  probe(connection: Connection): Promise<boolean>;
  /** Called whenever a connection to any endpoint has opened. */
  connected?(): void;
  /** Number of calls after which a new connection takes over. Tests lower it. */
  readonly connectionCallsMax?: number;
}

/**
 * Tracks when the client's leases expire. A call that uses a lease's abort signal must not be sent after that lease has
 * expired.
 */
export interface LeaseClock {
  /** Aborts the signal of each expired lease. */
  endExpired(): unknown;
}

export class Connection implements CallConnection {
  readonly origin: string;
  /** The member that has responded last on this connection. */
  memberId: bigint | undefined;
  /** Whether a call has failed on this connection with an error that another member might not give. */
  hasFailedCall = false;
  /** Resolves when requests can be sent. Rejects after the connect timeout. */
  readonly ready: Promise<void>;
  /** Resolves when the socket is closed. */
  readonly closed: Promise<void>;
  readonly #deps: ConnectionDependencies;
  readonly #socket: Socket;
  readonly #output: Output;
  readonly #control: ControlWriter;
  readonly #sender: Sender;
  readonly #receiver: Receiver;
  readonly #reader: FrameReader;
  readonly #heartbeat: Heartbeat;
  readonly #detector: UnresponsiveDetector;
  /** Called when the member stops responding. Undefined if the client has no other member to fail over to. */
  readonly #onUnresponsive: (() => void) | undefined;
  #ticker: NodeJS.Timeout | undefined;
  /** Number of calls that wait for a response. */
  #waitingCount = 0;
  /** `retired`: the connection takes no new calls, and closes when its last call ends. */
  #state: 'connecting' | 'open' | 'retired' | 'closed' = 'connecting';
  #callCount = 0;
  #longLivedCount = 0;
  #callsLeft: number;
  /** Number of calls started since the last write. */
  #newCalls = 0;
  /**
   * Whether a new call has an abort signal. If so, nothing is written before the event-loop iteration ends, because a
   * chain of abort listeners may still cancel the call.
   */
  #hasNewSignal = false;
  #isFlushing = false;
  #bytesRead = 0;
  /** Time of the last flush at the end of an event-loop iteration, in milliseconds of performance.now(). */
  #flushedMs = 0;
  /** Whether a call has queued something while a write was being filled, which an abort listener can cause. */
  #needsAnotherWrite = false;
  /** The reason to report if the socket closes now. */
  #closeReason: Error;
  #onReady: () => void = () => undefined;

  constructor(origin: string, plan: DialOptions, deps: ConnectionDependencies, onUnresponsive?: () => void) {
    const { settings, security } = deps;
    const { socket, isSecure, authority } = dial(origin, security, plan);
    this.origin = origin;
    this.#deps = deps;
    this.#onUnresponsive = onUnresponsive;
    this.#socket = socket;
    this.#callsLeft = deps.connectionCallsMax ?? CONNECTION_CALLS_MAX;
    this.#closeReason = earlyCloseError(origin, isSecure);

    this.#output = new Output(
      socket,
      { pool: POOL, scheduleFlush: () => afterPolling(this.#pollThenFlush), written: () => this.#resume() },
      Infinity,
    );
    this.#control = new ControlWriter(this.#output);
    this.#sender = new Sender(this.#output, new RequestEncoder(isSecure, authority));
    this.#receiver = this.#newReceiver();
    this.#reader = new FrameReader(this.#receiver, FRAME_BYTES_DEFAULT);
    this.#heartbeat = this.#newHeartbeat(origin);
    this.#detector = this.#newDetector();

    let isAfterTls = false;
    socket.once(isSecure ? 'secureConnect' : 'connect', () => {
      isAfterTls = isSecure;
      if (isSecure) this.#closeReason = certificateRejectedError(security);
      this.#sendPreface();
    });
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', (error) =>
      this.#fail(this.#receiver.hasSettings ? error : explainConnectError(error, security, isAfterTls)),
    );
    socket.once('end', () => this.destroy());
    this.#startTicks();

    this.closed = new Promise((resolve) => {
      socket.once('close', () => resolve());
    });
    this.ready = new Promise((resolve, reject) => {
      const stop = setStallTolerantTimeout(settings.connectTimeoutMs, () =>
        this.#fail(new Error(`${origin} did not respond within ${settings.connectTimeoutMs} ms`)),
      );
      this.#onReady = () => {
        stop();
        resolve();
      };
      socket.once('close', () => {
        stop();
        this.destroy();
        reject(this.#closeReason);
      });
    });
  }

  /** True if the connection accepts new calls. */
  get isOpen(): boolean {
    return this.#state === 'open' && !this.isSaturated;
  }

  /** True if the connection refuses new calls only because it has too many long-lived ones. */
  get isSaturated(): boolean {
    const count = this.#longLivedCount;
    return count > 0 && count + 1 > this.#sender.streamsMax * LONG_LIVED_FRACTION && this.#state === 'open';
  }

  /**
   * True from a ping's timeout until the next byte arrives. New calls stay queued meanwhile, so that they can still
   * fail over.
   */
  get isUnresponsive(): boolean {
    return this.#detector.isUnresponsive && this.#state !== 'closed';
  }

  /** True if the connection will never accept a call again. */
  get isRetired(): boolean {
    return this.#state === 'retired' || this.#state === 'closed';
  }

  /** True if a large request may still be on its way. */
  get isUploading(): boolean {
    return this.#uploadBytes() > LARGE_REQUEST_BYTES;
  }

  /** Takes no more calls, and closes the connection when its last call ends. */
  retire(): void {
    if (this.#state === 'closed') return;
    this.#state = 'retired';
    if (this.#callCount === 0) this.destroy();
  }

  /** Lets each call decide whether to fail over to another member. */
  offerFailover(): void {
    for (const call of this.#sender.all()) if (!call.isOver) call.request.onUnresponsive?.(call);
  }

  /** Starts a call. The connection must be open. */
  start(request: GrpcRequest, deps: CallDependencies): GrpcCall {
    const call = new GrpcCall(this, request, deps, this.#deps.settings.messageBytesMax);
    this.#sender.queued.add(call);
    this.#output.schedule();

    this.#newCalls += 1;
    this.#hasNewSignal ||= request.limits.signal !== undefined;
    this.#callsLeft -= 1;
    if (this.#callsLeft === 0) this.#state = 'retired';

    if (request.isLongLived === true) this.#longLivedCount += 1;
    if (request.isUrgent === true) this.countWaiting(1);
    this.#callCount += 1;
    if (this.#callCount === 1) {
      this.#socket.ref();
      this.#heartbeat.start();
    }
    return call;
  }

  /**
   * Writes the new calls now if there are many, so that the server works on them while this process prepares the next
   * ones.
   */
  flushIfMany(): void {
    if (this.#newCalls < BATCH_CALLS || this.#hasNewSignal || this.#isFlushing || this.#state !== 'open') return;
    if (performance.now() - this.#flushedMs <= STALE_MS) this.#write();
  }

  /** Closes the connection and ends its calls. */
  destroy(): void {
    this.#fail(this.#closeReason);
  }

  wake(call: GrpcCall): void {
    if (call.id === 0) return;
    this.#sender.add(call);
    this.#needsAnotherWrite = true;
    this.#output.schedule();
  }

  countWaiting(change: 1 | -1): void {
    this.#waitingCount += change;
    if (change > 0) this.#startTicks();
  }

  credit(call: GrpcCall, bytes: number): void {
    this.#control.windowUpdate(call.id, bytes);
  }

  release(call: GrpcCall): void {
    this.#sender.remove(call);
    if (call.request.isLongLived === true) this.#longLivedCount -= 1;
    if (call.request.isUrgent === true) this.countWaiting(-1);
    this.#callCount -= 1;
    if (this.#state === 'closed') return;
    if (call.id !== 0 && !(call.isLocalClosed && call.isRemoteClosed)) {
      this.#control.resetStream(call.id, call.isRemoteClosed ? ErrorCode.noError : ErrorCode.cancel);
    }
    if (this.#callCount > 0) return;
    if (this.#state === 'retired') this.destroy();
    else this.#socket.unref();
  }

  #newReceiver(): Receiver {
    const deps: ReceiverDependencies = {
      ready: () => this.#open(),
      onResponse: () => this.#detector.onResponse(),
      onPingAck: () => this.#detector.onPingAck(),
      onGoAway: (lastStreamId, reason) => this.#onGoAway(lastStreamId, reason),
    };
    return new Receiver(deps, this.#sender, this.#control);
  }

  #newHeartbeat(origin: string): Heartbeat {
    const deps: HeartbeatDependencies = {
      bytesRead: () => this.#bytesRead,
      // Unwritten data counts, because a stuck write keeps the process alive after its call has ended. A pending ping
      // counts, so that an unresponsive connection is eventually closed.
      isBusy: () => this.#callCount > 0 || this.#socket.writableLength > 0 || this.#detector.isPingPending,
      ping: () => this.#detector.ping(),
      giveUp: () => this.#fail(new Error(`${origin} stopped responding`)),
    };
    return new Heartbeat(deps, this.#deps.settings);
  }

  #newDetector(): UnresponsiveDetector {
    return new UnresponsiveDetector({
      isWaiting: () => this.#waitingCount > 0 || this.#state === 'connecting',
      uploadBytes: () => this.#uploadBytes(),
      ping: () => {
        this.#control.ping(new Uint8Array(PING_BYTES), false);
        this.#startTicks();
      },
      probe: () => void this.#deps.probe(this),
      onUnresponsive: () => this.#onUnresponsive?.(),
      nowMs: () => performance.now(),
    });
  }

  #uploadBytes(): number {
    let bytes = 0;
    for (const call of this.#sender.streams.all()) bytes = Math.max(bytes, call.unansweredBytes - call.queuedBytes);
    return bytes;
  }

  #startTicks(): void {
    if (this.#ticker !== undefined || this.#onUnresponsive === undefined) return;
    this.#ticker = realTimers.setInterval(() => this.#detector.tick() || this.#stopTicks(), TICK_MS).unref();
  }

  #stopTicks(): void {
    realTimers.clearInterval(this.#ticker);
    this.#ticker = undefined;
  }

  #sendPreface(): void {
    if (this.#state === 'closed') return;
    const block = this.#output.reserve(CLIENT_PREFACE.length);
    this.#output.offset += CLIENT_PREFACE.copy(block, this.#output.offset);
    this.#control.settings(SETTINGS);
    this.#control.windowUpdate(0, CONNECTION_WINDOW_BYTES - INITIAL_WINDOW_BYTES);
    this.#output.flush();
  }

  #open(): void {
    this.#state = 'open';
    this.#detector.onOpen();
    this.#closeReason = new Error('the server closed the connection');
    this.#socket.unref();
    this.#onReady();
  }

  #receive(chunk: Buffer): void {
    this.#bytesRead += chunk.length;
    try {
      this.#reader.push(chunk);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      return this.#failOnProtocolError(error);
    }
    this.#detector.onData();
    this.#resume();
  }

  /** Closes the connection to a server that broke the protocol. */
  #failOnProtocolError(error: ConnectionError): void {
    if (!this.#receiver.hasSettings) return this.#fail(wrongProtocolError(this.origin, error));
    this.#control.goAway(0, error.code, error.message);
    this.#output.flush();
    this.#fail(new Error(`the server violated the HTTP/2 protocol: ${error.message}`, { cause: error }));
  }

  /** Schedules a write if calls wait for one. A stream, a window or the socket may have become free. */
  #resume(): void {
    if (this.#sender.hasWork) this.#output.schedule();
  }

  /**
   * Flushes, but after a pause first polls the socket: the server may have disconnected while this process was busy. A
   * queued request can then be retried, and a written one cannot.
   */
  readonly #pollThenFlush = (): void => {
    if (performance.now() - this.#flushedMs > STALE_MS) afterPolling(this.#flush);
    else this.#flush();
  };

  readonly #flush = (): void => {
    this.#flushedMs = performance.now();
    this.#write();
  };

  #write(): void {
    this.#needsAnotherWrite = false;
    this.#newCalls = 0;
    this.#hasNewSignal = false;
    this.#isFlushing = true;

    // Requests wait while the socket is backed up, because nothing could take them back from the socket's own queue.
    if (this.#socket.writableLength === 0) {
      // After the process was busy or paused, a lease may have expired although its timer has not fired.
      this.#deps.leaseClock.endExpired();
      this.#sender.fill(!this.#detector.isUnresponsive);
    }
    this.#isFlushing = false;

    this.#output.flush();
    if (this.#socket.writableLength > UNWRITTEN_BYTES_MAX) {
      this.#fail(new Error('the server is not reading from the connection'));
    } else if (this.#needsAnotherWrite) this.#resume();
  }

  #onGoAway(lastStreamId: number, reason: string): void {
    this.#closeReason = new Error(reason);
    this.retire();
    for (const call of this.#sender.all()) if (call.id === 0 || call.id > lastStreamId) call.failAsRefused(reason);
  }

  #fail(problem: Error): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#closeReason = problem;
    this.#reader.stop();
    this.#heartbeat.stop();
    this.#stopTicks();
    // The process must live until the `close` event, for which Client.close() waits.
    this.#socket.ref();
    this.#socket.destroy();
    for (const call of this.#sender.all()) call.failAsLost(problem.message, problem);
  }
}

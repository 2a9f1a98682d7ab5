/**
 * A server's connections and their shared state: methods, limits, deadlines, buffers and counters.
 *
 * One event-loop iteration may produce output for many connections. Each connection buffers its output until microtasks
 * run, then flushes it to the socket in one write.
 */
import type { Socket } from 'node:net';
import { type GrpcServerOptions, resolveLimits, type ServerLimits } from './common/options.js';
import { DeadlineWheel } from './grpc/deadline-wheel.js';
import { MethodTable } from './grpc/method-table.js';
import { Connection, type ConnectionDependencies, type ServerCounters } from './http2/connection.js';
import type { HttpHandler } from './http2/http-stream.js';
import { OutputPool } from './http2/output.js';
import { QueuedMemory } from './http2/queued-memory.js';

/** Cumulative counters since startup, plus the current numbers of connections, calls and queued bytes. */
export interface GrpcServerStats extends Readonly<ServerCounters> {
  readonly connections: number;
  readonly connectionsRefused: number;
  /** Open calls. */
  readonly calls: number;
  /** Bytes of memory held by responses that clients have not read yet. */
  readonly bytesWaiting: number;
}

/** A resolved promise for scheduling microtasks. Saves an allocation and a call compared with queueMicrotask(). */
const RESOLVED_PROMISE = Promise.resolve();

const TICK_MS_MAX = 1000;
const TICK_MS_MIN = 10;

export class Connections implements ConnectionDependencies {
  readonly limits: ServerLimits;
  readonly accountantOf: GrpcServerOptions['accountantOf'];
  readonly explainDeadline: GrpcServerOptions['explainDeadline'];
  readonly methods: MethodTable = new MethodTable();
  readonly deadlines: DeadlineWheel;
  readonly pool: OutputPool = new OutputPool();
  readonly memory: QueuedMemory = new QueuedMemory();
  /** Tick interval: a quarter of the shortest timeout, clamped to [TICK_MS_MIN, TICK_MS_MAX]. */
  readonly tickMs: number;
  readonly counters: ServerCounters = {
    callsStarted: 0,
    callsRefused: 0,
    callsCancelled: 0,
    connectionErrors: 0,
    bytesRead: 0,
    bytesWritten: 0,
  };
  readonly #connections = new Set<Connection>();
  readonly #onHandlerError: (error: unknown) => void;
  #connectionsRefused = 0;
  #toFlush: Connection[] = [];
  #ticker: NodeJS.Timeout | undefined;
  #isClosing = false;
  readonly #closeWaiters: (() => void)[] = [];
  #graceTimer: NodeJS.Timeout | undefined;

  constructor(options: GrpcServerOptions) {
    this.limits = resolveLimits(options);
    this.accountantOf = options.accountantOf;
    this.explainDeadline = options.explainDeadline;
    const { handshakeMs, keepAliveIntervalMs, keepAliveTimeoutMs, lingerMs, unreadMs } = this.limits;
    const shortest = Math.min(handshakeMs, keepAliveIntervalMs, keepAliveTimeoutMs, lingerMs, unreadMs);
    this.tickMs = Math.min(TICK_MS_MAX, Math.max(TICK_MS_MIN, Math.floor(shortest / 4)));
    this.deadlines = new DeadlineWheel(() => this.now());
    this.#onHandlerError = options.onHandlerError ?? throwUncaught;
  }

  now(): number {
    return performance.now();
  }

  accept(socket: Socket, head: Uint8Array | undefined, certificateName?: string, onHttp?: HttpHandler): void {
    if (this.#isClosing || this.#connections.size >= this.limits.connectionsMax || socket.destroyed) {
      this.#connectionsRefused += 1;
      socket.on('error', () => undefined);
      socket.destroy();
      return;
    }
    const connection = new Connection(this, socket, certificateName, onHttp);
    this.#connections.add(connection);
    this.#ticker ??= setInterval(() => this.#tick(), this.tickMs).unref();
    connection.start(head);
  }

  scheduleFlush(connection: Connection): void {
    if (this.#toFlush.length === 0) void RESOLVED_PROMISE.then(this.#flush);
    this.#toFlush.push(connection);
  }

  connectionClosed(connection: Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size > 0) return;
    clearInterval(this.#ticker);
    this.#ticker = undefined;
    if (this.#isClosing) this.#finishClose();
  }

  handlerFailed(error: unknown): void {
    this.#onHandlerError(error);
  }

  scheduleResume(connection: Connection): void {
    setImmediate(() => connection.resumeBlocked());
  }

  close(graceMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#closeWaiters.push(resolve);
      if (!this.#isClosing) this.#beginClose(graceMs);
      if (this.#connections.size === 0) this.#finishClose();
    });
  }

  #beginClose(graceMs: number): void {
    this.#isClosing = true;
    for (const connection of this.#connections) connection.drain();
    this.#graceTimer = setTimeout(() => {
      for (const connection of this.#connections) connection.stop();
    }, graceMs);
  }

  #finishClose(): void {
    clearTimeout(this.#graceTimer);
    for (const resolve of this.#closeWaiters.splice(0)) resolve();
  }

  stats(): GrpcServerStats {
    let calls = 0;
    for (const connection of this.#connections) calls += connection.calls.size;
    return {
      ...this.counters,
      connections: this.#connections.size,
      connectionsRefused: this.#connectionsRefused,
      calls,
      bytesWaiting: this.memory.bytes,
    };
  }

  readonly #flush = (): void => {
    const connections = this.#toFlush;
    this.#toFlush = [];
    for (const connection of connections) connection.flush();
  };

  #tick(): void {
    const nowMs = this.now();
    for (const connection of this.#connections) connection.tick(nowMs);
    if (this.memory.bytes > this.limits.serverQueueBytesMax) this.#abortStalledCalls();
  }

  /** Ends stalled calls, the longest stalled first, until the queued responses fit in `serverQueueBytesMax`. */
  #abortStalledCalls(): void {
    const stalled = [...this.#connections].flatMap((connection) =>
      connection.sender.backpressure.stalledCalls().map((call) => ({ call, connection })),
    );
    stalled.sort((a, b) => b.call.stalledTicks - a.call.stalledTicks);
    for (const { call, connection } of stalled) {
      if (this.memory.bytes <= this.limits.serverQueueBytesMax) return;
      connection.abortStalledCall(call);
    }
  }
}

/** Rethrows the error as an uncaught exception, so that a bug in a handler ends the process. */
function throwUncaught(error: unknown): void {
  setImmediate(() => {
    throw error;
  });
}

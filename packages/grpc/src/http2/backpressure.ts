/**
 * Backpressure: decides when handlers may produce more responses on a connection.
 *
 * Before it sends a lot of data, a handler asks whether the send queues have free space. If they do not, the handler is
 * called back once they do. This keeps a client's queued responses near `queueBytesMax`, however much the client has
 * requested.
 *
 * - A streaming call waits while its own queue is too long. Before a large message, it also waits while the connection
 *   has a backlog. The backlog leaves out streams that are blocked by their own flow-control window, so one unread
 *   stream does not delay the others.
 * - A unary call waits before building a large response if the connection has a backlog. For unary calls, the backlog
 *   includes all queued responses except those that the client has stopped reading.
 *
 * While the server has memory to spare, streaming calls get a higher limit than unary calls. Making a watch wait is
 * expensive: it must later catch up from the store's history, which costs more than queueing its messages.
 *
 * Handlers are called at the end of an event-loop iteration, never from within another call's send().
 */
import type { ServerLimits } from '../common/options.js';
import type { ServerCall } from '../grpc/call.js';
import type { QueuedMemory } from './queued-memory.js';

/** A call counts as stalled when it has sent none of its queued data for this many timer ticks. */
const STALLED_TICKS = 2;
/**
 * Limits on the work done in one serve() call. Without them, handlers that keep refilling the queues could starve other
 * connections.
 */
const SERVED_CALLS_MAX = 64;
const SERVED_BYTES_MAX = 1024 * 1024;

/**
 * Multiplier for the queue limit of streaming calls: they may queue STREAMS_FACTOR * `queueBytesMax` bytes. The limit
 * drops to `queueBytesMax` when the server has used more than half of `serverQueueBytesMax`.
 */
const STREAMS_FACTOR = 8;

/** Memory overhead per send-queue entry. For a short message, it exceeds the size of the data. */
const ENTRY_BYTES = 128;

export class Backpressure {
  /** The calls that have data in their send queue. */
  readonly queued: Set<ServerCall> = new Set();
  /** Total bytes queued on calls that are not blocked by their stream's flow-control window. */
  readyBytes = 0;
  readonly #limits: ServerLimits;
  readonly #memory: QueuedMemory;
  readonly #wake: () => void;
  #bytesQueued = 0;
  /** Total bytes ever queued on this connection, including those already sent. */
  #bytesAdded = 0;
  #bytesStalled = 0;
  /** Unary calls waiting for queue space before they build their response. */
  readonly #waitingUnary = new Set<ServerCall>();
  /** Streams waiting for the connection's backlog to shrink. */
  readonly #waitingStreams = new Set<ServerCall>();
  /** Streams whose send queue was too long but has now drained. Their handlers have yet to be resumed. */
  readonly #drainedStreams = new Set<ServerCall>();

  /** `wake` must lead to a later call of serve(). */
  constructor(limits: ServerLimits, memory: QueuedMemory, wake: () => void) {
    this.#wake = wake;
    this.#limits = limits;
    this.#memory = memory;
  }

  /**
   * Returns true if the call's send queue exceeds the high-water mark, or the client's share of the memory budget. The
   * call then receives no requests, and its handler is called back when the queue drains.
   */
  checkQueueLong(call: ServerCall): boolean {
    if (call.bytesQueued <= this.#limits.callQueueBytesHigh && !isOverMemoryShare(call)) return false;
    call.isQueueLong = true;
    return true;
  }

  /**
   * Returns true if a streaming call must wait before sending a large message, because too much data is queued on the
   * call or its connection.
   *
   * If the result is true, the call is also registered as waiting: its onDrain callback runs once there is free space.
   */
  isFull(call: ServerCall): boolean {
    if (this.checkQueueLong(call)) return true;
    if (this.#waitIfOverShare(call, this.#waitingStreams)) return true;
    if (this.readyBytes <= this.#streamsBytesMax) return false;
    call.isBlocked = true;
    this.#waitingStreams.add(call);
    return true;
  }

  /**
   * Whether the call's client has too many unread responses at this server. If so, the call joins `waitQueue` once the
   * client is within its share again.
   */
  #waitIfOverShare(call: ServerCall, waitQueue: Set<ServerCall>): boolean {
    if (call.reservation === undefined || call.reservation.hasRoom) return false;
    call.reservation.whenRoom(() => {
      if (call.isEnding) return;
      call.isBlocked = true;
      waitQueue.add(call);
      if (this.serve()) this.#wake();
    });
    return true;
  }

  get #streamsBytesMax(): number {
    const { queueBytesMax, serverQueueBytesMax } = this.#limits;
    return this.#memory.bytes * 2 > serverQueueBytesMax ? queueBytesMax : STREAMS_FACTOR * queueBytesMax;
  }

  /**
   * Whether a unary call may build its response now. If not, the call's handler is resumed when the send queues have
   * free space.
   */
  mayRespond(call: ServerCall): boolean {
    if (this.#waitIfOverShare(call, this.#waitingUnary)) return false;
    if (this.#waitingUnary.size === 0 && this.#hasCapacityForResponses) return true;
    call.isBlocked = true;
    this.#waitingUnary.add(call);
    return false;
  }

  get #hasCapacityForResponses(): boolean {
    // No response may be built while the server is over its memory limit. Meanwhile, connections.ts frees memory by
    // aborting stalled calls.
    if (this.#memory.bytes > this.#limits.serverQueueBytesMax) return false;
    return this.#bytesQueued - this.#bytesStalled <= this.#limits.queueBytesMax;
  }

  /** Accounts for newly queued bytes. Must be called before `call.bytesQueued` is increased. */
  onEnqueued(call: ServerCall, bytes: number): void {
    if (call.bytesQueued === 0) this.queued.add(call);
    this.#bytesQueued += bytes;
    this.#bytesAdded += bytes;
    call.reservation?.setUnread(call.bytesQueued + bytes + entryBytesOf(call));
    if (call.stalledTicks >= STALLED_TICKS) this.#bytesStalled += bytes;
  }

  /** Accounts for bytes that were sent or dropped. Must be called before `call.bytesQueued` is decreased. */
  onDequeued(call: ServerCall, bytes: number): void {
    if (call.stalledTicks >= STALLED_TICKS) this.#bytesStalled -= call.bytesQueued;
    call.stalledTicks = 0;
    this.#bytesQueued -= bytes;
    call.reservation?.setUnread(call.bytesQueued - bytes + entryBytesOf(call));
    if (call.bytesQueued === bytes) this.queued.delete(call);
  }

  /** Schedules the handler to resume once a backed-up send queue has drained to half the high-water mark. */
  resumeIfDrained(call: ServerCall): void {
    if (!call.isQueueLong || call.bytesQueued * 2 > this.#limits.callQueueBytesHigh || isOverMemoryShare(call)) return;
    call.isBlocked = true;
    this.#drainedStreams.add(call);
  }

  /** Removes a finished call from all wait lists. */
  forget(call: ServerCall): void {
    call.isBlocked = false;
    this.#waitingUnary.delete(call);
    this.#waitingStreams.delete(call);
    this.#drainedStreams.delete(call);
  }

  get hasWaiters(): boolean {
    return this.#waitingUnary.size + this.#waitingStreams.size + this.#drainedStreams.size > 0;
  }

  /**
   * Resumes a batch of handlers blocked by backpressure. Returns true if serve() should run again in a later event-loop
   * iteration.
   */
  serve(): boolean {
    const bytesEnd = this.#bytesAdded + SERVED_BYTES_MAX;
    for (let served = 0; served < SERVED_CALLS_MAX && this.#bytesAdded < bytesEnd; served++) {
      const next = this.#next();
      if (next === undefined) return false;
      next.isBlocked = false;
      next.runResumeHandler();
    }
    return true;
  }

  /** Dequeues the next waiting call that can be resumed. */
  #next(): ServerCall | undefined {
    const [drained] = this.#drainedStreams;
    if (drained !== undefined) {
      this.#drainedStreams.delete(drained);
      drained.isQueueLong = false;
      drained.receiveMore();
      return drained;
    }

    for (const unary of this.#waitingUnary) {
      if (!this.#hasCapacityForResponses) break;
      this.#waitingUnary.delete(unary);
      if (!this.#waitIfOverShare(unary, this.#waitingUnary)) return unary;
    }

    const [stream] = this.#waitingStreams;
    if (stream === undefined || this.readyBytes * 2 > this.#streamsBytesMax) return undefined;
    this.#waitingStreams.delete(stream);
    return stream;
  }

  /**
   * Increments `stalledTicks` of every call that has queued data; sending data resets that counter. Run this method
   * every `tickMs`.
   *
   * Returns the calls to abort because their client has read nothing for `unreadMs`. A call with a request stream, such
   * as a watch, is returned only once the call is ending, that is, once its final gRPC status is known.
   */
  tick(tickMs: number): readonly ServerCall[] {
    const unread: ServerCall[] = [];
    for (const call of this.queued) {
      call.stalledTicks += 1;
      if (call.stalledTicks === STALLED_TICKS) this.#bytesStalled += call.bytesQueued;
      if (call.hasUnreadTimeout && call.stalledTicks * tickMs >= this.#limits.unreadMs) unread.push(call);
    }
    return unread;
  }

  stalledCalls(): readonly ServerCall[] {
    return [...this.queued].filter(({ stalledTicks }) => stalledTicks >= STALLED_TICKS);
  }
}

function isOverMemoryShare({ bytesQueued, reservation }: ServerCall): boolean {
  return bytesQueued > 0 && reservation?.hasRoom === false;
}

function entryBytesOf({ queue, queueAt }: ServerCall): number {
  return queue === undefined ? 0 : (queue.length - queueAt) * ENTRY_BYTES;
}

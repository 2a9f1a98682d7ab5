/**
 * Sends JSON responses with backpressure. A queued response refers to large values in the store instead of copying them (see JsonPart).
 *
 * A response that the client does not read is dropped after a timeout. Otherwise the response would keep those values in memory forever,
 * and its call would never end.
 */
import type { ServerResponse } from 'node:http';
import type { JsonPart } from '@quorate/proto';

/** Chunk size for base64 encoding. Must be a multiple of three, so that the encoded chunks can be concatenated without padding. */
const SLICE_BYTES = 49_152;
/** A client that reads nothing for this long counts as stalled. */
const STANDSTILL_MS = 2000;

export interface UnreadLimits {
  /**
   * Maximum bytes buffered across all clients. Above this limit, the server delays new responses and drops the responses of clients that
   * have stopped reading.
   */
  readonly waitingBytesMax: number;
  /** How long a client may go without reading its response before the response is dropped, in milliseconds. */
  readonly unreadMs: number;
}

/** Tracks and limits the buffered responses of all senders. */
export class UnreadAnswers {
  readonly limits: UnreadLimits;
  /** Bytes of buffered text, excluding values referenced in the store. */
  #bytes = 0;
  /** Senders that have buffered data. The sender that has been stalled the longest comes first. */
  readonly #senders = new Set<JsonSender>();
  /** Callbacks waiting for buffer space. */
  readonly #asking: (() => void)[] = [];
  #isDue = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(limits: UnreadLimits) {
    this.limits = limits;
  }

  /** Runs the callback as soon as there is buffer space for another response. */
  whenCapacity(then: () => void): void {
    if (this.#asking.length === 0 && this.#hasCapacity) {
      then();
      return;
    }
    this.#asking.push(then);
    this.#serve();
  }

  came(sender: JsonSender, bytes: number): void {
    this.#bytes += bytes;
    this.#senders.add(sender);
  }

  left(sender: JsonSender, bytes: number): void {
    this.#bytes -= bytes;
    this.#senders.delete(sender);
    if (sender.isWaiting) this.#senders.add(sender);
    if (this.#isDue || this.#asking.length === 0 || !this.#hasCapacity) return;
    this.#isDue = true;
    setImmediate(() => this.#serve());
  }

  get #hasCapacity(): boolean {
    return this.#bytes <= this.limits.waitingBytesMax;
  }

  #serve(): void {
    this.#isDue = false;
    clearTimeout(this.#timer);
    const stillSinceMs = performance.now() - STANDSTILL_MS;
    for (const sender of this.#senders) {
      if (this.#hasCapacity || sender.movedAtMs > stillSinceMs) break;
      sender.giveUp();
    }
    while (this.#hasCapacity) {
      const next = this.#asking.shift();
      if (next === undefined) return;
      next();
    }
    this.#timer = setTimeout(() => this.#serve(), STANDSTILL_MS / 4).unref();
  }
}

export class JsonSender {
  /** Last time at which the client read data or had nothing left to read. Used to detect stalled clients. */
  movedAtMs: number = performance.now();
  readonly #outgoing: ServerResponse;
  readonly #unread: UnreadAnswers;
  /** Whether the response times out if the client stops reading. False for watches. */
  readonly #isTimed: boolean;
  #parts: JsonPart[] = [];
  /** Current write position: the index of a queued part, and the offset within that part. */
  #at = 0;
  #offset = 0;
  #isEnding = false;
  #timer: NodeJS.Timeout | undefined;
  #drained: () => void = () => {};

  constructor(outgoing: ServerResponse, unread: UnreadAnswers, isTimed: boolean) {
    this.#outgoing = outgoing;
    this.#unread = unread;
    this.#isTimed = isTimed;
    outgoing.on('drain', () => this.#moved());
    outgoing.once('close', () => {
      clearTimeout(this.#timer);
      this.#drop();
    });
  }

  get isWaiting(): boolean {
    return this.#at < this.#parts.length;
  }

  /** Whether the caller should stop sending until onDrain() fires. */
  get isFull(): boolean {
    return this.isWaiting || this.#outgoing.writableNeedDrain;
  }

  onDrain(listener: () => void): void {
    this.#drained = listener;
  }

  send(parts: readonly JsonPart[]): void {
    if (!this.isWaiting) this.movedAtMs = performance.now();
    for (const part of parts) this.#parts.push(part);
    this.#unread.came(this, textBytes(parts));
    this.#write();
  }

  /** Ends the response after the queued text. */
  end(): void {
    this.#isEnding = true;
    this.#write();
  }

  giveUp(): void {
    this.#drop();
    this.#outgoing.destroy();
  }

  #moved(): void {
    this.movedAtMs = performance.now();
    this.#write();
    if (!this.isFull && !this.#isEnding) this.#drained();
  }

  #write(): void {
    const outgoing = this.#outgoing;
    while (this.isWaiting && !outgoing.writableNeedDrain && !outgoing.destroyed) this.#writeNext();
    if (!this.isWaiting && this.#isEnding && !outgoing.writableEnded) outgoing.end();
    if (this.#isTimed && this.#timer === undefined) this.#lookLater(this.#unread.limits.unreadMs);
  }

  /** Whether data is still buffered here or in the socket. */
  get #isUnread(): boolean {
    return this.isWaiting || (this.#outgoing.socket?.writableLength ?? 0) > 0;
  }

  #lookLater(delayMs: number): void {
    this.#timer = undefined;
    if (!this.#isUnread || this.#outgoing.destroyed) return;
    this.#timer = setTimeout(() => {
      const leftMs = this.movedAtMs + this.#unread.limits.unreadMs - performance.now();
      if (leftMs > 0 || !this.#isUnread) this.#lookLater(leftMs);
      else this.giveUp();
    }, delayMs).unref();
  }

  #writeNext(): void {
    const { bytes, isBase64 } = this.#parts[this.#at] as JsonPart;
    const end = isBase64 ? Math.min(bytes.length, this.#offset + SLICE_BYTES) : bytes.length;
    if (isBase64) {
      const slice = Buffer.from(bytes.buffer, bytes.byteOffset + this.#offset, end - this.#offset);
      this.#outgoing.write(slice.toString('base64'), 'latin1');
    } else this.#outgoing.write(bytes);
    this.#offset = end;
    if (end < bytes.length) return;
    this.#offset = 0;
    this.#at += 1;
    if (!this.isWaiting) {
      this.#parts = [];
      this.#at = 0;
    }
    this.#unread.left(this, isBase64 ? 0 : bytes.length);
  }

  #drop(): void {
    const left = textBytes(this.#parts.slice(this.#at));
    this.#parts = [];
    this.#at = 0;
    this.#unread.left(this, left);
  }
}

/** Total size of the text parts in bytes, excluding values referenced in the store. */
function textBytes(parts: readonly JsonPart[]): number {
  return parts.reduce((sum, { bytes, isBase64 }) => sum + (isBase64 ? 0 : bytes.length), 0);
}

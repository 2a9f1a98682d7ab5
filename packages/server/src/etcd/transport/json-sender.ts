/**
 * Sends JSON responses with backpressure. A queued response refers to large values in the store instead of copying them
 * (see JsonPart).
 *
 * A response that the client does not read is dropped after a timeout. Otherwise the response would keep those values
 * in memory forever, and its call would never end.
 */
import type { ServerResponse } from 'node:http';
import type { JsonPart } from '@quorate/proto/serving';
import type { Reservation } from '../../budget/reservation.js';
import { chargeUnread, reservationOf } from '../../http/reservations.js';

/**
 * Max bytes of a part in one write, so that a slow reader shows progress. Must be a multiple of three, so that the
 * encoded chunks can be concatenated without padding.
 */
const SLICE_BYTES = 49_152;

export class JsonSender {
  /** Last time at which the client read data or had nothing left to read. Used to detect stalled clients. */
  #lastProgressMs: number = performance.now();
  readonly #outgoing: ServerResponse;
  readonly #reservation: Reservation | undefined;
  /** Milliseconds after which a response is dropped if the client stops reading. Undefined for watches. */
  readonly #unreadMs: number | undefined;
  /** Bytes of queued text, excluding values referenced in the store. */
  #queuedBytes = 0;
  #parts: JsonPart[] = [];
  /** Current write position: the index of a queued part, and the offset within that part. */
  #at = 0;
  #offset = 0;
  #isEnding = false;
  #timer: NodeJS.Timeout | undefined;
  #onDrain: () => void = () => {};

  constructor(outgoing: ServerResponse, unreadMs: number | undefined) {
    this.#outgoing = outgoing;
    this.#reservation = reservationOf(outgoing.req);
    this.#unreadMs = unreadMs;
    outgoing.on('drain', () => this.#onProgress());
    outgoing.once('close', () => {
      clearTimeout(this.#timer);
      this.#drop();
    });
  }

  get hasQueuedParts(): boolean {
    return this.#at < this.#parts.length;
  }

  /** Whether the caller should stop sending until onDrain() fires. */
  get isFull(): boolean {
    if (this.hasQueuedParts || this.#outgoing.writableNeedDrain) return true;
    if (this.#reservation?.hasRoom !== false) return false;
    this.#reservation.whenRoom(() => this.#onProgress());
    return true;
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  send(parts: readonly JsonPart[]): void {
    if (!this.hasQueuedParts) this.#lastProgressMs = performance.now();
    for (const part of parts) this.#parts.push(part);
    this.#queuedBytes += textBytes(parts);
    this.#write();
  }

  /** Ends the response after the queued text. */
  end(): void {
    this.#isEnding = true;
    this.#write();
  }

  abort(): void {
    this.#drop();
    this.#outgoing.destroy();
  }

  #onProgress(): void {
    this.#lastProgressMs = performance.now();
    // Report the backlog before writing more: the memory budget counts a backlog that has not grown as progress.
    chargeUnread(this.#outgoing, this.#queuedBytes);
    this.#write();
    if (!this.#isEnding && !this.isFull) this.#onDrain();
  }

  #write(): void {
    const outgoing = this.#outgoing;
    while (this.hasQueuedParts && !outgoing.writableNeedDrain && !outgoing.destroyed) this.#writeNext();
    if (!this.hasQueuedParts && this.#isEnding && !outgoing.writableEnded) outgoing.end();
    chargeUnread(outgoing, this.#queuedBytes);
    if (this.#unreadMs !== undefined && this.#timer === undefined) this.#scheduleStallCheck(this.#unreadMs);
  }

  /** Whether data is still buffered here or in the socket. */
  get #isUnread(): boolean {
    return this.hasQueuedParts || (this.#outgoing.socket?.writableLength ?? 0) > 0;
  }

  #scheduleStallCheck(delayMs: number): void {
    this.#timer = undefined;
    if (!this.#isUnread || this.#outgoing.destroyed) return;
    this.#timer = setTimeout(() => {
      const leftMs = this.#lastProgressMs + (this.#unreadMs ?? 0) - performance.now();
      if (leftMs > 0 || !this.#isUnread) this.#scheduleStallCheck(leftMs);
      else this.abort();
    }, delayMs).unref();
  }

  #writeNext(): void {
    const { bytes, isBase64 } = this.#parts[this.#at] as JsonPart;
    const end = Math.min(bytes.length, this.#offset + SLICE_BYTES);
    if (isBase64) {
      const slice = Buffer.from(bytes.buffer, bytes.byteOffset + this.#offset, end - this.#offset);
      this.#outgoing.write(slice.toString('base64'), 'latin1');
    } else this.#outgoing.write(bytes.subarray(this.#offset, end));

    this.#offset = end;
    if (end < bytes.length) return;

    this.#offset = 0;
    this.#at += 1;
    if (!this.hasQueuedParts) {
      this.#parts = [];
      this.#at = 0;
    }
    if (!isBase64) this.#queuedBytes -= bytes.length;
  }

  #drop(): void {
    this.#parts = [];
    this.#at = 0;
    this.#queuedBytes = 0;
  }
}

/** Total size of the text parts in bytes, excluding values referenced in the store. */
function textBytes(parts: readonly JsonPart[]): number {
  return parts.reduce((sum, { bytes, isBase64 }) => sum + (isBase64 ? 0 : bytes.length), 0);
}

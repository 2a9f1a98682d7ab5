/**
 * Shares the memory for responses that clients have not read yet. A response cannot be refused as a request can, so a
 * caller above its share waits before its next response is built, and loses the responses that it has stopped reading.
 *
 * Responses that are likely to be sent at once may exceed the share, so that slow connections do not hold up the
 * caller's other ones.
 */
import { assertionFailed } from '@quorate/common/assert';
import { STALLED_MS } from './pool.js';

/**
 * The kind of message that a reader would send next: a `small` response, the `events` of a live stream without a
 * backlog, or `any` response.
 */
export type ResponseKind = 'small' | 'events' | 'any';

/** A caller may send each kind of response while its unread bytes are within this multiple of its share. */
const SHARE_FACTORS: Readonly<Record<ResponseKind, number>> = { small: 2, events: 1.5, any: 1 };
const RESPONSE_KINDS = Object.keys(SHARE_FACTORS) as readonly ResponseKind[];
export const SMALL_BYTES: number = 16 * 1024;

export interface ResponseReader {
  nextResponseKind(): ResponseKind;
  /** Must set the reader's backlog to 0. */
  drop(reason: string): void;
}

interface Backlog {
  bytes: number;
  /** Time at which the client last read something. */
  lastProgressMs: number;
}

interface Account {
  bytes: number;
  /** The part of `bytes` in backlogs below LARGE_BYTES. */
  smallBacklogBytes: number;
  readonly backlogs: Map<ResponseReader, Backlog>;
  /** The readers that wait to send, in one queue for each kind of response. Empty queues are deleted. */
  readonly waiting: Map<ResponseKind, Map<ResponseReader, () => void>>;
}

/**
 * A response below this size is never dropped on arrival. Its request is charged about as much, which bounds their
 * number.
 */
const TINY_BYTES = 2 * 1024;
/**
 * Responses below this size are counted apart from larger ones. Suppose that a caller reads one huge list slowly, and
 * writes a key meanwhile. The list alone puts the caller above its share, but dropping the write's response would hide
 * the outcome and free almost nothing. A small response is therefore dropped on arrival only if the caller's small
 * responses alone exceed twice its share.
 */
const LARGE_BYTES = 64 * 1024;

const bytesIfSmall = (bytes: number): number => (bytes < LARGE_BYTES ? bytes : 0);

export class UnreadResponses {
  readonly limit: number;
  used = 0;
  /** Always 0, because responses wait instead. */
  readonly refusals = 0;
  evictions = 0;
  /** The callers that have unread responses, or wait. */
  readonly #accounts = new Map<string, Account>();
  readonly #onDrop: ((reason: string) => void) | undefined;
  #isWakeScheduled = false;

  constructor(limit: number, onDrop?: (reason: string) => void) {
    this.#onDrop = onDrop;
    this.limit = limit;
  }

  get #share(): number {
    return this.limit / this.#accounts.size;
  }

  /** Whether responses may soon have to wait. */
  get isFilling(): boolean {
    return 8 * this.used > this.#share;
  }

  hasRoom(name: string, reader: ResponseReader): boolean {
    return this.#allows(name, 'any') || this.#allows(name, reader.nextResponseKind());
  }

  #allows(name: string, kind: ResponseKind): boolean {
    return (this.#accounts.get(name)?.bytes ?? 0) <= this.#share * SHARE_FACTORS[kind];
  }

  /** Calls `then` asynchronously once the caller may send. Call this only if it may not send now. */
  wait(name: string, reader: ResponseReader, then: () => void): void {
    const waiting = this.#accounts.get(name)?.waiting;
    const kind = reader.nextResponseKind();
    // A reader that waits already keeps its position in the queue.
    if (waiting?.get(kind)?.has(reader) !== true) this.#removeWaiter(name, reader);
    waiting?.set(kind, (waiting.get(kind) ?? new Map()).set(reader, then));
  }

  #removeWaiter(name: string, reader: ResponseReader): void {
    const waiting = this.#accounts.get(name)?.waiting;
    for (const [kind, queue] of waiting ?? []) if (queue.delete(reader) && queue.size === 0) waiting?.delete(kind);
  }

  set(name: string, reader: ResponseReader, bytes: number): void {
    const account: Account = this.#accounts.get(name) ?? {
      bytes: 0,
      smallBacklogBytes: 0,
      backlogs: new Map(),
      waiting: new Map(),
    };
    const backlog = account.backlogs.get(reader) ?? { bytes: 0, lastProgressMs: performance.now() };
    const more = bytes - backlog.bytes;

    // The responses of writes do not wait for capacity, so they need a bound of their own.
    if (this.used > 2 * this.limit) {
      const [floor, held] =
        bytes < LARGE_BYTES ? [TINY_BYTES, account.smallBacklogBytes] : [LARGE_BYTES, account.bytes];
      if (backlog.bytes < floor && bytes >= floor && held > 2 * this.#share) {
        process.nextTick(() => backlog.bytes >= floor && this.#drop(reader));
      }
    }

    account.smallBacklogBytes += bytesIfSmall(bytes) - bytesIfSmall(backlog.bytes);
    if (more <= 0) backlog.lastProgressMs = performance.now();
    backlog.bytes = bytes;
    account.bytes += more;
    this.used += more;
    if (bytes === 0) account.backlogs.delete(reader);
    else account.backlogs.set(reader, backlog);
    if (account.backlogs.size === 0 && Math.abs(account.bytes) >= 1) {
      assertionFailed(`[G1] inconsistent accounting: a caller has no responses but ${account.bytes} unread bytes`);
    }

    if (account.bytes === 0 && account.waiting.size === 0) this.#accounts.delete(name);
    else this.#accounts.set(name, account);
    // A stream whose backlog has drained may now belong in a queue with a higher priority.
    const then = bytes === 0 ? account.waiting.get('any')?.get(reader) : undefined;
    if (then !== undefined) this.wait(name, reader, then);
    if (more < 0 && account.waiting.size > 0) this.#scheduleWake();
  }

  forget(name: string, reader: ResponseReader): void {
    this.#removeWaiter(name, reader);
    this.set(name, reader, 0);
  }

  /** Drops stalled responses of the callers that are above their share. */
  dropStalled(nowMs: number): void {
    for (const account of this.#accounts.values()) {
      for (const [reader, { lastProgressMs }] of account.backlogs) {
        if (account.bytes <= this.#share) break;
        if (nowMs - lastProgressMs >= STALLED_MS) this.#drop(reader);
      }
    }
    this.#wakeWaiters();
  }

  #drop(reader: ResponseReader): void {
    this.evictions += 1;
    const reason = `too many unread responses: this member's heap allows ${this.limit} bytes across all clients`;
    this.#onDrop?.(reason);
    reader.drop(reason);
  }

  #scheduleWake(): void {
    if (this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    setImmediate(() => this.#wakeWaiters());
  }

  #wakeWaiters(): void {
    this.#isWakeScheduled = false;
    for (const [name, account] of this.#accounts) {
      for (const kind of RESPONSE_KINDS) {
        for (const [reader, then] of account.waiting.get(kind) ?? []) {
          if (!this.#allows(name, kind)) break;
          this.#removeWaiter(name, reader);
          then();
        }
      }
      if (account.bytes === 0 && account.waiting.size === 0 && this.#accounts.get(name) === account) {
        this.#accounts.delete(name);
      }
    }
  }
}

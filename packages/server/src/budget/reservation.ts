/**
 * The memory that one request, stream or watch reserves in the budget. The transport reports the usage, and ends the
 * request on eviction.
 *
 * The transport pins the reservation until the handler has settled, so a handler need not know what it waits for. A
 * unary call settles with its response, a stream with the handler's end(), and an HTTP route or page call with its
 * promise.
 */
import { assert } from '@quorate/common/assert';
import type { Allocation, AllocationHolder, AllocationState, CallerIdentity, Pool } from './pool.js';
import type { ResponseKind, ResponseReader, UnreadResponses } from './unread.js';

/**
 * Why a reservation ends early: the budget is full, its request has not arrived in time, or its response stays unread.
 */
export type EvictionCause = 'full' | 'late' | 'unread';

export interface Evictable {
  /** Ends the request, and frees what it holds. The reservation is released already. */
  evict(reason: string, cause: EvictionCause): void;
}

export interface BudgetPools {
  readonly requests: Pool;
  readonly unread: UnreadResponses;
  /** Schedules the next check for receive timeouts and stalled readers. */
  scheduleTimeoutCheck(): void;
}

export interface ReservationOptions {
  readonly budget: BudgetPools;
  readonly pool: Pool;
  readonly identity: CallerIdentity;
  /** Identifies an unauthenticated caller again, whose password may have been verified meanwhile. */
  readonly identify?: (() => CallerIdentity) | undefined;
  /** Whether `identify` holds credentials that are too long to be kept beyond their request. */
  readonly hasLongCredentials?: boolean | undefined;
  /** Whether a request may be evicted even while the member works on it. */
  readonly isAlwaysEvictable?: boolean | undefined;
  readonly isForWatch?: boolean | undefined;
}

/** Minimum receive rate. A slower message eventually times out. */
const BYTES_PER_MS_MIN = 1;

export class Reservation implements AllocationHolder, ResponseReader {
  /** Returns whether the response would be small, if it were built now. */
  isSmall: (() => boolean) | undefined = undefined;
  /**
   * Whether a watch of this stream has been up to date. Until then its events come from the history, and may be many.
   */
  isLive = false;
  readonly #evictable: Evictable;
  readonly #options: ReservationOptions;
  readonly #memory: Allocation;
  #baseBytes: number;
  #requestSlot: Allocation | undefined = undefined;
  #state: AllocationState = 'working';
  /** The caller's account name in UnreadResponses, while this reservation has unread bytes or waits to send. */
  #unreadAccount: string | undefined = undefined;
  #unreadBytes = 0;
  #awaitsCapacity = false;
  #parent: Reservation | undefined = undefined;
  #childCount = 0;
  /** Milliseconds by which received bytes have extended the deadline of the current message. */
  #extensionMs = 0;
  #pins = 0;
  #isReleased = false;

  /** Reserves `baseBytes`, or returns the reason for the refusal if they do not fit. */
  static open(options: ReservationOptions, baseBytes: number, evictable: Evictable): Reservation | string {
    const reservation = new Reservation(options, baseBytes, evictable);
    const refusal = options.pool.resize(reservation.#memory, baseBytes);
    if (refusal !== undefined) reservation.release();
    else if (options.isAlwaysEvictable === true) reservation.#updatePoolState();
    return refusal ?? reservation;
  }

  static empty(options: ReservationOptions, evictable: Evictable): Reservation {
    return new Reservation(options, 0, evictable);
  }

  private constructor(options: ReservationOptions, baseBytes: number, evictable: Evictable) {
    this.#evictable = evictable;
    this.#options = options;
    this.#baseBytes = baseBytes;
    this.#memory = options.pool.open(options.identity, this);
    if (options.isForWatch === true) options.pool.markForWatch(this.#memory);
  }

  get isShared(): boolean {
    return this.#childCount > 0;
  }

  get #isProbe(): boolean {
    return this.#options.isAlwaysEvictable === true && this.#parent === undefined;
  }

  get #identity(): CallerIdentity {
    return this.#memory.account?.identity ?? this.#options.identity;
  }

  identify(): CallerIdentity {
    return this.#options.identify?.() ?? this.#options.identity;
  }

  /** Counts the request towards the limit on concurrent requests. Returns the reason if it is refused. */
  takeRequestSlot(): string | undefined {
    const { requests } = this.#options.budget;
    if (this.#isReleased) return undefined;
    this.#requestSlot = requests.open(this.#identity, this);
    return requests.resize(this.#requestSlot, 1);
  }

  /** Sets the number of buffered input bytes. If they do not fit, evicts the request and returns false. */
  keep(bytes: number): boolean {
    if (this.#isReleased) return false;
    const refusal = this.#options.pool.resize(this.#memory, this.#baseBytes + bytes);
    if (refusal !== undefined) this.end(refusal, 'full');
    return !this.#isReleased;
  }

  /**
   * Whether a stream should reserve memory that merely makes it faster: its caller stays within half of the pool, or a
   * quarter stays free. Other callers' usage alone must not decide, because leases expire if renewals are slow.
   */
  hasSpareCapacity(bytes: number): boolean {
    const { used, limit } = this.#options.pool;
    return 2 * ((this.#memory.account?.used ?? 0) + bytes) <= limit || 4 * (used + bytes) <= 3 * limit;
  }

  /**
   * Reserves bytes that a handler allocates for its requests, or releases them if negative. Returns the reason if they
   * do not fit.
   */
  add(bytes: number): string | undefined {
    const refusal = this.#options.pool.resize(this.#memory, this.#memory.amount + bytes);
    if (refusal === undefined) this.#baseBytes += bytes;
    return refusal;
  }

  /**
   * Moves the reservation to its caller's account for watches, which must leave capacity for that caller's other
   * requests.
   */
  markForWatch(): void {
    this.#options.pool.reidentify(this.#memory);
    this.#options.pool.markForWatch(this.#memory);
  }

  /** Sets the state. Entering `waiting` restarts the receive timeout. */
  enter(state: AllocationState): void {
    this.#state = state;
    this.#extensionMs = 0;
    this.#updatePoolState();
    if (state === 'waiting') this.#options.budget.scheduleTimeoutCheck();
  }

  /**
   * Reports bytes of an unfinished message. They extend its deadline, but a slow message is still the first to be
   * evicted.
   */
  progress(bytes: number): void {
    this.#extensionMs = Math.min(
      this.#extensionMs + bytes / BYTES_PER_MS_MIN,
      performance.now() - this.#memory.sinceMs,
    );
  }

  /** Time from which the deadline of the current message counts. */
  get lastProgressMs(): number {
    return this.#memory.sinceMs + this.#extensionMs;
  }

  /**
   * Keeps the bytes charged until the returned function is called, even if the client leaves. Each transport pins a
   * call until its handler has settled, because whatever the handler waits for still holds the request.
   */
  pin(): () => void {
    let isPinned = true;
    const mustStayCharged = !this.#isReleased && !this.#isProbe;
    this.#pins += 1;
    return () => {
      if (!isPinned) return;
      isPinned = false;
      if (mustStayCharged) {
        assert(this.#memory.account !== undefined, '[G4] memory must stay reserved until the handler finishes');
      }
      if (--this.#pins === 0 && this.#isReleased) this.#options.pool.release(this.#memory);
    };
  }

  #updatePoolState(): void {
    if (this.#isReleased) return;
    let state = this.#state;
    if (state === 'working' && this.#options.isAlwaysEvictable === true) state = 'standing';
    // A request with an unread response is evictable, because the client could keep it open forever.
    if (state === 'working' && this.#unreadAccount !== undefined && this.#baseBytes > 0) state = 'standing';
    // A stream loses its watches one by one, and so is not evicted while it has any.
    if (state === 'standing' && this.#childCount > 0) state = 'working';
    this.#memory.enter(state);
    this.#requestSlot?.enter(state);
  }

  /** Reserves memory for a long-lived part of a stream, such as a watch, which can be refused or evicted alone. */
  reserveChild(bytes: number, evictable: Evictable): Reservation | string {
    const { budget, pool } = this.#options;
    this.markForWatch();
    this.#countChild(1);
    const part = Reservation.open(
      { budget, pool, identity: this.#identity, isAlwaysEvictable: true, isForWatch: true },
      bytes,
      evictable,
    );
    if (typeof part === 'string') this.#countChild(-1);
    else part.#parent = this;
    return part;
  }

  #countChild(change: number): void {
    this.#childCount += change;
    assert(this.#childCount >= 0, '[G1] each child reservation of a stream must be released only once');
    if (this.#state === 'standing') this.#updatePoolState();
  }

  /** Sets the bytes of output that the client has yet to read. A call that does not raise them counts as progress. */
  setUnread(bytes: number): void {
    if ((bytes === 0 && this.#unreadBytes === 0) || this.#isReleased) return;
    this.#unreadBytes = bytes;
    this.#options.budget.unread.set(this.#beginReading(), this, bytes);
    this.#endReading();
  }

  /** Whether a response may be built now. If not, call whenRoom(). */
  get hasRoom(): boolean {
    const { unread } = this.#options.budget;
    return unread.used === 0 || this.#isReleased || unread.hasRoom(this.#unreadAccountName, this);
  }

  nextResponseKind(): ResponseKind {
    if (this.isSmall?.() === true) return 'small';
    return this.isLive && this.#unreadBytes === 0 ? 'events' : 'any';
  }

  /**
   * Calls `then` once when a response may be built, unless the reservation is released first. Replaces an earlier
   * callback.
   */
  whenRoom(then: () => void): void {
    this.#awaitsCapacity = true;
    this.#options.budget.unread.wait(this.#beginReading(), this, () => {
      this.#awaitsCapacity = false;
      this.#endReading();
      then();
    });
  }

  get #unreadAccountName(): string {
    if (this.#unreadAccount !== undefined) return this.#unreadAccount;
    this.#options.pool.reidentify(this.#memory);
    return this.#identity.name;
  }

  #beginReading(): string {
    if (this.#unreadAccount !== undefined) return this.#unreadAccount;
    this.#unreadAccount = this.#unreadAccountName;
    if (this.#state === 'working') this.#updatePoolState();
    this.#options.budget.scheduleTimeoutCheck();
    return this.#unreadAccount;
  }

  #endReading(): void {
    if (this.#unreadBytes > 0 || this.#awaitsCapacity) return;
    this.#unreadAccount = undefined;
    if (this.#state === 'working') this.#updatePoolState();
  }

  /** A second call does nothing. */
  release(): void {
    if (this.#isReleased) return;
    const { budget, pool } = this.#options;
    this.#isReleased = true;
    // A health probe frees its memory even while it is pinned, so that a new probe is always accepted.
    if (this.#pins === 0 || this.#isProbe) pool.release(this.#memory);
    else this.#memory.enter('working');
    if (this.#requestSlot !== undefined) budget.requests.release(this.#requestSlot);
    if (this.#unreadAccount !== undefined) budget.unread.forget(this.#unreadAccount, this);
    if (this.#parent !== undefined) this.#parent.#countChild(-1);
  }

  evict(reason: string): void {
    this.end(reason, 'full');
  }

  drop(reason: string): void {
    this.end(reason, 'unread');
  }

  end(reason: string, cause: EvictionCause): void {
    if (this.#isReleased) return;
    this.release();
    this.#evictable.evict(reason, cause);
  }
}

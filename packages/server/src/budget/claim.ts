/**
 * The memory that one request, stream or watch reserves in the budget. The transport reports the usage, and ends the request on eviction.
 */
import { assert } from '@quorate/common/assert';
import type { Holder, HoldState, Pool, PoolHold, Who } from './pool.js';
import type { ResponseReader, Unread, Weight } from './unread.js';

/** Why a reservation ends early: the budget is full, its request has not arrived in time, or its response stays unread. */
export type Cause = 'full' | 'late' | 'unread';

export interface BudgetClaimant {
  /** Ends the request, and frees what it holds. The reservation is released already. */
  evict(reason: string, cause: Cause): void;
}

export interface Ledgers {
  readonly requests: Pool;
  readonly unread: Unread;
  /** Schedules the next check for receive timeouts and stalled readers. */
  watchTime(): void;
}

export interface ClaimTerms {
  readonly ledgers: Ledgers;
  readonly pool: Pool;
  readonly who: Who;
  /** Identifies an unauthenticated caller again, whose password may have been verified meanwhile. */
  readonly identify?: (() => Who) | undefined;
  /** Whether `identify` holds credentials that are too long to be kept beyond their request. */
  readonly isBulky?: boolean | undefined;
  /** Whether a request may be evicted even while the member works on it. */
  readonly isExpendable?: boolean | undefined;
  readonly isForWatch?: boolean | undefined;
}

/** Minimum receive rate. A slower message eventually times out. */
const RATE_MIN = 1;

export class BudgetClaim implements Holder, ResponseReader {
  /** Returns whether the response would be small, if it were built now. */
  isSmall: (() => boolean) | undefined = undefined;
  /** Whether a watch of this stream has been up to date. Until then its events come from the history, and may be many. */
  isLive = false;
  readonly #claimant: BudgetClaimant;
  readonly #terms: ClaimTerms;
  readonly #memory: PoolHold;
  #baseBytes: number;
  #slot: PoolHold | undefined = undefined;
  #state: HoldState = 'working';
  /** The caller's account name in UnreadResponses, while this reservation has unread bytes or waits to send. */
  #reader: string | undefined = undefined;
  #unreadBytes = 0;
  #awaitsRoom = false;
  #parent: BudgetClaim | undefined = undefined;
  #parts = 0;
  /** Milliseconds by which received bytes have extended the deadline of the current message. */
  #earnedMs = 0;
  #pins = 0;
  #isOver = false;

  /** Reserves `baseBytes`, or returns the reason for the refusal if they do not fit. */
  static open(terms: ClaimTerms, baseBytes: number, claimant: BudgetClaimant): BudgetClaim | string {
    const claim = new BudgetClaim(terms, baseBytes, claimant);
    const refusal = terms.pool.resize(claim.#memory, baseBytes);
    if (refusal !== undefined) claim.release();
    else if (terms.isExpendable === true) claim.#show();
    return refusal ?? claim;
  }

  static empty(terms: ClaimTerms, claimant: BudgetClaimant): BudgetClaim {
    return new BudgetClaim(terms, 0, claimant);
  }

  private constructor(terms: ClaimTerms, baseBytes: number, claimant: BudgetClaimant) {
    this.#claimant = claimant;
    this.#terms = terms;
    this.#baseBytes = baseBytes;
    this.#memory = terms.pool.open(terms.who, this);
    if (terms.isForWatch === true) terms.pool.markForWatch(this.#memory);
  }

  get isShared(): boolean {
    return this.#parts > 0;
  }

  get #isProbe(): boolean {
    return this.#terms.isExpendable === true && this.#parent === undefined;
  }

  get #who(): Who {
    return this.#memory.account?.who ?? this.#terms.who;
  }

  identify(): Who {
    return this.#terms.identify?.() ?? this.#terms.who;
  }

  /** Counts the request towards the limit on concurrent requests. Returns the reason if it is refused. */
  count(): string | undefined {
    const { requests } = this.#terms.ledgers;
    if (this.#isOver) return undefined;
    this.#slot = requests.open(this.#who, this);
    return requests.resize(this.#slot, 1);
  }

  /** Sets the number of buffered input bytes. If they do not fit, evicts the request and returns false. */
  keep(bytes: number): boolean {
    if (this.#isOver) return false;
    const refusal = this.#terms.pool.resize(this.#memory, this.#baseBytes + bytes);
    if (refusal !== undefined) this.end(refusal, 'full');
    return !this.#isOver;
  }

  /**
   * Whether a stream should reserve memory that merely makes it faster: its caller stays within half of the pool, or a quarter stays free.
   * Other callers' usage alone must not decide, because leases expire if renewals are slow.
   */
  hasSpareRoom(bytes: number): boolean {
    const { used, limit } = this.#terms.pool;
    return 2 * ((this.#memory.account?.used ?? 0) + bytes) <= limit || 4 * (used + bytes) <= 3 * limit;
  }

  /** Reserves bytes that a handler allocates for its requests, or releases them if negative. Returns the reason if they do not fit. */
  add(bytes: number): string | undefined {
    const refusal = this.#terms.pool.resize(this.#memory, this.#memory.amount + bytes);
    if (refusal === undefined) this.#baseBytes += bytes;
    return refusal;
  }

  /** Moves the reservation to its caller's account for watches, which must leave capacity for that caller's other requests. */
  markForWatch(): void {
    this.#terms.pool.recheck(this.#memory);
    this.#terms.pool.markForWatch(this.#memory);
  }

  /** Sets the state. Entering `waiting` restarts the receive timeout. */
  enter(state: HoldState): void {
    this.#state = state;
    this.#earnedMs = 0;
    this.#show();
    if (state === 'waiting') this.#terms.ledgers.watchTime();
  }

  /** Reports bytes of an unfinished message. They extend its deadline, but a slow message is still the first to be evicted. */
  progress(bytes: number): void {
    this.#earnedMs = Math.min(this.#earnedMs + bytes / RATE_MIN, performance.now() - this.#memory.sinceMs);
  }

  /** Time from which the deadline of the current message counts. */
  get movedMs(): number {
    return this.#memory.sinceMs + this.#earnedMs;
  }

  /**
   * Keeps the bytes charged until the returned function is called, even if the client leaves. Each transport pins a call until its handler
   * has settled, because whatever the handler waits for still holds the request.
   */
  pin(): () => void {
    let isPinned = true;
    const mustStayCharged = !this.#isOver && !this.#isProbe;
    this.#pins += 1;
    return () => {
      if (!isPinned) return;
      isPinned = false;
      if (mustStayCharged) assert(this.#memory.account !== undefined, '[G4] a charge lasts as long as its handler');
      if (--this.#pins === 0 && this.#isOver) this.#terms.pool.release(this.#memory);
    };
  }

  #show(): void {
    if (this.#isOver) return;
    let state = this.#state;
    if (state === 'working' && this.#terms.isExpendable === true) state = 'standing';
    // A request with an unread response is evictable, because the client could keep it open forever.
    if (state === 'working' && this.#reader !== undefined && this.#baseBytes > 0) state = 'standing';
    // A stream loses its watches one by one, and so is not evicted while it has any.
    if (state === 'standing' && this.#parts > 0) state = 'working';
    this.#memory.enter(state);
    this.#slot?.enter(state);
  }

  /** Reserves memory for a long-lived part of a stream, such as a watch, which can be refused or evicted alone. */
  part(bytes: number, claimant: BudgetClaimant): BudgetClaim | string {
    const { ledgers, pool } = this.#terms;
    this.markForWatch();
    this.#countPart(1);
    const part = BudgetClaim.open(
      { ledgers, pool, who: this.#who, isExpendable: true, isForWatch: true },
      bytes,
      claimant,
    );
    if (typeof part === 'string') this.#countPart(-1);
    else part.#parent = this;
    return part;
  }

  #countPart(change: number): void {
    this.#parts += change;
    assert(this.#parts >= 0, '[G1] each part of a stream is released once');
    if (this.#state === 'standing') this.#show();
  }

  /** Sets the bytes of output that the client has yet to read. A call that does not raise them counts as progress. */
  setUnread(bytes: number): void {
    if ((bytes === 0 && this.#unreadBytes === 0) || this.#isOver) return;
    this.#unreadBytes = bytes;
    this.#terms.ledgers.unread.set(this.#beginReading(), this, bytes);
    this.#endReading();
  }

  /** Whether a response may be built now. If not, call whenRoom(). */
  get hasRoom(): boolean {
    const { unread } = this.#terms.ledgers;
    return unread.used === 0 || this.#isOver || unread.hasRoom(this.#readerName, this);
  }

  weigh(): Weight {
    if (this.isSmall?.() === true) return 'small';
    return this.isLive && this.#unreadBytes === 0 ? 'events' : 'any';
  }

  /** Calls `then` once when a response may be built, unless the reservation is released first. Replaces an earlier callback. */
  whenRoom(then: () => void): void {
    this.#awaitsRoom = true;
    this.#terms.ledgers.unread.wait(this.#beginReading(), this, () => {
      this.#awaitsRoom = false;
      this.#endReading();
      then();
    });
  }

  get #readerName(): string {
    if (this.#reader !== undefined) return this.#reader;
    this.#terms.pool.recheck(this.#memory);
    return this.#who.name;
  }

  #beginReading(): string {
    if (this.#reader !== undefined) return this.#reader;
    this.#reader = this.#readerName;
    if (this.#state === 'working') this.#show();
    this.#terms.ledgers.watchTime();
    return this.#reader;
  }

  #endReading(): void {
    if (this.#unreadBytes > 0 || this.#awaitsRoom) return;
    this.#reader = undefined;
    if (this.#state === 'working') this.#show();
  }

  /** A second call does nothing. */
  release(): void {
    if (this.#isOver) return;
    const { ledgers, pool } = this.#terms;
    this.#isOver = true;
    // A health probe frees its memory even while it is pinned, so that a new probe is always accepted.
    if (this.#pins === 0 || this.#isProbe) pool.release(this.#memory);
    else this.#memory.enter('working');
    if (this.#slot !== undefined) ledgers.requests.release(this.#slot);
    if (this.#reader !== undefined) ledgers.unread.forget(this.#reader, this);
    if (this.#parent !== undefined) this.#parent.#countPart(-1);
  }

  evict(reason: string): void {
    this.end(reason, 'full');
  }

  drop(reason: string): void {
    this.end(reason, 'unread');
  }

  end(reason: string, cause: Cause): void {
    if (this.#isOver) return;
    this.release();
    this.#claimant.evict(reason, cause);
  }
}

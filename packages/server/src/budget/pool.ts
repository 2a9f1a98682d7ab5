/**
 * Shares a limited quantity, such as bytes or connections, between callers. Anybody may take what is free. Once the pool is full, it evicts
 * allocations of callers that hold more than the requester, or else refuses (docs/internals/budget.md).
 *
 * The watches of a caller have an account of their own, because they outlive its requests. Only other watches evict them.
 */
import { assert, assertionFailed } from '@quorate/common/assert';

/** The identity that usage is charged to: an authenticated user, an IP address, or the other members. */
export interface Who {
  readonly name: string;
  /** Whether the caller lacks a login that the cluster demands. */
  readonly isStranger: boolean;
  readonly isUser?: boolean;
}

/**
 * - `waiting`: the member waits for the client. Such allocations are evicted first, beginning with the oldest.
 * - `standing`: lasts as long as the client likes, as a watch does. Such allocations are evicted last, beginning with the newest.
 * - `working`: the member is at work, and will finish by itself. An eviction would free nothing.
 */
export type HoldState = 'waiting' | 'standing' | 'working';

export interface Holder {
  /** Whether evicting this allocation would end others too, like the watches of a stream. If so, it is evicted only when stalled. */
  readonly isShared: boolean;
  /** Identifies an unauthenticated caller again, because its password may have been verified meanwhile. */
  identify(): Who;
  /** Must release the allocation, or set it to `working` until the member has finished with the request. */
  evict(reason: string): void;
}

export interface PoolRules {
  /** Fraction of the limit that small callers may add to it, so that a large caller seldom loses anything. Watches get only half of it. */
  readonly headroom: number;
  /** Amount that a user's account takes while it holds anything. */
  readonly userCost?: number;
  strangersMax(limit: number): number;
  /** Builds the error message for a client that exceeds `limit`. */
  refusal(limit: number, isForStrangers: boolean): string;
}

/** Milliseconds after which a client that keeps the member waiting counts as stalled. */
export const STALLED_MS = 2_000;
const ACCOUNTS_KEPT = 64;

/** A node of a circular doubly linked list. The links are intrusive, so insertion and removal create no objects. */
class Link {
  older: Link = this;
  newer: Link = this;
}

class Account {
  readonly who: Who;
  readonly isForWatches: boolean;
  readonly waiting: Link = new Link();
  readonly standing: Link = new Link();
  used = 0;
  holds = 0;

  constructor(who: Who, isForWatches: boolean) {
    this.who = who;
    this.isForWatches = isForWatches;
  }

  /** Call this after the allocation's amount has been subtracted from `used`. */
  removeHold(): void {
    this.holds -= 1;
    if (this.holds < 0 || (this.holds === 0 && Math.abs(this.used) >= 1)) {
      assertionFailed(`[G1] an account with ${this.holds} holds uses ${this.used}`);
    }
  }
}

export class PoolHold extends Link {
  readonly holder: Holder;
  /** Undefined after the release. */
  account: Account | undefined;
  amount = 0;
  state: HoldState = 'working';
  /** Time at which the allocation last became `waiting`. */
  sinceMs = 0;

  constructor(holder: Holder, account: Account) {
    super();
    this.holder = holder;
    this.account = account;
  }

  enter(state: HoldState): void {
    this.older.newer = this.newer;
    this.newer.older = this.older;
    this.state = state;
    if (state === 'working' || this.account === undefined) {
      this.older = this;
      this.newer = this;
      return;
    }
    if (state === 'waiting') this.sinceMs = performance.now();
    const ring = this.account[state];
    this.older = ring.older;
    this.newer = ring;
    ring.older.newer = this;
    ring.older = this;
  }
}

export class Pool {
  limit: number;
  used = 0;
  refusals = 0;
  evictions = 0;
  readonly #rules: PoolRules;
  readonly #accounts = new Map<string, Account>();
  #accountsMax = ACCOUNTS_KEPT;
  #usedByStrangers = 0;
  #usedByWatches = 0;

  constructor(limit: number, rules: PoolRules) {
    this.limit = limit;
    this.#rules = rules;
  }

  /** Returns an allocation with the amount 0. */
  open(who: Who, holder: Holder): PoolHold {
    const account = this.#accountOf(who, false);
    account.holds += 1;
    return new PoolHold(holder, account);
  }

  release(hold: PoolHold): void {
    if (hold.account === undefined) return;
    this.#add(hold, -hold.amount);
    hold.account.removeHold();
    hold.account = undefined;
    hold.enter('working');
  }

  /** Moves the allocation to another account. */
  move(hold: PoolHold, who: Who, isForWatches = false): void {
    const { amount, account } = hold;
    if (account === undefined || (account.who.name === who.name && account.isForWatches === isForWatches)) return;
    this.#add(hold, -amount);
    account.removeHold();
    hold.account = this.#accountOf(who, isForWatches);
    hold.account.holds += 1;
    this.#add(hold, amount);
    hold.enter(hold.state);
  }

  /** Moves the allocation to its caller's account for watches. An unauthenticated caller's is not moved, so that a login can evict it. */
  markForWatch(hold: PoolHold): void {
    if (hold.account?.who.isStranger === false) this.move(hold, hold.account.who, true);
  }

  /** Grows the allocation if `more` is free, without evictions or limits per caller. */
  takeIfFree(hold: PoolHold, more: number): boolean {
    const isFree = this.used + more <= this.limit;
    if (isFree) this.#add(hold, more);
    return isFree;
  }

  /** Sets the allocation's amount. Returns the reason if it does not fit. */
  resize(hold: PoolHold, amount: number): string | undefined {
    const more = amount - hold.amount;
    if (more > 0 && !this.#fits(hold, more) && !this.#makeRoom(hold, more)) {
      this.refusals += 1;
      return this.#reason(this.#isCapped(hold, more));
    }
    const ceiling = (1 + this.#rules.headroom) * this.limit;
    if (more > 0) assert(this.used + more <= ceiling, '[G2] a grant stays within the limit and its headroom');
    this.#add(hold, more);
    return undefined;
  }

  /** Moves an unauthenticated caller's allocation to its user, if the login has been verified by now. Returns whether it has. */
  recheck(hold: PoolHold): boolean {
    if (hold.account?.who.isStranger !== true) return false;
    const who = hold.holder.identify();
    if (!who.isStranger) this.move(hold, who);
    return !who.isStranger;
  }

  /** Returns the allocations that have been `waiting` since `timeMs` or longer. */
  waitingSince(timeMs: number): readonly PoolHold[] {
    const found: PoolHold[] = [];
    for (const { waiting } of this.#accounts.values()) {
      for (let hold = waiting.newer; hold instanceof PoolHold && hold.sinceMs <= timeMs; hold = hold.newer)
        found.push(hold);
    }
    return found;
  }

  #fits(hold: PoolHold, more: number): boolean {
    return this.used + more <= this.limit && !this.#isCapped(hold, more);
  }

  #isCapped({ account }: PoolHold, more: number): boolean {
    return account?.who.isStranger === true && this.#usedByStrangers + more > this.#rules.strangersMax(this.limit);
  }

  #reason(isForStrangers: boolean): string {
    return this.#rules.refusal(isForStrangers ? this.#rules.strangersMax(this.limit) : this.limit, isForStrangers);
  }

  #makeRoom(hold: PoolHold, more: number): boolean {
    this.recheck(hold);
    const { account } = hold;
    if (account === undefined) return false;
    if (hold.amount + more > (account.who.isStranger ? this.#rules.strangersMax(this.limit) : this.limit)) return false;
    const stalledMs = performance.now() - STALLED_MS;
    let leaving = 0;
    while (!this.#fits(hold, more)) {
      // Evicted requests may free their memory only later. Count it as free now, so that no more are evicted than necessary.
      if (this.#fits(hold, more - leaving)) return this.#fitsHeadroom(account, more);
      const isCapped = this.#isCapped(hold, more);
      const rivals = this.#rivalsOf(account, more, isCapped);
      let victim = firstOf(rivals, (rival) => stalledOf(rival, stalledMs, hold));
      const isSmall =
        Math.max(rivals[0]?.used ?? 0, account.isForWatches || isCapped ? 0 : this.#usedByWatches) >=
        2 * (account.used + more);
      const mayExceed = (isSmall || hold.holder.isShared) && this.#fitsHeadroom(account, more);
      if (victim === undefined && !isCapped && mayExceed) return true;
      // A pool that is mostly full of requests will soon have capacity again, so no watch is evicted.
      const mayEndWatch = account.isForWatches && 2 * this.#usedByWatches > this.limit;
      victim ??= firstOf(rivals, (rival) =>
        rival.isForWatches && !mayEndWatch ? undefined : evictableOf(rival, hold),
      );
      // Unauthenticated callers at one address are indistinguishable. Evict the oldest request, so that a login is always accepted.
      victim ??= account.who.isStranger ? evictableOf(account, hold) : stalledOf(account, stalledMs, hold);
      // Requests that wait for a password cannot be evicted. A flood of them must not keep out the login from another address.
      if (victim === undefined) return mayExceed;
      if (this.recheck(victim)) continue;
      assertMayEvict(account, victim, stalledMs);
      this.evictions += 1;
      victim.holder.evict(this.#reason(isCapped));
      if (hold.account === undefined) return false;
      leaving += victim.amount;
    }
    return true;
  }

  #fitsHeadroom({ who, isForWatches }: Account, more: number): boolean {
    const factor = 1 + this.#rules.headroom / (isForWatches ? 2 : 1);
    const isCapped = who.isStranger && this.#usedByStrangers + more > factor * this.#rules.strangersMax(this.limit);
    return !isCapped && this.used + more <= factor * this.limit;
  }

  /** The accounts whose allocations may be evicted for `account`, the largest first. */
  #rivalsOf(account: Account, more: number, isCapped: boolean): readonly Account[] {
    const areStrangersOver = !account.who.isStranger && this.#usedByStrangers > this.#rules.strangersMax(this.limit);
    const rivals: Account[] = [];
    for (const other of this.#accounts.values()) {
      const { isStranger } = other.who;
      if (isCapped && !isStranger) continue;
      if (other.used > account.used + more || (isStranger && areStrangersOver)) rivals.push(other);
    }
    return rivals.toSorted((one, other) => other.used - one.used);
  }

  #add(hold: PoolHold, more: number): void {
    const { account } = hold;
    if (account === undefined) return;
    hold.amount += more;
    const userCost = account.who.isUser === true ? (this.#rules.userCost ?? 0) : 0;
    const total = more + userCost * (Math.sign(account.used + more) - Math.sign(account.used));
    account.used += more;
    this.used += total;
    if (account.isForWatches) this.#usedByWatches += total;
    if (account.who.isStranger) this.#usedByStrangers += more;
  }

  #accountOf(who: Who, isForWatches: boolean): Account {
    const key = isForWatches ? `watches of ${who.name}` : who.name;
    const known = this.#accounts.get(key);
    if (known !== undefined) return known;
    // Empty accounts are dropped in batches, so that a lone request does not create and drop one.
    if (this.#accounts.size >= this.#accountsMax) {
      for (const [name, { holds }] of this.#accounts) if (holds === 0) this.#accounts.delete(name);
      this.#accountsMax = 2 * this.#accounts.size + ACCOUNTS_KEPT;
    }
    const account = new Account(who, isForWatches);
    this.#accounts.set(key, account);
    return account;
  }
}

function assertMayEvict(asking: Account, victim: PoolHold, stalledMs: number): void {
  if (victim.account?.isForWatches !== true || asking.isForWatches) return;
  assert(victim.state === 'waiting' && victim.sinceMs <= stalledMs, '[G3] a request evicts only a stalled watch');
}

function firstOf(accounts: readonly Account[], find: (account: Account) => PoolHold | undefined): PoolHold | undefined {
  for (const account of accounts) {
    const found = find(account);
    if (found !== undefined) return found;
  }
  return undefined;
}

function stalledOf({ waiting }: Account, stalledMs: number, asking: PoolHold): PoolHold | undefined {
  const oldest = waiting.newer === asking ? asking.newer : waiting.newer;
  return oldest instanceof PoolHold && oldest.sinceMs <= stalledMs ? oldest : undefined;
}

function evictableOf({ waiting, standing, who }: Account, asking: PoolHold): PoolHold | undefined {
  const find = (ring: Link, step: keyof Link): PoolHold | undefined => {
    for (let hold = ring[step]; hold instanceof PoolHold; hold = hold[step]) {
      if (hold !== asking && !hold.holder.isShared) return hold;
    }
    return undefined;
  };
  return find(waiting, 'newer') ?? find(standing, who.isStranger ? 'newer' : 'older');
}

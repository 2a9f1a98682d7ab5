/**
 * Shares a limited quantity, such as bytes or connections, between callers. Anybody may take what is free. Once the
 * pool is full, it evicts allocations of callers that hold more than the requester, or else refuses
 * (docs/internals/budget.md).
 *
 * The watches of a caller have an account of their own, because they outlive its requests. Only other watches evict
 * them.
 */
import { assert, assertionFailed } from '@quorate/common/assert';

/** The identity that usage is charged to: an authenticated user, an IP address, or the other members. */
export interface CallerIdentity {
  readonly name: string;
  /** Whether the caller lacks a login that the cluster demands. */
  readonly isUnauthenticated: boolean;
  readonly isUser?: boolean;
}

/**
 * - `waiting`: the member waits for the client. Such allocations are evicted first, beginning with the oldest.
 * - `standing`: lasts as long as the client likes, as a watch does. Such allocations are evicted last, beginning with
 *   the newest.
 * - `working`: the member is at work, and will finish by itself. An eviction would free nothing.
 */
export type AllocationState = 'waiting' | 'standing' | 'working';

export interface AllocationHolder {
  /**
   * Whether evicting this allocation would end others too, like the watches of a stream. If so, it is evicted only when
   * stalled.
   */
  readonly isShared: boolean;
  /** Identifies an unauthenticated caller again, because its password may have been verified meanwhile. */
  identify(): CallerIdentity;
  /** Must release the allocation, or set it to `working` until the member has finished with the request. */
  evict(reason: string): void;
}

export interface PoolRules {
  /**
   * Fraction of the limit that small callers may add to it, so that a large caller seldom loses anything. Watches get
   * only half of it.
   */
  readonly headroom: number;
  /** Amount that a user's account takes while it holds anything. */
  readonly userCost?: number;
  unauthenticatedMax(limit: number): number;
  /** Builds the error message for a client that exceeds `limit`. */
  refusal(limit: number, isForUnauthenticated: boolean): string;
}

/** Milliseconds after which a client that keeps the member waiting counts as stalled. */
export const STALLED_MS = 2_000;
const EMPTY_ACCOUNTS_MAX = 64;

/** A node of a circular doubly linked list. The links are intrusive, so insertion and removal create no objects. */
class Link {
  older: Link = this;
  newer: Link = this;
}

class Account {
  readonly identity: CallerIdentity;
  readonly isForWatches: boolean;
  readonly waiting: Link = new Link();
  readonly standing: Link = new Link();
  used = 0;
  allocationCount = 0;

  constructor(identity: CallerIdentity, isForWatches: boolean) {
    this.identity = identity;
    this.isForWatches = isForWatches;
  }

  /** Call this after the allocation's amount has been subtracted from `used`. */
  removeAllocation(): void {
    this.allocationCount -= 1;
    if (this.allocationCount < 0 || (this.allocationCount === 0 && Math.abs(this.used) >= 1)) {
      assertionFailed(
        `[G1] inconsistent accounting: a caller has ${this.allocationCount} allocations but a usage of ${this.used}`,
      );
    }
  }
}

export class Allocation extends Link {
  readonly holder: AllocationHolder;
  /** Undefined after the release. */
  account: Account | undefined;
  amount = 0;
  state: AllocationState = 'working';
  /** Time at which the allocation last became `waiting`. */
  sinceMs = 0;

  constructor(holder: AllocationHolder, account: Account) {
    super();
    this.holder = holder;
    this.account = account;
  }

  enter(state: AllocationState): void {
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
  #accountsMax = EMPTY_ACCOUNTS_MAX;
  #usedByUnauthenticated = 0;
  #usedByWatches = 0;

  constructor(limit: number, rules: PoolRules) {
    this.limit = limit;
    this.#rules = rules;
  }

  /** Returns an allocation with the amount 0. */
  open(identity: CallerIdentity, holder: AllocationHolder): Allocation {
    const account = this.#accountOf(identity, false);
    account.allocationCount += 1;
    return new Allocation(holder, account);
  }

  release(allocation: Allocation): void {
    if (allocation.account === undefined) return;
    this.#add(allocation, -allocation.amount);
    allocation.account.removeAllocation();
    allocation.account = undefined;
    allocation.enter('working');
  }

  /** Moves the allocation to another account. */
  move(allocation: Allocation, identity: CallerIdentity, isForWatches = false): void {
    const { amount, account } = allocation;
    if (account === undefined || (account.identity.name === identity.name && account.isForWatches === isForWatches)) {
      return;
    }
    this.#add(allocation, -amount);
    account.removeAllocation();
    allocation.account = this.#accountOf(identity, isForWatches);
    allocation.account.allocationCount += 1;
    this.#add(allocation, amount);
    allocation.enter(allocation.state);
  }

  /**
   * Moves the allocation to its caller's account for watches. An unauthenticated caller's is not moved, so that a login
   * can evict it.
   */
  markForWatch(allocation: Allocation): void {
    if (allocation.account?.identity.isUnauthenticated === false) {
      this.move(allocation, allocation.account.identity, true);
    }
  }

  /** Grows the allocation if `more` is free, without evictions or limits per caller. */
  takeIfFree(allocation: Allocation, more: number): boolean {
    const isFree = this.used + more <= this.limit;
    if (isFree) this.#add(allocation, more);
    return isFree;
  }

  /** Sets the allocation's amount. Returns the reason if it does not fit. */
  resize(allocation: Allocation, amount: number): string | undefined {
    const more = amount - allocation.amount;
    if (more > 0 && !this.#fits(allocation, more) && !this.#evictToFit(allocation, more)) {
      this.refusals += 1;
      return this.#reason(this.#exceedsUnauthenticatedMax(allocation, more));
    }
    const ceiling = (1 + this.#rules.headroom) * this.limit;
    if (more > 0) {
      assert(this.used + more <= ceiling, '[G2] an allocation must not exceed the pool limit plus its headroom');
    }
    this.#add(allocation, more);
    return undefined;
  }

  /**
   * Moves an unauthenticated caller's allocation to its user, if the login has been verified by now. Returns whether it
   * has.
   */
  reidentify(allocation: Allocation): boolean {
    if (allocation.account?.identity.isUnauthenticated !== true) return false;
    const identity = allocation.holder.identify();
    if (!identity.isUnauthenticated) this.move(allocation, identity);
    return !identity.isUnauthenticated;
  }

  /** Returns the allocations that have been `waiting` since `timeMs` or longer. */
  waitingSince(timeMs: number): readonly Allocation[] {
    const found: Allocation[] = [];
    for (const { waiting } of this.#accounts.values()) {
      for (
        let allocation = waiting.newer;
        allocation instanceof Allocation && allocation.sinceMs <= timeMs;
        allocation = allocation.newer
      ) {
        found.push(allocation);
      }
    }
    return found;
  }

  #fits(allocation: Allocation, more: number): boolean {
    return this.used + more <= this.limit && !this.#exceedsUnauthenticatedMax(allocation, more);
  }

  #exceedsUnauthenticatedMax({ account }: Allocation, more: number): boolean {
    return (
      account?.identity.isUnauthenticated === true &&
      this.#usedByUnauthenticated + more > this.#rules.unauthenticatedMax(this.limit)
    );
  }

  #reason(isForUnauthenticated: boolean): string {
    return this.#rules.refusal(
      isForUnauthenticated ? this.#rules.unauthenticatedMax(this.limit) : this.limit,
      isForUnauthenticated,
    );
  }

  #evictToFit(allocation: Allocation, more: number): boolean {
    this.reidentify(allocation);
    const { account } = allocation;
    if (account === undefined) return false;
    if (
      allocation.amount + more >
      (account.identity.isUnauthenticated ? this.#rules.unauthenticatedMax(this.limit) : this.limit)
    ) {
      return false;
    }

    const stalledMs = performance.now() - STALLED_MS;
    let pendingRelease = 0;
    while (!this.#fits(allocation, more)) {
      // Evicted requests may free their memory only later. Count it as free now, so that no more are evicted than
      // necessary.
      if (this.#fits(allocation, more - pendingRelease)) return this.#fitsHeadroom(account, more);

      const isCapped = this.#exceedsUnauthenticatedMax(allocation, more);
      const candidates = this.#evictionCandidates(account, more, isCapped);
      let victim = firstOf(candidates, (candidate) => stalledOf(candidate, stalledMs, allocation));
      const isSmall =
        Math.max(candidates[0]?.used ?? 0, account.isForWatches || isCapped ? 0 : this.#usedByWatches) >=
        2 * (account.used + more);
      const mayExceed = (isSmall || allocation.holder.isShared) && this.#fitsHeadroom(account, more);
      if (victim === undefined && !isCapped && mayExceed) return true;

      // A pool that is mostly full of requests will soon have capacity again, so no watch is evicted.
      const mayEndWatch = account.isForWatches && 2 * this.#usedByWatches > this.limit;
      victim ??= firstOf(candidates, (candidate) =>
        candidate.isForWatches && !mayEndWatch ? undefined : evictableOf(candidate, allocation),
      );
      // Unauthenticated callers at one address are indistinguishable. Evict the oldest request, so that a login is
      // always accepted.
      victim ??= account.identity.isUnauthenticated
        ? evictableOf(account, allocation)
        : stalledOf(account, stalledMs, allocation);
      // Requests that wait for a password cannot be evicted. A flood of them must not keep out the login from another
      // address.
      if (victim === undefined) return mayExceed;
      if (this.reidentify(victim)) continue;

      assertMayEvict(account, victim, stalledMs);
      this.evictions += 1;
      victim.holder.evict(this.#reason(isCapped));
      if (allocation.account === undefined) return false;
      pendingRelease += victim.amount;
    }
    return true;
  }

  #fitsHeadroom({ identity, isForWatches }: Account, more: number): boolean {
    const factor = 1 + this.#rules.headroom / (isForWatches ? 2 : 1);
    const isCapped =
      identity.isUnauthenticated &&
      this.#usedByUnauthenticated + more > factor * this.#rules.unauthenticatedMax(this.limit);
    return !isCapped && this.used + more <= factor * this.limit;
  }

  /** The accounts whose allocations may be evicted for `account`, the largest first. */
  #evictionCandidates(account: Account, more: number, isCapped: boolean): readonly Account[] {
    const areUnauthenticatedOver =
      !account.identity.isUnauthenticated && this.#usedByUnauthenticated > this.#rules.unauthenticatedMax(this.limit);
    const candidates: Account[] = [];
    for (const other of this.#accounts.values()) {
      const { isUnauthenticated } = other.identity;
      if (isCapped && !isUnauthenticated) continue;
      if (other.used > account.used + more || (isUnauthenticated && areUnauthenticatedOver)) candidates.push(other);
    }
    return candidates.toSorted((one, other) => other.used - one.used);
  }

  #add(allocation: Allocation, more: number): void {
    const { account } = allocation;
    if (account === undefined) return;
    allocation.amount += more;
    const userCost = account.identity.isUser === true ? (this.#rules.userCost ?? 0) : 0;
    const total = more + userCost * (Math.sign(account.used + more) - Math.sign(account.used));
    account.used += more;
    this.used += total;
    if (account.isForWatches) this.#usedByWatches += total;
    if (account.identity.isUnauthenticated) this.#usedByUnauthenticated += more;
  }

  #accountOf(identity: CallerIdentity, isForWatches: boolean): Account {
    const key = isForWatches ? `watches of ${identity.name}` : identity.name;
    const known = this.#accounts.get(key);
    if (known !== undefined) return known;
    // Empty accounts are dropped in batches, so that a lone request does not create and drop one.
    if (this.#accounts.size >= this.#accountsMax) {
      for (const [name, { allocationCount: holds }] of this.#accounts) if (holds === 0) this.#accounts.delete(name);
      this.#accountsMax = 2 * this.#accounts.size + EMPTY_ACCOUNTS_MAX;
    }
    const account = new Account(identity, isForWatches);
    this.#accounts.set(key, account);
    return account;
  }
}

function assertMayEvict(requester: Account, victim: Allocation, stalledMs: number): void {
  if (victim.account?.isForWatches !== true || requester.isForWatches) return;
  assert(
    victim.state === 'waiting' && victim.sinceMs <= stalledMs,
    '[G3] a request must not evict a watch unless the watch is stalled',
  );
}

function firstOf(
  accounts: readonly Account[],
  find: (account: Account) => Allocation | undefined,
): Allocation | undefined {
  for (const account of accounts) {
    const found = find(account);
    if (found !== undefined) return found;
  }
  return undefined;
}

function stalledOf({ waiting }: Account, stalledMs: number, requester: Allocation): Allocation | undefined {
  const oldest = waiting.newer === requester ? requester.newer : waiting.newer;
  return oldest instanceof Allocation && oldest.sinceMs <= stalledMs ? oldest : undefined;
}

function evictableOf({ waiting, standing, identity }: Account, requester: Allocation): Allocation | undefined {
  const find = (ring: Link, step: keyof Link): Allocation | undefined => {
    for (let allocation = ring[step]; allocation instanceof Allocation; allocation = allocation[step]) {
      if (allocation !== requester && !allocation.holder.isShared) return allocation;
    }
    return undefined;
  };
  return find(waiting, 'newer') ?? find(standing, identity.isUnauthenticated ? 'newer' : 'older');
}

/**
 * Lends leases to locks, and takes them back for the next lock. A free lock then needs no grant, only a put and a
 * delete.
 *
 * A lease comes back only if it has no key, if every write with that lease got a response, and if the application does
 * not know the lease. Any other lease is revoked, so that a delayed write cannot affect a later lock.
 *
 * An idle lease is not renewed and does not keep the process alive. It is lent again only until its next renewal would
 * be due, so a held lock always survives a pause of two thirds of its TTL.
 */
import type { CallOptions } from './arguments/call-options.js';
import type { Backend, GrantedLease } from './backend/backend.js';
import { BasicStore } from './basic-store.js';
import { systemClock } from './common/clock.js';
import { StoreError } from './common/errors.js';

/** Milliseconds between cleanups. A cleanup revokes the leases that have been idle since the previous one. */
const CLEANUP_INTERVAL_MS = 3_000;
/** Longest time that close() waits for the revocation of idle leases, in milliseconds. They expire anyway. */
const CLOSE_TIMEOUT_MS = 250;

export class PooledLease {
  readonly granted: GrantedLease;
  /** The TTL that was requested, in seconds. The store may have granted more. */
  readonly requestedSeconds: number;
  /** The lease's ID in hexadecimal digits. */
  readonly hexId: string;
  /** Whether a cleanup has found the lease idle since it was last lent. */
  wasSeenIdle = false;
  /**
   * Whether the application has read a key that names this lease. It may attach keys to the lease, or write that key at
   * any time.
   */
  isExposed = false;
  #rejectPending: ((reason: unknown) => void) | undefined;

  constructor(granted: GrantedLease, requestedSeconds: number) {
    this.granted = granted;
    this.requestedSeconds = requestedSeconds;
    this.hexId = granted.id.toString(16);
    granted.signal.addEventListener('abort', () => this.#rejectPending?.(granted.signal.reason), { once: true });
  }

  /**
   * Waits for the one request under way, and rejects if the lease is lost first. This is cheaper than a signal for each
   * request.
   */
  unlessLost<Result>(request: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#rejectPending = reject;
      request.then(resolve, reject);
    });
  }
}

const POOLS = new WeakMap<BasicStore, LeasePool>();

export class LeasePool {
  readonly #store: BasicStore;
  readonly #backend: Backend;
  /** The idle leases by their `requestedSeconds`. The most recently used lease is last. */
  readonly #idle = new Map<number, PooledLease[]>();
  #cancelCleanup: (() => void) | undefined;

  private constructor(store: BasicStore) {
    this.#store = store;
    this.#backend = BasicStore.backendOf(store);
    store.hold(async () => {
      this.#cancelCleanup?.();
      const revoked = this.#revokeIdle(() => true, { deadlineMs: CLOSE_TIMEOUT_MS });
      // A test may close a test store that it has paused, in which neither responses nor deadlines arrive.
      if (store.clock === systemClock) await revoked;
    });
  }

  static of(store: BasicStore): LeasePool {
    const pool = POOLS.get(store) ?? new LeasePool(store);
    POOLS.set(store, pool);
    return pool;
  }

  /** Lends an idle lease, if there is one with this TTL. */
  take(ttlSeconds: number): PooledLease | undefined {
    const idle = this.#idle.get(ttlSeconds);
    for (let lease = idle?.pop(); lease !== undefined; lease = idle?.pop()) {
      if (!lease.isExposed && lease.granted.resumeKeepAlive()) return lease;
      void this.#revoke(lease, {});
    }
    return undefined;
  }

  /** Lends a new lease. */
  async grant(ttlSeconds: number, signal: AbortSignal): Promise<PooledLease> {
    try {
      return new PooledLease(
        await this.#backend.leases.grant(ttlSeconds, { id: 0n, keepAlive: true, signal }),
        ttlSeconds,
      );
    } catch (error) {
      // The idle leases may be what brings this user to the limit of leases.
      const isRefused = error instanceof StoreError && error.kind === 'invalid';
      if (!isRefused || (await this.#revokeIdle(() => true, { signal })) === 0) throw error;
      return await this.grant(ttlSeconds, signal);
    }
  }

  /**
   * Takes back a lease whose renewals have been stopped. Returns false if the store is closing: the caller must then
   * revoke the lease.
   */
  giveBack(lease: PooledLease): boolean {
    if (this.#store.closing.aborted) return false;
    lease.wasSeenIdle = false;
    const idle = this.#idle.get(lease.requestedSeconds);
    if (idle === undefined) this.#idle.set(lease.requestedSeconds, [lease]);
    else idle.push(lease);
    this.#scheduleCleanup();
    return true;
  }

  #scheduleCleanup(): void {
    this.#cancelCleanup ??= this.#store.clock.after(CLEANUP_INTERVAL_MS, () => this.#cleanUp(), true);
  }

  #cleanUp(): void {
    this.#cancelCleanup = undefined;
    void this.#revokeIdle(({ wasSeenIdle }) => wasSeenIdle, {});
    for (const idle of this.#idle.values()) for (const lease of idle) lease.wasSeenIdle = true;
    if (this.#idle.size > 0) this.#scheduleCleanup();
  }

  /** Removes the chosen leases at once. Resolves with their number when they are revoked. */
  async #revokeIdle(isChosen: (lease: PooledLease) => boolean, call: CallOptions): Promise<number> {
    const chosen = [...this.#idle.values()].flat().filter(isChosen);
    for (const [ttlSeconds, idle] of this.#idle) {
      const kept = idle.filter((lease) => !isChosen(lease));
      if (kept.length > 0) this.#idle.set(ttlSeconds, kept);
      else this.#idle.delete(ttlSeconds);
    }
    await Promise.all(chosen.map((lease) => this.#revoke(lease, call)));
    return chosen.length;
  }

  async #revoke({ granted }: PooledLease, call: CallOptions): Promise<void> {
    try {
      if (!granted.signal.aborted) await this.#backend.leases.revoke(granted.id, call);
    } catch {
      // The lease has no keys, and expires by itself.
    }
  }
}

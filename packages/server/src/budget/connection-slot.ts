/**
 * One connection's slot under the member's connection limit. The caller is unknown until the first request. So a
 * connection that finds no free slot enters a small overflow queue for a few seconds, where it can send a health probe,
 * log in, or identify its caller.
 */

import type { Allocation, AllocationHolder, CallerIdentity, Pool } from './pool.js';
import type { ReservationOptions } from './reservation.js';

const OVERFLOW_CONNECTIONS_MAX = 100;
const OVERFLOW_TIMEOUT_MS = 3_000;

/** The connections without a slot, the oldest first. */
export type OverflowQueue = Map<ConnectionSlot, NodeJS.Timeout>;

export class ConnectionSlot implements AllocationHolder {
  readonly isShared = false;
  readonly #pool: Pool;
  readonly #overflowQueue: OverflowQueue;
  readonly #allocation: Allocation;
  readonly #close: () => void;
  #identity: CallerIdentity;
  #identify: ReservationOptions['identify'];

  constructor(pool: Pool, overflowQueue: OverflowQueue, identity: CallerIdentity, close: () => void) {
    this.#pool = pool;
    this.#overflowQueue = overflowQueue;
    this.#identity = identity;
    this.#close = close;
    this.#allocation = pool.open(identity, this);
    if (this.#takeIfFree()) return;
    const [oldest] = overflowQueue.keys();
    if (overflowQueue.size >= OVERFLOW_CONNECTIONS_MAX) oldest?.evict();
    overflowQueue.set(this, setTimeout(() => this.#endWait(), OVERFLOW_TIMEOUT_MS).unref());
  }

  identify(): CallerIdentity {
    return this.#identify?.() ?? this.#identity;
  }

  /** Charges the connection to the sender of a request. Returns the reason if that caller gets no slot. */
  use({
    identity,
    identify,
    hasLongCredentials: isBulky,
  }: Pick<ReservationOptions, 'identity' | 'identify' | 'hasLongCredentials'>): string | undefined {
    if (this.#identity.isUnauthenticated && isBulky !== true) this.#identify = identify ?? this.#identify;
    if (!identity.isUnauthenticated && identity.name !== this.#identity.name) {
      this.#identity = identity;
      this.#identify = undefined;
      this.#pool.move(this.#allocation, identity);
    }

    if (this.#allocation.amount === 0) {
      if (identity.isUnauthenticated) return undefined;
      const refusal = this.#pool.resize(this.#allocation, 1);
      if (refusal !== undefined) return refusal;
      this.#leaveOverflowQueue();
    }

    if (this.#allocation.state !== 'standing') this.#allocation.enter('standing');
    return undefined;
  }

  /** Marks the connection as idle, which makes it the first to be closed. */
  markIdle(): void {
    if (this.#allocation.amount > 0) this.#allocation.enter('waiting');
  }

  release(): void {
    this.#leaveOverflowQueue();
    this.#pool.release(this.#allocation);
  }

  evict(): void {
    this.release();
    this.#close();
  }

  #endWait(): void {
    // A stream's password may have been verified since its only request.
    this.use({ identity: this.identify() });
    if (this.#allocation.amount === 0 && !this.#takeIfFree()) this.evict();
  }

  #takeIfFree(): boolean {
    if (!this.#pool.takeIfFree(this.#allocation, 1)) return false;
    this.#leaveOverflowQueue();
    this.markIdle();
    return true;
  }

  #leaveOverflowQueue(): void {
    clearTimeout(this.#overflowQueue.get(this));
    this.#overflowQueue.delete(this);
  }
}

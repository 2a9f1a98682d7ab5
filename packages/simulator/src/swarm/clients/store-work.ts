/** Manages the StoreClients and watchers of a run. */
import type { Operation } from '../../checks/history.js';
import type { Oracle } from '../../checks/oracle.js';
import type { World } from '../../world/world.js';
import { LeaseExpiryCheck } from './lease-expiry.js';
import type { SessionWorkload } from './session-work.js';
import { StoreClient } from './store-client.js';
import { WatchingClient } from './watcher.js';

export class StoreWorkload {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #callers: SessionWorkload | undefined;
  readonly #clients: StoreClient[] = [];
  readonly #watchers: WatchingClient[] = [];

  constructor(world: World, oracle: Oracle, callers: SessionWorkload | undefined) {
    this.#callers = callers;
    this.#world = world;
    this.#oracle = oracle;
  }

  start(): void {
    const { storeClients, watchers } = this.#world.scenario;
    for (let i = 1; i <= storeClients; i += 1) {
      this.#clients.push(new StoreClient(this.#world, this.#oracle, i, this.#callers?.drawCaller()));
    }
    for (let i = 1; i <= watchers; i += 1) this.#watchers.push(new WatchingClient(this.#world, this.#oracle, i));
    for (const client of this.#clients) client.start();
    for (const watcher of this.#watchers) watcher.start();
  }

  /** Stops the clients. The watchers keep running. */
  stop(): void {
    for (const client of this.#clients) client.stop();
  }

  /** Describes the first pending request or lagging watcher. Returns undefined if there is none. */
  pendingReason(): string | undefined {
    if (!this.#clients.every((client) => client.isIdle)) return 'requests are still pending';
    for (const watcher of this.#watchers) {
      const pendingReason = watcher.pendingReason();
      if (pendingReason !== undefined) return pendingReason;
    }
    return undefined;
  }

  /** Starts the lease expiry check after faults stop. Returns undefined if the run has no leases. */
  startLeaseExpiryCheck(): LeaseExpiryCheck | undefined {
    const { leaseSecondsMax } = this.#world.scenario;
    if (leaseSecondsMax === 0) return undefined;
    const check = new LeaseExpiryCheck(this.#world, this.#oracle);
    check.start();
    return check;
  }

  count(outcome: Operation['outcome']): number {
    let count = 0;
    for (const request of this.#oracle.requests.all) {
      if (request.outcome === outcome && request.isInHistory !== true) count += 1;
    }
    if (outcome !== 'pending') for (const client of this.#clients) count += client.reads[outcome];
    return count;
  }
}

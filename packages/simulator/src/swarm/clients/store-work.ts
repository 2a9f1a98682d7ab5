/** Manages the StoreClients and watchers of a run. */
import type { Operation } from '../../checks/history.js';
import type { Oracle } from '../../checks/oracle.js';
import type { World } from '../../world/world.js';
import { LeaseFinale } from './lease-finale.js';
import type { SessionWork } from './session-work.js';
import { StoreClient } from './store-client.js';
import { WatchingClient } from './watcher.js';

export class StoreWork {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #callers: SessionWork | undefined;
  readonly #clients: StoreClient[] = [];
  readonly #sessions: WatchingClient[] = [];

  constructor(world: World, oracle: Oracle, callers: SessionWork | undefined) {
    this.#callers = callers;
    this.#world = world;
    this.#oracle = oracle;
  }

  start(): void {
    const { storeClients, watchers } = this.#world.scenario;
    for (let i = 1; i <= storeClients; i += 1)
      this.#clients.push(new StoreClient(this.#world, this.#oracle, i, this.#callers?.draw()));
    for (let i = 1; i <= watchers; i += 1) this.#sessions.push(new WatchingClient(this.#world, this.#oracle, i));
    for (const client of this.#clients) client.start();
    for (const session of this.#sessions) session.start();
  }

  /** Stops the clients. The watchers keep running. */
  stop(): void {
    for (const client of this.#clients) client.stop();
  }

  /** Describes the first pending request or lagging watcher. Returns undefined if there is none. */
  complaint(): string | undefined {
    if (!this.#clients.every((client) => client.isIdle)) return 'requests wait';
    for (const session of this.#sessions) {
      const complaint = session.complaint();
      if (complaint !== undefined) return complaint;
    }
    return undefined;
  }

  /** Starts the lease expiry check after faults stop. Returns undefined if the run has no leases. */
  endLeases(): LeaseFinale | undefined {
    const { leaseSecondsMax } = this.#world.scenario;
    if (leaseSecondsMax === 0) return undefined;
    const finale = new LeaseFinale(this.#world, this.#oracle);
    finale.start();
    return finale;
  }

  count(outcome: Operation['outcome']): number {
    let count = 0;
    for (const question of this.#oracle.questions.all)
      if (question.outcome === outcome && question.isCopy !== true) count += 1;
    if (outcome !== 'pending') for (const client of this.#clients) count += client.reads[outcome];
    return count;
  }
}

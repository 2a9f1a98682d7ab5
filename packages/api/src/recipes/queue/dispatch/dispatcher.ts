/**
 * A dispatcher follows one queue for any number of workers. It runs in a member for that member's clients, and otherwise in the workers'
 * own process (docs/internals/decisions/0043-dispatcher.md). It keeps nothing that the keys do not say, so it may end at any time, and
 * several may serve one queue.
 */
import { prefixRange } from '../../../arguments/selection.js';
import { octets } from '../../../common/octets.js';
import { patient } from '../../../common/progress.js';
import { onAbort } from '../../../common/signals.js';
import type { Applicant } from '../../../store/backend.js';
import { BasicStore } from '../../../store/basic-store.js';
import { op, when } from '../../../store/operations.js';
import { commit } from '../../reserve.js';
import { isGap, isRetryable, persist } from '../../retry.js';
import { type KeyState, QueueKeys } from '../keys.js';
import { Backlog, type BacklogChanges } from './backlog.js';
import { Dealer } from './dealer.js';
import { Groups } from './groups.js';
import type { Taker } from './offer-book.js';

/** Number of stale marker keys that one transaction deletes. etcd allows 128 operations. */
const SWEPT_MAX = 100;

const KEYS_ONLY = { keysOnly: true, previous: false, noPut: false, noDelete: false } as const;

const dispatchers = new WeakMap<BasicStore, Map<string, Dispatcher>>();

/** Does what Backend.dispatch() describes, with one dispatcher for each store and queue. */
export function dispatchHere(store: BasicStore, worker: Applicant, signal: AbortSignal): Promise<void> {
  const queues = dispatchers.get(store) ?? new Map<string, Dispatcher>();
  dispatchers.set(store, queues);
  let dispatcher = queues.get(worker.queue);
  if (dispatcher === undefined) {
    dispatcher = new Dispatcher(store, worker.queue);
    queues.set(worker.queue, dispatcher);
    onAbort(dispatcher.ended, () => queues.delete(worker.queue));
  }
  return dispatcher.serve(worker, signal);
}

export class Dispatcher {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #backlog: Backlog;
  readonly #dealer: Dealer;
  readonly #groups: Groups;
  readonly #ends = new AbortController();
  readonly #workers = new Set<Taker>();
  #hasRead = false;
  #isLookingUp = false;
  #problem: { readonly error: unknown } | undefined;

  constructor(store: BasicStore, queue: string) {
    this.#store = store;
    this.#keys = new QueueKeys(queue);
    this.#backlog = new Backlog(this.#keys);
    this.#groups = new Groups(store, this.#keys, this.ended);
    this.#dealer = new Dealer(store, this.#backlog, this.#groups);
    this.#follow().then(() => this.#ends.abort(), this.fail);
  }

  /** Aborted when the last worker has left, or the dispatcher cannot go on. */
  get ended(): AbortSignal {
    return this.#ends.signal;
  }

  /** Number of records in memory, each with about one key. */
  get size(): number {
    return this.#backlog.size + this.#dealer.size + this.#groups.size;
  }

  /** Serves a worker until the signal is aborted or the dispatcher ends. */
  async serve(applicant: Applicant, signal: AbortSignal): Promise<void> {
    const worker: Taker = { ...applicant, claimedRevision: 0, keepsSpares: false, isSilent: false };
    this.#workers.add(worker);
    if (this.#hasRead) this.#dealer.join(worker);
    const stops: (() => void)[] = [];
    await new Promise<void>((resolve) => void stops.push(onAbort(signal, resolve), onAbort(this.ended, resolve)));
    for (const stop of stops) stop();
    this.#workers.delete(worker);
    this.#dealer.leave(worker);
    if (this.#workers.size === 0) this.#ends.abort();
    if (this.#problem !== undefined) throw this.#problem.error;
  }

  /** Ends the dispatcher. A gap in the history is no error: the workers come back, and a new dispatcher reads the queue again. */
  readonly fail = (error: unknown): void => {
    if (!this.ended.aborted && !isGap(error)) this.#problem = { error };
    this.#ends.abort();
  };

  async #follow(): Promise<void> {
    const [store, backlog, signal] = [this.#store, this.#backlog, this.ended];
    const read = await persist(store, signal, () => backlog.read(store, patient({ signal })));
    if (read === undefined || signal.aborted) return;
    await this.#see(read);
    this.#hasRead = true;
    for (const worker of this.#workers) this.#dealer.join(worker);
    this.#groups.run().catch(this.fail);
    // The backend's watch can leave out the values, which store.watch() cannot.
    const settings = { ...KEYS_ONLY, startRevision: backlog.revision + 1, signal };
    for await (const { events } of BasicStore.backendOf(store).watch(
      prefixRange(octets(this.#keys.prefix)),
      settings,
    )) {
      const last = events.at(-1);
      if (last !== undefined) await this.#see(backlog.apply(events, last.keyValue.modRevision));
      if (backlog.hasUnknown && !this.#isLookingUp) this.#lookUp().catch(this.fail);
      // The first pages are read once the watch has begun, so that a compaction meanwhile leaves no gap. The events wait for a page.
      while (backlog.isLacking && !signal.aborted)
        await persist(store, signal, () => backlog.extend(store, { signal }, this.#see));
    }
  }

  /** Runs beside the events, so that an urgent job need not wait until thousands that have just fallen due are read. */
  async #lookUp(): Promise<void> {
    const [store, backlog, signal] = [this.#store, this.#backlog, this.ended];
    this.#isLookingUp = true;
    while (backlog.hasUnknown && !signal.aborted)
      await persist(store, signal, () => backlog.lookUp(store, { signal }, this.#see));
    this.#isLookingUp = false;
  }

  readonly #see = async (changes: BacklogChanges): Promise<void> => {
    const { groups, leftovers } = changes;
    this.#dealer.see(changes);
    for (const { line, hasTurn } of groups) this.#groups.see(line, hasTurn);
    for (let from = 0; from < leftovers.length; from += SWEPT_MAX)
      await this.#sweep(leftovers.slice(from, from + SWEPT_MAX));
  };

  /** Deletes marker keys that have outlived their jobs. */
  async #sweep(marks: readonly KeyState[]): Promise<void> {
    const deletions = marks.map(({ key, modRevision }) =>
      op.txn([when.modRevision(key, '=', modRevision)], [op.delete(key)]),
    );
    await persist(this.#store, this.ended, () => commit(this.#store, [], deletions), isRetryable);
  }
}

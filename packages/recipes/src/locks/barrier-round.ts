/**
 * Waits until a barrier opens. The parties of one store share a watch and a copy of the barrier's keys, because a copy
 * for each would cost the square of their number.
 */

import { onAbort } from '@quorate/runtime/on-abort';
import type { KeyValue } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { keyIdOf, octets } from '@quorate/store/common/octets';
import { type FollowedChange, type FollowedKeys, follow } from '../common/follow.js';
import { queueOf } from './wait-queue.js';
import type { Hold } from './wait-queue-entry.js';

export const NOT_ARRIVED_MESSAGE = 'still waiting for other participants';

export interface RoundSettings {
  readonly name: string;
  readonly count: number;
  readonly mayWait: boolean;
  /** Revision up to which the arrivals belong to a round that this store has left. */
  readonly leftRevision: number;
}

interface Party {
  readonly keyId: string;
  readonly revision: number;
  resolve(lastRevision: number | undefined): void;
  reject(error: unknown): void;
}

/** For each store, the rounds that a party may join, by their settings. */
const ROUNDS = new WeakMap<BasicStore, Map<string, Round>>();

/**
 * Resolves with the revision of the arrival that has opened the barrier, or with undefined if the party's own key has
 * disappeared first.
 */
export async function waitUntilOpen(
  store: BasicStore,
  settings: RoundSettings,
  { key, revision }: Pick<Hold, 'key' | 'revision'>,
  signal: AbortSignal,
): Promise<number | undefined> {
  const rounds = ROUNDS.get(store) ?? new Map<string, Round>();
  ROUNDS.set(store, rounds);
  const id = JSON.stringify(settings);
  const known = rounds.get(id);
  const round = known !== undefined && revision >= known.joinRevision ? known : new Round(store, settings, revision);
  rounds.set(id, round);

  let party!: Party;
  const opened = new Promise<number | undefined>((resolve, reject) => {
    party = { keyId: keyIdOf(octets(key)), revision, resolve, reject };
  });
  const stopListening = onAbort(signal, () => party.reject(signal.reason));
  round.join(party);
  try {
    return await opened;
  } finally {
    stopListening();
    round.leave(party);
    if (round.joinRevision === Infinity && rounds.get(id) === round) rounds.delete(id);
  }
}

class Round {
  /**
   * The earliest arrival that may still join. An earlier one might have missed a moment at which the barrier was open,
   * before others left.
   */
  joinRevision: number;
  readonly #settings: RoundSettings;
  readonly #parties = new Set<Party>();
  readonly #ended = new AbortController();
  /** The revision of each arrival that counts, by its key's id. */
  readonly #arrivals = new Map<string, number>();
  #state: FollowedKeys | undefined;
  #revision = 0;

  constructor(store: BasicStore, settings: RoundSettings, revision: number) {
    this.#settings = settings;
    this.joinRevision = revision;
    this.#follow(store, revision).catch((error: unknown) => {
      this.joinRevision = Infinity;
      for (const party of this.#parties) party.reject(error);
    });
  }

  join(party: Party): void {
    this.#parties.add(party);
    if (party.revision <= this.#revision) this.#settle([party]);
  }

  leave(party: Party): void {
    this.#parties.delete(party);
    if (this.#parties.size > 0) return;
    this.joinRevision = Infinity;
    this.#ended.abort(null);
  }

  async #follow(store: BasicStore, revision: number): Promise<void> {
    const options = { signal: this.#ended.signal, revision };
    for await (const change of follow(store, { prefix: `${this.#settings.name}/` }, options)) this.#apply(change);
  }

  #apply({ state, revision, events }: FollowedChange): void {
    // A second read may follow a restore, after which the revision of an arrival never comes.
    const isReadAgain = events === undefined && this.#state !== undefined;
    [this.#state, this.#revision] = [state, revision];
    if (events === undefined) this.#arrivals.clear();
    for (const keyValue of events?.map((event) => event.keyValue) ?? state.values()) this.#count(keyValue);

    const isOpen = this.#arrivals.size >= this.#settings.count;
    if (isOpen) this.joinRevision = Math.max(this.joinRevision, revision + 1);
    // Most changes are further arrivals, which concern no party.
    if (!isOpen && this.#settings.mayWait && events?.every(({ type }) => type === 'put') === true) return;
    this.#settle([...this.#parties].filter((party) => isReadAgain || party.revision <= revision));
  }

  /** The key of a deletion has no lease, so it is no arrival. */
  #count(keyValue: KeyValue): void {
    const { name, leftRevision } = this.#settings;
    const counts = keyValue.createRevision > leftRevision && queueOf(name, [keyValue]).length > 0;
    if (counts) this.#arrivals.set(keyIdOf(keyValue.key), keyValue.createRevision);
    else this.#arrivals.delete(keyIdOf(keyValue.key));
  }

  #settle(parties: readonly Party[]): void {
    const { name, count, mayWait } = this.#settings;
    const isOpen = this.#arrivals.size >= count;
    const last = isOpen ? [...this.#arrivals.values()].toSorted((one, other) => one - other)[count - 1] : undefined;
    for (const party of parties) {
      if (this.#state?.get(party.keyId)?.createRevision !== party.revision) party.resolve(undefined);
      else if (isOpen) party.resolve(last);
      else if (!mayWait) party.reject(new StoreError('conflict', 'rejected', `${name}: ${NOT_ARRIVED_MESSAGE}`));
    }
  }
}

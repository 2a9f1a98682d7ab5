/**
 * The cost of the entries in the leader's log that are not applied yet. The store does not show that cost, so the quota adds it.
 *
 * Costs are summed in two batches instead of being kept for each entry. The older batch is dropped once all its entries are applied, and
 * the newer batch takes its place. The sum may therefore include applied entries, which only makes a command wait a little longer.
 */
import type { Entry } from '@quorate/raft';
import type { Platform } from '../../seams/index.js';
import { Cost, costOf, type Key, type Store } from '../../store/index.js';
import { containsCommand } from '../state/command-version.js';

export interface PendingLog {
  readonly applied: number;
  readonly lastIndex: number;
  entry(index: number): Entry;
}

export class Reservations {
  readonly #platform: Platform;
  readonly #store: () => Store;
  #term: number | undefined;
  #older = new Cost();
  #newer = new Cost();
  /** Index of the last entry in the older batch. */
  #olderIndex = 0;

  constructor(platform: Platform, store: () => Store) {
    this.#platform = platform;
    this.#store = store;
  }

  get bytes(): number {
    return this.#older.bytes + this.#newer.bytes;
  }

  get heapBytes(): number {
    return this.#older.heapBytes + this.#newer.heapBytes;
  }

  get workBytes(): number {
    return this.#older.workBytes + this.#newer.workBytes;
  }

  get userLeases(): number {
    return this.#older.userLeases + this.#newer.userLeases;
  }

  /** Releases the cost of applied entries. In a new term, reserves the cost of the entries that earlier leaders have left. */
  follow(log: PendingLog, term: number): void {
    const isNew = term !== this.#term;
    if (!isNew && log.applied < this.#olderIndex) return;
    this.#older = isNew || log.applied === log.lastIndex ? new Cost() : this.#newer;
    this.#newer = new Cost();
    this.#olderIndex = log.lastIndex;
    this.#term = term;
    if (!isNew) return;
    for (let index = log.applied + 1; index <= log.lastIndex; index++) {
      const { type, data } = log.entry(index);
      if (type === 'normal' && containsCommand(data)) this.#older.add(this.costOf(data));
    }
  }

  /** Returns the most that a command can cost if it is applied after the pending entries. */
  costOf(data: Uint8Array): Cost {
    return costOf(this.#platform, data, this.#presentBytes);
  }

  /** Reserves the cost of the command that the leader proposes next. */
  reserve(cost: Cost): void {
    this.#newer.add(cost);
  }

  /** Any pending put may have replaced the value, and every pending append or merge of the key may have lengthened it. */
  readonly #presentBytes = (key: Key): number => {
    const [older, newer] = [this.#older, this.#newer];
    const storedBytes = this.#store().get(key)?.value.length ?? 0;
    const grownBytes = (older.growth?.get(key) ?? 0) + (newer.growth?.get(key) ?? 0);
    return Math.max(storedBytes, older.sentValueBytes, newer.sentValueBytes) + grownBytes;
  };
}

/** Divides the writes of an import, a migration or a restore into transactions. */
import { type CopiedKey, groupPrefixOf, sequenceOf } from '@quorate/queue/internal';

export interface PackerOptions<Write> {
  readonly writesMax: number;
  readonly bytesMax: number;
  bytesOf(write: Write): number;
  /** Returns the key and the value that the write puts, if any. */
  putOf(write: Write): CopiedKey | undefined;
}

/** Collects the writes of one transaction at a time. */
export class TransactionPacker<Write> {
  readonly writes: Write[] = [];
  bytes = 0;
  readonly #options: PackerOptions<Write>;
  /** The value of the last position key of each queue group in this transaction. */
  readonly #lastSequences = new Map<string | undefined, number>();

  constructor(options: PackerOptions<Write>) {
    this.#options = options;
  }

  get isFull(): boolean {
    return this.writes.length >= this.#options.writesMax || this.bytes >= this.#options.bytesMax;
  }

  /** Whether the write may join this transaction. Any write fits into an empty one. */
  fits(write: Write): boolean {
    if (this.writes.length === 0) return true;
    const isTooLarge = this.bytes + this.#options.bytesOf(write) > this.#options.bytesMax;
    return !this.isFull && !isTooLarge && !this.#wouldReorder(write);
  }

  /**
   * Whether a job could overtake another of its group. Positions come from the producers' clocks, so a later one may be
   * lower.
   */
  #wouldReorder(write: Write): boolean {
    const put = this.#options.putOf(write);
    if (put === undefined || sequenceOf(put) === 0) return false;
    return sequenceOf(put) <= (this.#lastSequences.get(groupPrefixOf(put.key)) ?? 0);
  }

  add(write: Write): void {
    this.writes.push(write);
    this.bytes += this.#options.bytesOf(write);
    const put = this.#options.putOf(write);
    if (put !== undefined && sequenceOf(put) !== 0) this.#lastSequences.set(groupPrefixOf(put.key), sequenceOf(put));
  }

  /** Returns the writes, and begins the next transaction. */
  take(): Write[] {
    this.bytes = 0;
    this.#lastSequences.clear();
    return this.writes.splice(0);
  }
}

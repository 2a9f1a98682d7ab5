/**
 * The slots (one key per allowed call) that a rate limit had when its index was built (rate-limit-slots.ts). A limit
 * may have a million, and the build cannot pause. It therefore takes linear time, and creates no string or object for a
 * slot.
 */
import { countBelow } from '../model/search.js';
import type { RecordReader } from './record.js';
import type { Version, Versions } from './versions.js';

/** Digits of the largest safe integer. Parsing a longer number would cost time that no work limit accounts for. */
export const DIGITS_MAX = 16;
const REMOVED = -1;

export class InitialSlots {
  /** Number of slots that have not been removed. */
  size: number;
  /** The slot numbers, in ascending order. */
  readonly numbers: readonly number[];
  /** The revision and operation index of each slot's last write. */
  readonly #revisions: number[];
  readonly #orders: number[];
  /**
   * A tournament tree. Its second half has each slot's index, or REMOVED. Any other item `i` is the older of `2i` and
   * `2i + 1`.
   */
  readonly #winners: number[];

  /** `heads` has the version of each slot in `numbers`. */
  constructor(record: RecordReader, numbers: readonly number[], heads: readonly Version[]) {
    const { length } = numbers;
    this.size = length;
    this.numbers = numbers;

    // A copy is the fastest way to get an array of the right length. The loops below overwrite the items.
    this.#revisions = numbers.slice();
    this.#orders = numbers.slice();
    this.#winners = numbers.concat(numbers);

    for (let at = 0; at < length; at++) {
      record.read(heads[at] as Version);
      this.#revisions[at] = record.modRevision;
      this.#orders[at] = record.order;
      this.#winners[length + at] = at;
    }
    for (let at = length - 1; at > 0; at--) this.#updateWinner(at);
  }

  /** The remaining slot that was written first. */
  get oldest(): number | undefined {
    return this.size === 0 ? undefined : this.numbers[this.#winners[1] as number];
  }

  /** Whether the slot at this position of `numbers` remains. */
  remains(at: number): boolean {
    return this.#winners[this.numbers.length + at] !== REMOVED;
  }

  /** Returns false if the slot is not among the remaining ones. */
  remove(number: number): boolean {
    const { numbers } = this;
    const at = countBelow(numbers.length, (each) => (numbers[each] as number) < number);
    if (numbers[at] !== number || !this.remains(at)) return false;
    this.size--;
    this.#winners[numbers.length + at] = REMOVED;
    for (let above = (numbers.length + at) >>> 1; above > 0; above >>>= 1) this.#updateWinner(above);
    return true;
  }

  #updateWinner(at: number): void {
    const one = this.#winners[2 * at] as number;
    const other = this.#winners[2 * at + 1] as number;
    this.#winners[at] = other === REMOVED || (one !== REMOVED && this.#isOlder(one, other)) ? one : other;
  }

  #isOlder(one: number, other: number): boolean {
    const later = (this.#revisions[one] as number) - (this.#revisions[other] as number);
    return (later || (this.#orders[one] as number) - (this.#orders[other] as number)) < 0;
  }
}

/**
 * Returns the number that follows the prefix in a version's key, or undefined if the key is not a rate limit's slot.
 */
export function slotNumber(versions: Versions, head: Version, prefixBytes: number): number | undefined {
  const key = versions.keyHandle(head);
  return versions.keys.length(key) - prefixBytes > DIGITS_MAX ? undefined : versions.keys.numberFrom(key, prefixBytes);
}

/**
 * Collects a rate limit's slots from keys in key order. Numbers with equally many digits then ascend, so no sort is
 * needed.
 */
export class SlotCollector {
  readonly #record: RecordReader;
  readonly #prefixBytes: number;
  /** The slots' numbers and newest versions, grouped by the number of digits. */
  readonly #numbers: number[][] = [];
  readonly #heads: Version[][] = [];

  constructor(record: RecordReader, prefixBytes: number) {
    this.#record = record;
    this.#prefixBytes = prefixBytes;
  }

  offer(head: Version): void {
    const { versions } = this.#record;
    const number = slotNumber(versions, head, this.#prefixBytes);
    if (number === undefined) return;
    const digits = versions.keys.length(versions.keyHandle(head)) - this.#prefixBytes;
    this.#numbers[digits] ??= [];
    this.#heads[digits] ??= [];
    this.#numbers[digits].push(number);
    this.#heads[digits].push(head);
  }

  finish(): InitialSlots {
    return new InitialSlots(this.#record, flatten(this.#numbers), flatten(this.#heads));
  }
}

/** Array.flat() is many times slower. */
function flatten<Item>(lists: readonly Item[][]): Item[] {
  return ([] as Item[]).concat(...lists.filter((list) => list !== undefined));
}

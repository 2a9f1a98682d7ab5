/** The reads of one run of a transaction's function. All see one revision, and become the conditions of the commit. */
import { contains, isOneKey, type KeySpan, overlaps, spanOf } from '@quorate/store/arguments/key-order';
import type { KeyRange } from '@quorate/store/arguments/selection';
import type { Backend, Condition, KeyValue } from '@quorate/store/backend/backend';
import { when } from '@quorate/store/backend/operations';
import type { Bounds } from '@quorate/store/common/bounds';
import { textOfId } from '@quorate/store/common/key-texts';
import { keyIdOf } from '@quorate/store/common/octets';
import type { RangeData } from '@quorate/store/kv/revision-reads';
import { ReadBatcher } from './read-batcher.js';

export interface RangePageOptions {
  /** 0 for no limit. */
  readonly limit: number;
  readonly descending: boolean;
  readonly keysOnly: boolean;
}

/** Maximum bytes of values that a retry prefetches. */
const PREFETCH_BYTES_MAX = 1024 * 1024;

export class ReadSet {
  readonly #reads: ReadBatcher;
  readonly #keyConditions = new Map<string, Condition>();
  readonly #rangeConditions = new Map<string, { readonly selected: KeySpan; readonly condition: Condition }>();
  /** The single keys that the function has read, by id, up to PREFETCH_BYTES_MAX. */
  readonly #readKeys = new Map<string, Uint8Array>();
  #readBytes = 0;
  /** The keys that the previous attempt read. The first read prefetches them and empties this list. */
  #keysToPrefetch: readonly Uint8Array[];
  /** The prefetched keys that the function has not read yet. */
  readonly #prefetched = new Map<string, Promise<KeyValue | undefined>>();

  constructor(backend: Backend, remaining: () => Bounds, revision: number, previous?: ReadSet) {
    this.#reads = new ReadBatcher(backend, remaining, revision);
    this.#keysToPrefetch = previous === undefined ? [] : [...previous.#readKeys.values()];
  }

  get revision(): number {
    return this.#reads.revision;
  }

  /**
   * Whether a read has found the revision compacted. The function must then run again, even if it has caught that
   * error.
   */
  get isCompacted(): boolean {
    return this.#reads.isCompacted;
  }

  async keys(keys: readonly Uint8Array[], isGuarded: boolean): Promise<readonly (KeyValue | undefined)[]> {
    if (keys.length === 0) return [];
    this.#prefetch();
    const found = await (this.#prefetched.size === 0 ? this.#read(keys) : this.#readWithPrefetched(keys));
    for (const [at, key] of keys.entries()) {
      this.#readBytes += found[at]?.value.length ?? 0;
      if (this.#readBytes <= PREFETCH_BYTES_MAX) this.#readKeys.set(keyIdOf(key), key);
      if (isGuarded) this.#guardKey(key, found[at]?.modRevision ?? 0);
    }
    return found;
  }

  /** Reads a range. The caller passes the part that it uses to guardRange(). */
  async range(range: KeyRange, { limit, descending, keysOnly }: RangePageOptions): Promise<RangeData> {
    this.#prefetch();
    const request = { ...range, limit, keysOnly, sortOrder: descending ? 'DESCEND' : 'NONE' } as const;
    return (await this.#reads.read([request]))[0] as RangeData;
  }

  /**
   * Adds commit conditions for a `part` of the range `selected`, in which the store had the keys `found`. A comparison
   * over a range sees only the keys that exist at the commit. It thus notices an insertion, but a deletion shows only
   * in the comparison of that key.
   */
  guardRange(selected: KeySpan, part: KeyRange, found: readonly KeyValue[]): void {
    const condition: Condition = { ...part, target: 'MOD', result: 'LESS', modRevision: this.revision + 1 };
    this.#rangeConditions.set(JSON.stringify(spanOf(part)), { selected, condition });
    for (const { key, modRevision } of found) this.#guardKey(key, modRevision);
  }

  /** Conditions that are all true only while every read would still give the same result. */
  get conditions(): readonly Condition[] {
    return [
      ...this.#keyConditions.values(),
      ...Array.from(this.#rangeConditions.values(), ({ condition }) => condition),
    ];
  }

  /** Whether a write in the span could fail the commit. */
  conflictsWith(span: KeySpan): boolean {
    const hasKey = isOneKey(span)
      ? this.#keyConditions.has(span.start)
      : [...this.#keyConditions.keys()].some((id) => contains(span, id));
    return hasKey || [...this.#rangeConditions.values()].some(({ condition }) => overlaps(spanOf(condition), span));
  }

  /**
   * Returns a name for each key and range that was read and that the transaction changes. Transactions that share a
   * name conflict.
   */
  contendedKeys(isChanged: (span: KeySpan) => boolean): readonly string[] {
    const keys = [...this.#keyConditions.keys()].filter((id) => isChanged({ start: id, end: `${id}\0` }));
    const ranges = Array.from(this.#rangeConditions.values(), ({ selected }) => selected).filter(isChanged);
    return [...keys, ...ranges.map(({ start }) => start)];
  }

  /** Describes the keys and ranges that changed between an earlier attempt's reads and this one's. */
  changedSince(earlier: ReadSet): readonly string[] {
    const changed = new Set<string>();
    for (const id of new Set([...this.#keyConditions.keys(), ...earlier.#keyConditions.keys()])) {
      const [now, before] = [this.#keyConditions.get(id), earlier.#keyConditions.get(id)];
      if (now !== undefined && before !== undefined) {
        if (now.modRevision !== before.modRevision) changed.add(textOfId(id));
      } else if ((now ?? before)?.modRevision !== 0) {
        const ranges = [...(now === undefined ? this : earlier).#rangeConditions.values()];
        const range = ranges.find(({ condition }) => contains(spanOf(condition), id));
        if (range !== undefined) changed.add(describeRange(range.selected));
      }
    }
    return [...changed];
  }

  /** Descriptions of all ranges and keys that the commit checks for conflicts. */
  get guarded(): readonly string[] {
    const ranges = Array.from(this.#rangeConditions.values(), ({ selected }) => describeRange(selected));
    return [...ranges, ...Array.from(this.#keyConditions.keys(), textOfId)];
  }

  async #read(keys: readonly Uint8Array[]): Promise<readonly (KeyValue | undefined)[]> {
    return (await this.#reads.read(keys.map((key) => ({ key })))).map(({ keyValues }) => keyValues[0]);
  }

  /**
   * A repeated run most likely reads the keys of the previous run, so its first request fetches them all. A function
   * that reads one key after another would otherwise take so long that a hot key among them always changes before the
   * commit.
   */
  #prefetch(): void {
    const keys = this.#keysToPrefetch;
    if (keys.length === 0) return;
    this.#keysToPrefetch = [];
    const fetching = this.#read(keys);
    for (const [at, key] of keys.entries()) {
      const found = fetching.then((all) => all[at]);
      found.catch(() => {});
      this.#prefetched.set(keyIdOf(key), found);
    }
  }

  async #readWithPrefetched(keys: readonly Uint8Array[]): Promise<readonly (KeyValue | undefined)[]> {
    const fetched = keys.map((key) => {
      const found = this.#prefetched.get(keyIdOf(key));
      // The function may change the bytes that it gets, so a second read needs its own copy.
      this.#prefetched.delete(keyIdOf(key));
      return found;
    });

    const others = keys.filter((_, at) => fetched[at] === undefined);
    // The prefetch may have failed because of its size, or of a key that this attempt does not need. Then read again.
    const [known, rest] = await Promise.all([
      Promise.all(fetched.map(async (found) => await found)).catch(() => undefined),
      others.length === 0 ? [] : this.#read(others),
    ]);
    if (known === undefined) return await this.#read(keys);

    let next = 0;
    return known.map((found, at) => (fetched[at] === undefined ? rest[next++] : found));
  }

  #guardKey(key: Uint8Array, modRevision: number): void {
    this.#keyConditions.set(keyIdOf(key), when.modRevision(key, '=', modRevision));
  }
}

function describeRange({ start }: KeySpan): string {
  return start === '\0' ? 'the range from the first key' : `the range from ${textOfId(start)}`;
}

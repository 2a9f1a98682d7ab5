/**
 * The argument of a transaction's function. Its reads combine the store's keys (read-set.ts) with the function's writes
 * (write-set.ts).
 */

import { messageOf } from '@quorate/common/message-of';
import { type OptionChecks, toOwnedBytes } from '@quorate/store/arguments/checks';
import { contains, rangeAfter, spanOf, successorOf } from '@quorate/store/arguments/key-order';
import {
  type KeyRange,
  readRangeOf,
  SELECTION_CHECKS,
  type Selecting,
  type SelectionOptions,
} from '@quorate/store/arguments/selection';
import { checks } from '@quorate/store/arguments/store-checks';
import { type Bytes, decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue, Operation } from '@quorate/store/backend/backend';
import {
  checkedOperation,
  checkLifetime,
  hasLifetime,
  PUT_CHECKS,
  type PutSettings,
} from '@quorate/store/backend/operations';
import { invalid } from '@quorate/store/common/errors';
import { keyIdOf } from '@quorate/store/common/octets';
import { RANGE_CHECKS, type RangeOptions } from '@quorate/store/kv/kv-options';
import { type UpdateFunction, Value, type ValueParts } from '../values/value.js';
import type { KeyUses } from './mistakes.js';
import type { RangePageOptions, ReadSet } from './read-set.js';
import { keyValueOf, type WriteSet } from './write-set.js';

export interface TxReadOptions {
  /** With false, the function does not run again if what it has read here changes before the commit. Default: true. */
  readonly guard?: boolean | undefined;
}

/** The result of reading a typed value, or a plain key. */
export type TxRead<Key> = Key extends { get(): Promise<infer Output> } ? Output : KeyValue | undefined;

export interface TxRangeOptions
  extends SelectionOptions,
    TxReadOptions,
    Pick<RangeOptions, 'limit' | 'descending' | 'after' | 'keysOnly'> {}

export interface TxRangeResult {
  readonly keyValues: readonly KeyValue[];
  /** Whether the range has more keys than the limit. */
  readonly more: boolean;
  /**
   * Number of keys in the range. Reading it throws if `more` is true, because the transaction guards only the keys that
   * it has read.
   */
  readonly count: number;
}

export type TxPutOptions = Omit<PutSettings, 'previous'>;

const TX_READ_CHECKS: OptionChecks<TxReadOptions> = { guard: checks.flag };
const TX_RANGE_CHECKS: OptionChecks<TxRangeOptions> = {
  ...TX_READ_CHECKS,
  ...SELECTION_CHECKS,
  limit: RANGE_CHECKS.limit,
  descending: RANGE_CHECKS.descending,
  after: RANGE_CHECKS.after,
  keysOnly: RANGE_CHECKS.keysOnly,
};
const TX_PUT_CHECKS: OptionChecks<TxPutOptions> = {
  lease: PUT_CHECKS.lease,
  keepLease: PUT_CHECKS.keepLease,
  ttlMs: PUT_CHECKS.ttlMs,
};

/**
 * Reads and writes within `store.transact()`. get(), getMany(), put() and delete() take keys, or typed values from
 * `store.value()`.
 */
export class Tx {
  readonly #reads: ReadSet;
  readonly #writes: WriteSet;
  /** The bytes that the last read of each typed value has found. */
  readonly #typedReads = new Map<string, Uint8Array | undefined>();
  readonly #uses: KeyUses;
  /** The newest update() of each key. */
  readonly #updates = new Map<string, Promise<unknown>>();
  /** The id of the key whose `change` is on the call stack. */
  #updatingKeyId: string | undefined;
  #failedUpdate: { readonly error: unknown } | undefined;
  #pendingReads = 0;
  #hasEnded = false;

  /** Created by Store.transact(). @internal */
  constructor(reads: ReadSet, writes: WriteSet, uses: KeyUses) {
    this.#uses = uses;
    this.#reads = reads;
    this.#writes = writes;
  }

  /** Refuses all further calls. Returns false if a read has not ended. @internal */
  static end(tx: Tx): boolean {
    tx.#hasEnded = true;
    return tx.#pendingReads === 0;
  }

  /**
   * Throws the error of a failed update. If nobody has awaited a refused debit, the credit would otherwise commit
   * alone. @internal
   */
  static checkUpdates(tx: Tx): void {
    if (tx.#failedUpdate !== undefined) throw tx.#failedUpdate.error;
  }

  /** Reads one key. */
  get(key: Bytes, options?: TxReadOptions): Promise<KeyValue | undefined>;
  get<Input, Output, Absent>(value: Value<Input, Output, Absent>, options?: TxReadOptions): Promise<Output | Absent>;
  get(key: unknown, options?: TxReadOptions): Promise<unknown> {
    return this.#trackRead(
      async () => (await this.#getMany([key], checks.optionsOf('get', options, TX_READ_CHECKS)))[0],
    );
  }

  /** Reads several keys with few requests. The results are in the order of the keys. */
  getMany(keys: readonly Bytes[], options?: TxReadOptions): Promise<(KeyValue | undefined)[]>;
  getMany<const Values extends readonly (Bytes | { get(): Promise<unknown> })[]>(
    values: Values,
    options?: TxReadOptions,
  ): Promise<{ -readonly [At in keyof Values]: TxRead<Values[At]> }>;
  getMany(keys: readonly unknown[], options?: TxReadOptions): Promise<unknown[]> {
    return this.#trackRead(() => this.#getMany(keys, checks.optionsOf('getMany', options, TX_READ_CHECKS)));
  }

  /**
   * Reads a range in the order of its keys. The function runs again if a key is added, changed or deleted in the part
   * that was read.
   */
  range<Given extends Selecting<Given, TxRangeOptions>>(options?: Given): Promise<TxRangeResult> {
    return this.#trackRead(async () => {
      const checked = checks.optionsOf<TxRangeOptions>('range', options, TX_RANGE_CHECKS);
      const { limit = 0, descending = false, keysOnly = false, guard = true, after } = checked;
      const range = rangeAfter(readRangeOf('range', checked), after as Uint8Array | undefined, descending);
      // One key beyond the limit decides `more`, and is guarded like the others.
      const keyValues =
        range === undefined
          ? []
          : await this.#readPage(range, { limit: limit && limit + 1, descending, keysOnly }, guard);
      if (limit === 0 || keyValues.length <= limit) return { keyValues, more: false, count: keyValues.length };
      const page = { keyValues: keyValues.slice(0, limit), more: true };
      return Object.defineProperty(page, 'count', { get: refuseCount }) as typeof page & TxRangeResult;
    });
  }

  /**
   * Reads a typed value, writes the result of `change(old)` at the commit, and returns the new value. The key keeps its
   * expiry, unless the options set another. Updates of one key run in the order of their calls, also in
   * `Promise.all()`. Rejects if the key does not exist and has no initial value. A failed update fails the transaction,
   * even if the function catches the error.
   */
  update<Input, Output, Absent>(
    value: Value<Input, Output, Absent>,
    change: UpdateFunction<NoInfer<Input>, NoInfer<Output>>,
    options?: TxPutOptions,
  ): Promise<Output> {
    return this.#trackRead(() => {
      const typed = Value.partsOf(value);
      if (typed === undefined) {
        throw checks.invalidValue('value', value, 'a typed value, such as store.value(key).json()');
      }
      const make = checks.callback<(old: unknown) => unknown>()('change', change);
      const settings = checks.optionsOf('update', options, TX_PUT_CHECKS);
      checkLifetime(settings);
      if (this.#updatingKeyId === keyIdOf(typed.key)) {
        throw invalid(
          `tx.update() of ${decodeUtf8(typed.key)} was called inside its own callback and would deadlock: return the new value instead`,
        );
      }

      const run = (): Promise<unknown> =>
        this.#update(typed, make, settings).catch((error: unknown) => {
          this.#failedUpdate ??= { error };
          throw error;
        });
      const updating = this.#updates.get(keyIdOf(typed.key))?.then(run, run) ?? run();
      this.#updates.set(keyIdOf(typed.key), updating);
      return updating as Promise<Output>;
    });
  }

  /**
   * Writes a value at the commit. Without options, a key that had an expiry loses it, so the call throws if the
   * function has read such a key. Once a key has been read twice with no put between, each further put of it needs a
   * read since the previous put, or it would lose that put.
   */
  put(key: Bytes, value: Bytes, options?: TxPutOptions): void;
  put<Input, Output, Absent>(key: Value<Input, Output, Absent>, value: NoInfer<Input>, options?: TxPutOptions): void;
  put(target: unknown, given: unknown, options?: TxPutOptions): void {
    this.#checkOpen();
    const settings = checks.optionsOf('put', options, TX_PUT_CHECKS);
    checkLifetime(settings);
    const typed = Value.partsOf(target);
    const value = typed === undefined ? Promise.resolve(checks.bytes('value', given)) : this.#encode(typed, given);
    // Avoid an unhandled rejection: a validation error fails the commit, which awaits the value only later.
    value.catch(() => {});
    const key = typed?.key ?? checks.key('key', target);
    this.#uses.checkPut(keyIdOf(key), settings, given);
    this.#writes.write({ key, value, settings });
  }

  /** Deletes one key at the commit. */
  delete<Input, Output, Absent>(key: Bytes | Value<Input, Output, Absent>): void {
    this.#checkOpen();
    const bytes = Value.partsOf(key)?.key ?? checks.key('key', key);
    this.#writes.write({ key: bytes });
    this.#uses.noteDeletion(keyIdOf(bytes));
  }

  /**
   * Adds operations to the commit, such as `op.increment()` or a prepared job. The function cannot read the keys that
   * they change afterwards.
   */
  do(...operations: readonly Operation[]): void {
    this.#checkOpen();
    this.#writes.add(operations.map(checkedOperation));
  }

  async #update(typed: ValueParts, change: (old: unknown) => unknown, given: TxPutOptions): Promise<unknown> {
    const { key } = typed;
    const [own] = this.#writes.seenBy({ key });
    const [found] = (await this.#getMany([key], {})) as (KeyValue | undefined)[];

    const { next, written } = await typed.changed(found, (old) => {
      this.#updatingKeyId = keyIdOf(key);
      try {
        return change(old);
      } finally {
        this.#updatingKeyId = undefined;
      }
    });

    if (this.#writes.seenBy({ key })[0] !== own) {
      const advice = 'await the update first, or use tx.update() for both';
      throw invalid(`${decodeUtf8(key)} was written during its tx.update(), so one write would be lost: ${advice}`);
    }

    const mayExpire = found !== undefined && (own !== undefined || found.lease !== 0n);
    const settings = mayExpire && !hasLifetime(given) ? { keepLease: true } : given;
    this.#uses.checkPut(keyIdOf(key), settings);
    this.#writes.write({ key, value: Promise.resolve(toOwnedBytes(next)), settings });
    return written;
  }

  /** A value that was read and is put back gets the check of update() for rounded numbers. */
  async #encode(typed: ValueParts, given: unknown): Promise<Uint8Array> {
    const encoding = typed.codec.encode(given, this.#typedReads.get(keyIdOf(typed.key)));
    const encoded =
      encoding instanceof Promise
        ? await encoding.catch((cause: unknown) => {
            throw invalid(`the value for ${decodeUtf8(typed.key)} is invalid: ${messageOf(cause)}`, cause);
          })
        : encoding;
    return checks.bytes('value', encoded);
  }

  async #getMany(targets: readonly unknown[], { guard = true }: TxReadOptions): Promise<unknown[]> {
    if (!Array.isArray(targets)) throw checks.invalidValue('keys', targets, 'a list of keys');
    const wanted = Array.from(targets, (target) => {
      const typed = Value.partsOf(target);
      const key = typed?.key ?? checks.bytes('key', target);
      const id = keyIdOf(key);
      this.#uses.noteRead(id);
      // The empty key never exists, like a deleted one.
      return { typed, key, id, write: key.length === 0 ? { key } : this.#writes.seenBy({ key })[0] };
    });

    const stored = await this.#reads.keys(
      wanted.filter(({ write }) => write === undefined).map(({ key }) => key),
      guard,
    );

    const results: unknown[] = [];
    let next = 0;
    for (const { typed, id, write } of wanted) {
      const found = write === undefined ? stored[next++] : await keyValueOf(write);
      this.#uses.noteFound(id, found, guard);
      const value = typed === undefined ? found : await typed.decode(found);
      if (typed !== undefined) this.#typedReads.set(id, found?.value);
      results.push(value);
    }
    return results;
  }

  async #readPage(range: KeyRange, page: RangePageOptions, isGuarded: boolean): Promise<readonly KeyValue[]> {
    const { limit, descending, keysOnly } = page;
    const writes = this.#writes.seenBy(range);
    const noted = this.#uses.noteRange(spanOf(range));
    const deletions = writes.filter(({ value }) => value === undefined).length;
    const { keyValues: stored } = await this.#reads.range(range, { ...page, limit: limit && limit + deletions });

    const merged = new Map<string, KeyValue | undefined>(stored.map((found) => [keyIdOf(found.key), found]));
    for (const write of writes) merged.set(keyIdOf(write.key), await keyValueOf(write, keysOnly));
    const ids = [...merged.keys()].toSorted();
    const seen = (descending ? ids.toReversed() : ids)
      .flatMap((id) => merged.get(id) ?? [])
      .slice(0, limit || undefined);

    // The function does not get the key beyond its limit, which the next page reads again.
    const returned = limit > 0 && seen.length === limit ? seen.slice(0, -1) : seen;
    for (const found of returned) this.#uses.noteFound(keyIdOf(found.key), found, isGuarded);
    if (returned !== seen) noted.span = spanOf(rangeThrough(range, (returned.at(-1) as KeyValue).key, descending));
    if (!isGuarded) return seen;

    const last = seen[limit - 1]?.key;
    const part = last === undefined ? range : rangeThrough(range, last, descending);
    const span = spanOf(part);
    this.#reads.guardRange(
      spanOf(range),
      part,
      stored.filter(({ key }) => contains(span, keyIdOf(key))),
    );
    return seen;
  }

  async #trackRead<Result>(read: () => Promise<Result>): Promise<Result> {
    this.#checkOpen();
    this.#pendingReads += 1;
    try {
      return await read();
    } finally {
      this.#pendingReads -= 1;
    }
  }

  #checkOpen(): void {
    if (this.#hasEnded) {
      throw invalid(
        'tx was used after its function returned, so this call is not part of the commit: await all work inside the function',
      );
    }
  }
}

/** Returns the part of a range that a reader in this direction has passed when it has read `last`. */
function rangeThrough({ key, rangeEnd }: KeyRange, last: Uint8Array, isDescending: boolean): KeyRange {
  return isDescending ? { key: last, rangeEnd } : { key, rangeEnd: successorOf(last) };
}

function refuseCount(): never {
  throw invalid(
    '`count` is unavailable when tx.range() matches more keys than its limit: use `more`, or read without a limit',
  );
}

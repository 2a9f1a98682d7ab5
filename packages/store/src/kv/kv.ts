/** Keys and values: `store.kv` of every store. */

import { CALL_OPTION_CHECKS, type CallOptions, withoutNegativeDeadline } from '../arguments/call-options.js';
import { type OptionChecks, toOwnedBytes } from '../arguments/checks.js';
import { rangeAfter } from '../arguments/key-order.js';
import {
  type KeyRange,
  type KeySelection,
  rangeOf,
  rangeOfKeys,
  readRangeOf,
  type Selecting,
} from '../arguments/selection.js';
import { checks } from '../arguments/store-checks.js';
import { type Bytes, decodeUtf8 } from '../arguments/values.js';
import type {
  Backend,
  Condition,
  DeleteResult,
  KeyValue,
  PutResult,
  RangeResult,
  TxnResult,
} from '../backend/backend.js';
import { amountFor } from '../backend/bounded-increments.js';
import { lacksExtension } from '../backend/extension.js';
import { checkLifetime, type JsonPatch, op, putOf, when } from '../backend/operations.js';
import { shareDeadline } from '../common/bounds.js';
import { invalid, mayNeedSmallerPages, StoreError } from '../common/errors.js';
import { onProgressOf, withIdleTimeout } from '../common/progress.js';
import { addCallerStacks, withCallerStack } from '../common/stacks.js';
import type { GuardedResult, Guards, Writes } from '../writes/writes.js';
import { Counters, runUpdate } from './counters.js';
import { Expiries } from './expiries.js';
import {
  type AllPutOptions,
  DELETE_CHECKS,
  DELETE_RANGE_CHECKS,
  type DeleteOptions,
  GET_CHECKS,
  type GetOptions,
  INCREMENT_CHECKS,
  type IncrementOptions,
  PUT_OPTION_CHECKS,
  type PutOptions,
  RANGE_CHECKS,
  type RangeOptions,
  SCAN_CHECKS,
  type ScanOptions,
  type SetResult,
  SORT_TARGETS,
  UPDATE_CHECKS,
  type UpdateOptions,
} from './kv-options.js';
import { RevisionReads } from './revision-reads.js';
import { Txn } from './txn.js';

const PAGE_KEYS_DEFAULT = 1_000;
/** Number of keys to request for the first page, before the size of the values is known. */
const FIRST_PAGE_KEYS = 32;
/** Intended size of a page in bytes. */
const PAGE_BYTES = 1024 * 1024;
/**
 * A write with the `once` option saves one of these texts if it creates or deletes its key. A retry with the same
 * `once` id reads the text to report the original outcome.
 */
const CREATED = 'created';
const DELETED = 'deleted';

/** The key-value API of a store. Every failed call rejects with a StoreError. */
export class Kv {
  static {
    addCallerStacks(Kv.prototype, 'get', 'put');
  }

  readonly #backend: Backend;
  readonly #writes: Writes;
  readonly #counters: Counters;
  readonly #expiries: Expiries;

  /** Created by a Store. */
  constructor(backend: Backend, writes: Writes) {
    this.#backend = backend;
    this.#writes = writes;
    this.#counters = new Counters(writes);
    this.#expiries = new Expiries(backend);
  }

  /** Reads one key. Resolves with undefined if the key does not exist, as the empty key never does. */
  async get(key: Bytes, options?: GetOptions): Promise<KeyValue | undefined> {
    const checked = this.#optionsOf('get', options, GET_CHECKS);
    if (checks.textOrBytes('key', key).length === 0) return undefined;
    try {
      if (this.#backend.get !== undefined) return await this.#backend.get(key, checked);
      const request = { key: toOwnedBytes(key), revision: checked.revision, serializable: isSerializable(checked) };
      return (await this.#backend.range(request, checked)).keyValues[0];
    } catch (error) {
      throw withCallerStack(error);
    }
  }

  /**
   * Reads any number of keys at one revision. The results are in the order of the keys, with undefined for a missing
   * key.
   */
  async getMany(keys: readonly Bytes[], options?: GetOptions): Promise<(KeyValue | undefined)[]> {
    const checked = this.#optionsOf('getMany', options, GET_CHECKS);
    const all = keysOf('keys', keys);
    const found = await new RevisionReads(this.#backend, checked.revision, isSerializable(checked)).ranges(
      all.filter(({ length }) => length > 0).map((key) => ({ key })),
      shareDeadline(this.#backend.clock, checked),
    );
    let next = 0;
    return all.map(({ length }) => (length > 0 ? found[next++]?.keyValues[0] : undefined));
  }

  /** Reads a range in one response. Reads every key if no range is given. */
  async range<Given extends Selecting<Given, RangeOptions>>(options?: Given): Promise<RangeResult> {
    const checked = this.#optionsOf<RangeOptions>('range', options, RANGE_CHECKS);
    checkSortOptions('range', checked);
    return await this.#read(readRangeOf('range', checked), checked);
  }

  /** Reads a range of any size in pages, all at one revision. Reads every key if no range is given. */
  scan<Given extends Selecting<Given, ScanOptions>>(options?: Given): AsyncGenerator<KeyValue, void, undefined> {
    const checked = this.#optionsOf<ScanOptions>('scan', options, SCAN_CHECKS);
    return this.#pages(readRangeOf('scan', checked), checked);
  }

  /** Writes a value. */
  async put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const checked = this.#checkPut('put', key, value, options);
    checkRepeatable('put', checked);
    try {
      const direct = allowsFastPath(checked) ? this.#backend.put?.(key, value, checked) : undefined;
      if (direct !== undefined) return await direct;
    } catch (error) {
      // Fall back to a transaction if the extension is missing: etcd may have replaced Quorate at the client's
      // endpoints.
      if (!lacksExtension(error)) throw withCallerStack(error);
    }

    try {
      const { revision, results, first } = await this.#put(toOwnedBytes(key), value, checked, []);
      if (first !== undefined) return { revision, created: first.note === CREATED, previous: undefined };
      const [before, put] = results;
      const created = before?.kind === 'range' && before.count === 0;
      return { revision, created, previous: put?.kind === 'put' ? put.previous : undefined };
    } catch (error) {
      throw withCallerStack(error);
    }
  }

  /** Writes a value only if the key does not exist. `created` is true if the value was written. */
  async create(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const checked = this.#checkPut('create', key, value, options);
    const { succeeded, revision } = await this.#putIf(key, 0, value, checked);
    return { revision, created: succeeded };
  }

  /**
   * Writes a value only if the key's modRevision equals `expectedModRevision`. Pass 0 to require that the key does not
   * exist.
   */
  async compareAndSet(key: Bytes, expectedModRevision: number, value: Bytes, options?: PutOptions): Promise<SetResult> {
    const checked = this.#checkPut('compareAndSet', key, value, options);
    checks.count('expectedModRevision', expectedModRevision);
    const { succeeded, revision } = await this.#putIf(key, expectedModRevision, value, checked);
    return { succeeded, revision };
  }

  /**
   * Adds to a number, which is stored as text. A key that does not exist counts as 0. Returns the new number, or
   * rejects with the code `out-of-bounds` if the number would pass `min` or `max`.
   */
  async increment(key: Bytes, options?: IncrementOptions): Promise<number> {
    const { by, ...call } = checks.optionsOf('increment', options, INCREMENT_CHECKS);
    return await this.#counters.add(checks.key('key', key), amountFor(by, call), call);
  }

  /** Adds bytes at the end of a value. A key that does not exist counts as empty. Returns the new value. */
  async append(key: Bytes, value: Bytes, options?: UpdateOptions): Promise<Buffer> {
    const { ttlMs, ...call } = checks.optionsOf('append', options, UPDATE_CHECKS);
    return await runUpdate(this.#writes, op.append(key, value, { ttlMs }), call);
  }

  /**
   * Applies a JSON Merge Patch (RFC 7396): `merge('users/7', { city: 'Oslo', phone: null })` sets `city` and removes
   * `phone`. A missing key counts as {}. Returns the new value.
   */
  async merge(key: Bytes, patch: JsonPatch, options?: UpdateOptions): Promise<unknown> {
    const { ttlMs, ...call } = checks.optionsOf('merge', options, UPDATE_CHECKS);
    const value = await runUpdate(this.#writes, op.merge(key, patch, { ttlMs }), call);
    return JSON.parse(decodeUtf8(value)) as unknown;
  }

  /**
   * Makes a key expire in `ttlMs` milliseconds, or never if that is `Infinity`. Resolves with whether the key exists.
   * The call keeps the value, but counts as a write of the key, and replaces its lease.
   */
  async expire(key: Bytes, ttlMs: number, options?: CallOptions): Promise<boolean> {
    const call = this.#optionsOf('expire', options, CALL_OPTION_CHECKS);
    if (ttlMs !== Infinity) checks.ttlMs(1)('ttlMs', ttlMs);
    return await this.#expiries.set(checks.key('key', key), ttlMs, call);
  }

  /**
   * Returns the milliseconds until a key expires, rounded down to whole seconds. Resolves with `Infinity` if the key
   * has no expiry, and with undefined if it does not exist.
   */
  async ttl(key: Bytes, options?: CallOptions): Promise<number | undefined> {
    const call = this.#optionsOf('ttl', options, CALL_OPTION_CHECKS);
    const name = checks.bytes('key', key);
    return name.length === 0 ? undefined : await this.#expiries.get(name, call);
  }

  /** Deletes one key. */
  async delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResult> {
    this.#checkWriteKey(key);
    const checked = this.#optionsOf('delete', options, DELETE_CHECKS);
    return await this.#delete(rangeOfKeys('delete', key), checked);
  }

  /** Deletes the selected keys in one revision. `{ prefix: '' }` selects every key. */
  async deleteRange<Given extends Selecting<Given, KeySelection & DeleteOptions>>(
    options: Given,
  ): Promise<DeleteResult> {
    const checked = this.#optionsOf('deleteRange', options, DELETE_RANGE_CHECKS);
    return await this.#delete(rangeOf('deleteRange', checked, 'refused'), checked);
  }

  /** Starts a transaction, which commit() sends. */
  txn(): Txn {
    return new Txn(this.#writes, this.#backend.isMember);
  }

  /**
   * Discards history before `revision`. An already compacted revision is not an error, because automatic compaction may
   * have come first.
   */
  async compact(revision: number, options?: CallOptions): Promise<void> {
    const before = checks.count('revision', revision);
    try {
      await this.#backend.compact(before, this.#optionsOf('compact', options, CALL_OPTION_CHECKS));
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== 'compacted') throw error;
    }
  }

  #read(
    selected: KeyRange,
    options: RangeOptions,
    serializable: boolean = isSerializable(options),
  ): Promise<RangeResult> {
    const { revision, limit, keysOnly, countOnly, descending, after } = options;
    const sort = descending === true ? ({ by: 'key', descending } as const) : options.sort;
    const sortTarget = sort && SORT_TARGETS[sort.by];
    const sortOrder = sort && (sort.descending === true ? 'DESCEND' : 'ASCEND');

    const rest = rangeAfter(selected, after as Uint8Array | undefined, sortOrder === 'DESCEND');
    if (rest === undefined) {
      // The empty page still needs a revision. etcd denies an empty range to every user but root, so this read asks for
      // one key.
      const probe = this.#backend.range({ key: selected.key, revision, serializable, countOnly: true }, options);
      return probe.then((result) => ({ ...result, count: 0 }));
    }

    const { key, rangeEnd } = rest;
    return this.#backend.range(
      { key, rangeEnd, revision, serializable, limit, keysOnly, countOnly, sortTarget, sortOrder },
      options,
    );
  }

  #optionsOf<Options extends object>(method: string, given: unknown, table: OptionChecks<Options>): Options {
    return checks.optionsOf(method, this.#backend.isMember === true ? withoutNegativeDeadline(given) : given, table);
  }

  /** The error gives only the type of a wrong key, which may be a value that was passed in the wrong place. */
  #checkWriteKey(given: unknown): void {
    const key = checks.textOrBytes('key', given);
    if (key.length === 0 && this.#backend.isMember === true) {
      throw new StoreError('key-empty', 'invalid', 'key must not be empty');
    }
    checks.nonEmptyKey('key', key);
  }

  /** Checks the arguments of a put, and returns its options. */
  #checkPut(method: string, key: unknown, value: unknown, options: unknown): AllPutOptions {
    this.#checkWriteKey(key);
    const checked = this.#optionsOf(method, options, PUT_OPTION_CHECKS);
    checks.textOrBytes('value', value);
    checkLifetime(checked);
    return checked;
  }

  /** Writes a value if the key has this modRevision, which is 0 for a missing key. */
  #putIf(key: Bytes, modRevision: number, value: Bytes, options: AllPutOptions): Promise<TxnResult> {
    const direct = allowsFastPath(options) ? this.#backend.putIf?.(key, modRevision, value, options) : undefined;
    return direct ?? this.#put(toOwnedBytes(key), value, options, [when.modRevision(key, '=', modRevision)]);
  }

  #put(key: Uint8Array, value: Bytes, options: AllPutOptions, compare: readonly Condition[]): Promise<GuardedResult> {
    const put = putOf(key, toOwnedBytes(value), options);
    // Use a count-only read to find out whether the key existed, without transferring its old value.
    const success = compare.length === 0 ? [{ requestRange: { key, countOnly: true } }, put] : [put];
    const note = options.once === undefined ? undefined : { text: CREATED, when: when.absent(key) };
    return this.#writes.run({ compare, success, failure: [], note }, options);
  }

  async #delete(range: KeyRange, options: DeleteOptions): Promise<DeleteResult> {
    checkRepeatable('a deletion', options);
    if (this.#backend.delete !== undefined && !isGuarded(options)) return await this.#backend.delete(range, options);
    const { key, rangeEnd } = range;
    const success = [{ requestDeleteRange: { key, rangeEnd, prevKv: options.previous } }];
    const note =
      options.once !== undefined && rangeEnd.length === 0 ? { text: DELETED, when: when.exists(key) } : undefined;
    const { revision, results, first } = await this.#writes.run({ compare: [], success, failure: [], note }, options);
    const [deletion] = results;
    if (deletion?.kind !== 'delete') return { revision, deleted: first?.note === DELETED ? 1 : 0, previous: [] };
    return { revision, deleted: deletion.deleted, previous: deletion.previous };
  }

  async *#pages(range: KeyRange, options: ScanOptions): AsyncGenerator<KeyValue, void, undefined> {
    const { pageKeys = PAGE_KEYS_DEFAULT, keysOnly } = options;
    let { after } = options;
    const reads = new RevisionReads(this.#backend, options.revision, isSerializable(options));
    let limit = keysOnly === true ? pageKeys : Math.min(pageKeys, FIRST_PAGE_KEYS);

    for (;;) {
      const paged = withIdleTimeout({ ...options, after, limit }, onProgressOf(options));
      let page: RangeResult;
      try {
        page = await reads.read((revision, serializable) => this.#read(range, { ...paged, revision }, serializable));
      } catch (error) {
        // The page was too large, because its values are bigger than estimated. Retry with fewer keys.
        if (limit === 1 || !mayNeedSmallerPages(error)) throw withCallerStack(error);
        limit = Math.ceil(limit / 8);
        continue;
      }

      yield* page.keyValues;
      const last = page.keyValues.at(-1);
      if (!page.more || last === undefined) return;

      const bytes = page.keyValues.reduce((sum, found) => sum + found.key.length + found.value.length, 0);
      limit = Math.max(1, Math.min(pageKeys, Math.floor((PAGE_BYTES * page.keyValues.length) / bytes)));
      after = last.key;
    }
  }
}

function keysOf(name: string, keys: unknown): readonly Uint8Array[] {
  if (!Array.isArray(keys)) throw checks.invalidValue(name, keys, 'a list of keys');
  return Array.from(keys, (key, at) => checks.bytes(`${name}[${at}]`, key));
}

function checkSortOptions(method: string, { sort, descending, after }: RangeOptions): void {
  if (sort === undefined) return;
  if (descending !== undefined) throw invalid(`${method} accepts "descending" or "sort", not both`);
  if (after !== undefined && sort.by !== 'key') {
    throw invalid(`${method} accepts the "after" option only when sorting by key`);
  }
}

/** The record of a `once` id has no room for old values, and the history that has them may be compacted at any time. */
function checkRepeatable(what: string, { once, previous }: DeleteOptions): void {
  if (once === undefined || previous !== true) return;
  throw invalid(
    `${what} cannot combine "previous" with "once", because a repeated call would not return the old value; ` +
      'read and write the key in store.transact(fn, { once }), and return the value from fn',
  );
}

function isSerializable({ consistency }: GetOptions): boolean {
  return consistency === 'serializable';
}

function isGuarded({ fence, once }: Guards): boolean {
  return fence !== undefined || once !== undefined;
}

/** Whether a put may take a backend's fast path. */
function allowsFastPath(options: AllPutOptions): boolean {
  return !isGuarded(options) && options.keepLease !== true && options.previous !== true;
}

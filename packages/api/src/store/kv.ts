/** Keys and values: `store.kv`. */
import type { MessageInit, RangeRequest } from '@quorate/proto';
import { CALL, type CallOptions, callOf } from '../arguments/call-options.js';
import { checks } from '../arguments/kinds.js';
import {
  type KeyRange,
  type KeySelection,
  rangeOf,
  SELECTION,
  type Selecting,
  type SelectionOptions,
} from '../arguments/selection.js';
import { type Bytes, textOf } from '../arguments/values.js';
import { StoreError } from '../common/errors.js';
import type { Backend, Condition, KeyValue, RangeResult } from './backend.js';
import { Counters, newValue } from './counters.js';
import {
  type AllPutOptions,
  DELETE,
  DELETE_RANGE,
  type DeleteOptions,
  type DeleteResult,
  GET,
  type GetOptions,
  INCREMENT,
  type IncrementOptions,
  PUT_OPTIONS,
  type PutOptions,
  type PutResult,
  RANGE,
  type RangeOptions,
  SCAN,
  type ScanOptions,
  type SetResult,
  SORT_TARGETS,
  UPDATE,
  type UpdateOptions,
} from './kv-options.js';
import { type JsonPatch, op, type PutSettings, putOf, when } from './operations.js';
import { Txn } from './txn.js';
import type { GuardedResult, Writes } from './writes.js';

const PAGE_KEYS_DEFAULT = 1_000;
/** Number of keys to request for the first page, before the size of the values is known. */
const FIRST_PAGE_KEYS = 32;
/** Intended size of a page in bytes. */
const PAGE_BYTES = 1024 * 1024;
/**
 * A write with the `once` option saves one of these texts if it creates or deletes its key. A retry with the same `once` id reads the text
 * to report the original outcome.
 */
const CREATED = 'created';
const DELETED = 'deleted';

/** The key-value API of a store. Every failed call rejects with a StoreError. */
export class Kv {
  readonly #backend: Backend;
  readonly #writes: Writes;
  readonly #counters: Counters;

  /** Created by a Store. */
  constructor(backend: Backend, writes: Writes) {
    this.#backend = backend;
    this.#writes = writes;
    this.#counters = new Counters(writes);
  }

  /** Reads one key. Resolves with undefined if the key does not exist. */
  async get(key: Bytes, options?: GetOptions): Promise<KeyValue | undefined> {
    const taken = checks.optionsOf('get', options, GET);
    const { keyValues } = await this.#backend.range({ key: checks.key('key', key), ...readOf(taken) }, callOf(taken));
    return keyValues[0];
  }

  /** Reads a range in one response. Reads every key if no range is given. */
  async range<Given extends Selecting<Given, RangeOptions>>(options?: Given): Promise<RangeResult> {
    const taken = checks.optionsOf<RangeOptions>('range', options, RANGE);
    const { limit, keysOnly, countOnly, sort: order } = taken;
    const sorted = order && {
      sortTarget: SORT_TARGETS[order.by],
      sortOrder: order.descending === true ? ('DESCEND' as const) : ('ASCEND' as const),
    };
    const range = rangeOf('range', selectionOf(taken), 'every key');
    return await this.#backend.range(
      { ...range, ...readOf(taken), limit, keysOnly, countOnly, ...sorted },
      callOf(taken),
    );
  }

  /** Reads a range of any size in pages, all at one revision. Reads every key if no range is given. */
  scan<Given extends Selecting<Given, ScanOptions>>(options?: Given): AsyncGenerator<KeyValue, void, undefined> {
    const taken = checks.optionsOf<ScanOptions>('scan', options, SCAN);
    return this.#pages(rangeOf('scan', selectionOf(taken), 'every key'), taken);
  }

  /** Writes a value. */
  async put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const taken = checks.optionsOf('put', options, PUT_OPTIONS);
    const name = checks.key('key', key);
    const result = await this.#put(name, value, taken, []);
    if (result.first !== undefined) {
      return { revision: result.revision, created: result.first.note === CREATED, previous: undefined };
    }
    const [before, put] = result.results;
    return {
      revision: result.revision,
      created: before?.kind === 'range' && before.count === 0,
      previous: put?.kind === 'put' ? put.previous : undefined,
    };
  }

  /** Writes a value only if the key does not exist. `created` is true if the value was written. */
  async create(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const taken = checks.optionsOf('create', options, PUT_OPTIONS);
    const name = checks.key('key', key);
    const { succeeded, revision } = await this.#put(name, value, taken, [when.absent(name)]);
    return { revision, created: succeeded, previous: undefined };
  }

  /** Writes a value only if the key's modRevision equals `expectedModRevision`. Pass 0 to require that the key does not exist. */
  async compareAndSet(key: Bytes, expectedModRevision: number, value: Bytes, options?: PutOptions): Promise<SetResult> {
    const taken = checks.optionsOf('compareAndSet', options, PUT_OPTIONS);
    const name = checks.key('key', key);
    const expected = when.modRevision(name, '=', checks.count('expectedModRevision', expectedModRevision));
    const { succeeded, revision } = await this.#put(name, value, taken, [expected]);
    return { succeeded, revision };
  }

  /** Adds to a number, which is stored as text. A key that does not exist counts as 0. Returns the new number. */
  async increment(key: Bytes, options?: IncrementOptions): Promise<number> {
    const { by = 1, ...call } = checks.optionsOf('increment', options, INCREMENT);
    return await this.#counters.add(checks.key('key', key), by, call);
  }

  /** Adds bytes at the end of a value. A key that does not exist counts as empty. Returns the new value. */
  async append(key: Bytes, value: Bytes, options?: UpdateOptions): Promise<Buffer> {
    const { ttlMs, ...call } = checks.optionsOf('append', options, UPDATE);
    return await newValue(this.#writes, op.append(key, value, { ttlMs }), call);
  }

  /**
   * Applies a JSON Merge Patch (RFC 7396): `merge('users/7', { city: 'Oslo', phone: null })` sets `city` and removes `phone`. A missing key
   * counts as {}. Returns the new value.
   */
  async merge(key: Bytes, patch: JsonPatch, options?: UpdateOptions): Promise<unknown> {
    const { ttlMs, ...call } = checks.optionsOf('merge', options, UPDATE);
    const value = await newValue(this.#writes, op.merge(key, patch, { ttlMs }), call);
    return JSON.parse(textOf(value)) as unknown;
  }

  /** Deletes one key. */
  async delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResult> {
    const taken = checks.optionsOf('delete', options, DELETE);
    return await this.#delete(rangeOf('delete', { key: checks.key('key', key) }, 'refused'), taken);
  }

  /** Deletes the selected keys in one revision. `{ prefix: '' }` selects every key. */
  async deleteRange<Given extends Selecting<Given, KeySelection & DeleteOptions>>(
    options: Given,
  ): Promise<DeleteResult> {
    const taken = checks.optionsOf('deleteRange', options, DELETE_RANGE);
    return await this.#delete(rangeOf('deleteRange', selectionOf(taken), 'refused'), taken);
  }

  /** Starts a transaction, which commit() sends. */
  txn(): Txn {
    return new Txn(this.#writes);
  }

  /**
   * Discards history before `revision`. An already compacted revision is not an error, because automatic compaction may have come first.
   */
  async compact(revision: number, options?: CallOptions): Promise<void> {
    const before = checks.count('revision', revision);
    try {
      await this.#backend.compact(before, checks.optionsOf('compact', options, CALL));
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== 'compacted') throw error;
    }
  }

  async #put(
    name: Uint8Array,
    value: unknown,
    { ttlMs, lease, keepLease, previous, ...guards }: AllPutOptions,
    compare: readonly Condition[],
  ): Promise<GuardedResult> {
    const put = putOf(name, checks.bytes('value', value), { ttlMs, lease, keepLease, previous } as PutSettings);
    // Use a count-only read to find out whether the key existed, without transferring its old value.
    const counted = { requestRange: { key: name, countOnly: true } };
    const success = compare.length === 0 ? [counted, put] : [put];
    const note = { text: CREATED, when: when.absent(name) };
    return await this.#writes.run({ compare, success, failure: [], note }, guards);
  }

  async #delete(range: KeyRange, { previous, ...guards }: DeleteOptions): Promise<DeleteResult> {
    const operation = { requestDeleteRange: { ...range, prevKv: previous } };
    const note = { text: DELETED, when: { ...range, target: 'CREATE', result: 'GREATER', createRevision: 0 } } as const;
    const transaction = {
      compare: [],
      success: [operation],
      failure: [],
      ...(range.rangeEnd.length === 0 && { note }),
    };
    const { revision, results, first } = await this.#writes.run(transaction, guards);
    const [deletion] = results;
    if (deletion?.kind !== 'delete') return { revision, deleted: first?.note === DELETED ? 1 : 0, previous: [] };
    return { revision, deleted: deletion.deleted, previous: deletion.previous };
  }

  async *#pages({ key, rangeEnd }: KeyRange, options: ScanOptions): AsyncGenerator<KeyValue, void, undefined> {
    const { pageKeys = PAGE_KEYS_DEFAULT, keysOnly } = options;
    let first = key;
    let revision = options.revision ?? 0;
    let limit = keysOnly === true ? pageKeys : Math.min(pageKeys, FIRST_PAGE_KEYS);
    for (;;) {
      const request = { ...readOf(options), key: first, rangeEnd, revision, limit, keysOnly };
      let page: RangeResult;
      try {
        page = await this.#backend.range(request, callOf(options));
      } catch (error) {
        // The page was too large, because its values are bigger than estimated. Retry with fewer keys.
        if (limit === 1 || !(error instanceof StoreError) || error.code !== 'busy') throw error;
        limit = Math.ceil(limit / 8);
        continue;
      }
      if (revision === 0) revision = page.revision;
      yield* page.keyValues;
      const last = page.keyValues.at(-1);
      if (!page.more || last === undefined) return;
      const bytes = page.keyValues.reduce((sum, found) => sum + found.key.length + found.value.length, 0);
      limit = Math.max(1, Math.min(pageKeys, Math.floor((PAGE_BYTES * page.keyValues.length) / bytes)));
      first = new Uint8Array(last.key.length + 1);
      first.set(last.key);
    }
  }
}

function readOf({ revision, consistency }: GetOptions): MessageInit<RangeRequest> {
  return { revision, serializable: consistency === 'serializable' };
}

/**
 * Extracts the options that select keys: `key`, `prefix`, `from` and `to`. An option that is explicitly undefined is kept, so that later
 * validation can tell it from an absent option.
 */
function selectionOf(options: SelectionOptions): SelectionOptions {
  return Object.fromEntries(Object.entries(options).filter(([name]) => name in SELECTION)) as SelectionOptions;
}

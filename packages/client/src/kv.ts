/** The key-value API, `client.kv`. It has the same methods as an embedded member's `kv`, plus a few etcd-specific methods. */

import { type Condition, type KeyValue, PUT_SETTINGS, type PutSettings, type RangeResult } from '@quorate/api';
import type { Bytes, Table } from '@quorate/api/arguments/index';
import { SERVICES } from '@quorate/proto';
import { checks, optionsOf } from './arguments/kinds.js';
import { CALL, type CallOptions } from './arguments/options.js';
import { type KeySelection, rangeOf, SELECTION, type Selecting, type SelectionOptions } from './arguments/selection.js';
import type { Calls } from './calls/calls.js';
import { when } from './conditions.js';
import { keyValueOf } from './key-value.js';
import { putOf } from './operations.js';
import {
  GET,
  type GetOptions,
  RANGE,
  type RangeOptions,
  readPages,
  readRange,
  SCAN,
  type ScanOptions,
} from './ranges.js';
import { runTxn, Txn } from './txn.js';

export interface PutOptions extends CallOptions, PutSettings {
  /**
   * Time to live of the key in milliseconds. Cannot be combined with `lease` or `keepLease`.
   *
   * Only Quorate servers support this option. With etcd, use the store that connect() returns, which emulates the option.
   */
  readonly ttlMs?: number;
}

export interface PutResult {
  readonly revision: number;
  /** Whether the key did not exist before. */
  readonly created: boolean;
  /** The previous key-value pair, if the `previous` option was set and the key existed. */
  readonly previous: KeyValue | undefined;
}

export interface SetResult {
  readonly succeeded: boolean;
  readonly revision: number;
}

export interface DeleteOptions extends CallOptions {
  /** Whether to return the deleted pairs. Default: false. */
  readonly previous?: boolean;
}

export interface DeleteResult {
  readonly revision: number;
  readonly deleted: number;
  /** The deleted key-value pairs. Empty unless the `previous` option was set. */
  readonly previous: readonly KeyValue[];
}

export interface CompactOptions extends CallOptions {
  /** Whether to wait until the old revisions are gone from storage. Default: false. */
  readonly physical?: boolean;
}

const PUT_OPTIONS: Table<PutOptions> = { ...CALL, ...PUT_SETTINGS };
const DELETE: Table<DeleteOptions> = { ...CALL, previous: checks.flag };
const DELETE_RANGE: Table<SelectionOptions & DeleteOptions> = { ...DELETE, ...SELECTION };
const COMPACT: Table<CompactOptions> = { ...CALL, physical: checks.flag };

export class Kv {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  async get(key: Bytes, options?: GetOptions): Promise<KeyValue | undefined> {
    const taken = optionsOf('get', options, GET);
    const { consistency, revision } = taken;
    const request = { key: checks.sharedKey('key', key), revision, serializable: consistency === 'serializable' };
    const { kvs } = await this.#calls.call(SERVICES['etcdserverpb.KV'].Range, request, taken);
    const [found] = kvs;
    return found === undefined ? undefined : keyValueOf(found);
  }

  /** Reads a range of keys in one response. Reads all keys if no options are given. */
  async range<Given extends Selecting<Given, RangeOptions>>(options?: Given): Promise<RangeResult> {
    const taken = optionsOf('range', options, RANGE);
    return await readRange(this.#calls, rangeOf('range', taken, 'every key'), taken);
  }

  /** Reads a range of any size in pages, all at one revision. Reads all keys if no options are given. */
  scan<Given extends Selecting<Given, ScanOptions>>(options?: Given): AsyncGenerator<KeyValue, void, undefined> {
    const taken = optionsOf('scan', options, SCAN);
    return readPages(this.#calls, rangeOf('scan', taken, 'every key'), taken);
  }

  /** Writes a value. */
  async put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const taken = optionsOf('put', options, PUT_OPTIONS);
    const name = checks.sharedKey('key', key);
    // Use a count-only read to find out whether the key existed, without transferring its old value.
    const count = { requestRange: { key: name, countOnly: true } };
    const request = { success: [count, putOf(name, checks.sharedBytes('value', value), taken)] };
    const { revision, results } = await runTxn(this.#calls, request, taken);
    const [before, result] = results;
    return {
      revision,
      created: before?.kind === 'range' && before.count === 0,
      previous: result?.kind === 'put' ? result.previous : undefined,
    };
  }

  /** Writes a value only if the key does not exist. `created` reports whether the value was written. */
  async create(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const taken = optionsOf('create', options, PUT_OPTIONS);
    const { succeeded, revision } = await this.#putIf(when.absent(key), key, value, taken);
    return { revision, created: succeeded, previous: undefined };
  }

  /** Writes a value only if the key's modRevision equals `expectedModRevision`. Pass 0 to require that the key does not exist. */
  async compareAndSet(key: Bytes, expectedModRevision: number, value: Bytes, options?: PutOptions): Promise<SetResult> {
    const taken = optionsOf('compareAndSet', options, PUT_OPTIONS);
    const expected = checks.count('expectedModRevision', expectedModRevision);
    return await this.#putIf(when.modRevision(checks.sharedKey('key', key), '=', expected), key, value, taken);
  }

  /** Deletes one key. */
  async delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResult> {
    const taken = optionsOf('delete', options, DELETE);
    return await this.#delete({ key: checks.sharedKey('key', key) }, taken);
  }

  /** Deletes the selected keys in one revision. `{ prefix: '' }` selects every key. */
  async deleteRange<Given extends Selecting<Given, KeySelection & DeleteOptions>>(
    options: Given,
  ): Promise<DeleteResult> {
    const taken = optionsOf('deleteRange', options, DELETE_RANGE);
    return await this.#delete(rangeOf('deleteRange', taken, 'refused'), taken);
  }

  /** Starts a transaction, which commit() sends. */
  txn(): Txn {
    return new Txn(this.#calls);
  }

  /** Deletes the history before `revision`. */
  async compact(revision: number, options?: CompactOptions): Promise<void> {
    const taken = optionsOf('compact', options, COMPACT);
    const request = { revision: checks.count('revision', revision), physical: taken.physical };
    await this.#calls.call(SERVICES['etcdserverpb.KV'].Compact, request, taken);
  }

  async #putIf(condition: Condition, key: Bytes, value: Bytes, options: PutOptions): Promise<SetResult> {
    const put = putOf(checks.sharedKey('key', key), checks.sharedBytes('value', value), options);
    const { succeeded, revision } = await runTxn(this.#calls, { compare: [condition], success: [put] }, options);
    return { succeeded, revision };
  }

  async #delete(
    range: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array },
    options: DeleteOptions,
  ): Promise<DeleteResult> {
    const request = { ...range, prevKv: options.previous };
    const method = SERVICES['etcdserverpb.KV'].DeleteRange;
    const { header, deleted, prevKvs } = await this.#calls.call(method, request, options);
    return { revision: header?.revision ?? 0, deleted, previous: prevKvs.map(keyValueOf) };
  }
}

/**
 * `client.kv`: wraps the Kv of @quorate/api with the client's options and errors, and omits the stores' extensions to
 * etcd's API.
 */

import { Kv as CommonKv, type KeyValue, type PutSettings, type RangeResult } from '@quorate/api';
import type { Bytes, OptionChecks } from '@quorate/api/arguments';
import { withBoundedKey } from '@quorate/api/internal';
import { SERVICES } from '@quorate/proto';
import { checks, optionsOf } from './arguments/checks.js';
import { DIALECT } from './arguments/dialect.js';
import { CALL_CHECKS, type CallOptions } from './arguments/options.js';
import type { KeySelection, Selecting } from './arguments/selection.js';
import { type Wire, WireBackend } from './common/wire-backend.js';
import type { GetOptions, RangeOptions, ScanOptions } from './ranges.js';
import { Txn } from './txn.js';

export interface PutOptions extends CallOptions, PutSettings {
  /**
   * Time to live of the key in milliseconds. Cannot be combined with `lease` or `keepLease`.
   *
   * Only Quorate servers support this option. With etcd, use the store that connect() returns, which emulates the
   * option.
   */
  readonly ttlMs?: number | undefined;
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
  readonly previous?: boolean | undefined;
}

export interface DeleteResult {
  readonly revision: number;
  readonly deleted: number;
  /** The deleted key-value pairs. Empty unless the `previous` option was set. */
  readonly previous: readonly KeyValue[];
}

export interface CompactOptions extends CallOptions {
  /** Whether to wait until the old revisions are gone from storage. Default: false. */
  readonly physical?: boolean | undefined;
}

const COMPACT_CHECKS: OptionChecks<CompactOptions> = { ...CALL_CHECKS, physical: checks.flag };

export class Kv {
  readonly #wire: Wire;
  readonly #kv: CommonKv;

  constructor(wire: Wire) {
    const backend = new WireBackend(wire);
    this.#wire = wire;
    // Send transactions unchanged. A Store would add its own conditions and emulate features that etcd lacks.
    this.#kv = new CommonKv(
      backend,
      {
        run: ({ compare, success, failure }, call) =>
          backend.txn({ compare, success, failure }, call).catch((error: unknown) => {
            throw withBoundedKey(error, { success, failure });
          }),
      },
      DIALECT,
    );
  }

  async get(key: Bytes, options?: GetOptions): Promise<KeyValue | undefined> {
    return await this.#kv.get(checks.nonEmptyKey('key', key), options);
  }

  /** Reads a range of keys in one response. Reads all keys if no options are given. */
  range<Given extends Selecting<Given, RangeOptions>>(options?: Given): Promise<RangeResult> {
    return this.#kv.range(options);
  }

  /** Reads a range of any size in pages, all at one revision. Reads all keys if no options are given. */
  scan<Given extends Selecting<Given, ScanOptions>>(options?: Given): AsyncGenerator<KeyValue, void, undefined> {
    return this.#kv.scan(options);
  }

  /** Writes a value. */
  async put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const { revision, created, previous } = await this.#kv.put(key, value, options as object);
    return { revision, created, previous };
  }

  /** Writes a value only if the key does not exist. `created` reports whether the value was written. */
  async create(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    const { revision, created } = await this.#kv.create(key, value, options as object);
    return { revision, created, previous: undefined };
  }

  /**
   * Writes a value only if the key's modRevision equals `expectedModRevision`. Pass 0 to require that the key does not
   * exist.
   */
  compareAndSet(key: Bytes, expectedModRevision: number, value: Bytes, options?: PutOptions): Promise<SetResult> {
    return this.#kv.compareAndSet(key, expectedModRevision, value, options as object);
  }

  /** Deletes one key. */
  async delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResult> {
    return await this.#kv.delete(checks.nonEmptyKey('key', key), options);
  }

  /** Deletes the selected keys in one revision. `{ prefix: '' }` selects every key. */
  deleteRange<Given extends Selecting<Given, KeySelection & DeleteOptions>>(options: Given): Promise<DeleteResult> {
    return this.#kv.deleteRange(options);
  }

  /** Starts a transaction, which commit() sends. */
  txn(): Txn {
    return new Txn(this.#kv.txn());
  }

  /**
   * Deletes the history before `revision`. Unlike a store's compact(), it fails if that revision is already compacted.
   */
  async compact(revision: number, options?: CompactOptions): Promise<void> {
    const validated = optionsOf('compact', options, COMPACT_CHECKS);
    const request = { revision: checks.count('revision', revision), physical: validated.physical };
    await this.#wire.call(SERVICES['etcdserverpb.KV'].Compact, request, validated);
  }
}

/** `store.memo()`: a cache of computed values, which all processes share. */
import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import type { BasicStore } from '@quorate/store/basic-store';
import { bounded } from '@quorate/store/common/bounds';
import { isTooLarge, StoreError } from '@quorate/store/common/errors';
import type { JsonOutput } from '@quorate/store/common/json';
import { octets } from '@quorate/store/common/octets';
import { addCallerStacks } from '@quorate/store/common/stacks';
import { Period } from '@quorate/store/leases/shared-leases';
import { asJson, type Codec, SchemaCodec } from '../codecs/codecs.js';
import type { Schema } from '../codecs/schema.js';
import { standardSchema } from '../codecs/schema.js';
import { BoundedEntries, checkBytesMax, type Deletions, TOMBSTONE_MS } from './bounded-entries.js';
import { SharedLoads } from './shared-loads.js';

export interface MemoOptions {
  /** Most bytes that the entries of all processes take together. One entry may take just under half. */
  readonly bytesMax: number;
  /** Milliseconds after which an entry expires. Default: an entry stays until it is evicted or deleted. */
  readonly ttlMs?: number | undefined;
  /**
   * Milliseconds without any response of the store after which `get()` loads its value. It waits as long again for the
   * entry to be stored. Default: 400.
   */
  readonly deadlineMs?: number | undefined;
}

const DEADLINE_MS_DEFAULT = 400;
/** A longer load is not stored, because the tombstone of a deletion during it may have expired. */
const LOAD_MS_MAX = TOMBSTONE_MS / 2;
const MEMO_CHECKS: OptionChecks<MemoOptions & { readonly schema?: Schema | undefined }> = {
  bytesMax: checkBytesMax,
  ttlMs: checks.ttlMs(1),
  deadlineMs: checks.milliseconds(1),
  schema: standardSchema,
};
const checkLoad = checks.callback();

/** The running get() calls of each store. A program may call `store.memo()` for each request, and must share loads. */
const LOADS = new WeakMap<BasicStore, Map<string, SharedLoads>>();

/** A cache in the store that evicts its oldest entries. Values are stored as JSON. */
export class Memo<Input = unknown, Output = Input> {
  static {
    addCallerStacks(Memo.prototype);
  }

  readonly #store: BasicStore;
  readonly #prefix: string;
  readonly #entries: BoundedEntries;
  readonly #codec: Codec<unknown, unknown>;
  readonly #ttlMs: number | undefined;
  readonly #deadlineMs: number;
  readonly #loads: Map<string, SharedLoads>;

  /** Created by Store.memo(). */
  constructor(store: BasicStore, prefix: string, options: MemoOptions) {
    const { bytesMax, ttlMs, deadlineMs, schema } = checks.optionsOf('memo', options, MEMO_CHECKS);
    this.#store = store;
    this.#prefix = checks.name('prefix', prefix);
    this.#entries = BoundedEntries.of(store, prefix, checkBytesMax('bytesMax', bytesMax));
    this.#codec = schema === undefined ? asJson() : new SchemaCodec(schema);
    this.#ttlMs = ttlMs;
    this.#deadlineMs = deadlineMs ?? DEADLINE_MS_DEFAULT;
    this.#loads = LOADS.get(store) ?? new Map();
    LOADS.set(store, this.#loads);
  }

  /**
   * Returns the cached value, or calls `load` and caches its result. Either way, the value is read from its JSON.
   * Concurrent calls of one process share a load. A store that is down or full counts as a miss.
   */
  get<Loaded extends Input>(
    key: string,
    load: () => Loaded | PromiseLike<Loaded>,
  ): Promise<unknown extends Output ? JsonOutput<Loaded> : Output>;
  async get(key: string, load: () => unknown): Promise<unknown> {
    const id = `${this.#prefix}#memo/${checks.name('key', key)}`;
    checkLoad('load', load);

    const loads = this.#loads.get(id) ?? new SharedLoads();
    this.#loads.set(id, loads);
    const begunAt = loads.begin();
    try {
      const { hit, deletions } = await this.#lookUp(key);
      if (hit !== undefined) return hit.value;
      const json = await loads.join(begunAt, deletions, this.#store.clock, () => this.#load(key, load, deletions));
      return await this.#codec.decode(json);
    } finally {
      if (--loads.calls === 0) this.#loads.delete(id);
    }
  }

  /**
   * Deletes an entry. Once the call has resolved, no later `get()` in any process returns a value whose load began
   * before the call.
   */
  async delete(key: string, options?: CallOptions): Promise<void> {
    const call = checks.optionsOf('delete', options, CALL_OPTION_CHECKS);
    await this.#entries.invalidate(checks.name('key', key), this.#ttlMs, call);
  }

  /** Deletes all entries, with the same promise as delete(). */
  async clear(options?: CallOptions): Promise<void> {
    await this.#entries.invalidateAll(this.#ttlMs, checks.optionsOf('clear', options, CALL_OPTION_CHECKS));
  }

  /** Returns nothing if the store does not respond. */
  async #lookUp(
    key: string,
  ): Promise<{ readonly hit?: { readonly value: unknown } | undefined; readonly deletions?: Deletions }> {
    try {
      const { stored, deletions } = await this.#entries.lookUp(key, this.#deadlineMs);
      return { hit: stored && (await this.#decodeStored(stored)), deletions };
    } catch (error) {
      ignoreOutage(error);
      return {};
    }
  }

  /** Returns undefined for an entry that the schema refuses, which an earlier version of the program has stored. */
  async #decodeStored(stored: Uint8Array): Promise<{ readonly value: unknown } | undefined> {
    try {
      return { value: await this.#codec.decode(stored) };
    } catch (error) {
      if (error instanceof StoreError && error.kind === 'invalid') return undefined;
      throw error;
    }
  }

  async #load(key: string, load: () => unknown, deletions: Deletions | undefined): Promise<Uint8Array> {
    const period = new Period(this.#store.clock, LOAD_MS_MAX);
    const json = octets(await this.#codec.encode(await load()));
    if (deletions === undefined || period.isOver) return json;

    // The write goes on after the deadline, so that a slow store still gets its entries.
    const put = (): Promise<unknown> => this.#entries.putLoaded(key, json, this.#ttlMs, deletions);
    const written = bounded(this.#store.clock, { deadlineMs: this.#deadlineMs }, 'unknown', put);
    await written.catch((error: unknown) => isTooLarge(error) || ignoreOutage(error));
    return json;
  }
}

function ignoreOutage(error: unknown): void {
  const kind = error instanceof StoreError ? error.kind : undefined;
  if (kind !== 'unavailable' && kind !== 'outcome-unknown' && kind !== 'no-space') throw error;
}

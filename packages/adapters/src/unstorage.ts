/** The entry point `quorate/unstorage`. */
import type { Store, StoreError, WatchBatch } from '@quorate/api';
import { checks, type OptionChecks } from '@quorate/store/arguments';
import { ADAPTER_CHECKS, type AdapterOptions, PrefixedStore } from './prefixed-store.js';

export interface DriverOptions extends AdapterOptions {
  /** The beginning of every key. Default: `unstorage/`. */
  readonly prefix?: string | undefined;
  /** Time to live in milliseconds of items that are written without unstorage's `ttl`. Default: no limit. */
  readonly ttlMs?: number | undefined;
}

/** unstorage's options of one write. */
interface WriteOptions {
  /** Time to live in seconds. */
  readonly ttl?: number | undefined;
}

type OnChange = (event: 'update' | 'remove', key: string) => void;

/** A driver for unstorage's `createStorage()` and `mount()`. */
export interface StorageDriver {
  readonly name: string;
  readonly flags: { readonly ttl: boolean };
  hasItem(key: string): Promise<boolean>;
  getItem(key: string): Promise<string | null>;
  getItemRaw(key: string): Promise<Buffer | null>;
  setItem(key: string, value: string, options?: WriteOptions): Promise<void>;
  setItemRaw(key: string, value: string | Uint8Array | ArrayBuffer, options?: WriteOptions): Promise<void>;
  removeItem(key: string): Promise<void>;
  getKeys(base?: string): Promise<string[]>;
  clear(base?: string): Promise<void>;
  watch(onChange: OnChange): Promise<() => void>;
  /** Ends the driver's watches. The store stays open. */
  dispose(): void;
}

const OPTIONS: OptionChecks<DriverOptions> = { ...ADAPTER_CHECKS, ttlMs: checks.ttlMs(1) };

/** Keeps the items of unstorage: `createStorage({ driver: storageDriver(store) })`. */
export function storageDriver(
  store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>),
  options?: DriverOptions,
): StorageDriver {
  const { prefix = 'unstorage/', ttlMs } = checks.optionsOf('storageDriver', options, OPTIONS);
  const keys = new PrefixedStore(store, prefix);
  const watches = new Set<() => void>();
  const set: StorageDriver['setItemRaw'] = async (key, value, given) => {
    await keys.set(
      key,
      value instanceof ArrayBuffer ? new Uint8Array(value) : value,
      given?.ttl ? given.ttl * 1000 : ttlMs,
    );
  };

  return {
    name: 'quorate',
    flags: { ttl: true },
    hasItem: (key) => keys.has(key),
    getItem: async (key) => (await keys.get(key))?.toString() ?? null,
    getItemRaw: async (key) => (await keys.get(key)) ?? null,
    setItem: set,
    setItemRaw: set,
    removeItem: async (key) => void (await keys.delete(key)),
    async getKeys(base = '') {
      const found: string[] = [];
      for await (const [key] of keys.scan(base, true)) found.push(key);
      return found;
    },
    clear: (base = '') => keys.clear(base),
    async watch(onChange) {
      const ending = new AbortController();
      const end = (): void => {
        watches.delete(end);
        ending.abort();
      };
      watches.add(end);

      const opened = await keys.store;
      const batches = opened.watch({ prefix, signal: ending.signal }).batches();
      // The first batch says that the watch has begun, so every write after this call is reported.
      const { revision = 0 } = (await batches.next()).value ?? {};
      void forward({ store: opened, batches, revision }, keys, ending.signal, onChange);
      return end;
    },
    dispose() {
      for (const end of watches) end();
    },
  };
}

interface RunningWatch {
  readonly store: Store;
  readonly batches: AsyncIterable<WatchBatch>;
  /** The revision up to which all changes are reported. */
  readonly revision: number;
}

/**
 * Reports changes until the watch ends, and goes on in a store that is opened again. After a compaction or a restore it
 * opens a new watch, because unstorage has no event for a gap.
 */
async function forward(
  { store, batches, revision }: RunningWatch,
  keys: PrefixedStore,
  signal: AbortSignal,
  onChange: OnChange,
): Promise<void> {
  const { prefix } = keys;
  for (;;) {
    try {
      for await (const batch of batches) {
        for (const { type, keyValue } of batch.events) {
          const key = keyValue.key.toString().slice(prefix.length);
          // A listener runs outside this loop, so that what it throws cannot end the watch.
          queueMicrotask(() => onChange(type === 'put' ? 'update' : 'remove', key));
        }
        revision = batch.revision;
      }
      return;
    } catch (error) {
      const { code, kind, message, cause } = error as StoreError;
      if (code === 'compacted' || code === 'cluster-changed') {
        batches = store.watch({ prefix, signal }).batches();
        continue;
      }

      // Only a store that has stopped by itself gives a cause.
      if (kind === 'cancelled' || (code === 'stopped' && cause === undefined)) return;
      process.emitWarning(`the watch of ${prefix} has ended: ${message}`);
      const next = code === 'stopped' ? await keys.successorOf(store, signal) : undefined;
      if (next === undefined) return;
      [store, batches] = [next, next.watch({ prefix, signal, startRevision: revision + 1 }).batches()];
    }
  }
}

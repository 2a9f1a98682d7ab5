/** Typed values: one key whose value is bytes, text, JSON, or JSON that a schema checks. */

import {
  type Bytes,
  callback,
  key as keyOf,
  optionsOf,
  signal as signalOf,
  type Table,
  textOf,
} from '../arguments/kinds.js';
import { budget } from '../common/bounds.js';
import { pause } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { endable } from '../common/generators.js';
import { octets } from '../common/octets.js';
import type { KeyValue } from '../store/backend.js';
import type { BasicStore } from '../store/basic-store.js';
import type { DeleteOptions, DeleteResult, GetOptions, PutOptions, PutResult } from '../store/kv-options.js';
import { asBytes, asJson, asText, type Codec, checkedBy, type Schema } from './codecs.js';
import { follow } from './follow.js';
import { warn } from './retry.js';

export interface Initial<Output> {
  /** Value to use when the key does not exist. */
  readonly initial: Output;
}

export interface FollowSettings {
  /** Ends the loop when aborted. */
  readonly signal?: AbortSignal;
  /** Called for each value that fails decoding or validation; the value is skipped. Default: emits a process warning. */
  readonly onError?: (error: unknown) => void;
}

const FOLLOW: Table<FollowSettings> = { signal: signalOf, onError: callback() };
const INITIAL: Table<Initial<unknown>> = { initial: (_, value) => value };

/** Longest pause in milliseconds before update() tries again. */
const PAUSE_MS_MAX = 100;

/**
 * A key with a typed value. You write `Input` and read `Output`; the two differ if the schema transforms values or adds defaults. `Absent`
 * is get()'s result type for a missing key: `undefined`, or `never` if there is an initial value.
 */
export class Value<Input, Output = Input, Absent = undefined> {
  readonly #store: BasicStore;
  readonly #key: Uint8Array;
  readonly #codec: Codec<Input, Output>;
  readonly #initial: Initial<Output> | undefined;

  /** Created by Store.value(). */
  constructor(store: BasicStore, key: Bytes, codec: Codec<Input, Output>, initial?: Initial<Output>) {
    this.#store = store;
    this.#key = keyOf('key', key);
    this.#codec = codec;
    this.#initial = initial === undefined ? undefined : (optionsOf('value', initial, INITIAL) as Initial<Output>);
  }

  async get(options?: GetOptions): Promise<Output | Absent> {
    return (await this.#read(await this.#store.kv.get(this.#key, options))) as Output | Absent;
  }

  /** Writes the value. If there is a schema, an invalid value is rejected before anything is sent. */
  async put(value: Input, options?: PutOptions): Promise<PutResult> {
    return await this.#store.kv.put(this.#key, await this.#codec.encode(value), options);
  }

  async delete(options?: DeleteOptions): Promise<DeleteResult> {
    return await this.#store.kv.delete(this.#key, options);
  }

  /**
   * Atomically replaces the value with `change(old)`, calling `change` again after a conflicting write. Returns the written value, or the
   * key's current value if `once` is set. Rejects if the key does not exist and has no initial value.
   */
  async update(change: (old: Output) => Input | PromiseLike<Input>, options: PutOptions = {}): Promise<Output> {
    const make = callback<typeof change>()('change', change);
    const left = budget(this.#store.clock, options);
    const hasLease = ['lease', 'keepLease', 'ttlMs'].some((name) => name in options);
    for (let attempts = 1; ; attempts += 1) {
      const found = await this.#store.kv.get(this.#key, left());
      const old = await this.#read(found);
      if (old === undefined) {
        const advice = 'put a first value, or pass { initial } where you make the value';
        throw new StoreError('invalid', 'invalid', `${textOf(this.#key)} does not exist: ${advice}`);
      }
      const input = await make(old);
      const next = await this.#codec.encode(input);
      const { succeeded } = await this.#store.kv.compareAndSet(this.#key, found?.modRevision ?? 0, next, {
        ...options,
        ...left(),
        // Preserve the key's existing lease, and with it the TTL.
        ...(found !== undefined && found.lease !== 0n && !hasLease && { keepLease: true }),
      } as PutOptions);
      if (succeeded) {
        const written = await this.#codec.decode(octets(next));
        if (options.once === undefined) return written;
        // Reread the key: if this write was deduplicated by `once`, the original write may have stored a different value.
        return (await this.#read(await this.#store.kv.get(this.#key, left()))) ?? written;
      }
      await pause(this.#store.clock, this.#store.random() * Math.min(PAUSE_MS_MAX, 2 ** attempts), options.signal);
    }
  }

  /**
   * Yields the current value, then every change. A missing or deleted key yields the initial value if there is one, and is skipped
   * otherwise. Ends when the signal is aborted or the store is closed.
   */
  follow(options?: FollowSettings): AsyncGenerator<Output, void, undefined> {
    return endable((left) => this.#follow(options, left));
  }

  async *#follow(options: FollowSettings | undefined, left: AbortSignal): AsyncGenerator<Output, void, undefined> {
    const { signal, onError = (error: unknown) => warn(`following ${textOf(this.#key)}`, error) } = optionsOf(
      'follow',
      options,
      FOLLOW,
    );
    let last = -1;
    for await (const { state } of follow(this.#store, { key: this.#key }, { signal, left })) {
      const [found] = state.values();
      const revision = found?.modRevision ?? 0;
      // After a compaction the state is read again, and may be the same.
      if (revision === last) continue;
      last = revision;
      let value: Output | undefined;
      try {
        value = await this.#read(found);
      } catch (error) {
        // One bad value must not hide the good ones that follow.
        onError(error);
        continue;
      }
      if (value !== undefined) yield value;
    }
  }

  async #read(found: KeyValue | undefined): Promise<Output | undefined> {
    if (found === undefined) return this.#initial === undefined ? await this.#codec.absent?.() : this.#initial.initial;
    try {
      return await this.#codec.decode(found.value);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      const message = `${textOf(this.#key)} has a value that does not fit: ${error.message}`;
      throw new StoreError('invalid', 'invalid', message, { cause: error });
    }
  }
}

/** One key whose value is bytes. text() and json() return the same key with another type. */
export class BytesValue extends Value<Bytes, Buffer> {
  readonly #store: BasicStore;
  readonly #key: Bytes;

  /** Created by Store.value(). */
  constructor(store: BasicStore, key: Bytes) {
    super(store, key, asBytes);
    this.#store = store;
    this.#key = key;
  }

  text(): Value<string>;
  text(options: Initial<string>): Value<string, string, never>;
  text(options?: Initial<string>): Value<string, string, never> {
    return new Value(this.#store, this.#key, asText, options);
  }

  /** Treats the value as JSON. `Type` is not checked at run time; use `store.value(key, schema)` for validation. */
  json<Type = unknown>(): Value<Type>;
  json<Type = unknown>(options: Initial<Type>): Value<Type, Type, never>;
  json<Type = unknown>(options?: Initial<Type>): Value<Type, Type, never> {
    return new Value(this.#store, this.#key, asJson<Type>(), options);
  }
}

/** Implements Store.value(). */
export function valueOf<Input, Output>(
  store: BasicStore,
  key: Bytes,
  schema: Schema<Input, Output>,
  initial?: Initial<Output>,
): Value<Input, Output, never> {
  const { validate } = ((schema as Schema | null)?.['~standard'] ?? {}) as Partial<Schema['~standard']>;
  if (typeof validate !== 'function') {
    throw new StoreError('invalid', 'invalid', 'schema is not one of Standard Schema, such as z.object({ … }) of Zod');
  }
  return new Value(store, key, checkedBy(schema), initial);
}

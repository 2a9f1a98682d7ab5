/** Typed access to a single key, as bytes, text, JSON or schema-validated JSON. */

import { CALL_OPTION_CHECKS } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import { type Bytes, decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue, Operation } from '@quorate/store/backend/backend';
import { checkLifetime, hasLifetime, op, type PutSettings, putOf, when } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { type Bounds, shareDeadline } from '@quorate/store/common/bounds';
import { copyOf, isPlain } from '@quorate/store/common/copy';
import { StoreError } from '@quorate/store/common/errors';
import { abortableGenerator } from '@quorate/store/common/generators';
import type { JsonInput, JsonOutput } from '@quorate/store/common/json';
import { keyIdOf, octets } from '@quorate/store/common/octets';
import { addCallerStacks } from '@quorate/store/common/stacks';
import { CONFLICT, type OptimisticWrite } from '@quorate/store/contention/contention';
import {
  type DeleteOptions,
  type DeleteResult,
  type GetOptions,
  PUT_OPTION_CHECKS,
  type PutOptions,
  type PutResult,
} from '@quorate/store/kv/kv-options';
import type { FirstWrite } from '@quorate/store/writes/writes';
import { asBytes, asJson, asText, type Codec, SchemaCodec } from '../codecs/codecs.js';
import type { Schema } from '../codecs/schema.js';
import { follow, isSameWrite } from '../common/follow.js';
import { callHook } from '../common/retry.js';
import { warnOfInvalid } from './warnings.js';

export interface Initial<Output> {
  /**
   * Value to use when the key does not exist. Each read returns a deep copy of this value; only class instances inside
   * it are not copied.
   *
   * The value is validated if the schema supports Standard JSON Schema and has no transforms. An invalid value makes
   * the read reject.
   */
  readonly initial: Output;
}

export interface FollowSettings {
  /** Abort this signal to stop following the value's changes. */
  readonly signal?: AbortSignal | undefined;
  /** Timeout in milliseconds for reading the current value; it does not limit the wait for changes. Default: none. */
  readonly deadlineMs?: number | undefined;
  /**
   * Called for each value that fails decoding or validation; the value is skipped. Default: emits a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

const FOLLOW_CHECKS: OptionChecks<FollowSettings> = { ...CALL_OPTION_CHECKS, onError: checks.callback() };
const INITIAL_CHECKS: OptionChecks<Initial<unknown>> = { initial: (_, value) => copyOf(value) };
/** Begins the note in which a `once` marker keeps the value that an update has written. */
const NOTED = '=';
/** Most bytes of a value in a note. Markers stay for ten minutes or more, so large notes would fill the store. */
const NOTE_BYTES_MAX = 4096;

/** The function of an update. It returns the value in the form that it has got, or in the form that put() takes. */
export type UpdateFunction<Input, Output> = (old: Output) => Input | Output | PromiseLike<Input | Output>;

/** An update's new value, encoded (`next`) and as a read would decode it (`written`). */
interface Updated<Output> {
  readonly next: Bytes;
  readonly written: Output;
}

/** The parts of a typed value that a transaction needs. */
export interface ValueParts {
  readonly key: Uint8Array;
  readonly codec: Codec<unknown, unknown>;
  decode(found: KeyValue | undefined): Promise<unknown>;
  changed(found: KeyValue | undefined, change: (old: unknown) => unknown): Promise<Updated<unknown>>;
}

/**
 * A key with a typed value. `Input` is the type that you write, and `Output` is the type that you read. The two types
 * differ if the schema transforms values or adds defaults.
 *
 * `Absent` is the type that get() returns for a missing key: `undefined`, or `never` if an initial value takes the
 * missing key's place.
 */
export class Value<Input, Output = Input, Absent = undefined> {
  static {
    addCallerStacks(Value.prototype);
  }

  readonly #store: BasicStore;
  readonly #key: Uint8Array;
  readonly #codec: Codec<Input, Output>;
  readonly #initial: Initial<Output> | undefined;

  /** Created by Store.value(). */
  constructor(store: BasicStore, key: Bytes, codec: Codec<Input, Output>, initial?: Initial<Output>) {
    this.#store = store;
    this.#key = checks.key('key', key);
    this.#codec = codec;
    this.#initial =
      initial === undefined ? undefined : (checks.optionsOf('value', initial, INITIAL_CHECKS) as Initial<Output>);
  }

  /** Returns undefined for anything but a typed value. @internal */
  static partsOf(value: unknown): ValueParts | undefined {
    if (!(value instanceof Value)) return undefined;
    return {
      key: value.#key,
      codec: value.#codec,
      decode: (found) => value.#decode(found),
      changed: (found, change) => value.#applyChange(found, change),
    };
  }

  /** Reads the value. For a missing key, returns the initial value or undefined. */
  async get(options?: GetOptions): Promise<Output | Absent> {
    return (await this.#decode(await this.#store.kv.get(this.#key, options))) as Output | Absent;
  }

  /** Writes the value, or what the schema returns for it. An invalid value is rejected before anything is sent. */
  async put(value: Input, options?: PutOptions): Promise<PutResult> {
    return await this.#store.kv.put(this.#key, await this.#codec.encode(value), options);
  }

  /** Returns an operation that writes the value, for `txn()` or a job's completion: `do(await value.prepare(…))`. */
  async prepare(value: Input, options?: Omit<PutSettings, 'previous'>): Promise<Operation> {
    return op.put(this.#key, await this.#codec.encode(value), options);
  }

  /** Deletes the key. */
  async delete(options?: DeleteOptions): Promise<DeleteResult> {
    return await this.#store.kv.delete(this.#key, options);
  }

  /**
   * Atomically replaces the value with the result of `change(old)`, and returns the written value. If another client
   * writes the key in between, `change` is called again. Rejects if the key does not exist and has no initial value,
   * or if the write would round a stored number, such as a 64-bit id.
   *
   * With a schema, `change` gets the schema's output, and its result is written as by put(). A field that it leaves
   * unchanged stays as it is stored, and so does a field that the schema does not know.
   *
   * A repetition with the same `once` id does not call `change`, and returns the first result.
   */
  async update(change: UpdateFunction<Input, Output>, options?: PutOptions): Promise<Output> {
    const make = checks.callback<typeof change>()('change', change);
    const checked = checks.optionsOf('update', options, PUT_OPTION_CHECKS);
    checkLifetime(checked);
    const left = shareDeadline(this.#store.clock, checked);
    const writes = BasicStore.writesOf(this.#store);

    const attempt: OptimisticWrite<Output>['attempt'] = async (mayCommit) => {
      const found = await this.#store.kv.get(this.#key, left());
      // Check for the marker key, which exists if an update with this `once` id was already applied.
      // Read the marker after the value. Otherwise a delayed earlier attempt could commit between the two reads, and
      // the callback would be run on a value that is already updated.
      const applied = checked.once && (await writes.lookUp(checked.once, [op.put(this.#key, '')], left())).first;
      if (applied) return await this.#firstResultOf(applied, left);

      const { next, written } = await this.#applyChange(found, make);
      if (!mayCommit([keyIdOf(this.#key)])) return CONFLICT;
      const [revision, call] = [found?.modRevision ?? 0, { ...checked, ...left() }];
      // Preserve the key's existing lease, and with it the TTL.
      if (found !== undefined && found.lease !== 0n && !hasLifetime(checked)) call.keepLease = true;
      if (checked.once === undefined) {
        const { succeeded } = await this.#store.kv.compareAndSet(this.#key, revision, next, call as PutOptions);
        return succeeded ? written : CONFLICT;
      }

      const bytes = checks.bytes('value', next);
      const note = bytes.length <= NOTE_BYTES_MAX ? { text: NOTED + keyIdOf(bytes) } : undefined;
      const compare = [when.modRevision(this.#key, '=', revision)];
      const commit = await writes.run({ compare, success: [putOf(this.#key, bytes, call)], failure: [], note }, call);
      if (commit.first !== undefined) return await this.#firstResultOf(commit.first, left);
      return commit.succeeded ? written : CONFLICT;
    };

    const contentionError = (): StoreError => {
      const message = `the update cannot commit within ${checked.deadlineMs} ms, so nothing was written`;
      return new StoreError('timeout', 'rejected', `${message}: other writes keep changing ${decodeUtf8(this.#key)}`);
    };
    return await writes.contention.run({ remaining: left, attempt, contentionError });
  }

  /**
   * Yields what get() would return, now and after every change. So a missing or deleted key yields the initial value,
   * or undefined. Ends when the signal is aborted or the store is closed.
   */
  follow(options?: FollowSettings): AsyncGenerator<Output | Absent, void, undefined> {
    return abortableGenerator((left) => this.#follow(options, left));
  }

  async *#follow(
    options: FollowSettings | undefined,
    left: AbortSignal,
  ): AsyncGenerator<Output | Absent, void, undefined> {
    const {
      signal,
      deadlineMs,
      onError = (error: unknown) => warnOfInvalid(`following ${decodeUtf8(this.#key)}`, error),
    } = checks.optionsOf('follow', options, FOLLOW_CHECKS);

    let last: KeyValue | undefined;
    let isFirst = true;
    for await (const { state } of follow(this.#store, { key: this.#key }, { signal, deadlineMs, consumerDone: left })) {
      const [found] = state.values();
      // Skip a value that was already yielded. After a compaction the key is read again, even if it has not changed.
      if (!isFirst && isSameWrite(found, last)) continue;
      [last, isFirst] = [found, false];

      let value: Output | undefined;
      try {
        value = await this.#decode(found);
      } catch (error) {
        // Report the invalid value and keep watching, since later values may be valid.
        void callHook(`onError of ${decodeUtf8(this.#key)}`, () => onError(error));
        continue;
      }
      yield value as Output | Absent;
    }
  }

  /** Returns what the first update with a `once` id has written. The history has a value that its marker lacks. */
  async #firstResultOf({ note, revision }: FirstWrite, left: () => Bounds): Promise<Output> {
    if (note.startsWith(NOTED)) {
      const value = octets(Uint8Array.from(note.slice(NOTED.length), (char) => char.charCodeAt(0)));
      return (await this.#decode({ value })) as Output;
    }
    const current = await this.#store.kv.get(this.#key, left());
    if (current?.modRevision === revision) return (await this.#decode(current)) as Output;
    try {
      return (await this.get({ revision, ...left() })) as Output;
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== 'compacted') throw error;
      const message = `this update was already applied, but ${decodeUtf8(this.#key)} has since changed: do not retry the update`;
      throw new StoreError('compacted', 'invalid', message, { cause: error });
    }
  }

  async #applyChange(found: KeyValue | undefined, change: (old: Output) => unknown): Promise<Updated<Output>> {
    const old = await this.#decode(found);
    if (old === undefined) {
      const advice = 'write a value first, or pass { initial } where you define the value';
      throw new StoreError('invalid', 'invalid', `${decodeUtf8(this.#key)} does not exist: ${advice}`);
    }
    const [codec, stored] = [this.#codec, found?.value];
    // The callback may mutate its argument, and `found` shares its bytes with that argument.
    const next = await (codec.update?.(stored, old, change) ??
      codec.encode((await change(copyOf(old))) as Input, stored));
    return { next, written: await this.#codec.decode(octets(checks.textOrBytes('value', next))) };
  }

  async #decode(found: Pick<KeyValue, 'value'> | undefined): Promise<Output | undefined> {
    try {
      if (found !== undefined) return await this.#codec.decode(found.value);
      const initial = this.#initial?.initial;
      if (initial !== undefined) await this.#codec.checkOutput?.(copyOf(initial));
      return copyOf(initial);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      const what = found === undefined ? 'an initial value' : 'a value';
      const message = `${decodeUtf8(this.#key)} has ${what} that is invalid: ${error.message}`;
      throw new StoreError('invalid', 'invalid', message, { cause: error });
    }
  }
}

/** A handle for a key with a binary value. Use text() or json() to access the same key as a string or as JSON. */
export class BytesValue extends Value<Bytes, Buffer> {
  readonly #store: BasicStore;
  readonly #key: Bytes;

  /** Created by Store.value(). */
  constructor(store: BasicStore, key: Bytes) {
    super(store, key, asBytes);
    this.#store = store;
    this.#key = key;
  }

  /** Treats the value as UTF-8 text. */
  text(): Value<string>;
  text(options: Initial<string>): Value<string, string, never>;
  text(options?: Initial<string>): Value<string, string, never> {
    return new Value(this.#store, this.#key, asText, options);
  }

  /**
   * Treats the value as JSON, in which a `Date` is read as a string. `Type` is not checked at run time; use
   * `store.value(key, schema)` for validation.
   */
  json<Type = unknown>(): Value<JsonInput<Type>, JsonOutput<Type>>;
  json<Type = unknown>(options: Initial<Type>): Value<JsonInput<Type>, JsonOutput<Type>, never>;
  json<Type = unknown>(options?: Initial<Type>): Value<JsonInput<Type>, JsonOutput<Type>, never> {
    return new Value(this.#store, this.#key, asJson<Type>(), asStored(options) as Initial<JsonOutput<Type>>);
  }
}

/**
 * Turns the dates of an initial value into text, so that a missing key is read like a stored one. A round trip through
 * JSON would refuse Infinity, with which a program may begin its search for a minimum.
 */
function asStored(value: unknown): unknown {
  if (typeof (value as Partial<Date> | null | undefined)?.toJSON === 'function') return (value as Date).toJSON();
  if (Array.isArray(value)) return value.map(asStored);
  if (!isPlain(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, asStored(field)]));
}

/** Implements Store.value(). */
export function valueOf<Input, Output>(
  store: BasicStore,
  key: Bytes,
  schema: Schema<Input, Output>,
  initial?: Initial<Output>,
): Value<Input, Output, never> {
  return new Value(store, key, new SchemaCodec(schema), initial);
}

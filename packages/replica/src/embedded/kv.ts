/**
 * The `kv` API of an in-process member. A call that uses only basic options goes directly to the member, which is faster, and throws the
 * member's own errors. A call with any other option, such as `sort` or `ttlMs`, goes through the generic Kv class of @quorate/api.
 */
import {
  type Backend,
  type Bytes,
  bounded,
  type CallOptions,
  type DeleteOptions,
  type DeleteResult,
  type GetOptions,
  type KeyValue,
  Kv,
  type PutOptions,
  type PutResult,
  type RangeOptions,
  type RangeResult,
  type Selecting,
  type SetResult,
  type Writes,
} from '@quorate/api';
import type { Command, Response } from '@quorate/store';
import type {
  Limits,
  Kv as MemberKvCalls,
  Selecting as MemberSelecting,
  WriteOptions,
} from '../member/interface/api.js';

/** Options for put() on an in-process member. */
export type MemberPutOptions = PutOptions & {
  /**
   * Size and key count limits that apply to this write only. Cannot be combined with `fence`, `once`, `ttlMs`, `lease`, `keepLease` or
   * `previous`.
   */
  readonly limits?: Limits;
};

/** Options that require the generic Kv implementation. Calls without them take the fast path. */
const NEW_OPTIONS = {
  range: ['key', 'countOnly', 'sort'],
  put: ['fence', 'once', 'ttlMs', 'lease', 'keepLease', 'previous'],
  delete: ['fence', 'once', 'previous'],
} as const;

function hasAny(names: readonly string[], options: unknown): boolean {
  return typeof options === 'object' && options !== null && names.some((name) => Object.hasOwn(options, name));
}

/** The `kv` of an embedded member. It has every method of a store's `kv`, and its writes also take `limits`. */
export class MemberKv extends Kv {
  readonly #calls: MemberKvCalls;
  readonly #backend: Backend;

  constructor(calls: MemberKvCalls, backend: Backend, writes: Writes) {
    super(backend, writes);
    this.#calls = calls;
    this.#backend = backend;
  }

  override get(key: Bytes, options?: GetOptions): Promise<KeyValue | undefined> {
    return this.#within(options, 'rejected', (given) => this.#calls.get(key, given) as Promise<KeyValue | undefined>);
  }

  // The first overload repeats the signature of `Member.kv.range()`. Without that overload, TypeScript would reject a call to range() on a
  // union of this class and `Member.kv`.
  override range<Given extends MemberSelecting<Given>>(options?: Given): Promise<RangeResult>;
  override range<Given extends Selecting<Given, RangeOptions>>(options?: Given): Promise<RangeResult>;
  override range(options?: RangeOptions): Promise<RangeResult> {
    if (hasAny(NEW_OPTIONS.range, options)) return super.range(options);
    return this.#within(options, 'rejected', (given) => this.#calls.range(given as object) as Promise<RangeResult>);
  }

  override put(key: Bytes, value: Bytes, options?: MemberPutOptions): Promise<PutResult> {
    if (hasAny(NEW_OPTIONS.put, options)) return super.put(key, value, options);
    return this.#within(options, 'unknown', (given) => this.#calls.put(key, value, given as WriteOptions));
  }

  override create(key: Bytes, value: Bytes, options?: MemberPutOptions): Promise<PutResult> {
    if (hasAny(NEW_OPTIONS.put, options)) return super.create(key, value, options);
    return this.#within(options, 'unknown', (given) => this.#calls.create(key, value, given as WriteOptions));
  }

  override compareAndSet(
    key: Bytes,
    expectedModRevision: number,
    value: Bytes,
    options?: MemberPutOptions,
  ): Promise<SetResult> {
    if (hasAny(NEW_OPTIONS.put, options)) return super.compareAndSet(key, expectedModRevision, value, options);
    return this.#within(options, 'unknown', (given) =>
      this.#calls.compareAndSet(key, expectedModRevision, value, given as WriteOptions),
    );
  }

  override delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResult> {
    if (hasAny(NEW_OPTIONS.delete, options)) return super.delete(key, options);
    return this.#within(options, 'unknown', (given) => this.#calls.delete(key, given));
  }

  override compact(revision: number, options?: CallOptions): Promise<void> {
    return this.#within(options, 'unknown', (given) => this.#calls.compact(revision, given));
  }

  /** Executes a command of the store, such as a transaction or the grant of a lease. */
  execute(command: Command, options?: CallOptions): Promise<Response> {
    return this.#within(options, 'unknown', (given) => this.#calls.execute(command, given));
  }

  /** Runs `call` and enforces the `deadlineMs` option, which the member's own kv API does not support. */
  #within<Options extends CallOptions, Result>(
    options: Options | undefined,
    outcome: 'rejected' | 'unknown',
    call: (options: Options | undefined) => Promise<Result>,
  ): Promise<Result> {
    if (options?.deadlineMs === undefined) return call(options);
    const { deadlineMs, signal, ...rest } = options;
    const bounds = { deadlineMs, ...(signal === undefined ? {} : { signal }) };
    return bounded(this.#backend.clock, bounds, outcome, () => call(rest as Options));
  }
}

/**
 * The `kv` of an in-process member: the common Kv with the member's error class, the option `limits`, and execute().
 */
import {
  type Bytes,
  type CallOptions,
  type DeleteOptions,
  type DeleteResult,
  Kv,
  type PutOptions,
  type PutResult,
  type RangeOptions,
  type RangeResult,
  type Selecting,
  type SetResult,
  type TxnSender,
} from '@quorate/api';
import { CALL_OPTION_CHECKS, Dialect, isBytes, isDetached } from '@quorate/api/arguments';
import { withCallerStack } from '@quorate/api/common';
import { instrumentBackend } from '@quorate/api/internal';
import type { Command, Response } from '@quorate/store';
import { LIMITS_CHECKS } from '../member/arguments/calls.js';
import { commandOf } from '../member/arguments/commands.js';
import { copyOfResponse } from '../member/arguments/copies.js';
import { checks, invalidArgument } from '../member/arguments/kinds.js';
import {
  type ErrorCode,
  type Limits,
  type Selecting as MemberSelecting,
  QuorateError,
} from '../member/interface/api.js';
import { storeError } from '../member/key-value.js';
import type { MemberBackend } from './backend.js';

/** Options for put() on an in-process member. */
export type MemberPutOptions = PutOptions & {
  /**
   * Size and key count limits that apply to this write only. Cannot be combined with `fence`, `once`, `ttlMs`, `lease`,
   * `keepLease` or `previous`.
   */
  readonly limits?: Limits | undefined;
};

const PUT_METHODS: ReadonlySet<string> = new Set(['put', 'create', 'compareAndSet']);
const INCOMPATIBLE_WITH_WRITE_LIMITS = ['fence', 'once', 'ttlMs', 'lease', 'keepLease', 'previous'] as const;

/** A negative timeout is valid and ends in `timeout`, because callers pass what is left of their time. */
const deadlineMs = checks.kind<number>(
  'a number of milliseconds',
  (value) => typeof value === 'number' && !Number.isNaN(value),
);

const DIALECT = new Dialect(
  ({ code, outcome, message }) => new QuorateError(code as ErrorCode, outcome, message),
  (method, table) => ({
    ...table,
    deadlineMs,
    ...(PUT_METHODS.has(method) && { limits: checks.lenientRecord(LIMITS_CHECKS) }),
  }),
);

/** The `kv` of an embedded member. It has every method of a store's `kv`, and its writes also take `limits`. */
export class MemberKv extends Kv {
  readonly #backend: MemberBackend;

  constructor(backend: MemberBackend, writes: TxnSender) {
    super(instrumentBackend(backend), writes, DIALECT);
    this.#backend = backend;
  }

  /** Returns the backend of a member's `kv`, or undefined for any other object. @internal */
  static backendOf(kv: object): MemberBackend | undefined {
    return #backend in kv ? kv.#backend : undefined;
  }

  // The first overload repeats the signature of `Member.kv.range()`. Without that overload, TypeScript would reject a
  // call to range() on a union of this class and `Member.kv`.
  override range<Given extends MemberSelecting<Given>>(options?: Given): Promise<RangeResult>;
  override range<Given extends Selecting<Given, RangeOptions>>(options?: Given): Promise<RangeResult>;
  override range(options?: RangeOptions): Promise<RangeResult> {
    return super.range(options);
  }

  override put(key: Bytes, value: Bytes, options?: MemberPutOptions): Promise<PutResult> {
    return refusalOf(key, options) ?? super.put(key, value, options);
  }

  override create(key: Bytes, value: Bytes, options?: MemberPutOptions): Promise<PutResult> {
    return refusalOf(key, options) ?? super.create(key, value, options);
  }

  override compareAndSet(
    key: Bytes,
    expectedModRevision: number,
    value: Bytes,
    options?: MemberPutOptions,
  ): Promise<SetResult> {
    return refusalOf(key, options) ?? super.compareAndSet(key, expectedModRevision, value, options);
  }

  override delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResult> {
    return refusalOf(key, undefined) ?? super.delete(key, options);
  }

  /** Executes a command of the store, such as a transaction or the grant of a lease. */
  async execute(command: Command, options?: CallOptions): Promise<Response> {
    try {
      return await this.#backend.execute(
        commandOf(command),
        DIALECT.options('execute', options, CALL_OPTION_CHECKS),
        copyOfResponse,
      );
    } catch (error) {
      throw withCallerStack(error);
    }
  }
}

/** Returns a rejection if the write breaks one of the member's own rules. */
function refusalOf(key: Bytes, options: MemberPutOptions | undefined): Promise<never> | undefined {
  // The member has a code of its own for the empty key, where other stores have `invalid-argument`.
  const isEmpty = isBytes(key) && key.length === 0 && (typeof key === 'string' || !isDetached(key));
  if (isEmpty) return Promise.reject(storeError({ kind: 'error', code: 'key-empty' }));
  // These options may need further keys or requests, to which the limits would not apply.
  const other =
    options?.limits === undefined
      ? undefined
      : INCOMPATIBLE_WITH_WRITE_LIMITS.find((name) => options[name] !== undefined);
  return other === undefined
    ? undefined
    : Promise.reject(invalidArgument(`put: option "limits" cannot be combined with "${other}"`));
}

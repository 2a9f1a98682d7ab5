/** Conditions and operations of transactions. */
import type { MessageInit, PutRequest } from '@quorate/proto';
import type { OptionChecks } from '../arguments/checks.js';
import {
  type Known,
  rangeOfKeys,
  readRangeOf,
  SELECTION_CHECKS,
  type Selecting,
  type SelectingKeys,
  type SelectionOptions,
} from '../arguments/selection.js';
import { checks } from '../arguments/store-checks.js';
import { type Bytes, isUint8Array } from '../arguments/values.js';
import { isPlain } from '../common/copy.js';
import { invalid } from '../common/errors.js';
import { jsonOf } from '../common/json.js';
import type { Condition, Operation } from './backend.js';
import { amountFor, amountOf, boundsFor, boundsOfSum, withBounds } from './bounded-increments.js';

export type Comparison = '=' | '!=' | '<' | '>';

const RESULTS = { '=': 'EQUAL', '!=': 'NOT_EQUAL', '<': 'LESS', '>': 'GREATER' } as const;

const comparisonOf = checks.oneOf<Comparison>('=', '!=', '<', '>');

type Target = Pick<Condition, 'target' | 'version' | 'createRevision' | 'modRevision' | 'value' | 'lease'>;

function condition(keys: unknown, comparison: unknown, target: Target): Condition {
  const { key, rangeEnd } = rangeOfKeys('a condition', keys);
  return Object.assign({ key, rangeEnd, result: RESULTS[comparisonOf('comparison', comparison)] }, target);
}

/** Makes a condition for one key, or for each key of a selection. */
type When<Value> = <Keys extends SelectingKeys<Keys>>(keys: Keys, comparison: Comparison, value: Value) => Condition;

export interface Conditions {
  /** Compares a key's value, byte by byte: `when.value('colour', '=', 'blue')`. False for a missing key. */
  readonly value: When<Bytes>;
  /** Compares the number of writes to a key since it was created. */
  readonly version: When<number>;
  /** Compares the revision at which a key was created. */
  readonly createRevision: When<number>;
  /** Compares the revision of a key's last change: `when.modRevision('colour', '=', found.modRevision)`. */
  readonly modRevision: When<number>;
  /** Compares the ID of a key's lease. */
  readonly lease: When<bigint>;
  /** True if the key exists. */
  readonly exists: (key: Bytes) => Condition;
  /** True if the key does not exist. */
  readonly absent: (key: Bytes) => Condition;
}

/** Builds transaction conditions. For a missing key, the version, revisions and lease ID all count as 0. */
export const when: Conditions = {
  value: (keys, comparison, value) =>
    condition(keys, comparison, { target: 'VALUE', value: checks.bytes('value', value) }),
  version: (keys, comparison, version) =>
    condition(keys, comparison, { target: 'VERSION', version: checks.count('version', version) }),
  createRevision: (keys, comparison, createRevision) =>
    condition(keys, comparison, { target: 'CREATE', createRevision: checks.count('createRevision', createRevision) }),
  modRevision: (keys, comparison, modRevision) =>
    condition(keys, comparison, { target: 'MOD', modRevision: checks.count('modRevision', modRevision) }),
  lease: (keys, comparison, lease) =>
    condition(keys, comparison, { target: 'LEASE', lease: checks.leaseId('lease', lease) }),
  exists: (one) => condition(checks.nonEmptyKey('key', one), '>', { target: 'CREATE', createRevision: 0 }),
  absent: (one) => condition(checks.nonEmptyKey('key', one), '=', { target: 'CREATE', createRevision: 0 }),
};

export interface PutSettings {
  /**
   * Lease to attach the key to; the key is deleted when the lease ends. Default: none, which detaches any existing
   * lease.
   */
  readonly lease?: bigint | undefined;
  /** Whether to keep the key's current lease. The key must exist. Default: false. */
  readonly keepLease?: boolean | undefined;
  /** Whether to return the previous key-value pair. Default: false. */
  readonly previous?: boolean | undefined;
  /**
   * Time to live of the key in milliseconds. Cannot be combined with `lease` or `keepLease`. Rounded up to seconds on
   * etcd.
   */
  readonly ttlMs?: number | undefined;
}

export const PUT_CHECKS: OptionChecks<PutSettings> = {
  lease: checks.leaseId,
  keepLease: checks.flag,
  previous: checks.flag,
  ttlMs: checks.ttlMs(1),
};

/**
 * Turns unknown or conflicting put options into a compile error. A conflict between fields that the caller's type
 * declares as optional is caught only at run time.
 */
type Putting<Given> = [Given] extends [
  | { readonly lease: bigint; readonly keepLease: true }
  | ({ readonly ttlMs: number } & ({ readonly lease: bigint } | { readonly keepLease: true })),
]
  ? { readonly lease?: 0n; readonly ttlMs?: undefined }
  : { readonly [Name in Exclude<Known<Given>, keyof PutSettings>]: never };

export interface UpdateSettings {
  /**
   * Time to live in milliseconds. Applies only if this write creates the key; an existing key keeps its expiry. On
   * etcd, the time is rounded up to seconds.
   */
  readonly ttlMs?: number | undefined;
}

const UPDATE_CHECKS: OptionChecks<UpdateSettings> = { ttlMs: PUT_CHECKS.ttlMs };

/**
 * Settings of an increment. One that would pass a bound fails with the code `out-of-bounds`, and its transaction writes
 * nothing.
 */
export interface IncrementSettings extends UpdateSettings {
  /** Lowest value at which a decrement may end. Default: none. */
  readonly min?: number | undefined;
  /** Highest value at which an increase may end. Default: none. */
  readonly max?: number | undefined;
}

const anyNumber = checks.integer(Number.MIN_SAFE_INTEGER);
export const INCREMENT_SETTINGS: OptionChecks<IncrementSettings> = { ...UPDATE_CHECKS, min: anyNumber, max: anyNumber };
const INCREMENT_BY_CHECKS: OptionChecks<IncrementSettings & { readonly by?: number }> = {
  ...INCREMENT_SETTINGS,
  by: anyNumber,
};

/** A JSON Merge Patch, as an object or as JSON text. Properties set to null are removed. */
export type JsonPatch = object | string;

export interface RangeSettings extends SelectionOptions {
  readonly limit?: number | undefined;
  readonly revision?: number | undefined;
  readonly keysOnly?: boolean | undefined;
  readonly countOnly?: boolean | undefined;
}

const RANGE_CHECKS: OptionChecks<RangeSettings> = {
  ...SELECTION_CHECKS,
  limit: checks.count,
  revision: checks.count,
  keysOnly: checks.flag,
  countOnly: checks.flag,
};

export interface DeleteSettings {
  /** Whether to return the deleted pairs. Default: false. */
  readonly previous?: boolean | undefined;
}

const DELETE_CHECKS: OptionChecks<DeleteSettings> = { previous: checks.flag };

export interface Operations {
  /** Reads one key. */
  readonly get: (key: Bytes) => Operation;
  /** Reads a range. If none of `key`, `prefix`, `from` and `to` is set, reads every key. */
  readonly range: <Given extends Selecting<Given, RangeSettings>>(settings?: Given) => Operation;
  /** Writes a value. */
  readonly put: <Given extends PutSettings>(key: Bytes, value: Bytes, settings?: Given & Putting<Given>) => Operation;
  /**
   * Adds `by`, default 1, to a number that is stored as text. A missing key counts as 0. `by` may be one of the
   * settings, as in `kv.increment()`.
   */
  readonly increment: {
    (key: Bytes, settings: IncrementSettings & { readonly by?: number | undefined }): Operation;
    (key: Bytes, by?: number, settings?: IncrementSettings): Operation;
  };
  /** Adds bytes at the end of the value. A missing key counts as empty. */
  readonly append: (key: Bytes, value: Bytes, settings?: UpdateSettings) => Operation;
  /** Applies a JSON Merge Patch (RFC 7396) to the value. A missing key counts as {}. */
  readonly merge: (key: Bytes, patch: JsonPatch, settings?: UpdateSettings) => Operation;
  /** Deletes one key, or a selection such as `{ prefix: 'jobs/' }`. */
  readonly delete: <Keys extends SelectingKeys<Keys>>(keys: Keys, settings?: DeleteSettings) => Operation;
  /** Nests a transaction: runs `success` if every condition is true, else `failure`. */
  readonly txn: (
    conditions: readonly Condition[],
    success: readonly Operation[],
    failure?: readonly Operation[],
  ) => Operation;
}

const OPERATIONS = ['requestPut', 'requestRange', 'requestDeleteRange', 'requestTxn'] as const;

export function checkedCondition(condition: Condition): Condition {
  if (!isUint8Array(condition?.key)) {
    throw checks.invalidValue('a condition', condition, 'a condition created with `when`');
  }
  return condition;
}

export function checkedOperation(operation: Operation): Operation {
  if (!OPERATIONS.some((name) => operation?.[name] !== undefined)) {
    throw checks.invalidValue(
      'an operation',
      operation,
      operation instanceof Promise
        ? 'an operation, not a promise (did you forget to await it?)'
        : 'an operation created with `op`',
    );
  }
  return operation;
}

const conditionsOf = checks.listOf((_, one) => checkedCondition(one as Condition), 'a list of conditions');
const operationsOf = checks.listOf((_, one) => checkedOperation(one as Operation), 'a list of operations');

/** Makes operations for transactions. Each list of operations may put a key only once. */
export const op: Operations = {
  get: (one) => ({ requestRange: { key: checks.key('key', one) } }),
  range: (given) => {
    const checked = checks.optionsOf('range', given, RANGE_CHECKS);
    const { key, rangeEnd } = readRangeOf('range', checked);
    const { limit, revision, keysOnly, countOnly } = checked;
    return { requestRange: { key, rangeEnd, limit, revision, keysOnly, countOnly } };
  },
  put: (one, value, given) =>
    putOf(checks.key('key', one), checks.bytes('value', value), checks.optionsOf('put', given, PUT_CHECKS)),
  increment: (one: Bytes, second?: number | IncrementSettings, third?: IncrementSettings) => {
    // A promise that was not awaited, or an instance of a class for money, must fail as an amount, and not pass as
    // empty settings.
    const { by: amount, ...settings } =
      isPlain(second) && third === undefined
        ? checks.optionsOf('increment', second, INCREMENT_BY_CHECKS)
        : { ...checks.optionsOf('increment', third, INCREMENT_SETTINGS), by: second };
    const by = amountFor(checks.optional(anyNumber)('by', amount), settings);
    return withBounds(boundsFor(by, settings), updateOf('INCREMENT', one, String(by), settings));
  },
  append: (one, value, given) =>
    updateOf('APPEND', one, checks.bytes('value', value), checks.optionsOf('append', given, UPDATE_CHECKS)),
  merge: (one, patch, given) => updateOf('MERGE', one, patchOf(patch), checks.optionsOf('merge', given, UPDATE_CHECKS)),
  delete: (keys, given) => {
    const { previous } = checks.optionsOf('delete', given, DELETE_CHECKS);
    const { key, rangeEnd } = rangeOfKeys('delete', keys);
    return { requestDeleteRange: { key, rangeEnd, prevKv: previous } };
  },
  txn: (compare, success, failure = []) => ({
    requestTxn: {
      compare: conditionsOf('conditions', compare),
      success: operationsOf('success', success),
      failure: operationsOf('failure', failure),
    },
  }),
};

/** Builds a put operation from already validated arguments. */
export function putOf(
  name: Uint8Array,
  value: Uint8Array,
  settings: PutSettings,
): { readonly requestPut: MessageInit<PutRequest> } {
  const { lease, keepLease, previous, ttlMs } = settings;
  checkLifetime(settings);
  if (ttlMs === undefined) return { requestPut: { key: name, value, lease, ignoreLease: keepLease, prevKv: previous } };
  return { requestPut: { key: name, value, prevKv: previous, ttlMs: Math.ceil(ttlMs), ...REJECTED_BY_ETCD } };
}

/**
 * Returns one increment that does what two of the same key would do in sequence. Only the first can create the key, so
 * its `ttlMs` counts.
 */
export function mergeIncrements(
  { requestPut: first = {} }: Operation,
  { requestPut: second = {} }: Operation,
): Operation {
  const sum = op.increment(first.key ?? '', amountOf(first) + amountOf(second), { ttlMs: first.ttlMs });
  return withBounds(boundsOfSum(first, second), sum);
}

/** Whether the caller has set `lease`, `keepLease` or `ttlMs`. */
export function hasLifetime({ lease, keepLease, ttlMs }: PutSettings): boolean {
  return (lease ?? keepLease ?? ttlMs) !== undefined;
}

export function checkLifetime({ lease, keepLease, ttlMs }: PutSettings): void {
  if (ttlMs !== undefined && (lease !== undefined || keepLease === true)) {
    throw invalid('a put accepts ttlMs or a lease, not both');
  }
  if (keepLease === true && (lease ?? 0n) !== 0n) throw invalid('a put accepts lease or keepLease, not both');
}

/**
 * Put fields that make etcd reject a put: etcd forbids `lease` together with `ignoreLease`, while Quorate accepts the
 * pair here.
 *
 * The client adds the pair to every put that uses Quorate's `ttlMs` or `change` extension. Otherwise, a server without
 * these extensions would accept the put and silently ignore the extension.
 */
const REJECTED_BY_ETCD = { lease: 1n, ignoreLease: true } as const;

function updateOf(
  change: 'INCREMENT' | 'APPEND' | 'MERGE',
  one: Bytes,
  operand: Bytes,
  { ttlMs }: UpdateSettings,
): Operation {
  const expiry = ttlMs === undefined ? {} : { ttlMs: Math.ceil(ttlMs) };
  const value = checks.bytes('value', operand);
  return { requestPut: { key: checks.key('key', one), value, change, ...expiry, ...REJECTED_BY_ETCD } };
}

function patchOf(patch: unknown): string {
  const isObject = typeof patch === 'object' && !ArrayBuffer.isView(patch);
  const json = isObject ? jsonOf('the patch', patch) : patch;
  if (typeof json === 'string' && json.trimStart().startsWith('{')) return json;
  throw checks.invalidValue(
    'the patch',
    patch,
    'an object with the properties to change, or the same object as a JSON string',
  );
}

/** Option types, result types and option validators for `store.kv`. */
import { CALL_OPTION_CHECKS, type CallOptions } from '../arguments/call-options.js';
import type { Check, OptionChecks } from '../arguments/checks.js';
import { SELECTION_CHECKS, type SelectionOptions } from '../arguments/selection.js';
import { checks } from '../arguments/store-checks.js';
import type { Bytes } from '../arguments/values.js';
import {
  INCREMENT_SETTINGS,
  type IncrementSettings,
  PUT_CHECKS,
  type PutSettings,
  type UpdateSettings,
} from '../backend/operations.js';
import { GUARD_CHECKS, type Guards } from '../writes/writes.js';

export type { DeleteResult, PutResult } from '../backend/backend.js';

export interface ReadOptions extends CallOptions {
  /**
   * A `linearizable` read (the default) sees every write acknowledged before it began. A `serializable` read sees one
   * member's possibly stale state.
   */
  readonly consistency?: 'linearizable' | 'serializable' | undefined;
}

export interface GetOptions extends ReadOptions {
  /** Revision to read at. Default: the newest. */
  readonly revision?: number | undefined;
}

export interface Sort {
  readonly by: 'key' | 'version' | 'create' | 'mod' | 'value';
  readonly descending?: boolean | undefined;
}

/** A read returns every key unless you set `key`, `prefix`, `from` or `to`. */
export interface RangeOptions extends GetOptions, SelectionOptions {
  /** Maximum number of keys in the result. Default: no limit. */
  readonly limit?: number | undefined;
  /** Whether to leave out the values. Default: false. */
  readonly keysOnly?: boolean | undefined;
  /** Whether to return only `count` and `revision`. Default: false. */
  readonly countOnly?: boolean | undefined;
  /** Whether to begin with the last key. Default: false. */
  readonly descending?: boolean | undefined;
  /** The last key of the previous page. The read continues after it, in its direction. Default: the first page. */
  readonly after?: Bytes | undefined;
  /** A sort order other than by key. The store then visits the whole range, whatever the limit. */
  readonly sort?: Sort | undefined;
}

export interface ScanOptions extends Omit<RangeOptions, 'limit' | 'countOnly' | 'sort'> {
  /** Maximum number of keys in a request. Default: 1,000. */
  readonly pageKeys?: number | undefined;
}

export interface AllPutOptions extends CallOptions, PutSettings, Guards {}

/** Options of a put. `ttlMs`, `lease` and `keepLease` are mutually exclusive. */
export type PutOptions = Omit<AllPutOptions, 'ttlMs' | 'lease' | 'keepLease'> &
  (
    | (Pick<AllPutOptions, 'ttlMs'> & { readonly lease?: undefined; readonly keepLease?: false | undefined })
    | (Pick<AllPutOptions, 'lease'> & { readonly ttlMs?: undefined; readonly keepLease?: false | undefined })
    | (Pick<AllPutOptions, 'keepLease'> & { readonly ttlMs?: undefined; readonly lease?: 0n | undefined })
  );

export interface SetResult {
  /** Whether the value was written. */
  readonly succeeded: boolean;
  readonly revision: number;
}

export interface DeleteOptions extends CallOptions, Guards {
  /** Whether to return the deleted pairs. Default: false. */
  readonly previous?: boolean | undefined;
}

/** Options of `append` and `merge`. */
export interface UpdateOptions extends CallOptions, Guards, UpdateSettings {}

export interface IncrementOptions extends UpdateOptions, IncrementSettings {
  /** Number to add, which may be negative. Default: 1. */
  readonly by?: number | undefined;
}

export const SORT_TARGETS = { key: 'KEY', version: 'VERSION', create: 'CREATE', mod: 'MOD', value: 'VALUE' } as const;
const SORT_CHECKS: OptionChecks<Sort> = {
  by: checks.oneOf('key', 'version', 'create', 'mod', 'value'),
  descending: checks.flag,
};
const sort: Check<Sort> = (name, value) => {
  const given = checks.optionsOf(name, value, SORT_CHECKS);
  return { ...given, by: SORT_CHECKS.by(`${name}.by`, given.by) };
};

export const GET_CHECKS: OptionChecks<GetOptions> = {
  ...CALL_OPTION_CHECKS,
  consistency: checks.oneOf('linearizable', 'serializable'),
  revision: checks.count,
};
export const RANGE_CHECKS: OptionChecks<RangeOptions> = {
  ...GET_CHECKS,
  ...SELECTION_CHECKS,
  limit: checks.count,
  keysOnly: checks.flag,
  countOnly: checks.flag,
  descending: checks.flag,
  after: checks.bytes,
  sort,
};
export const SCAN_CHECKS: OptionChecks<ScanOptions> = {
  ...GET_CHECKS,
  ...SELECTION_CHECKS,
  keysOnly: checks.flag,
  descending: checks.flag,
  after: checks.bytes,
  pageKeys: checks.integer(1),
};
export const PUT_OPTION_CHECKS: OptionChecks<AllPutOptions> = { ...CALL_OPTION_CHECKS, ...PUT_CHECKS, ...GUARD_CHECKS };
export const DELETE_CHECKS: OptionChecks<DeleteOptions> = {
  ...CALL_OPTION_CHECKS,
  ...GUARD_CHECKS,
  previous: checks.flag,
};
export const DELETE_RANGE_CHECKS: OptionChecks<SelectionOptions & DeleteOptions> = {
  ...DELETE_CHECKS,
  ...SELECTION_CHECKS,
};
export const UPDATE_CHECKS: OptionChecks<UpdateOptions> = {
  ...CALL_OPTION_CHECKS,
  ...GUARD_CHECKS,
  ttlMs: PUT_CHECKS.ttlMs,
};
export const INCREMENT_CHECKS: OptionChecks<IncrementOptions> = {
  ...UPDATE_CHECKS,
  ...INCREMENT_SETTINGS,
  by: checks.integer(Number.MIN_SAFE_INTEGER),
};

/** Reads ranges of keys, in one response or in pages. */

import type * as Store from '@quorate/api';
import { GET_OPTIONS, type KeyValue, RANGE_OPTIONS, type RangeResult, SCAN_OPTIONS, SORT_TARGETS } from '@quorate/api';
import type { Table } from '@quorate/api/arguments/index';
import { SERVICES } from '@quorate/proto';
import { CALL, type CallOptions } from './arguments/options.js';
import type { WireRange } from './arguments/selection.js';
import type { Calls } from './calls/calls.js';
import { ClientError } from './common/errors.js';
import { keyValueOf } from './key-value.js';

/** A `linearizable` read sees every write acknowledged before it began. A `serializable` read sees one member's possibly stale state. */
export type Consistency = 'linearizable' | 'serializable';

export interface ReadOptions extends CallOptions, Store.ReadOptions {}

export interface GetOptions extends CallOptions, Store.GetOptions {}

/** A read returns every key unless you set `key`, `prefix`, `from` or `to`. */
export interface RangeOptions extends CallOptions, Store.RangeOptions {}

export interface ScanOptions extends CallOptions, Store.ScanOptions {}

export const GET: Table<GetOptions> = { ...GET_OPTIONS, ...CALL };
export const RANGE: Table<RangeOptions> = { ...RANGE_OPTIONS, ...CALL };
export const SCAN: Table<ScanOptions> = { ...SCAN_OPTIONS, ...CALL };

/** Reads a range. The caller must have validated `options`. */
export async function readRange(calls: Calls, range: WireRange, options: RangeOptions): Promise<RangeResult> {
  const { consistency, revision, limit, keysOnly, countOnly, sort: order } = options;
  const request = {
    ...range,
    revision,
    limit,
    keysOnly,
    countOnly,
    serializable: consistency === 'serializable',
    ...(order === undefined
      ? {}
      : ({ sortTarget: SORT_TARGETS[order.by], sortOrder: order.descending === true ? 'DESCEND' : 'ASCEND' } as const)),
  };
  const { header, kvs, more, count: all } = await calls.call(SERVICES['etcdserverpb.KV'].Range, request, options);
  return { revision: header?.revision ?? 0, keyValues: kvs.map(keyValueOf), more, count: all };
}

const PAGE_KEYS_DEFAULT = 1_000;
/** Number of keys to request for the first page, before the size of the values is known. */
const FIRST_PAGE_KEYS = 32;
/** Intended size of a page in bytes. */
const PAGE_BYTES = 1024 * 1024;

/** Reads every key of the range in pages, all at one revision. */
export async function* readPages(
  calls: Calls,
  { key, rangeEnd }: WireRange,
  options: ScanOptions,
): AsyncGenerator<KeyValue, void, undefined> {
  const { pageKeys = PAGE_KEYS_DEFAULT, keysOnly } = options;
  let first = key;
  let { revision } = options;
  let limit = keysOnly === true ? pageKeys : Math.min(pageKeys, FIRST_PAGE_KEYS);
  for (;;) {
    let page: RangeResult;
    try {
      const latest = revision === undefined ? {} : { revision };
      page = await readRange(calls, { key: first, rangeEnd }, { ...options, ...latest, limit });
    } catch (error) {
      // The page was too large, because its values are bigger than estimated. Retry with fewer keys.
      if (limit === 1 || !(error instanceof ClientError) || error.grpcName !== 'RESOURCE_EXHAUSTED') throw error;
      limit = Math.ceil(limit / 8);
      continue;
    }
    // Read all later pages at the first page's revision. Revision 0 would mean "latest", which could change between pages.
    revision = revision === undefined || revision === 0 ? page.revision : revision;
    yield* page.keyValues;
    const last = page.keyValues.at(-1);
    if (!page.more || last === undefined) return;
    limit = Math.max(1, Math.min(pageKeys, keysWithin(PAGE_BYTES, page.keyValues)));
    first = new Uint8Array(last.key.length + 1);
    first.set(last.key);
  }
}

/** Estimates how many key-value pairs fit in `bytes`, based on the average size of the sample pairs in `like`. */
function keysWithin(bytes: number, like: readonly KeyValue[]): number {
  const seen = like.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  return Math.floor((bytes * like.length) / Math.max(1, seen));
}

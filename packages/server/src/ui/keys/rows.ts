/** Turns the store's keys into rows of a response. A row has only the start of a value. */
import { type Key, type KeyValue, NO_LEASE } from '@quorate/state-machine';
import type { Difference as StoreDifference } from '@quorate/state-machine/browse/changes';
import type { Hit as StoreHit } from '@quorate/state-machine/browse/search';
import type { BrowseView, IncrementalTask } from '@quorate/state-machine/browse/view';
import type { JsonBytes } from '@quorate/ui/protocol/common';
import type { Difference, KeyRow, SearchHit, ValueSummary } from '@quorate/ui/protocol/keys';
import { jsonBytes, jsonKey } from '../common/bytes.js';

const PREVIEW_BYTES = 120;
/** Bytes of context shown before a search match. */
const MATCH_CONTEXT_BYTES = 24;
/** Work of making one row, in the units of BrowseView. */
const ROW_WORK = 16;

export function optionalKey(key: Key | undefined): JsonBytes | undefined {
  return key === undefined ? undefined : jsonKey(key);
}

export function* rowsOf<Item, Row>(
  view: BrowseView,
  items: readonly Item[],
  rowOf: (view: BrowseView, item: Item) => Row,
): IncrementalTask<Row[]> {
  const rows: Row[] = [];
  for (const item of items) {
    if (view.spend(ROW_WORK)) yield;
    rows.push(rowOf(view, item));
  }
  return rows;
}

/** Moves an offset back to the start of a UTF-8 character, so that a part of a text is still text. */
function utf8Boundary(value: Uint8Array, offset: number): number {
  let at = Math.max(0, offset);
  while (at > Math.max(0, offset - 3) && ((value[at] ?? 0) & 0xc0) === 0x80) at--;
  return at;
}

function summaryOf(view: BrowseView, { value, modRevision, lease }: KeyValue): ValueSummary {
  const preview = jsonBytes(value.subarray(0, utf8Boundary(value, PREVIEW_BYTES)));
  const summary = { bytes: value.length, modRevision, preview };
  return lease === NO_LEASE ? summary : { ...summary, lease: view.keyspace.leases.has(lease) ? 'alive' : 'gone' };
}

export function keyRow(view: BrowseView, keyValue: KeyValue): KeyRow {
  return { key: jsonKey(keyValue.key), ...summaryOf(view, keyValue), dateMs: view.dates.dateOf(keyValue.modRevision) };
}

export function hitRow(view: BrowseView, { keyValue, inKey, inValue }: StoreHit): SearchHit {
  const row = { ...keyRow(view, keyValue), inKey };
  if (inValue === undefined) return row;
  const { value } = keyValue;
  const { start, end } = inValue;
  const part = (first: number, after: number): JsonBytes => jsonBytes(value.subarray(first, after));
  return {
    ...row,
    isEndCut: end + PREVIEW_BYTES < value.length || undefined,
    inValue: [
      part(utf8Boundary(value, start - MATCH_CONTEXT_BYTES), start),
      part(start, end),
      part(end, utf8Boundary(value, end + PREVIEW_BYTES)),
    ],
  };
}

export function differenceRow(view: BrowseView, { key, left, right }: StoreDifference): Difference {
  return { key: jsonKey(key), before: left && summaryOf(view, left), after: right && summaryOf(view, right) };
}

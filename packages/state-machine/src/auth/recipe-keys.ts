/**
 * Some recipes (rate limits, queues and the like) keep their records below `quorate/`, where the lists and watches of
 * an application's own keys do not see them. A record belongs to the keys that its name contains, and a user who has a
 * permission on those keys has the same permission on the record.
 *
 *     quorate/limits/KEY          belongs to KEY
 *     quorate/schedules/KEY       belongs to KEY
 *     quorate/queues/KEY          belongs to KEY, from cluster version 5 on
 *     quorate/once/RANGES#ID      belongs to all RANGES together; once-markers.ts in @quorate/store describes the name
 */
import { ONCE_MARKER_PREFIX } from '../keyspace/marker-usage.js';
import { LIMITS_PREFIX } from '../keyspace/rate-limit-slots.js';
import { SINCE } from '../model/features.js';
import type { Key, KeyRange } from '../model/types.js';

const V4_INHERITING_PREFIXES = [LIMITS_PREFIX, 'quorate/schedules/'];
export const INHERITING_PREFIXES: readonly Key[] = [...V4_INHERITING_PREFIXES, 'quorate/queues/'];

/** Returns the prefixes for which the record PREFIX + KEY inherits the permissions of KEY. */
export function inheritingPrefixesAt(clusterVersion: number): readonly Key[] {
  return clusterVersion < SINCE.queuePermissions ? V4_INHERITING_PREFIXES : INHERITING_PREFIXES;
}

/**
 * Whether `range` has only one recipe's internal keys, and `predicate` accepts every range whose permissions they
 * inherit.
 */
export function everyOwningRange(
  range: KeyRange,
  clusterVersion: number,
  predicate: (owner: KeyRange) => boolean,
): boolean {
  const { key, rangeEnd } = range;
  if (key.startsWith(ONCE_MARKER_PREFIX)) return rangeEnd === undefined && everyRangeInMarker(key, predicate);
  const recordPrefix = inheritingPrefixesAt(clusterVersion).find((prefix) => isUnderPrefix(prefix, range));
  return (
    recordPrefix !== undefined &&
    predicate({ key: key.slice(recordPrefix.length), rangeEnd: rangeEnd?.slice(recordPrefix.length) })
  );
}

/** Whether all keys in the range are idempotency markers (`once`). */
export function hasOnlyMarkers(range: KeyRange): boolean {
  return isUnderPrefix(ONCE_MARKER_PREFIX, range);
}

/** Whether a bounded range could contain an idempotency marker (`once`). */
export function mayHaveMarkers({ key, rangeEnd = key }: KeyRange): boolean {
  return key.startsWith(ONCE_MARKER_PREFIX) || (key < ONCE_MARKER_PREFIX && rangeEnd > ONCE_MARKER_PREFIX);
}

function isUnderPrefix(prefix: string, { key, rangeEnd }: KeyRange): boolean {
  return key.startsWith(prefix) && (rangeEnd === undefined || rangeEnd.startsWith(prefix));
}

/**
 * Whether `predicate` is true for each key range in an idempotency marker's name. Parses one range at a time, because a
 * caller without any permission may send a name with a million ranges.
 */
function everyRangeInMarker(marker: Key, predicate: (owner: KeyRange) => boolean): boolean {
  const idAt = marker.lastIndexOf('#');
  // A marker that is named after its id ends with a slash and a digest. Such a name has no key ranges to inherit
  // permissions from.
  if (idAt <= ONCE_MARKER_PREFIX.length || marker.includes('/', idAt)) return false;

  for (let from = ONCE_MARKER_PREFIX.length; from <= idAt; ) {
    const comma = marker.indexOf(',', from);
    const end = comma < 0 || comma > idAt ? idAt : comma;
    const text = marker.slice(from, end);
    const [key = '', rangeEnd] = text.includes('|') ? text.split('|', 2) : [text];
    if (
      !predicate({ key: percentDecode(key), rangeEnd: rangeEnd === undefined ? undefined : percentDecode(rangeEnd) })
    ) {
      return false;
    }
    from = end + 1;
  }
  return true;
}

const HEX_DIGITS = '0123456789abcdef';
const CHUNK_CHARS = 4096;

/**
 * Decodes %xx escapes. A global replace() would collect all matches first, which takes a hundred times the memory of
 * the text.
 */
function percentDecode(text: string): Key {
  if (!text.includes('%')) return text;
  let key = '';
  for (let at = 0; at < text.length; ) {
    const codes: number[] = [];
    while (at < text.length && codes.length < CHUNK_CHARS) {
      const high = text[at] === '%' ? HEX_DIGITS.indexOf(text[at + 1] ?? '%') : -1;
      const low = high < 0 ? -1 : HEX_DIGITS.indexOf(text[at + 2] ?? '%');
      codes.push(low < 0 ? text.charCodeAt(at) : 16 * high + low);
      at += low < 0 ? 1 : 3;
    }
    key += String.fromCharCode(...codes);
  }
  return key;
}

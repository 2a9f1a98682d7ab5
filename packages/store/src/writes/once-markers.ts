/**
 * Markers: the keys that record that a write with a `once` id was applied. A marker has one of two names.
 *
 *     quorate/once/RANGES#ID     the scoped marker, open to every user who has the same permission on all RANGES.
 *     quorate/once/ID/DIGEST     the shared marker, which needs a permission on `quorate/once/`.
 *
 * RANGES lists the keys that the write changes, as `KEY` or `FROM|TO`, with commas between them. A `%` and two
 * hexadecimal digits replace each separator inside a key or the id.
 *
 * A write looks for both names, and puts the scoped marker. It uses only one name if the caller may not use the other,
 * and only the shared name if the request is too large with both.
 *
 * A marker lasts ten minutes. A write with `keepMs` or `input` also puts a *record*, which lasts for `keepMs`:
 *
 *     quorate/once/ID#           the digests of the write's keys and of its input, and then the marker's value.
 *
 * A stored marker may have the digest of its input in a key of its own, MARKER%input.
 */
import { type KeySpan, spanOf } from '../arguments/key-order.js';
import type { Operation } from '../backend/backend.js';
import { isTooLarge, StoreError } from '../common/errors.js';
import { keyIdOf, octets } from '../common/octets.js';

const PREFIX = 'quorate/once/';

/** A key, or the start and the end of a range. */
type ChangedRange = readonly Uint8Array[];

const substituteKeys = new WeakMap<Operation, readonly ChangedRange[]>();

/**
 * Uses `key` instead of the operation's keys in the name of its `once` marker. A retry would not find a marker named
 * after random keys.
 */
export function withMarkerKey(key: string, operation: Operation): Operation {
  substituteKeys.set(operation, [[octets(key)]]);
  return operation;
}

/** Leaves an operation that a retry may lack out of the name of its write's `once` marker. */
export function withoutMarkerKey(operation: Operation): Operation {
  substituteKeys.set(operation, []);
  return operation;
}

export function inputKeyOf(marker: Uint8Array): Uint8Array {
  return Uint8Array.from([...marker, ...octets('%input')]);
}

/** Returns the name of an id's record, which has the permissions of the id as a key, and the digest of the keys. */
export function recordOf(id: string, operations: readonly Operation[]): { key: Uint8Array; keysDigest: string } {
  const keysDigest = digestOf(changedBy(operations, substituteKeys).flat());
  return { key: scopedMarkerOf('', [[octets(id)]]), keysDigest };
}

export class OnceMarkers {
  /**
   * False once the store has denied a request only because of the shared marker. Every further denial would add a line
   * to the audit log.
   */
  #mayUseSharedMarker = true;

  /**
   * Calls `request` with the markers of a write, and again with a single marker if the store refuses them. The first
   * marker is the one to put.
   */
  async use<Result>(
    once: string,
    operations: readonly Operation[],
    request: (markers: readonly Uint8Array[]) => Promise<Result>,
  ): Promise<Result> {
    const changed = changedBy(operations, substituteKeys);
    // A transaction that changes no key has no scoped marker, and repeating it does no harm.
    const own = changed.length === 0 ? [] : [scopedMarkerOf(once, changed)];
    const shared = [octets(`${PREFIX}${once}/${digestOf(changed.flat())}`)];
    const first = this.#mayUseSharedMarker ? [...own, ...shared] : own;

    try {
      return await request(first);
    } catch (error) {
      if (!mayBeCausedByMarker(error)) throw error;

      const isDenied = error.code === 'permission-denied';
      for (const markers of isDenied ? [own, shared] : [shared, own]) {
        if (markers === first) continue;
        try {
          const result = await request(markers);
          if (isDenied) this.#mayUseSharedMarker = markers === shared;
          return result;
        } catch (next) {
          if (!mayBeCausedByMarker(next)) throw next;
        }
      }
      throw error;
    }
  }
}

/** Whether a request was not applied for a reason that one of its markers may have caused. */
function mayBeCausedByMarker(error: unknown): error is StoreError {
  if (!(error instanceof StoreError) || error.outcome === 'unknown') return false;
  return error.code === 'permission-denied' || isTooLarge(error);
}

function scopedMarkerOf(once: string, changed: readonly ChangedRange[]): Uint8Array {
  const ranges = changed.map(([key, rangeEnd]) =>
    [key, rangeEnd].flatMap((bound) => (bound?.length ? [escaped(bound, /[%,|#]/g)] : [])).join('|'),
  );
  const name = `${PREFIX}${ranges.join(',')}#${escaped(octets(once), /[%/#]/g)}`;
  return Uint8Array.from(name, (char) => char.charCodeAt(0));
}

function escaped(bytes: Uint8Array, separators: RegExp): string {
  return keyIdOf(bytes).replace(separators, (char) => `%${char.charCodeAt(0).toString(16)}`);
}

/** Hashes keys. The result is the concatenation of two FNV-1a hashes with different seeds. */
function digestOf(keys: readonly Uint8Array[]): string {
  let [one, other] = [0x811c9dc5, 0x2f0b4c47];
  for (const key of keys) {
    // Hash the length too, so that key boundaries are unambiguous.
    for (const number of [key.length, ...key]) {
      one = Math.imul(one ^ number, 0x01000193);
      other = Math.imul(other ^ number, 0x01000193);
    }
  }
  return [one, other].map((hash) => (hash >>> 0).toString(16).padStart(8, '0')).join('');
}

/** Like changedBy(), but returns spans, which can be compared with keys. */
export function spansChangedBy(operations: readonly Operation[]): readonly KeySpan[] {
  return changedBy(operations).map(([key, rangeEnd]) => spanOf({ key, rangeEnd }));
}

/** Returns the keys and ranges that the operations may change, in any branch. */
export function changedBy(
  operations: readonly Operation[],
  replaced?: WeakMap<Operation, readonly ChangedRange[]>,
): readonly ChangedRange[] {
  return operations.flatMap((operation) => {
    const standIn = replaced?.get(operation);
    if (standIn !== undefined) return standIn;
    const { requestPut, requestDeleteRange, requestTxn } = operation;
    const { success = [], failure = [] } = requestTxn ?? {};
    const own = [requestPut?.key, requestDeleteRange?.key, requestDeleteRange?.rangeEnd].filter(
      (key) => key !== undefined,
    );
    return [...(own.length === 0 ? [] : [own]), ...changedBy([...success, ...failure], replaced)];
  });
}

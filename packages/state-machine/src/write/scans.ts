/**
 * Bounds the keys that one transaction compares or scans for rate limit slots. Every member visits them without
 * yielding, and a request of a few kilobytes may name the same keys thousands of times.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import { mayCacheIndex, slotRange } from '../keyspace/rate-limit-slots.js';
import { SINCE } from '../model/features.js';
import type { Key, KeyRange, Operation, TxnOperation } from '../model/types.js';
import { countLatest } from '../read/read-view.js';

/**
 * Scanning this many keys takes about 100 ms. The costliest range does not count, so that one comparison works in a
 * store of any size.
 */
export const SCANNED_KEYS_MAX = 1_000_000;
/**
 * A transaction with more scans than this is charged SPARSE_WEIGHT times as much, because the preceding writes may have
 * left each live key among 63 deleted ones.
 */
const MANY_SCANS = 128;
const SPARSE_WEIGHT = 8;
/** A slot of a rate limit is parsed and indexed, which takes as long as this many plain visits of a key. */
const SLOT_WEIGHT = 4;
/**
 * Maximum keys in one write's rate limits with no cacheable index. Each check indexes them, in memory that no quota
 * counts.
 */
const UNINDEXED_KEYS_MAX = 16_384;
/** Comparing this many bytes of a value takes as long as visiting one key. */
const VALUE_BYTES_PER_VISIT = 256;

export interface Scan {
  readonly range: KeyRange;
  readonly weight: number;
}

export function scansOf(txn: TxnOperation): Scan[] {
  const scans: Scan[] = [];
  const limits: Key[] = [];

  const visit = ({ compares, success, failure }: TxnOperation): void => {
    for (const compare of compares) {
      const weight = compare.target === 'value' ? 1 + compare.operand.length / VALUE_BYTES_PER_VISIT : 1;
      if (compare.rangeEnd !== undefined) scans.push({ range: compare, weight });
    }
    for (const branch of [success, failure]) {
      for (const operation of branch) {
        if (operation.kind === 'txn') visit(operation);
        else if (operation.kind === 'put' && operation.update?.slots !== undefined) limits.push(operation.key);
      }
    }
  };
  visit(txn);

  // Count only rate limits with nested prefixes, because the others visit no key twice. Above MANY_SCANS count all,
  // because each index costs time too. A client batches only 32 checks.
  let outer: Key | undefined;
  for (const prefix of limits.toSorted()) {
    if (limits.length > MANY_SCANS || (outer !== undefined && prefix.startsWith(outer))) {
      scans.push({ range: slotRange(prefix), weight: SLOT_WEIGHT });
    } else outer = prefix;
  }
  return scans;
}

/** Returns the scans' total work in keys, or undefined if it exceeds SCANNED_KEYS_MAX even without the largest scan. */
export function totalWork(scans: readonly Scan[], workOf: (scan: Scan) => number): number | undefined {
  let [total, largest] = [0, 0];
  for (const scan of scans) {
    const work = workOf(scan);
    total += work;
    largest = Math.max(largest, work);
    if (total - largest > SCANNED_KEYS_MAX) return undefined;
  }
  return total;
}

function unindexedKeys(operation: Operation, keyspace: Keyspace): number {
  if (operation.kind === 'txn') {
    let keys = 0;
    for (const nested of operation.success) keys += unindexedKeys(nested, keyspace);
    for (const nested of operation.failure) keys += unindexedKeys(nested, keyspace);
    return keys;
  }
  if (operation.kind !== 'put' || operation.update?.slots === undefined || mayCacheIndex(operation.key)) return 0;
  return countLatest(keyspace.tree.root, keyspace.versions, slotRange(operation.key));
}

/** Only live keys count here, because members differ in the deleted keys that they still hold. */
export function exceedsScanLimit(operation: Operation, keyspace: Keyspace, clusterVersion: number): boolean {
  if (clusterVersion < SINCE.scanLimit) return false;
  if (unindexedKeys(operation, keyspace) > UNINDEXED_KEYS_MAX) return true;
  if (operation.kind !== 'txn') return false;
  const { tree, versions } = keyspace;
  const scans = scansOf(operation);
  const factor = scans.length > MANY_SCANS ? SPARSE_WEIGHT : 1;
  return (
    scans.length > 1 &&
    totalWork(scans, ({ range, weight }) => factor * weight * countLatest(tree.root, versions, range)) === undefined
  );
}

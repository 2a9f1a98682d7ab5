/**
 * Bounds the keys that one transaction compares or searches for slots. Every member visits them in one turn, and a request of a
 * few kilobytes may name the same keys thousands of times.
 */
import { GRPC_CODES } from '@quorate/proto';
import type { ServedDoor } from '@quorate/replica';
import { ownStoreOf } from '@quorate/replica/member/owner-door';
import { type Key, type KeyRange, type Operation, rangeOf, type TxnOperation } from '@quorate/store';
import { slotRange } from '@quorate/store/keyspace/slots';
import { countEntries } from '@quorate/store/read/read-view';
import { Refused } from '../common/translate.js';

/** So many keys take about 100 ms. The costliest range does not count, so that one comparison works in a store of any size. */
const KEYS_MAX = 1_000_000;
/** The weights, in plain visits of a key: a deleted key is cheaper, and a slot of a rate limit is parsed and sorted. */
const ENTRY_WEIGHT = 1 / 8;
const SLOT_WEIGHT = 4;
/** Bytes of a compared value that take as long as the visit of its key. */
const VALUE_BYTES = 256;

interface Scan {
  readonly range: KeyRange;
  readonly weight: number;
}

function* operationsOf(txn: TxnOperation): Generator<Operation> {
  yield txn;
  for (const operation of [...txn.success, ...txn.failure]) {
    if (operation.kind === 'txn') yield* operationsOf(operation);
    else yield operation;
  }
}

function* scansOf(txn: TxnOperation): Generator<Scan> {
  const limits: Key[] = [];
  for (const operation of operationsOf(txn)) {
    if (operation.kind === 'put' && operation.update?.slots !== undefined) limits.push(operation.key);
    for (const compare of operation.kind === 'txn' ? operation.compares : []) {
      const weight = compare.target === 'value' ? 1 + compare.operand.length / VALUE_BYTES : 1;
      if (compare.rangeEnd !== undefined) yield { range: compare, weight };
    }
  }
  // Limits that do not lie within each other visit no key twice.
  let outer: Key | undefined;
  for (const prefix of limits.toSorted()) {
    if (outer !== undefined && prefix.startsWith(outer)) yield { range: slotRange(prefix), weight: SLOT_WEIGHT };
    else outer = prefix;
  }
}

/** Returns the work of a transaction's scans, in keys. Throws a Refused if that is too much. */
export function scannedKeys(door: ServedDoor, txn: TxnOperation): number {
  let [total, largest] = [0, 0];
  for (const { range, weight } of scansOf(txn)) {
    const counted = door.store().range(rangeOf(range.key, range.rangeEnd, { countOnly: true }));
    // A range that the caller may not read fails the transaction before any scan.
    if (counted.kind !== 'range') continue;
    const { tree, versions } = ownStoreOf(door).keyspace;
    const entries = countEntries(tree.root, versions, range);
    const work = weight * counted.count + ENTRY_WEIGHT * (entries - counted.count);
    total += work;
    largest = Math.max(largest, work);
    if (total - largest > KEYS_MAX) {
      const message = `etcdserver: the transaction's ranges cover too many keys; allowed: ${KEYS_MAX} beside the largest range`;
      throw new Refused({ code: GRPC_CODES.INVALID_ARGUMENT, message });
    }
  }
  return total;
}

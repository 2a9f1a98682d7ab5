/**
 * Operations on keys as bytes: a part of the command format (codec/command.ts).
 *
 *     put      kind u8 | flags u8 | key | value | lease int64, if LEASE
 *              | if UPDATE: computation u8, 0 for none | time to live varint
 *              | number of slots or tokens varint, if the computation is TAKE_SLOT or TAKE_TOKEN
 *              | min signed | max signed, if the computation is BOUNDED_INCREMENT
 *     delete   kind u8 | flags u8 | key | rangeEnd, if RANGE_END
 *     range    kind u8 | flags u8 | key | rangeEnd, if RANGE_END | sort u8 | six signed integers, if BOUNDS
 *     txn      kind u8 | three counts | compares | operations of success | operations of failure
 *     compact  kind u8 | revision signed
 *     compare  flags u8 | key | rangeEnd, if RANGE_END | operand
 *
 * Keys and values are a length (varint) and bytes. Decoded values are views into the bytes.
 */

import { INT64_BYTES, VARINT_BYTES_MAX, varintBytes } from '@quorate/common/integers';
import type { Computation } from '@quorate/proto/updates';
import {
  type ByteWriter,
  codeOf,
  type FieldReader,
  flagBit,
  isBytes,
  StoreCodecError,
  unreachable,
} from '../bytes/bytes.js';
import { NO_BYTES } from '../keyspace/record.js';
import {
  type Command,
  type CompactOperation,
  type Compare,
  type CompareResult,
  type DeleteOperation,
  isRateLimitCheck,
  type KeyRange,
  NO_LEASE,
  type Operation,
  type PutOperation,
  type PutUpdate,
  type RangeOperation,
  type SortOrder,
  type SortTarget,
  type TxnOperation,
} from '../model/types.js';

/** Maximum nesting depth of transactions. No valid client request can reach this depth. */
const TXN_DEPTH_MAX = 256;

export const KIND_PUT = 1;
const KIND_DELETE = 2;
const KIND_RANGE = 3;
const KIND_TXN = 4;
const KIND_COMPACT = 5;

// Flag bits of operations and comparisons. UPDATE and RANGE_END can share a bit, because only a put has UPDATE, and a
// put has no range end.
export const RETURN_PREVIOUS = 1;
const IGNORE_VALUE = 2;
const IGNORE_LEASE = 4;
export const LEASE = 8;
export const UPDATE = 16;
const RANGE_END = 16;
const KEYS_ONLY = 32;
const COUNT_ONLY = 64;
const BOUNDS = 128;
// A compare's flags byte holds the RANGE_END bit, two bits for the result and three bits for the target.
const COMPARE_TARGET_FACTOR = 32;

const SORT_ORDERS: readonly SortOrder[] = ['none', 'ascending', 'descending'];
const SORT_TARGETS: readonly SortTarget[] = ['key', 'version', 'create', 'mod', 'value'];
const COMPARE_RESULTS: readonly CompareResult[] = ['equal', 'greater', 'less', 'not-equal'];
/**
 * The ways in which a put can compute its value. They are listed in the order of their binary codes, which start at 1.
 */
const COMPUTATIONS: readonly Computation[] = ['increment', 'append', 'merge'];
/** Computation codes for the two kinds of rate limit check, and for a bounded increment. */
const TAKE_SLOT = 4;
const TAKE_TOKEN = 5;
const BOUNDED_INCREMENT = 6;
const COMPARE_TARGETS: readonly Compare['target'][] = ['version', 'create', 'mod', 'value', 'lease'];

/** Maximum encoded size of an operation, excluding its keys and values. */
const OPERATION_BYTES_MAX = 2 + 3 * VARINT_BYTES_MAX + 1 + 6 * (VARINT_BYTES_MAX + 1) + INT64_BYTES;
const ITEM_BYTES_MIN = 2;

export function readCommandOperation(
  reader: FieldReader,
  kind: number,
): Exclude<Operation, RangeOperation> | CompactOperation {
  if (kind === KIND_COMPACT) return { kind: 'compact', revision: reader.signed() };
  const operation = readOperation(reader, kind, 0);
  if (operation.kind === 'range') throw new StoreCodecError('a range read cannot be used as a command');
  return operation;
}

export function operationBytesMax(operation: Operation | CompactOperation): number {
  switch (operation.kind) {
    case 'put':
      return putBytes(operation);
    case 'delete':
    case 'range':
      return OPERATION_BYTES_MAX + rangeBytes(operation);
    case 'compact':
      return OPERATION_BYTES_MAX;

    case 'txn': {
      let bytes = OPERATION_BYTES_MAX;
      for (const compare of operation.compares) {
        const operandBytes = compare.target === 'value' ? lengthOf(compare.operand) : 0;
        bytes += OPERATION_BYTES_MAX + rangeBytes(compare) + operandBytes;
      }
      for (const branch of [operation.success, operation.failure]) {
        for (const nested of branch) bytes += operationBytesMax(nested);
      }
      return bytes;
    }

    default:
      return unreachable(operation);
  }
}

/**
 * Returns a tight bound on a put's encoded size. Put commands make up most of the log, so oversized buffers would waste
 * memory.
 */
function putBytes({ key, value, lease, update }: PutOperation): number {
  const leaseBytes = (lease === NO_LEASE ? 0 : INT64_BYTES) + (update === undefined ? 0 : updateBytesMax(update));
  const valueBytes = lengthOf(value);
  return 2 + varintBytes(key.length) + key.length + varintBytes(valueBytes) + valueBytes + leaseBytes;
}

function updateBytesMax(update: PutUpdate): number {
  const boundsBytes = update.bounds === undefined ? 0 : 2 * (VARINT_BYTES_MAX + 1);
  return 1 + (isRateLimitCheck(update) ? 2 : 1) * VARINT_BYTES_MAX + boundsBytes;
}

function lengthOf(value: Uint8Array): number {
  if (!isBytes(value)) throw new StoreCodecError('value must be a Uint8Array');
  return value.length;
}

function rangeBytes(range: KeyRange): number {
  return range.key.length + (range.rangeEnd === undefined ? 0 : range.rangeEnd.length);
}

export function writeTopOperation(writer: ByteWriter, operation: Operation | CompactOperation): void {
  if (operation.kind === 'compact') {
    writer.byte(KIND_COMPACT);
    writer.signed(operation.revision);
  } else {
    writeOperation(writer, operation, 0);
  }
}

function writeOperation(writer: ByteWriter, operation: Operation, depth: number): void {
  switch (operation.kind) {
    case 'put':
      writePut(writer, operation);
      break;
    case 'delete':
      writer.byte(KIND_DELETE);
      writer.byte(flagBit('returnPrevious', operation.returnPrevious, RETURN_PREVIOUS) | rangeFlag(operation));
      writeRangeKeys(writer, operation);
      break;
    case 'range':
      writeRange(writer, operation);
      break;
    case 'txn':
      writeTxn(writer, operation, depth);
      break;
    default:
      unreachable(operation);
  }
}

function writePut(writer: ByteWriter, operation: PutOperation): void {
  const { lease, update } = operation;
  writer.byte(KIND_PUT);
  writer.byte(
    flagBit('returnPrevious', operation.returnPrevious, RETURN_PREVIOUS) |
      flagBit('ignoreValue', operation.ignoreValue, IGNORE_VALUE) |
      flagBit('ignoreLease', operation.ignoreLease, IGNORE_LEASE) |
      (lease === NO_LEASE ? 0 : LEASE) |
      (update === undefined ? 0 : UPDATE),
  );

  writer.latin1(operation.key);
  writer.bytes(operation.value);
  if (lease !== NO_LEASE) writer.int64(lease);
  if (update === undefined) return;

  checkUpdate(operation, update);
  const { computation, ttlMs, slots, tokens, bounds } = update;
  const count = slots ?? tokens;
  if (count !== undefined) writer.byte(slots === undefined ? TAKE_TOKEN : TAKE_SLOT);
  else if (bounds !== undefined) writer.byte(BOUNDED_INCREMENT);
  else writer.byte(computation === undefined ? 0 : 1 + codeOf(COMPUTATIONS, computation, 'the computation'));
  writer.varint(ttlMs);
  if (count !== undefined) writer.varint(count);
  if (bounds === undefined) return;
  writer.signed(bounds.min);
  writer.signed(bounds.max);
}

function checkUpdate(
  { lease, ignoreValue, ignoreLease }: PutOperation,
  { computation, ttlMs, slots, tokens, bounds }: PutUpdate,
): void {
  if (bounds !== undefined && computation !== 'increment') {
    throw new StoreCodecError('only an increment can have a minimum or maximum');
  }
  if (tokens !== undefined && (tokens === 0 || slots !== undefined || computation !== undefined)) {
    throw new StoreCodecError(
      'a token bucket requires at least one token and cannot be combined with "slots" or "computation"',
    );
  }
  if (slots !== undefined && (slots === 0 || computation !== undefined)) {
    throw new StoreCodecError('a rate limit requires at least one slot and cannot be combined with "computation"');
  }

  if (ignoreValue || ignoreLease) {
    throw new StoreCodecError('a put cannot combine "update" with "ignoreValue" or "ignoreLease"');
  }
  if ((lease === NO_LEASE) !== (ttlMs === 0)) {
    throw new StoreCodecError('an update must specify both a TTL and a lease id, or neither');
  }
  if (computation === undefined && ttlMs === 0) {
    throw new StoreCodecError('an update must specify "computation" or "ttlMs"');
  }
}

function rangeFlag(range: KeyRange): number {
  return range.rangeEnd === undefined ? 0 : RANGE_END;
}

function writeRangeKeys(writer: ByteWriter, range: KeyRange): void {
  writer.latin1(range.key);
  if (range.rangeEnd !== undefined) writer.latin1(range.rangeEnd);
}

function boundsOf(operation: RangeOperation): readonly number[] {
  return [
    operation.limit,
    operation.revision,
    operation.minModRevision,
    operation.maxModRevision,
    operation.minCreateRevision,
    operation.maxCreateRevision,
  ];
}

function writeRange(writer: ByteWriter, operation: RangeOperation): void {
  const bounds = boundsOf(operation);
  const hasBounds = bounds.some((bound) => bound !== 0);

  writer.byte(KIND_RANGE);
  writer.byte(
    rangeFlag(operation) |
      flagBit('keysOnly', operation.keysOnly, KEYS_ONLY) |
      flagBit('countOnly', operation.countOnly, COUNT_ONLY) |
      (hasBounds ? BOUNDS : 0),
  );

  writeRangeKeys(writer, operation);
  const order = codeOf(SORT_ORDERS, operation.sortOrder, 'sortOrder');
  writer.byte(order + SORT_ORDERS.length * codeOf(SORT_TARGETS, operation.sortTarget, 'sortTarget'));
  if (hasBounds) {
    for (const bound of bounds) writer.signed(bound);
  }
}

function writeTxn(writer: ByteWriter, operation: TxnOperation, depth: number): void {
  checkDepth(depth);
  writer.byte(KIND_TXN);
  writer.varint(operation.compares.length);
  writer.varint(operation.success.length);
  writer.varint(operation.failure.length);
  for (const compare of operation.compares) writeCompare(writer, compare);
  for (const branch of [operation.success, operation.failure]) {
    for (const nested of branch) writeOperation(writer, nested, depth + 1);
  }
}

function checkDepth(depth: number): void {
  if (depth >= TXN_DEPTH_MAX) {
    throw new StoreCodecError(`transactions are nested more than ${TXN_DEPTH_MAX} levels deep`);
  }
}

function writeCompare(writer: ByteWriter, compare: Compare): void {
  const result = codeOf(COMPARE_RESULTS, compare.result, 'the comparison result');
  const target = codeOf(COMPARE_TARGETS, compare.target, 'the comparison target');
  writer.byte(rangeFlag(compare) | result | (target * COMPARE_TARGET_FACTOR));
  writeRangeKeys(writer, compare);

  switch (compare.target) {
    case 'version':
    case 'create':
    case 'mod':
      writer.signed(compare.operand);
      break;
    case 'value':
      writer.bytes(compare.operand);
      break;
    case 'lease':
      writer.int64(compare.operand);
      break;
  }
}

function readOperation(reader: FieldReader, kind: number, depth: number): Operation {
  switch (kind) {
    case KIND_PUT:
      return readPut(reader);
    case KIND_DELETE:
      return readDelete(reader);
    case KIND_RANGE:
      return readRange(reader);
    case KIND_TXN:
      return readTxn(reader, depth);
    case KIND_COMPACT:
      throw new StoreCodecError('compaction is not allowed inside a transaction');
    default:
      throw new StoreCodecError(`unknown operation kind ${kind}`);
  }
}

export function readFlags(reader: FieldReader, known: number): number {
  const flags = reader.byte();
  if ((flags & ~known) !== 0) throw new StoreCodecError(`unknown flags ${flags}`);
  return flags;
}

function readPut(reader: FieldReader): PutOperation {
  const flags = readFlags(reader, RETURN_PREVIOUS | IGNORE_VALUE | IGNORE_LEASE | LEASE | UPDATE);
  const key = reader.latin1();
  const value = reader.bytes();

  let lease = NO_LEASE;
  if ((flags & LEASE) !== 0) {
    lease = reader.int64();
    if (lease === NO_LEASE) throw new StoreCodecError('invalid encoding: a lease id of 0 must be omitted');
  }

  const operation: PutOperation = {
    kind: 'put',
    key,
    value,
    lease,
    returnPrevious: (flags & RETURN_PREVIOUS) !== 0,
    ignoreValue: (flags & IGNORE_VALUE) !== 0,
    ignoreLease: (flags & IGNORE_LEASE) !== 0,
  };
  return (flags & UPDATE) === 0 ? operation : withUpdate(reader, operation);
}

function withUpdate(reader: FieldReader, operation: PutOperation): PutOperation {
  const code = reader.byte();
  const computation = COMPUTATIONS[code - 1];
  if (code > BOUNDED_INCREMENT) throw new StoreCodecError(`unknown computation ${code}`);

  const ttlMs = reader.varint();
  let update: PutUpdate = { computation, ttlMs };
  if (code === TAKE_SLOT) update = { computation, ttlMs, slots: reader.varint() };
  if (code === TAKE_TOKEN) update = { computation, ttlMs, tokens: reader.varint() };
  if (code === BOUNDED_INCREMENT) {
    update = { computation: 'increment', ttlMs, bounds: { min: reader.signed(), max: reader.signed() } };
  }
  checkUpdate(operation, update);

  // A literal is several times faster than a spread that adds a field.
  const { key, value, lease, returnPrevious, ignoreValue, ignoreLease } = operation;
  return { kind: 'put', key, value, lease, returnPrevious, ignoreValue, ignoreLease, update };
}

/**
 * Classifies an operation by the puts that it contains:
 * - 'timed': at least one put has a TTL.
 * - 'updates': no put has a TTL, but at least one has a PutUpdate.
 * - 'plain': every other operation.
 */
export type PutClass = 'plain' | 'updates' | 'timed';

const PLAIN: PutClass = 'plain';

export function classifyPuts(operation: Command['operation'] | RangeOperation): PutClass {
  if (operation.kind === 'put') {
    if (operation.update === undefined) return PLAIN;
    return operation.update.ttlMs === 0 ? 'updates' : 'timed';
  }
  if (operation.kind !== 'txn') return PLAIN;
  return operation.failure.reduce(widenPutClass, operation.success.reduce(widenPutClass, PLAIN));
}

/** Whether a put in any branch of the operation has an update with this field. */
export function hasUpdateField(
  what: 'slots' | 'tokens' | 'bounds',
  operation: Command['operation'] | RangeOperation,
): boolean {
  if (operation.kind === 'put') return operation.update?.[what] !== undefined;
  if (operation.kind !== 'txn') return false;
  return (
    operation.success.some((one) => hasUpdateField(what, one)) ||
    operation.failure.some((one) => hasUpdateField(what, one))
  );
}

function widenPutClass(putClass: PutClass, operation: Operation): PutClass {
  const own = classifyPuts(operation);
  return putClass === 'timed' || own === PLAIN ? putClass : own;
}

function readRangeEnd(reader: FieldReader, flags: number): string | undefined {
  return (flags & RANGE_END) === 0 ? undefined : reader.latin1();
}

function readDelete(reader: FieldReader): DeleteOperation {
  const flags = readFlags(reader, RETURN_PREVIOUS | RANGE_END);
  const key = reader.latin1();
  const rangeEnd = readRangeEnd(reader, flags);
  return { kind: 'delete', key, rangeEnd, returnPrevious: (flags & RETURN_PREVIOUS) !== 0 };
}

function readRange(reader: FieldReader): RangeOperation {
  const flags = readFlags(reader, RANGE_END | KEYS_ONLY | COUNT_ONLY | BOUNDS);
  const key = reader.latin1();
  const rangeEnd = readRangeEnd(reader, flags);

  const sort = reader.byte();
  const sortOrder = SORT_ORDERS[sort % SORT_ORDERS.length];
  const sortTarget = SORT_TARGETS[Math.floor(sort / SORT_ORDERS.length)];
  if (sortOrder === undefined || sortTarget === undefined) throw new StoreCodecError(`unknown sort option ${sort}`);

  const hasBounds = (flags & BOUNDS) !== 0;
  const bound = (): number => (hasBounds ? reader.signed() : 0);
  const operation: RangeOperation = {
    kind: 'range',
    key,
    rangeEnd,
    limit: bound(),
    revision: bound(),
    sortOrder,
    sortTarget,
    keysOnly: (flags & KEYS_ONLY) !== 0,
    countOnly: (flags & COUNT_ONLY) !== 0,
    minModRevision: bound(),
    maxModRevision: bound(),
    minCreateRevision: bound(),
    maxCreateRevision: bound(),
  };

  if (hasBounds && boundsOf(operation).every((value) => value === 0)) {
    throw new StoreCodecError('invalid encoding: limit and revision fields must be omitted if they are all 0');
  }
  return operation;
}

function readTxn(reader: FieldReader, depth: number): TxnOperation {
  checkDepth(depth);
  const compareCount = reader.count(ITEM_BYTES_MIN);
  const successCount = reader.count(ITEM_BYTES_MIN);
  const failureCount = reader.count(ITEM_BYTES_MIN);
  const readNested = (): Operation => readOperation(reader, reader.byte(), depth + 1);
  return {
    kind: 'txn',
    compares: reader.items(compareCount, readCompare),
    success: reader.items(successCount, readNested),
    failure: reader.items(failureCount, readNested),
  };
}

function readCompare(reader: FieldReader): Compare {
  const flags = reader.byte();
  const result = COMPARE_RESULTS[flags & 3];
  const target = COMPARE_TARGETS[Math.floor(flags / COMPARE_TARGET_FACTOR)];
  if (result === undefined || target === undefined || (flags & 12) !== 0) {
    throw new StoreCodecError(`unknown comparison flags ${flags}`);
  }

  const key = reader.latin1();
  const rangeEnd = readRangeEnd(reader, flags);
  switch (target) {
    case 'version':
    case 'create':
    case 'mod':
      return { key, rangeEnd, result, target, operand: reader.signed() };
    case 'value': {
      const operand = reader.bytes();
      return { key, rangeEnd, result, target, operand: operand.length === 0 ? NO_BYTES : operand };
    }
    case 'lease':
      return { key, rangeEnd, result, target, operand: reader.int64() };
    default:
      return unreachable(target);
  }
}

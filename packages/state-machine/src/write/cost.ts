/**
 * Estimates the memory and CPU cost of a write, which can far exceed its encoded size. A put of a few bytes may copy a
 * whole value (`ignoreValue`, append) or parse it (merge).
 *
 * The leader asks costOf() for an upper bound before it proposes a command, and reserves that much
 * (replica/src/admission/reservations.ts).
 *
 * The store counts the work that commands really do, in Keyspace.workBytes. That count ends a turn of the main loop
 * (replica/src/applier.ts) and triggers snapshots (replica/src/snapshots/snapshots.ts). Members may count differently,
 * so the count must never affect a command's result.
 *
 * Work is measured in bytes, so that it can be added to the size of the log. One byte of work takes roughly as long as
 * replaying one byte of small puts.
 */

import { tryDecodeCommand } from '../codec/command.js';
import { barePutKeyBytes, barePutKeyStartsWith, PlainPutReader } from '../codec/plain-put.js';
import { PACKED_BYTES_MAX } from '../keyspace/key-table.js';
import { ATTACHMENT_OVERHEAD_BYTES, LEASE_OVERHEAD_BYTES } from '../keyspace/leases.js';
import { type MarkerUsage, markerUsageOf, ONCE_MARKER_PREFIX } from '../keyspace/marker-usage.js';
import { isSlot, LIMITS_PREFIX, SLOT_BYTES } from '../keyspace/rate-limit-slots.js';
import { type NamedAuthor, SYSTEM } from '../model/auth-types.js';
import { SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import {
  type Command,
  isRateLimitCheck,
  type Key,
  type LeaseId,
  NO_LEASE,
  type Operation,
  type PutOperation,
  usesReserve,
} from '../model/types.js';
import { BUCKET_BYTES_MAX } from './token-bucket.js';

/** Bytes charged to the quota for each put, on top of its key and value [E38]. */
const PUT_OVERHEAD_BYTES = 256;
/** Heap bytes for a new key and its entry in a lease, on top of the key's text. */
const PUT_HEAP_BYTES = 72;
/** Length of the longest result of an increment. */
const NUMBER_BYTES_MAX = 17;
/**
 * Maximum length of a value that is not tracked per key. Such a value raises the estimate for every later computed put,
 * whatever its key, so a large value would delay small merges of other keys.
 */
const SMALL_VALUE_BYTES_MAX = 4096;
/** Cost of each byte that a JSON merge parses, in equivalent bytes of log. */
const MERGE_WORK_BYTES = 8;

/** The idempotency markers (`once`) that a user's command may put, in any branch. */
export interface MarkerPuts extends MarkerUsage {
  readonly author: NamedAuthor;
  readonly puts: PutOperation[];
}

/** Upper bounds on the cost of one command, or of several together. */
export class Cost {
  /** Bytes added to StateMachine.bytes; 0 if the command adds no data. */
  bytes = 0;
  /** Bytes added to StateMachine.heapBytes. */
  heapBytes = 0;
  /** CPU work beyond reading the command, in equivalent bytes of log. */
  workBytes = 0;
  /** The user who requests a lease. Set only in the cost of a single command. */
  leaseUser: string | undefined = undefined;
  /** The lease that a single command asks for. */
  grant: { readonly lease: LeaseId; readonly ttlSeconds: number } | undefined = undefined;
  /** The lease that a single command revokes. */
  revoked: LeaseId | undefined = undefined;
  /** The JSON merge puts of a single command, in any branch. */
  merges: PutOperation[] | undefined = undefined;
  /** The puts of a single command that may count a call of a rate limit, in any branch. */
  rateLimitPuts: PutOperation[] | undefined = undefined;
  /** The decoded command. Set only together with `rateLimitPuts`. */
  command: Command | undefined = undefined;
  /** The idempotency markers (`once`) that the command may put. Set only in the cost of a single command. */
  markers: MarkerPuts | undefined = undefined;
  /** Whether a single command may use the reserve above the quota. */
  usesReserve = false;
  /** Length of the longest small value that is stored as it was sent. */
  sentValueBytes = 0;
  /** Bytes by which computed puts and large values may lengthen the value of each key; undefined without such puts. */
  growth: Map<Key, number> | undefined = undefined;

  /** Adds the cost of another write. */
  add(other: Cost): void {
    this.bytes += other.bytes;
    this.heapBytes += other.heapBytes;
    this.workBytes += other.workBytes;
    this.#addValues(other);
  }

  /** Raises this cost to cover an alternative write, such as a transaction's other branch. */
  addAlternative(other: Cost): void {
    this.bytes = Math.max(this.bytes, other.bytes);
    this.heapBytes = Math.max(this.heapBytes, other.heapBytes);
    this.workBytes = Math.max(this.workBytes, other.workBytes);
    this.#addValues(other);
  }

  #addValues({ sentValueBytes, growth }: Cost): void {
    this.sentValueBytes = Math.max(this.sentValueBytes, sentValueBytes);
    if (growth === undefined) return;
    this.growth ??= new Map();
    for (const [key, bytes] of growth) this.growth.set(key, bytes + (this.growth.get(key) ?? 0));
  }
}

/** Returns an upper bound on the length of a key's value at the time when the command is applied. */
export type ValueLengthBound = (key: Key) => number;

/** Returns the most that an encoded command can cost. */
export function costOf(platform: Platform, data: Uint8Array, presentBytes: ValueLengthBound, clusterVersion = 0): Cost {
  const cost = new Cost();
  // The most common command is not decoded. Its length stands in for the lengths of its key and value.
  const keyBytes = barePutKeyBytes(data);
  if (keyBytes >= 0 && data.length <= SMALL_VALUE_BYTES_MAX && !barePutKeyStartsWith(data, ONCE_MARKER_PREFIX)) {
    cost.bytes = PUT_OVERHEAD_BYTES + data.length;
    cost.heapBytes = PUT_HEAP_BYTES + keyBytes;
    cost.sentValueBytes = data.length;
    return cost;
  }

  const command = new PlainPutReader(platform).read(data, 0, data.length) ?? tryDecodeCommand(platform, data);
  const { operation, author } = command ?? {};
  cost.usesReserve = operation !== undefined && usesReserve(operation);

  if (operation?.kind === 'put' || operation?.kind === 'txn') {
    addOperation(cost, operation, presentBytes, clusterVersion);
    addRateLimitPuts(cost, operation);
    if (cost.rateLimitPuts !== undefined) cost.command = command;
    if (cost.workBytes > 0) addMerges(cost, operation);
    if (author !== undefined && author !== SYSTEM) addMarkers(cost, operation, author);
  }

  if (operation?.kind === 'lease-revoke') cost.revoked = operation.lease;
  if (operation?.kind !== 'lease-grant') return cost;
  addLease(cost);
  cost.grant = operation;
  if (author !== undefined && author !== SYSTEM) cost.leaseUser = author.user;
  return cost;
}

function addOperation(cost: Cost, operation: Operation, presentBytes: ValueLengthBound, clusterVersion: number): void {
  if (operation.kind === 'put') {
    addPut(cost, operation, presentBytes);
    if (clusterVersion >= SINCE.lightKeyLeases) addKeySetCost(cost, operation);
  }
  if (operation.kind !== 'txn') return;
  const [success, failure] = [new Cost(), new Cost()];
  for (const nested of operation.success) addOperation(success, nested, presentBytes, clusterVersion);
  for (const nested of operation.failure) addOperation(failure, nested, presentBytes, clusterVersion);
  success.addAlternative(failure);
  cost.add(success);
}

function addMerges(cost: Cost, operation: Operation): void {
  if (operation.kind === 'txn') {
    for (const nested of [...operation.success, ...operation.failure]) addMerges(cost, nested);
  }
  if (operation.kind !== 'put' || operation.update?.computation !== 'merge') return;
  cost.merges ??= [];
  cost.merges.push(operation);
}

/**
 * Collects the puts that count towards a rate limit, including those in which a client picks a slot key itself and puts
 * it with a TTL.
 */
function addRateLimitPuts(cost: Cost, operation: Operation): void {
  if (operation.kind === 'txn') {
    for (const nested of operation.success) addRateLimitPuts(cost, nested);
    for (const nested of operation.failure) addRateLimitPuts(cost, nested);
  }
  if (operation.kind !== 'put' || operation.update === undefined) return;
  const isFixedWindow = operation.update.bounds !== undefined && operation.key.startsWith(LIMITS_PREFIX);
  if (!isRateLimitCheck(operation.update) && !isSlot(operation.key) && !isFixedWindow) return;
  cost.rateLimitPuts ??= [];
  cost.rateLimitPuts.push(operation);
}

function addMarkers(cost: Cost, operation: Operation, author: NamedAuthor): void {
  if (operation.kind === 'txn') {
    for (const nested of operation.success) addMarkers(cost, nested, author);
    for (const nested of operation.failure) addMarkers(cost, nested, author);
  }
  if (operation.kind !== 'put' || !operation.key.startsWith(ONCE_MARKER_PREFIX)) return;
  const { bytes, heapBytes } = markerUsageOf(operation.key, operation.value.length);
  cost.markers ??= { author, puts: [], bytes: 0, heapBytes: 0 };
  cost.markers.puts.push(operation);
  cost.markers.bytes += bytes;
  cost.markers.heapBytes += heapBytes;
}

function addPut(cost: Cost, operation: PutOperation, presentBytes: ValueLengthBound): void {
  const { key, value, ignoreValue, update, lease } = operation;
  const computation = update?.computation;
  const keptBytes = ignoreValue || computation === 'append' || computation === 'merge' ? presentBytes(key) : 0;
  // A rate limit's slot has a number at the end of its key, and another as its value.
  const takesSlot = update?.slots !== undefined;
  const keyBytes = key.length + (takesSlot ? NUMBER_BYTES_MAX : 0);
  const sentBytes = update?.tokens === undefined ? value.length : BUCKET_BYTES_MAX;
  const newBytes = computation === 'increment' || takesSlot ? NUMBER_BYTES_MAX : sentBytes;

  cost.bytes += PUT_OVERHEAD_BYTES + keyBytes + keptBytes + newBytes;
  cost.heapBytes += PUT_HEAP_BYTES + keyBytes + (takesSlot || key.startsWith(LIMITS_PREFIX) ? SLOT_BYTES : 0);
  cost.workBytes += workOfPut(operation, keptBytes);
  if (update !== undefined && lease !== NO_LEASE) addLease(cost);

  if (computation !== 'append' && computation !== 'merge' && newBytes <= SMALL_VALUE_BYTES_MAX) {
    cost.sentValueBytes = Math.max(cost.sentValueBytes, newBytes);
  } else {
    // No branch puts a key twice, and a merge adds no more than its patch.
    cost.growth ??= new Map();
    cost.growth.set(key, newBytes);
  }
}

/**
 * A put may attach a second key to a lease that has no KeySet yet. Adds the cost of that set, with a copy of the first
 * key.
 */
function addKeySetCost(cost: Cost, { lease, update }: PutOperation): void {
  if (lease === NO_LEASE || update !== undefined) return;
  addLease(cost);
  cost.heapBytes += ATTACHMENT_OVERHEAD_BYTES + PACKED_BYTES_MAX;
}

function addLease(cost: Cost): void {
  cost.bytes += LEASE_OVERHEAD_BYTES;
  cost.heapBytes += LEASE_OVERHEAD_BYTES;
}

/** Returns the work that a put does on the key's present value, which has `presentBytes`. */
export function workOfPut({ ignoreValue, update, value }: PutOperation, presentBytes: number): number {
  if (update?.computation === 'merge') return MERGE_WORK_BYTES * (presentBytes + value.length);
  return ignoreValue || update?.computation === 'append' ? presentBytes : 0;
}

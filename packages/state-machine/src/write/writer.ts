/**
 * Executes a command's puts, deletes and range reads at a single revision. Reads see the command's earlier writes
 * [E12].
 *
 * Nearly all errors are detected before the first write. The exceptions are `too-many-keys`, `out-of-bounds`, and
 * errors about a key that the same transaction has deleted or written as a rate limit's slot. The writer keeps an undo
 * log whenever such an error is possible.
 */

import { isWithin } from '@quorate/proto/counter-bounds';
import { type UpdateRefusal, updatedValue } from '@quorate/proto/updates';
import { Cursor } from '../keyspace/cursor.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import { COMPARE_WORK_BYTES } from '../model/options.js';
import {
  type DeleteOperation,
  type DeleteResponse,
  deletedKeyValue,
  type ErrorResponse,
  isRateLimitCheck,
  type Key,
  type KeyRange,
  type KeyValue,
  type LeaseId,
  NO_LEASE,
  type Operation,
  type PutOperation,
  type PutResponse,
  type PutUpdate,
  type RangeOperation,
  type RangeResponse,
  type Response,
  rangeOf,
  type StoreErrorCode,
  type StoreEvent,
  type TxnOperation,
  type WriteLimits,
} from '../model/types.js';
import { CommandReads, type LongResponse, postponedRangeResponse, type StartWalk } from '../read/long-response.js';
import { checkRevision, isPointLookup, readRange, readUnchangedKey } from '../read/range.js';
import { countLatest, type ReadView } from '../read/read-view.js';
import type { ApplyResult } from './applied.js';
import type { CachedReads } from './cached-results.js';
import type { Control } from './control.js';
import { workOfPut } from './cost.js';
import { checkLeaseGrant, updatedLease } from './key-ttl.js';
import { type DeletedKeys, FURTHER_LAZY_DELETION_KEYS_MIN, filterLiveKeys, LazyDeletion } from './lazy-deletion.js';
import { evaluateRateLimit } from './limit-check.js';
import { UndoLog } from './undo-log.js';

export const NO_EVENTS: readonly StoreEvent[] = Object.freeze([]);

export function refusal(code: StoreErrorCode): ErrorResponse {
  return { kind: 'error', code };
}

export function refused(code: StoreErrorCode): ApplyResult {
  return { response: refusal(code), events: NO_EVENTS };
}

/**
 * Maximum total size of the values that one command computes, for example by appending. The limit keeps the response,
 * which contains these values, small enough for the client. It equals the size of the largest put request that a client
 * may send.
 */
export const COMPUTED_BYTES_MAX: number = 1.5 * 1024 * 1024;

const NO_RANGES: readonly KeyRange[] = Object.freeze([]);

type WriterControl = Pick<Control, 'keyTimeMs' | 'leftMs' | 'clusterVersion' | 'sharedKeyLeasesSince'>;

/** A value precomputed during validation, and the key version that it was computed from. */
interface ComputedValue {
  readonly head: Version;
  readonly value: Uint8Array;
}

/**
 * Maximum steps (about 100 ms) for a command's range reads, excluding the longest, so that one read works in any store.
 */
const SCAN_STEPS_MAX = 1_000_000;
/** Bytes of a key that count as one more result. A response copies its keys, and shares its values with the store. */
const RESULT_KEY_BYTES = 256;

/**
 * Settings that limit the events and results that a command returns. See StateMachine.watchedWithin,
 * StateMachine.eventsMax, StateMachine.deferredKeysMin and StateMachine.apply().
 */
export interface OutputOptions {
  /** Returns the watched parts of a range. Undefined if the caller wants no events. */
  readonly watchedWithin: ((range: KeyRange) => readonly KeyRange[]) | undefined;
  readonly eventsMax: number;
  readonly deferredKeysMin: number;
  /** Maximum number of key-values in the response; 0 on a member where no caller awaits the response. */
  readonly resultsMax: number;
  /** Defined if large reads may be postponed (long-response.ts). */
  readonly startWalk: StartWalk | undefined;
  /** Defined if the command has a request id. Its small reads are then done whatever the other fields say. */
  readonly cachedReads: CachedReads | undefined;
  /** Whether the transaction only reads, without a log entry. Its work then counts towards no state of the store. */
  readonly isQuery: boolean;
}

export class KeyspaceWriter {
  readonly #keyspace: Keyspace;
  readonly #output: OutputOptions;
  /** See Applied.deferred. */
  readonly deferred: KeyRange[] = [];
  /**
   * Number of key-values that range reads and deletions may still add to the response. Negative once the limit has been
   * exceeded.
   */
  #resultsLeft: number;
  #reads: CommandReads | undefined;
  /** Steps of the reads that were not postponed, and of the longest of them. */
  #scannedSteps = 0;
  #longestScan = 0;
  /** True if the command's deletions exceeded StateMachine.eventsMax. The list of events is then incomplete. */
  hasTooManyEvents = false;
  readonly #limits: WriteLimits | undefined;
  /** The store's revision before the command. */
  readonly #revision: number;
  readonly #compactRevision: number;
  /** Number of changes so far. */
  #changes = 0;
  /** Index of the current operation in execution order. */
  #order = 0;
  readonly #events: StoreEvent[] = [];
  /** Undefined if the command cannot fail halfway. */
  #undo: UndoLog | undefined;
  #computedValues: Map<PutOperation, ComputedValue> | undefined;
  #computedBytes = 0;
  /** Maximum number of leases that the command can grant. */
  #grantsMax = 0;
  /** For each lease id that the command may grant, whether several puts specify it. */
  #isLeaseShared: Map<LeaseId, boolean> | undefined;
  /**
   * True if a put may fail in the middle of a transaction: it may exceed its bounds, or an earlier operation may delete
   * the key that the put requires, or take the key as the slot of a rate limit.
   */
  #mayFail = false;
  /** The running transaction, if the command is one. */
  #txn: TxnOperation | undefined;
  /**
   * The keys put so far, if the command checks a rate limit. Validation cannot know the key of a slot, and a snapshot
   * cannot hold two puts of a key in one revision.
   */
  #putKeys: Set<Key> | undefined;
  /**
   * Deleting a range or a lease with at least this many keys may be lazy: the keys are marked as deleted, and their
   * tombstones are written later.
   */
  readonly #lazyDeletionKeysMin: number;
  readonly #control: WriterControl;
  /** The deletions whose tombstones are written later. */
  readonly deletions: LazyDeletion[] = [];

  constructor(
    keyspace: Keyspace,
    revision: number,
    compactRevision: number,
    limits: WriteLimits | undefined,
    output: OutputOptions,
    lazyDeletionKeysMin: number,
    control: WriterControl,
  ) {
    this.#keyspace = keyspace;
    this.#revision = revision;
    this.#compactRevision = compactRevision;
    this.#limits = limits;
    this.#output = output;
    this.#resultsLeft = output.resultsMax;
    this.#lazyDeletionKeysMin = lazyDeletionKeysMin;
    this.#control = control;
  }

  /**
   * The store's revision including this command's changes so far: the old revision, plus one if anything has changed.
   */
  get revisionNow(): number {
    return this.#changes === 0 ? this.#revision : this.#revision + 1;
  }

  /**
   * True if the response would exceed the caller's limit on key-values (`resultsMax`). The response is then incomplete.
   */
  get hasTooManyResults(): boolean {
    return this.#resultsLeft < 0;
  }

  /** The walks of the command's postponed reads; undefined if there are none. */
  get walks(): LongResponse['walks'] | undefined {
    const walks = this.#reads?.walks;
    return walks?.size === 0 ? undefined : walks;
  }

  /** The events for the command's changes so far, in order. */
  get changedEvents(): readonly StoreEvent[] {
    return this.#events.length === 0 ? NO_EVENTS : this.#events;
  }

  /** Runs a transaction that has already been validated. `path` is the result of choosePath(). */
  transaction(txn: TxnOperation, path: readonly boolean[]): Response {
    this.#txn = txn;
    this.#undo = this.#limits === undefined && !this.#mayFail ? undefined : new UndoLog(this.#keyspace);
    const response = this.#runBranch(txn, path.values(), 0);

    if (response.kind === 'error') {
      this.#undo?.rollBack();
      this.deletions.length = 0;
      this.deferred.length = 0;
      this.#changes = 0;
      this.#events.length = 0;
      this.hasTooManyEvents = false;
      this.#resultsLeft = 0;
      this.#reads = undefined;
    }
    return response;
  }

  /**
   * Validates a whole transaction before any of its operations runs, so that no member can fail halfway through while
   * the others succeed [B77]. As in etcd 3.4 to 3.6, all put requests are checked before any range request.
   */
  checkTransaction(txn: TxnOperation, path: readonly boolean[]): ErrorResponse | undefined {
    return this.#checkBranch(txn, path.values(), 'put') ?? this.#checkBranch(txn, path.values(), 'range');
  }

  #checkBranch(txn: TxnOperation, path: IterableIterator<boolean>, kind: 'put' | 'range'): ErrorResponse | undefined {
    for (const operation of chosenBranch(txn, path.next().value)) {
      let refused: ErrorResponse | undefined;
      if (operation.kind === 'txn') {
        refused = this.#checkBranch(operation, path, kind);
      } else if (operation.kind === kind) {
        refused = operation.kind === 'put' ? this.#checkNestedPut(operation) : this.#checkRange(operation);
      }
      if (refused !== undefined) return refused;
    }
    return undefined;
  }

  #checkRange(operation: RangeOperation): ErrorResponse | undefined {
    if (isRejectedNegativeRevision(operation.revision, this.#compactRevision)) return refusal('compacted');
    // A range read may not ask for the revision that this transaction will create: that counts as a future revision
    // [B81].
    return checkRevision(operation.revision, this.#revision, this.#compactRevision);
  }

  /** Checks a put's size limits, then its preconditions [E9]. A missing lease is reported before a missing key. */
  checkPut(operation: PutOperation): ErrorResponse | undefined {
    return (
      this.#checkBytes(operation) ??
      this.#checkLease(operation) ??
      this.#checkKey(operation) ??
      this.#checkUpdate(operation)
    );
  }

  /**
   * Like checkPut(), but for a put in a transaction. As in etcd, a missing key is reported before a missing lease here.
   */
  #checkNestedPut(operation: PutOperation): ErrorResponse | undefined {
    return (
      this.#checkBytes(operation) ??
      this.#checkKey(operation) ??
      this.#checkLease(operation) ??
      this.#checkUpdate(operation)
    );
  }

  #checkBytes(operation: PutOperation): ErrorResponse | undefined {
    const limits = this.#limits;
    if (limits === undefined) return undefined;
    if (operation.key.length > limits.keyBytesMax) return refusal('key-too-long');
    return operation.value.length > limits.valueBytesMax ? refusal('value-too-long') : undefined;
  }

  #checkLease(operation: PutOperation): ErrorResponse | undefined {
    const { lease, update } = operation;
    if (lease === NO_LEASE) return undefined;
    const { leases } = this.#keyspace;
    if (update === undefined) return leases.has(lease) ? undefined : refusal('lease-not-found');
    this.#grantsMax++;
    if (this.#control.clusterVersion >= this.#control.sharedKeyLeasesSince) {
      this.#isLeaseShared ??= new Map();
      this.#isLeaseShared.set(lease, this.#isLeaseShared.has(lease));
    }
    const code = checkLeaseGrant(this.#keyspace, lease, this.#grantsMax, this.#control.clusterVersion);
    return code && refusal(code);
  }

  /**
   * Validates a put that computes its value, such as an increment. Caches the computed value for when the put runs. The
   * cached value stays correct unless the transaction deletes the key before the put.
   */
  #checkUpdate(operation: PutOperation): ErrorResponse | undefined {
    if (isRateLimitCheck(operation.update)) {
      this.#mayFail = true;
      this.#putKeys ??= new Set();
    }

    const computation = operation.update?.computation;
    if (computation === undefined) return undefined;
    this.#mayFail ||= operation.update?.bounds !== undefined;

    const head = this.#keyspace.tree.find(operation.key);
    const present = this.#valueOf(head);
    this.#keyspace.workBytes += workOfPut(operation, present?.length ?? 0);
    const value = updatedValue(computation, present, operation.value);
    if (typeof value === 'string') return refusal(value);

    this.#computedBytes += value.length;
    const valueBytesMax = this.#limits?.valueBytesMax ?? COMPUTED_BYTES_MAX;
    if (value.length > valueBytesMax || this.#computedBytes > COMPUTED_BYTES_MAX) return refusal('value-too-long');

    this.#computedValues ??= new Map();
    this.#computedValues.set(operation, { head, value });
    return undefined;
  }

  #valueOf(head: Version): Uint8Array | undefined {
    if (head === NO_VERSION || isTombstone(head)) return undefined;
    const { record } = this.#keyspace;
    record.read(head);
    return record.value(head);
  }

  #checkKey(operation: PutOperation): ErrorResponse | undefined {
    if (!operation.ignoreValue && !operation.ignoreLease) return undefined;
    this.#mayFail = true;
    const head = this.#keyspace.tree.find(operation.key);
    return head === NO_VERSION || isTombstone(head) ? refusal('key-not-found') : undefined;
  }

  #runBranch(txn: TxnOperation, path: IterableIterator<boolean>, depth: number): Response {
    const succeeded = path.next().value;
    const responses: Response[] = [];
    for (const operation of chosenBranch(txn, succeeded)) {
      const response = operation.kind === 'txn' ? this.#runBranch(operation, path, depth + 1) : this.#run(operation);
      if (response.kind === 'error') return response;
      responses.push(response);
    }
    // As in etcd, a nested transaction's response has revision 0. The responses of the operations inside it have the
    // real revision.
    const revision = depth === 0 ? this.revisionNow : 0;
    return { kind: 'txn', revision, succeeded: succeeded === true, responses };
  }

  #run(operation: PutOperation | DeleteOperation | RangeOperation): Response {
    if (operation.kind === 'range') return this.#range(operation);
    const response = operation.kind === 'put' ? this.put(operation) : this.delete(operation);
    this.#order++;
    return response;
  }

  #range(operation: RangeOperation): RangeResponse | ErrorResponse {
    const cached = this.#output.cachedReads?.read(this.#view, operation);
    if (cached !== undefined) return cached;

    // Even a range with one result may visit a million keys to select that result.
    if (
      !isPointLookup(operation) &&
      (this.#output.resultsMax <= 0 || this.#scannedSteps - this.#longestScan > SCAN_STEPS_MAX)
    ) {
      this.#countResults(this.#output.resultsMax + 1);
      return postponedRangeResponse(this.revisionNow);
    }

    const reads = this.#readsFor(isPointLookup(operation));
    const read =
      (this.#output.isQuery ? readUnchangedKey(this.#view, operation) : undefined) ??
      reads?.read(this.#view, operation) ??
      readRange(this.#view, operation, this.#resultsLeft + 1, (steps) => this.#countScan(steps));
    if ('kind' in read) {
      if (read.kind === 'range') {
        for (const { key } of read.keyValues) this.#countResults(1 + Math.floor(key.length / RESULT_KEY_BYTES));
      }
      return read;
    }

    const response = postponedRangeResponse(this.revisionNow);
    reads?.walks.set(response, read);
    return response;
  }

  #countScan(steps: number): void {
    this.#keyspace.workBytes += COMPARE_WORK_BYTES * Math.ceil(steps);
    // A caller without a limit on results does not expect an incomplete response.
    if (this.#output.resultsMax === Number.POSITIVE_INFINITY) return;
    this.#scannedSteps += steps;
    this.#longestScan = Math.max(this.#longestScan, steps);
  }

  get #view(): ReadView {
    const { tree, record, compareValues: compare } = this.#keyspace;
    return { root: tree.root, record, compare, revision: this.revisionNow, compactRevision: this.#compactRevision };
  }

  /** Returns undefined if reading the range cannot be postponed. */
  #readsFor(isShort: boolean): CommandReads | undefined {
    const { startWalk } = this.#output;
    if (isShort || startWalk === undefined) return undefined;
    this.#reads ??= new CommandReads(startWalk);
    return this.#reads;
  }

  put(operation: PutOperation): PutResponse | ErrorResponse {
    const decision = evaluateRateLimit(this.#keyspace, this.#control, operation);
    if (decision === undefined) return this.#put(operation);
    const { put, value } = decision;
    const response = put && (this.#checkBytes(put) ?? this.#put(put));
    return response?.kind === 'error'
      ? response
      : { kind: 'put', revision: this.revisionNow, previous: undefined, value };
  }

  #put(operation: PutOperation): PutResponse | ErrorResponse {
    const keyspace = this.#keyspace;
    const { key } = operation;
    if (this.#putKeys?.has(key) === true) return refusal('duplicate-key');
    this.#putKeys?.add(key);

    const head = keyspace.tree.locate(key);
    let { value, lease } = operation;
    let previous: KeyValue | undefined;
    if (head === NO_VERSION || isTombstone(head)) {
      if (operation.ignoreValue || operation.ignoreLease) {
        // The key existed during validation, so an earlier operation of this transaction must have deleted it. (etcd
        // panics in this case.)
        return refusal('key-not-found');
      }
      if (this.#limits !== undefined && keyspace.tree.liveCount >= this.#limits.keysMax) {
        return refusal('too-many-keys');
      }
    } else if (operation.returnPrevious || operation.ignoreValue || operation.ignoreLease) {
      const present = keyspace.keyValue(key, head);
      previous = operation.returnPrevious ? present : undefined;
      if (operation.ignoreValue) {
        value = present.value;
        keyspace.workBytes += workOfPut(operation, value.length);
      }
      lease = operation.ignoreLease ? present.lease : lease;
    }

    if (operation.update !== undefined) {
      const updated = this.#updatedValue(operation, operation.update, head);
      if (typeof updated === 'string') return refusal(updated);
      const { bounds } = operation.update;
      if (bounds !== undefined && !isWithin(bounds, updated)) {
        return { ...refusal('out-of-bounds'), position: boundedPuts(this.#txn ?? operation).indexOf(operation) };
      }
      value = updated;

      const { keyTimeMs } = this.#control;
      const isShared = this.#isLeaseShared?.get(operation.lease);
      lease = updatedLease(keyspace, operation, operation.update, head, keyTimeMs, this.#undo?.leases, isShared);
    }

    this.#changes++;
    const revision = this.#revision + 1;
    const version = keyspace.put(key, head, value, lease, revision, this.#order);
    this.#undo?.add(version);

    if (this.#output.watchedWithin !== undefined) {
      this.#events.push({
        type: 'put',
        keyValue: keyspace.keyValue(key, version),
        previous: this.#previousValue(key, head),
      });
    }

    if (operation.update?.computation !== undefined) return { kind: 'put', revision, previous, value };
    return { kind: 'put', revision, previous };
  }

  #updatedValue(operation: PutOperation, { computation }: PutUpdate, head: Version): Uint8Array | UpdateRefusal {
    if (computation === undefined) return operation.value;
    const known = this.#computedValues?.get(operation);
    return known?.head === head ? known.value : updatedValue(computation, this.#valueOf(head), operation.value);
  }

  delete(operation: DeleteOperation): DeleteResponse {
    if (!operation.returnPrevious) return this.#delete(operation);
    const range = rangeOf(operation.key, operation.rangeEnd);
    const reads = this.#readsFor(operation.rangeEnd === undefined);
    const read = this.#output.cachedReads?.read(this.#view, range) ?? reads?.read(this.#view, range);
    if (read === undefined) return this.#delete(operation);
    const response = this.#delete({ ...operation, returnPrevious: false });
    if ('kind' in read) return { ...response, previous: read.keyValues };
    reads?.walks.set(response, read);
    return response;
  }

  #delete(operation: DeleteOperation): DeleteResponse {
    const { tree, versions } = this.#keyspace;
    const previous: KeyValue[] = [];
    if (operation.rangeEnd !== undefined) {
      const count = countLatest(tree.root, versions, operation);
      if (this.#shouldDeleteLazily(count)) {
        if (operation.returnPrevious && this.#countResults(count)) {
          this.#visitLive(operation, (head) => previous.push(this.#keyspace.keyValue(versions.key(head), head)));
        }
        this.#deleteRange(operation, count);
        return { kind: 'delete', revision: this.revisionNow, deleted: count, previous };
      }
    }

    const { detachedFrom: left } = this.#keyspace.leases;
    const { length } = left;
    let deleted = 0;
    for (const key of this.#keysToDelete(operation)) {
      const head = tree.locate(key);
      if (head === NO_VERSION || isTombstone(head)) continue;
      if (operation.returnPrevious && this.#countResults(1)) previous.push(this.#keyspace.keyValue(key, head));
      this.#deleteKey(key, head);
      deleted++;
    }

    if (operation.rangeEnd !== undefined) left.length = length;
    return { kind: 'delete', revision: this.revisionNow, deleted, previous };
  }

  /**
   * The threshold counts the command's earlier changes too, because a transaction may delete thousands of ranges just
   * below it.
   */
  #shouldDeleteLazily(count: number): boolean {
    return (
      count >= this.#lazyDeletionKeysMin ||
      (count >= FURTHER_LAZY_DELETION_KEYS_MIN && this.#changes + count >= this.#lazyDeletionKeysMin)
    );
  }

  /** Counts `count` more key-values towards the response's limit. Returns false if the limit is exceeded. */
  #countResults(count: number): boolean {
    this.#resultsLeft -= count;
    return this.#resultsLeft >= 0;
  }

  /** Visits the newest version of each live key in a range, in key order. */
  #visitLive(range: KeyRange, visit: (head: Version) => void): void {
    const cursor = new Cursor(this.#keyspace.tree.root, this.#keyspace.versions, range, true);
    for (; cursor.version !== NO_VERSION; cursor.next()) {
      if (!isTombstone(cursor.version)) visit(cursor.version);
    }
  }

  /**
   * Deletes a large range by marking whole subtrees as deleted; each key's tombstone is written later
   * (lazy-deletion.ts). Only watched keys are visited one by one, because watchers need a delete event for each key.
   */
  #deleteRange(range: KeyRange, count: number): void {
    for (const watched of this.#partsWithEvents(range, count)) {
      this.#visitLive(watched, (head) => this.#addDeleteEvent(head));
    }
    this.#deleteLazily({ first: range.key, count }, range);
  }

  #deleteLazily(keys: DeletedKeys, span: KeyRange): LazyDeletion {
    this.#keyspace.slots.invalidate(span);
    this.#undo?.checkpointTree();
    const deletion = new LazyDeletion(this.#keyspace, keys, this.#revision + 1, this.#order);
    this.#undo?.add({ deletion, span });
    this.#changes++;
    this.deletions.push(deletion);
    return deletion;
  }

  /**
   * Returns the parts of `range` for which a deletion of `deleted` keys must create events. Call this before the
   * deletion. If too many of the keys may be watched, defers the range and returns no parts.
   */
  #partsWithEvents(range: KeyRange, deleted: number): readonly KeyRange[] {
    const { tree, versions } = this.#keyspace;
    const parts = this.#output.watchedWithin?.(range) ?? NO_RANGES;
    let keysLeft = this.#output.deferredKeysMin - this.#events.length;
    if (deleted < keysLeft) return parts;
    for (const part of parts) {
      keysLeft -= countLatest(tree.root, versions, part);
      if (keysLeft > 0) continue;
      this.deferred.push(range);
      return NO_RANGES;
    }
    return parts;
  }

  /** Deletes the keys of a revoked or expired lease, in key order [E28]. */
  deleteLeased(lease: LeaseId): void {
    const { leases, tree } = this.#keyspace;
    if (leases.attachedKeyCount(lease) < this.#lazyDeletionKeysMin) {
      for (const key of leases.keysOf(lease).toArray()) this.#deleteLive(key);
      return;
    }
    const span = leases.span(lease);
    if (span === undefined) return;
    const all = leases.attachedKeys(lease).toArray();
    const keys = leases.detachIfDeleted === undefined ? all : filterLiveKeys(tree.root, all, span);
    leases.clear(lease);
    if (keys.length > 0) this.#deleteLargeLease(keys, span);
  }

  /**
   * Lazily deletes the keys of a lease that has many keys. Only the watched keys are visited, to create their delete
   * events. `keys` must be live, sorted, and inside the key range `span`.
   */
  #deleteLargeLease(keys: readonly Key[], span: KeyRange): void {
    if (countLatest(this.#keyspace.tree.root, this.#keyspace.versions, span) === keys.length) {
      // All live keys in the key range `span` belong to the lease. Delete the whole range instead, which has the same
      // effect and is cheaper.
      this.#deleteRange(span, keys.length);
      return;
    }
    const parts = this.#partsWithEvents(span, keys.length);
    const deletion = this.#deleteLazily(keys, span);
    for (const watched of parts) {
      for (const tombstone of deletion.walk(watched)) this.#addDeleteEvent(tombstone);
    }
  }

  #deleteLive(key: Key): void {
    const head = this.#keyspace.tree.locate(key);
    if (head === NO_VERSION || isTombstone(head)) throw new Error('a lease refers to a key that does not exist');
    this.#deleteKey(key, head);
  }

  #deleteKey(key: Key, head: Version): void {
    this.#changes++;
    const tombstone = this.#keyspace.delete(key, head, this.#revision + 1, this.#order);
    this.#undo?.add(tombstone);
    if (this.#output.watchedWithin !== undefined) this.#addDeleteEvent(head);
  }

  /**
   * Collects the versions up front, because deleting would invalidate the cursor. Strings for all keys at once might
   * not fit the heap.
   */
  *#keysToDelete(operation: DeleteOperation): Generator<Key, void> {
    if (operation.rangeEnd === undefined) {
      yield operation.key;
      return;
    }
    const heads: Version[] = [];
    this.#visitLive(operation, (head) => heads.push(head));
    for (const head of heads) yield this.#keyspace.versions.key(head);
  }

  #addDeleteEvent(head: Version): void {
    this.hasTooManyEvents ||= this.#events.length >= this.#output.eventsMax;
    if (this.hasTooManyEvents) return;
    const key = this.#keyspace.versions.key(head);
    const keyValue = deletedKeyValue(key, this.#revision + 1);
    this.#events.push({ type: 'delete', keyValue, previous: this.#previousValue(key, head) });
  }

  /** Returns the key's state before this command, which events report as `previous` [E21]. */
  #previousValue(key: Key, head: Version): KeyValue | undefined {
    const version = this.#keyspace.versions.at(head, this.#revision);
    return version === NO_VERSION || isTombstone(version) ? undefined : this.#keyspace.keyValue(key, version);
  }
}

function boundedPuts(operation: Operation): readonly Operation[] {
  if (operation.kind === 'txn') return [...operation.success, ...operation.failure].flatMap(boundedPuts);
  return operation.kind === 'put' && operation.update?.bounds !== undefined ? [operation] : [];
}

function chosenBranch(txn: TxnOperation, succeeded: boolean | undefined): readonly Operation[] {
  if (succeeded === undefined) throw new Error('missing comparison result for a transaction');
  return succeeded ? txn.success : txn.failure;
}

/**
 * Returns true if a range request inside a transaction must fail as `compacted` because its revision is negative.
 *
 * Outside a transaction, a negative revision means the latest revision. Inside a transaction, etcd instead refuses any
 * revision below its compacted revision, which is -1 before the first compaction. As a result:
 *
 * - Revision -1 means the latest revision until the first compaction, and fails afterwards.
 * - Every other negative revision always fails.
 */
function isRejectedNegativeRevision(revision: number, compactRevision: number): boolean {
  return revision < 0 && (compactRevision > 0 || revision < -1);
}

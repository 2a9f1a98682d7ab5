/**
 * The key-value state machine: commands in, responses and events out.
 *
 *     apply(command)     txn.ts validates and chooses the branch -> writer.ts runs it
 *                          -> keyspace.ts changes tree, slabs, leases and counts
 *                        control.ts: cluster time, leases, alarms; deduplicator.ts: retried commands
 *     range(operation)   range.ts
 *     lease(), leases()  lease-queries.ts
 *     historyScan()      history-scan.ts, over revision-index.ts
 *     browse()           browse/: folders, search and changes, within a user's permissions
 *     sweep(keys)        compaction.ts, paced by debt.ts; readers.ts says which compacted versions must stay
 *     freeze()           snapshot.ts -> bytes -> loader.ts -> another store
 *
 * The store is deterministic and uses no clock, disk, network or promise. The same commands in the same order give the
 * same revisions, responses, events and hashes on every member. These results do not depend on memory layout, on the
 * progress of the sweep, or on which snapshots a member has loaded.
 *
 * A refused command changes nothing. Nearly all refusals are decided before the first write; for the rest, writer.ts
 * rolls the writes back.
 */

import type { AccessRequest } from './auth/authorizer.js';
import { AuthStore } from './auth/permissions.js';
import { BrowseView } from './browse/view.js';
import { unreachable } from './bytes/bytes.js';
import { type ControlOperation, isControl } from './codec/control.js';
import { PlainPutReader } from './codec/plain-put.js';
import { Sweeper } from './history/compaction.js';
import { SweepDebt } from './history/debt.js';
import { HeldHistory } from './history/held-history.js';
import { changesOf, type KeyChange } from './history/key-changes.js';
import { checkKeyspace } from './keyspace/invariants.js';
import type { KeyRanges } from './keyspace/key-ranges.js';
import { Keyspace } from './keyspace/keyspace.js';
import { Readers } from './keyspace/readers.js';
import { SLAB_BYTES_DEFAULT } from './keyspace/slabs.js';
import type { Node } from './keyspace/tree.js';
import { isTombstone, NO_VERSION } from './keyspace/versions.js';
import type { AuthErrorCode, Author, AuthState } from './model/auth-types.js';
import type { StoreOptions } from './model/options.js';
import type { Platform } from './model/platform.js';
import {
  type Alarm,
  type Command,
  type CompactOperation,
  type DeleteOperation,
  type ErrorResponse,
  type Key,
  type KeyRange,
  type KeyValue,
  type LeaseId,
  type LeaseInfo,
  type Operation,
  type PutOperation,
  type RaiseRevisionOperation,
  type RangeOperation,
  type RangeResponse,
  type Response,
  type StoreErrorCode,
  type StoreEvent,
  type TxnOperation,
  usesReserve,
  type WriteLimits,
} from './model/types.js';
import { canPostponeReads, type LongResponse, type StartWalk } from './read/long-response.js';
import { PastRevisionCounts } from './read/past-revision-counts.js';
import { checkRevision, nextSlice, type RangeInSlices, readRange, wrapRangeInSlices } from './read/range.js';
import { RangeWalk } from './read/range-walk.js';
import type { ReadView } from './read/read-view.js';
import type { FrozenStoreState } from './snapshot/frozen-state.js';
import { EMPTY_STATE, type LoadedState, StoreLoader } from './snapshot/loader.js';
import { FrozenStore, hashSnapshot, StateHasher, type StoreHash } from './snapshot/snapshot.js';
import type { ApplyResult } from './write/applied.js';
import type { CachedReads } from './write/cached-results.js';
import { Control } from './write/control.js';
import { Deduplicator } from './write/deduplicator.js';
import { LAZY_DELETION_KEYS_MIN } from './write/lazy-deletion.js';
import { LeaseQueries } from './write/lease-queries.js';
import { PendingDeletions } from './write/pending-deletions.js';
import { passesAllChecks, runPlainPut } from './write/plain-put.js';
import type { RevisionDates } from './write/revision-dates.js';
import { exceedsScanLimit } from './write/scans.js';
import { choosePath, isReadOnly, TXN_OPERATIONS_MAX, validateOperation } from './write/txn.js';
import { KeyspaceWriter, NO_EVENTS, refusal, refused } from './write/writer.js';

/**
 * Highest revision that a `raise-revision` command may request. The limit leaves enough higher revisions for the
 * lifetime of any store.
 */
export const REVISION_MAX: number = 2 ** 52;

export class StateMachine extends LeaseQueries {
  readonly #platform: Platform;
  /**
   * Only history-scan.ts, the count of work (cost.ts), the leader's background tasks and tests read this field from
   * outside.
   */
  readonly keyspace: Keyspace;
  readonly readers: Readers;
  readonly sweepDebt: SweepDebt;
  /** The wall-clock times of revisions. The state machine records the log's time entries here. */
  readonly dates: RevisionDates;
  readonly deduplicator: Deduplicator;
  readonly #control: Control;
  /** Number of keys that the last sweep() worked on. */
  lastSweptKeys = 0;
  readonly #sweeper: Sweeper;
  readonly #txnOperationsMax: number;
  readonly #plainPut: PlainPutReader;
  readonly #pastRevisionCounts: PastRevisionCounts;
  readonly #lazyDeletionKeysMin: number;
  readonly #deletions: PendingDeletions;
  #revision: number;
  #compactRevision: number;
  /** Whether apply() returns events (see StoreOptions). May be changed between commands. */
  collectEvents: boolean;
  /**
   * Callback that returns the parts of a key range that have watchers, sorted and without overlaps. The store calls it
   * for large deletions only, to avoid creating events that nobody watches. The default returns the whole range.
   */
  watchedWithin: (range: KeyRange) => readonly KeyRange[] = (range) => [range];
  /** Maximum number of events that the deletions in one command may produce. May be changed between commands. */
  eventsMax: number = Number.POSITIVE_INFINITY;
  /** A large deletion with at least this many watched keys creates no events: see Applied.deferred. */
  deferredKeysMin: number = Number.POSITIVE_INFINITY;

  /** Creates an empty store. Only StateMachine.loader() passes `loaded`, the state from a snapshot. */
  constructor(platform: Platform, options: StoreOptions = {}, loaded?: LoadedState) {
    const keyspace = loaded?.keyspace ?? new Keyspace(platform, options.slabBytes ?? SLAB_BYTES_DEFAULT);
    const state = loaded ?? EMPTY_STATE;
    const authStore = new AuthStore(platform, keyspace.leasesForAuth, () => this.clusterVersion, loaded?.auth);
    const control = new Control(platform, keyspace.leases, state, authStore);
    super(control);

    this.#control = control;
    if (options.sharesKeyLeases === true) control.sharedKeyLeasesSince = 0;
    this.#platform = platform;
    this.#plainPut = new PlainPutReader(platform);
    this.keyspace = keyspace;
    this.#pastRevisionCounts = new PastRevisionCounts(keyspace);
    this.#deletions = new PendingDeletions(keyspace);

    this.#revision = state.revision;
    this.#compactRevision = state.compactRevision;
    this.dates = this.#control.revisionDates;
    this.deduplicator = new Deduplicator(platform, this.#control);

    this.readers = new Readers(this.keyspace, options.slowReadersBytesMax, (from) => {
      this.#sweeper.onReaderReleased(from < this.#compactRevision);
      if (from < this.#compactRevision) this.#trimChanges();
    });
    this.sweepDebt = new SweepDebt(this.keyspace);
    // Tell the Sweeper, which frees old versions, that its work is done up to the compacted revision. A snapshot
    // contains no compacted versions.
    this.#sweeper = new Sweeper(this.keyspace, this.readers, this.#compactRevision, () => this.#trimChanges());

    this.#txnOperationsMax = options.txnOperationsMax ?? TXN_OPERATIONS_MAX;
    this.collectEvents = options.collectEvents ?? true;
    this.#lazyDeletionKeysMin = options.markedKeysMin ?? LAZY_DELETION_KEYS_MIN;
  }

  /**
   * Returns a loader that builds a store from the output of FrozenStore.chunks(). The loader accepts the bytes in
   * pieces of any size.
   */
  static loader(platform: Platform, options: StoreOptions = {}): StoreLoader<StateMachine> {
    const slabBytes = options.slabBytes ?? SLAB_BYTES_DEFAULT;
    return new StoreLoader(platform, slabBytes, (loaded) => new StateMachine(platform, options, loaded));
  }

  /** Releases the memory that StoreLoader.preallocate() reserved and that no write has used. */
  releasePreallocated(): void {
    this.keyspace.slabs.releasePreallocated(0);
  }

  /** Revision of the last change; 1 in an empty store. */
  get revision(): number {
    return this.#revision;
  }

  /** Revision of the last compaction, or 0 if there has been none. Older revisions cannot be read. */
  get compactRevision(): number {
    return this.#compactRevision;
  }

  /** Number of live keys. */
  get keyCount(): number {
    return this.keyspace.tree.liveCount;
  }

  /**
   * Estimated memory of keys, values, leases and history, in bytes. Compacted history counts until sweep() has freed or
   * pinned it.
   */
  get bytes(): number {
    const { bytes, leases, changes } = this.keyspace;
    return bytes + leases.bytesAt(this.clusterVersion) + changes.bytes - this.pinnedBytes;
  }

  /**
   * Estimated memory of the compacted history that readers hold, in bytes. It is not part of `bytes`, so readers cannot
   * fill the quota.
   */
  get pinnedBytes(): number {
    return this.keyspace.pins.bytes + this.keyspace.pins.indexBytes;
  }

  /**
   * The portion of `bytes` that is on the JavaScript heap: the tree, long keys, and the leases that are not packed,
   * with their keys.
   */
  get heapBytes(): number {
    const { heapBytes, leases, pins } = this.keyspace;
    return heapBytes + leases.heapBytesAt(this.clusterVersion) - pins.heapBytes;
  }

  /**
   * Estimated number of bytes that a compaction at the current revision would free. These bytes are included in
   * `bytes`.
   */
  get historyBytes(): number {
    return this.keyspace.historyBytes + this.keyspace.changes.bytes - this.pinnedBytes;
  }

  /** Estimated size of a snapshot, in bytes. The estimate is too high if the store holds old versions. */
  get streamBytes(): number {
    return this.keyspace.streamBytes;
  }

  /**
   * Bytes allocated for the memory blocks (slabs) that hold records. Includes dead records whose space has not been
   * reclaimed yet.
   */
  get slabBytes(): number {
    return this.keyspace.slabs.allocatedBytes;
  }

  /** Highest command version allowed in the log. It is raised only when every member supports the new version. */
  get clusterVersion(): number {
    return this.#control.clusterVersion;
  }

  /** Raises the cluster version. Does nothing if `version` is lower than the current version. */
  raiseClusterVersion(version: number): void {
    this.#control.clusterVersion = Math.max(this.#control.clusterVersion, version);
  }

  /** Cluster time in milliseconds: the latest time stamp of an applied command. */
  get timeMs(): number {
    return this.#control.timeMs;
  }

  /** The offset of wall-clock time from cluster time (see DateMark), or 0 if unknown. */
  get epochMs(): number {
    return this.#control.date.epochMs;
  }

  /** The active alarms, sorted by member. */
  alarms(): readonly Alarm[] {
    return this.#control.alarms;
  }

  get auth(): AuthState {
    return this.#control.authStore.state;
  }

  /**
   * Returns an error code if the request is denied, otherwise undefined. Everything is allowed while authentication is
   * disabled.
   */
  refusalOf(
    author: Author | undefined,
    demand: AccessRequest,
    ifCostly?: 'allowed' | 'denied',
  ): AuthErrorCode | undefined {
    return this.#control.authStore.refusalOf(author, demand, ifCostly);
  }

  /** Returns the keys that the author may read, or undefined for all keys. */
  readableBy(author: Author | undefined): KeyRanges | undefined {
    return this.#control.authStore.readableBy(author);
  }

  /** Keeps the changes from `revision` on readable by historyScan(), whatever is compacted later. */
  holdHistory(revision: number): HeldHistory {
    return new HeldHistory(this, this.readers, revision);
  }

  /**
   * Applies a command. If the command is rejected, returns an error response instead of throwing. `resultsMax` is the
   * maximum number of key-values that the command's range reads and deletions may return. With `mayPostpone`, large
   * reads are left to Applied.walks.
   */
  apply(command: Command, resultsMax: number = Number.POSITIVE_INFINITY, mayPostpone = false): ApplyResult {
    const { authStore } = this.#control;
    this.#control.advanceTime(command);
    if (!authStore.state.isEnabled) return this.#applyOnce(command, resultsMax, mayPostpone);
    const { operation, author } = command;
    const denied = authStore.refusalOf(author, operation);
    if (denied !== undefined) {
      if (isControl(operation)) this.#control.advanceTime(operation);
      return refused(denied);
    }
    const before = this.#revision;
    const applied = this.#applyOnce(command, resultsMax, mayPostpone);
    if (this.#revision > before) authStore.authors.record(before + 1, author);
    return applied;
  }

  #applyOnce(command: Command, resultsMax: number, mayPostpone: boolean): ApplyResult {
    if (command.requestId === undefined) return this.#apply(command, resultsMax, mayPostpone);
    return this.deduplicator.apply(command, command.requestId, (cachedReads) =>
      this.#apply(command, resultsMax, mayPostpone, cachedReads),
    );
  }

  #apply(
    { operation, limits, author }: Command,
    resultsMax: number,
    mayPostpone: boolean,
    cachedReads?: CachedReads,
  ): ApplyResult {
    switch (operation.kind) {
      case 'put':
      case 'delete':
      case 'txn': {
        const startWalk = mayPostpone && canPostponeReads(operation) ? this.#startWalk : undefined;
        return this.#write(operation, this.#writer(limits, resultsMax, startWalk, cachedReads));
      }

      case 'auth': {
        const denied = this.#control.applyAuthChange(operation, this.#revision);
        return denied ? refused(denied) : { response: { kind: 'auth', revision: this.#revision }, events: NO_EVENTS };
      }

      case 'compact':
        return { response: this.#compact(operation), events: NO_EVENTS };
      case 'raise-revision':
        return { response: this.#applyRaiseRevision(operation), events: NO_EVENTS };
      case 'lease-grant':
      case 'lease-renew':
      case 'lease-revoke':
      case 'lease-expire':
      case 'alarm':
        return this.#applyControl(operation, author);
      default:
        return unreachable(operation);
    }
  }

  /**
   * Applies a plain put straight from its encoded bytes, with the result that apply() would have. Returns undefined,
   * without changing anything, if the caller must use apply() instead. If `isAwaited` is false, the response may lack
   * the previous key-value.
   */
  applyPlainPut(bytes: Uint8Array, start: number, end: number, isAwaited = true): ApplyResult | undefined {
    const put = this.#plainPut.read(bytes, start, end);
    const control = this.#control;
    if (put === undefined || !passesAllChecks(this.keyspace, control, put)) return undefined;

    const { operation, requestId, author } = put;
    const session = requestId && this.deduplicator.beginFirstAttempt(author, requestId);
    if (requestId !== undefined && session === undefined) return undefined;

    control.advanceTime(put);
    const isRead = isAwaited || session !== undefined;
    const applied = runPlainPut(this.keyspace, control, operation, ++this.#revision, isRead, this.collectEvents);

    if (control.authStore.state.isEnabled) control.authStore.authors.record(this.#revision, author);
    if (requestId !== undefined && session !== undefined) {
      this.deduplicator.cacheResult(session, requestId, applied.response);
    }
    return applied;
  }

  #write(operation: PutOperation | DeleteOperation | TxnOperation, writer: KeyspaceWriter): ApplyResult {
    const invalid = validateOperation(operation, this.#txnOperationsMax) ?? this.#control.blockingAlarm(operation);
    if (invalid !== undefined) return refused(invalid);

    let response: Response;
    switch (operation.kind) {
      case 'put':
        response = this.#checkScanLimit(operation) ?? writer.checkPut(operation) ?? writer.put(operation);
        break;
      case 'delete':
        response = writer.delete(operation);
        break;
      case 'txn':
        response = this.#transaction(writer, operation);
        break;
    }

    this.#revision = writer.revisionNow;
    if (this.keyspace.leases.detachedFrom.length > 0) this.keyspace.endEmptyLeases();

    const { changedEvents: events, deletions, deferred, hasTooManyResults, hasTooManyEvents, walks } = writer;
    const isPartial = deletions.length > 0;
    if (!isPartial && !hasTooManyResults && !hasTooManyEvents && walks === undefined) return { response, events };
    this.#deletions.add(deletions);
    return { response, events, isPartial, deferred, hasTooManyResults, hasTooManyEvents, walks };
  }

  #writer(
    limits: WriteLimits | undefined,
    resultsMax = Infinity,
    startWalk?: StartWalk,
    cachedReads?: CachedReads,
    isQuery = false,
  ): KeyspaceWriter {
    const watchedWithin = this.collectEvents ? this.watchedWithin : undefined;
    const { keyspace, eventsMax, deferredKeysMin, revision, compactRevision } = this;
    const demand = { watchedWithin, eventsMax, deferredKeysMin, resultsMax, startWalk, cachedReads, isQuery };
    return new KeyspaceWriter(
      keyspace,
      revision,
      compactRevision,
      limits,
      demand,
      this.#lazyDeletionKeysMin,
      this.#control,
    );
  }

  /**
   * Applies a lease or alarm operation. While the `corrupt` alarm is active, only alarm operations and lease renewals
   * succeed. This matches etcd, where renewals bypass the log and so are not blocked by the alarm.
   */
  #applyControl(operation: ControlOperation, author: Author | undefined): ApplyResult {
    const control = this.#control;
    control.advanceTime(operation);

    if (operation.kind === 'alarm') {
      const alarms = control.setAlarm(operation);
      return { response: { kind: 'alarm', revision: this.#revision, alarms }, events: NO_EVENTS };
    }
    if (operation.kind === 'lease-renew') return this.#leaseResponse(control.renew(operation.lease));

    if (operation.kind === 'lease-expire' && operation.date !== undefined) control.syncWallClock(operation.date);
    if (control.hasAlarm('corrupt')) return refused('corrupt');

    switch (operation.kind) {
      case 'lease-grant':
        return control.hasAlarm('no-space') && !usesReserve(operation)
          ? refused('no-space')
          : this.#leaseResponse(control.grant(operation, author));
      case 'lease-revoke': {
        const { lease } = operation;
        return control.leases.has(lease) ? this.#endLeases([lease]) : refused('lease-not-found');
      }
      case 'lease-expire':
        return this.#endLeases(
          [...new Set(operation.leases)].filter((lease) => control.hasExpired(lease, this.keyspace)),
        );
      default:
        return unreachable(operation);
    }
  }

  #leaseResponse(outcome: LeaseInfo | StoreErrorCode): ApplyResult {
    if (typeof outcome === 'string') return refused(outcome);
    const { lease, ttlSeconds } = outcome;
    return { response: { kind: 'lease', revision: this.#revision, lease, ttlSeconds }, events: NO_EVENTS };
  }

  /** Removes the leases, which must exist. Each lease has its keys deleted in a revision of its own [E28]. */
  #endLeases(leases: readonly LeaseId[]): ApplyResult {
    const events: StoreEvent[] = [];
    const deferred: KeyRange[] = [];
    let isPartial = false;
    let hasTooManyEvents = false;

    for (const lease of leases) {
      const writer = this.#writer(undefined);
      writer.deleteLeased(lease);
      this.#revision = writer.revisionNow;
      this.#control.leases.end(lease);

      this.#deletions.add(writer.deletions);
      isPartial ||= writer.deletions.length > 0;
      deferred.push(...writer.deferred);
      hasTooManyEvents ||= writer.hasTooManyEvents;
      for (const event of writer.changedEvents) events.push(event);
    }

    this.keyspace.endEmptyLeases();
    const response = { kind: 'lease-end', revision: this.#revision, ended: leases } as const;
    return { response, events, isPartial, deferred, hasTooManyEvents };
  }

  #checkScanLimit(operation: Operation): Response | undefined {
    return exceedsScanLimit(operation, this.keyspace, this.clusterVersion) ? refusal('too-many-operations') : undefined;
  }

  #transaction(writer: KeyspaceWriter, operation: TxnOperation): Response {
    const refused = this.#checkScanLimit(operation);
    if (refused !== undefined) return refused;
    const path = choosePath(operation, this.keyspace);
    return writer.checkTransaction(operation, path) ?? writer.transaction(operation, path);
  }

  /**
   * Compacts the history in nearly constant time [E16]. Old versions only become unreadable here; sweep() frees their
   * memory later.
   */
  #compact(operation: CompactOperation): Response {
    const { revision } = operation;
    if (this.#control.hasAlarm('corrupt')) return refusal('corrupt');
    if (revision <= this.#compactRevision) return refusal('compacted');
    if (revision > this.#revision) return refusal('future-revision');
    this.#compactRevision = revision;
    this.dates.compacted(revision);
    this.#trimChanges();
    return { kind: 'compact', revision: this.#revision };
  }

  #applyRaiseRevision({ revision }: RaiseRevisionOperation): Response {
    if (this.#control.hasAlarm('corrupt')) return refusal('corrupt');
    if (revision > REVISION_MAX) return refusal('future-revision');
    this.raiseRevision(Math.max(1, revision + 1 - this.#revision));
    return { kind: 'compact', revision: this.#revision };
  }

  /**
   * Raises the revision by the given amount and marks all earlier revisions as compacted (etcd's --bump-revision and
   * --mark-compacted). Use this when replacing a cluster, so that watchers of the old cluster notice that they may have
   * missed changes.
   */
  raiseRevision(by: number): void {
    this.#revision += by;
    this.#compactRevision = this.#revision;
    this.dates.clear();
    this.#trimChanges();
  }

  #trimChanges(): void {
    const { changes, pins } = this.keyspace;
    changes.trim(this.readers.firstIndexed(this.#compactRevision), this.#sweeper.trimmedRevision);
    pins.indexBytes = changes.bytesBelow(this.#compactRevision);
    this.#pastRevisionCounts.compacted(this.#compactRevision);
  }

  /** Reads a range of keys, either at the latest revision or at an older one. */
  range(operation: RangeOperation): RangeResponse | ErrorResponse {
    if (operation.key === '') return refusal('key-empty');
    return readRange(this.#view(), operation);
  }

  /**
   * Returns an iterator over a range's results. The iterator is valid only in the current event loop turn, unless you
   * call its retain().
   */
  walkRange(operation: RangeOperation): RangeWalk | ErrorResponse {
    if (operation.key === '') return refusal('key-empty');
    const refusedRevision = checkRevision(operation.revision, this.#revision, this.#compactRevision);
    if (refusedRevision !== undefined) return refusedRevision;
    return this.#walk(this.#view(), operation);
  }

  /**
   * A walk in the middle of a command can also read the revision before that command, which is still the store's
   * revision.
   */
  #walk(view: ReadView, operation: RangeOperation): RangeWalk {
    const from = operation.revision > 0 ? operation.revision : this.#revision;
    return new RangeWalk(view, operation, () => {
      this.keyspace.tree.freeze();
      return this.readers.open(from, this.#revision);
    });
  }

  /**
   * Starts a postponed read, which counts keys incrementally. PastRevisionCounts would block once for each range of the
   * command.
   */
  readonly #startWalk: StartWalk = (operation, revision) =>
    this.#walk({ ...this.#view(), earlier: undefined, root: this.keyspace.tree.freeze(), revision }, operation);

  /**
   * Like range(), but reads incrementally from a frozen view, so later commands do not affect the result. Call
   * release() when done.
   */
  rangeInSlices(operation: RangeOperation): RangeInSlices | ErrorResponse {
    const walk = this.walkRange(operation);
    if ('kind' in walk) return walk;
    walk.retain();
    return wrapRangeInSlices(walk, { next: () => nextSlice(walk), release: () => walk.release() });
  }

  /** A view of the current state, valid only during this event loop turn. */
  #view(): ReadView {
    return {
      root: this.keyspace.tree.root,
      record: this.keyspace.record,
      revision: this.#revision,
      compactRevision: this.#compactRevision,
      compare: this.#platform.compare,
      earlier: this.#pastRevisionCounts,
    };
  }

  /** Runs a read-only transaction (see isReadOnly()), even if an alarm is active. */
  query(operation: TxnOperation): Response {
    return this.#query(operation, this.#writer(undefined));
  }

  /** Like query(), but postpones large reads. */
  longQuery(operation: TxnOperation): Response | LongResponse {
    const writer = this.#writer(undefined, Number.POSITIVE_INFINITY, this.#startWalk, undefined, true);
    const response = this.#query(operation, writer);
    return writer.walks === undefined ? response : { response, walks: writer.walks };
  }

  #query(operation: TxnOperation, writer: KeyspaceWriter): Response {
    if (!isReadOnly(operation)) {
      throw new Error('cannot run a transaction with writes as a query: apply it as a command');
    }
    const invalid = validateOperation(operation, this.#txnOperationsMax);
    return invalid === undefined ? this.#transaction(writer, operation) : refusal(invalid);
  }

  /** Returns the key's KeyValue at the latest revision, or undefined if the key does not exist. */
  get(key: Key): KeyValue | undefined {
    const version = this.keyspace.tree.find(key);
    return version === NO_VERSION || isTombstone(version) ? undefined : this.keyspace.keyValue(key, version);
  }

  /** Returns up to `changesMax` uncompacted changes of a key, newest first. */
  changesOf(key: Key, changesMax: number): readonly KeyChange[] {
    return changesOf(this, this.#control.authStore.authors, key, changesMax);
  }

  /** Returns a view for the functions in browse/. Call its release() when done. */
  browse(): BrowseView {
    return new BrowseView(this.#platform, this, this.#control.authStore);
  }

  #state(root: Node): FrozenStoreState {
    return {
      root,
      versions: this.keyspace.versions,
      revision: this.#revision,
      compactRevision: this.#compactRevision,
      isReleased: () => false,
    };
  }

  /** A view of the present state that later commands do not change. Nearly O(1). Call its release() when done. */
  freeze(): FrozenStore {
    const state = { ...this.#state(this.keyspace.tree.freeze()), control: this.#control.state };
    return new FrozenStore(this.#platform, state, this.bytes, this.readers.open(this.#compactRevision, this.#revision));
  }

  /** Number of readers that are not released. */
  get viewCount(): number {
    return this.readers.size;
  }

  /** Whether sweep() has finished with the last compaction. */
  get isSwept(): boolean {
    return this.#sweeper.trimmedRevision >= this.#compactRevision;
  }

  /** Total number of old versions that sweep() has freed. */
  get freedVersions(): number {
    return this.#sweeper.freedTotal;
  }

  /**
   * Frees the old versions of about `keysMax` keys. Returns true if there is more to free. After a result of false, new
   * work arises only from a write, a compaction or the end of a reader.
   */
  sweep(keysMax: number): boolean {
    const expanded = this.#deletions.writeTombstones(keysMax);
    const isSweeping = this.#sweeper.sweep(keysMax, this.#compactRevision);
    this.lastSweptKeys = expanded + keysMax - this.#sweeper.unusedBudget;
    const hasAborted = this.readers.enforceLimits(this.#compactRevision);
    const hasMore = isSweeping || hasAborted || this.#deletions.size > 0;
    this.sweepDebt.recordSweep(keysMax, hasMore);
    return hasMore;
  }

  /**
   * Hashes all key-values as of `revision` (by default the latest). The hash does not depend on compactions. Takes
   * linear time, about 0.3 s for a million keys.
   */
  hash(revision: number = this.#revision): StoreHash | ErrorResponse {
    const refusedRevision = checkRevision(revision, this.#revision, this.#compactRevision);
    return refusedRevision ?? new StateHasher(this.#platform, this.#state(this.keyspace.tree.root), revision).finish();
  }

  /** Like hash(), but works incrementally on a frozen view, so later commands do not affect the result. */
  hashInSlices(revision: number = this.#revision): StateHasher | ErrorResponse {
    return checkRevision(revision, this.#revision, this.#compactRevision) ?? this.freeze().hasher(revision);
  }

  /** The checksum of the whole state: keys, history, leases, alarms and time. Linear in the data. */
  stateHash(): number {
    const state = { ...this.#state(this.keyspace.tree.root), control: this.#control.state };
    return hashSnapshot(this.#platform, state);
  }

  /** Checks the store's internal invariants and throws on a violation. Takes linear time; intended for tests. */
  checkInvariants(): void {
    const indexedRevision = this.readers.firstIndexed(this.#compactRevision);
    checkKeyspace(
      this.keyspace,
      this.#revision,
      this.#compactRevision,
      indexedRevision,
      this.#sweeper.removedTombstones,
    );
  }
}

/**
 * Owns the key tree, keys, versions, slabs, leases and change index, and keeps them and the memory estimates
 * consistent. Callers are responsible for validation and for assigning revisions.
 */

import { compareBytes } from '../bytes/bytes.js';
import { SINCE } from '../model/features.js';
import { DELETE_WORK_BYTES, LAZY_TOMBSTONE_WORK_BYTES, PERMISSION_WORK_BYTES } from '../model/options.js';
import type { Platform } from '../model/platform.js';
import type { LeaseKeys } from '../model/types.js';
import { type Key, type KeyRange, type KeyValue, type LeaseId, NO_LEASE } from '../model/types.js';
import { KeyTable, PACKED_BYTES_MAX } from './key-table.js';
import { LeaseTable } from './leases.js';
import { ONCE_MARKER_PREFIX } from './marker-usage.js';
import { Pins } from './pins.js';
import { SlotIndexes } from './rate-limit-slots.js';
import { RECORD_HEADER_BYTES_MAX, RecordReader, writeRecord } from './record.js';
import { DELETION_HEAP_BYTES, RevisionIndex } from './revision-index.js';
import { Slabs } from './slabs.js';
import { rank, Tree } from './tree.js';
import { isTombstone, NO_VERSION, ROW_BYTES, type Version, Versions } from './versions.js';

/**
 * Estimated heap bytes per key. A key's slot in a leaf takes up to 20 bytes. The rest is room for a command that lists
 * every key, such as a deletion, or for the header of a long key's string.
 */
export const KEY_OVERHEAD_BYTES = 40;
/**
 * Size of one row of the version table, in bytes. Each version needs one row in addition to its record. Unused rows are
 * not counted.
 */
export const VERSION_OVERHEAD_BYTES: number = ROW_BYTES;
/**
 * Bytes per key to subtract from the memory estimate to get the size of a snapshot. This is the in-memory overhead of a
 * key, less about five bytes that a snapshot needs for the key's length and revision.
 */
const MEMORY_ONLY_BYTES_PER_KEY = KEY_OVERHEAD_BYTES + VERSION_OVERHEAD_BYTES - 5;

export class Keyspace {
  tree: Tree;
  readonly keys: KeyTable;
  readonly slabs: Slabs;
  readonly versions: Versions;
  readonly leases: LeaseTable;
  readonly slots: SlotIndexes = new SlotIndexes(this);
  readonly pins: Pins = new Pins();
  changes: RevisionIndex = new RevisionIndex();
  /** Record reader shared by all callers. Each read overwrites the previous result. */
  readonly record: RecordReader;
  /**
   * A second record reader, used only by createLazyTombstone() to write the tombstones of lazy deletions.
   * createLazyTombstone() needs its own reader, because it can run while the shared reader is in use.
   */
  readonly #lazyDeletionRecord: RecordReader;
  /** Estimated memory of keys, values and history, in bytes. */
  bytes = 0;
  /** The part of `bytes` for history: old versions and deleted keys. */
  historyBytes = 0;
  /**
   * Total bytes that the tombstones of lazy deletions (see createLazyTombstone()) have added to the memory estimate.
   * They are counted separately, because rolling back a transaction must not remove them from the estimate.
   */
  lazyTombstoneBytes = 0;
  lazyHistoryBytes = 0;
  /** Total work of commands beyond reading them, expressed as equivalent bytes of log (cost.ts). */
  workBytes = 0;
  /** Estimated bytes of all puts so far. This count only grows. */
  writtenBytes = 0;
  /** The leases as permission checks see them. A check that visits a lease's keys counts as work. */
  readonly leasesForAuth: LeaseKeys = {
    ids: () => this.leases.ids(),
    span: (lease) => this.leases.span(lease),
    keysVersionOf: (lease) => this.leases.attachedKeys(lease),
    lazyDeletions: () => this.leases.lazyDeletions,
    keysOf: (lease, isSkipped) => {
      const count = (key: Key): void => {
        // An idempotency marker costs extra, because the check parses its name.
        this.workBytes += PERMISSION_WORK_BYTES + (key.startsWith(ONCE_MARKER_PREFIX) ? key.length : 0);
      };
      if (this.leases.detachIfDeleted === undefined) return this.leases.visitKeys(lease, count, isSkipped);
      return this.leases.visitKeys(lease, count, (range) => isSkipped?.(range) === true || this.#isDeleted(range));
    },
  };
  /** Total bytes of history that garbage collection has freed. */
  #freedBytes = 0;
  readonly compareValues: typeof compareBytes;
  /** See Platform.heapBytes. */
  readonly heapLimitBytes: number;

  constructor(platform: Platform, slabBytes: number) {
    this.compareValues = platform.compare ?? compareBytes;
    this.heapLimitBytes = platform.heapBytes ?? Number.POSITIVE_INFINITY;
    this.slabs = new Slabs(platform, slabBytes);
    this.keys = new KeyTable(platform);
    this.leases = new LeaseTable(platform, this.keys);
    this.versions = new Versions(this.slabs, this.keys);
    this.tree = new Tree(this.versions);
    this.record = new RecordReader(this.versions);
    this.#lazyDeletionRecord = new RecordReader(this.versions);
  }

  /**
   * Writes the next version of `key`. `head` is the key's newest version, which the caller must get from
   * tree.locate(key) immediately before this call.
   */
  put(key: Key, head: Version, value: Uint8Array, lease: LeaseId, revision: number, order: number): Version {
    const { record, versions } = this;
    const handle = head === NO_VERSION ? this.keys.add(key) : versions.keyHandle(head);

    let createRevision = revision;
    let version = 1;
    let leaseBefore = NO_LEASE;
    if (head !== NO_VERSION && !isTombstone(head)) {
      record.read(head);
      createRevision = record.createRevision;
      version = record.version + 1;
      leaseBefore = record.lease;
      this.historyBytes += VERSION_OVERHEAD_BYTES + record.recordBytes;
    }

    const slabs = this.slabs;
    const slab = slabs.reserve(RECORD_HEADER_BYTES_MAX + value.length);
    const offset = slab.usedBytes;
    const end = writeRecord(slab.bytes, offset, revision - createRevision, version, lease, order, value);
    slabs.commit(slab, end);
    this.bytes += VERSION_OVERHEAD_BYTES + end - offset;
    this.writtenBytes += VERSION_OVERHEAD_BYTES + end - offset + key.length;

    const next = versions.add(handle, revision, slab, offset, head);
    if (head === NO_VERSION) {
      this.bytes += KEY_OVERHEAD_BYTES + key.length;
      this.tree.insert(next);
    } else {
      if (isTombstone(head)) {
        this.historyBytes -= KEY_OVERHEAD_BYTES + key.length;
        this.pins.set(head, 0, 0);
      }
      this.tree.replace(next);
    }

    this.changes.push(next, revision);
    this.slots.onKeyChanged(key, 'written');
    if (lease !== NO_LEASE || leaseBefore !== NO_LEASE) this.leases.move(handle, leaseBefore, lease, end - offset);
    return next;
  }

  /**
   * Deletes `key` and returns the tombstone. `head` must be the live version that tree.locate(key) has just returned.
   */
  delete(key: Key, head: Version, revision: number, order: number): Version {
    this.record.read(head);
    this.bytes += VERSION_OVERHEAD_BYTES;
    this.workBytes += DELETE_WORK_BYTES;
    this.historyBytes += deletedBytes(key.length, this.record.recordBytes);
    this.leases.move(this.versions.keyHandle(head), this.record.lease, NO_LEASE, 0);
    const tombstone = this.versions.addTombstone(this.versions.keyHandle(head), revision, order, head);
    this.changes.push(tombstone, revision);
    this.slots.onKeyChanged(key, 'deleted');
    this.tree.replace(tombstone);
    return tombstone;
  }

  /**
   * Ends each lease that was created for a key's TTL and lost its last key in this command (see `leases.detachedFrom`).
   * Call this after every command, so that empty leases do not accumulate.
   *
   * Exception: a lease that a range deletion has emptied is not ended. Members detach the keys of a large range at
   * different speeds, so they would disagree on when the lease ends. The leader ends such a lease with a command
   * instead (Control.abandoned()).
   */
  endEmptyLeases(): void {
    const { leases } = this;
    for (const lease of leases.detachedFrom) {
      if (!leases.has(lease) || this.holdsLiveKey(lease)) continue;
      leases.clear(lease);
      leases.end(lease);
    }
    leases.detachedFrom.length = 0;
  }

  /**
   * Whether the lease holds a live key other than `except`. A key that a lazy range deletion has deleted stays attached
   * until it is looked up, so runs of such keys are skipped. The result does not depend on the progress of garbage
   * collection.
   */
  holdsLiveKey(lease: LeaseId, except?: Key): boolean {
    for (const key of this.leases.attachedKeys(lease).except(this.#isDeleted)) {
      if (key === except) continue;
      this.tree.find(key);
      if (this.leases.attachedKeys(lease).has(key)) return true;
    }
    return false;
  }

  readonly #isDeleted = (range: KeyRange): boolean =>
    rank(this.tree.root, this.versions, range.key) === rank(this.tree.root, this.versions, range.rangeEnd as Key);

  /**
   * Creates the tombstone for a key that a lazy deletion has so far only marked as deleted. The caller inserts the
   * tombstone into the tree.
   *
   * The memory estimates grow by the tombstone's size. Rolling back a later command does not undo that growth.
   */
  createLazyTombstone(head: Version, revision: number, order: number): Version {
    const key = this.versions.keyHandle(head);
    this.#lazyDeletionRecord.read(head);
    const { recordBytes, lease } = this.#lazyDeletionRecord;
    const historyBytes = deletedBytes(this.keys.length(key), recordBytes);
    this.bytes += VERSION_OVERHEAD_BYTES;
    this.historyBytes += historyBytes;
    this.workBytes += LAZY_TOMBSTONE_WORK_BYTES;
    this.lazyTombstoneBytes += VERSION_OVERHEAD_BYTES;
    this.lazyHistoryBytes += historyBytes;
    if (lease !== NO_LEASE) this.leases.detach(key, lease);
    return this.versions.addTombstone(key, revision, order, head);
  }

  /** Undoes createLazyTombstone(), for a tombstone that is no longer in the tree. */
  undoLazyTombstone(tombstone: Version): void {
    const key = this.versions.keyHandle(tombstone);
    this.#lazyDeletionRecord.read(this.versions.previous(tombstone));
    const { recordBytes, lease } = this.#lazyDeletionRecord;
    this.lazyTombstoneBytes -= VERSION_OVERHEAD_BYTES;
    this.lazyHistoryBytes -= deletedBytes(this.keys.length(key), recordBytes);
    this.leases.move(key, NO_LEASE, lease, recordBytes);
    this.versions.free(tombstone);
  }

  /**
   * Undoes the change that created `undone`, which must be its key's newest version. The caller must restore the memory
   * estimates.
   */
  undoChange(undone: Version): void {
    const head = this.versions.previous(undone);
    if (this.tree.locate(this.versions.key(undone)) !== undone) {
      throw new Error("cannot undo a change that is not the key's latest version");
    }
    if (head === NO_VERSION) this.tree.remove();
    else this.tree.replace(head);
    this.discard(undone);
  }

  /** Like undoChange(), for a version that is no longer in the tree. */
  discard(undone: Version): void {
    const head = this.versions.previous(undone);
    const [from, to] = [this.#leaseOf(undone), this.#leaseOf(head)];
    this.leases.move(this.versions.keyHandle(undone), from, to, to === NO_LEASE ? 0 : this.record.recordBytes);
    this.changes.pop();
    this.slots.onKeyChanged(this.versions.key(undone), 'undone');
    if (head === NO_VERSION) this.keys.free(this.versions.keyHandle(undone));
    this.#releaseRecord(undone);
    this.versions.free(undone);
  }

  #leaseOf(version: Version): LeaseId {
    if (version === NO_VERSION) return NO_LEASE;
    this.record.read(version);
    return this.record.lease;
  }

  /** Counts a compacted version as pinned by readers. `withKey` is for the last tombstone of a deleted key. */
  pin(version: Version, withKey: boolean): void {
    this.record.read(version);
    const keyBytes = withKey ? this.keys.length(this.versions.keyHandle(version)) : 0;
    const slotBytes = withKey ? KEY_OVERHEAD_BYTES : 0;
    const heapBytes = slotBytes + (keyBytes > PACKED_BYTES_MAX ? keyBytes : 0);
    this.pins.set(version, VERSION_OVERHEAD_BYTES + this.record.recordBytes + slotBytes + keyBytes, heapBytes);
  }

  /**
   * Frees a compacted version that no reader can reach. `withKey` is for the tombstone of a key that has left the tree.
   */
  free(version: Version, withKey: boolean): void {
    let bytes = VERSION_OVERHEAD_BYTES + this.#releaseRecord(version);
    if (withKey) {
      const key = this.versions.keyHandle(version);
      bytes += KEY_OVERHEAD_BYTES + this.keys.length(key);
      this.keys.free(key);
    }
    this.pins.set(version, 0, 0);
    this.versions.free(version);
    this.bytes -= bytes;
    this.historyBytes -= bytes;
    this.#freedBytes += bytes;
  }

  /** Bytes of all versions that have ever been replaced or deleted. */
  get replacedBytes(): number {
    return this.historyBytes + this.#freedBytes;
  }

  /** Releases a version's record and returns the record's length. */
  #releaseRecord(version: Version): number {
    if (isTombstone(version)) return 0;
    this.record.read(version);
    const bytes = this.record.recordBytes;
    this.slabs.release(this.versions.slab(version), bytes);
    return bytes;
  }

  /**
   * Moves a version's record into another memory block (slab), and returns the record's length. Existing views of the
   * old bytes stay valid.
   */
  moveRecord(version: Version): number {
    this.record.read(version);
    const bytes = this.record.recordBytes;
    const from = this.versions.slab(version);
    const start = this.versions.offset(version);
    const to = this.slabs.reserve(bytes);
    const offset = to.usedBytes;
    to.bytes.set(from.bytes.subarray(start, start + bytes), offset);
    this.slabs.commit(to, offset + bytes);
    this.versions.setRecord(version, to, offset);
    this.slabs.release(from, bytes);
    return bytes;
  }

  /** Moves the key of `head` to the page that receives new keys, and returns the number of the key's versions. */
  moveKey(head: Version): number {
    const { keys, versions } = this;
    const old = versions.keyHandle(head);
    const key = keys.add(keys.text(old));
    const lease = this.#leaseOf(head);
    if (lease !== NO_LEASE) this.leases.replaceKeyHandle(lease, old, key);
    const count = versions.setKey(head, key);
    // Every version that a reader can reach now points to the copy, so the old key can be freed at once.
    keys.free(old);
    return count;
  }

  /**
   * Estimated bytes on the JavaScript heap. Values, versions and the bytes of short keys live outside the heap. The
   * objects around their arrays take less than one byte per version.
   */
  get heapBytes(): number {
    const keyBytes = this.keys.count * KEY_OVERHEAD_BYTES + this.keys.stringBytes;
    return keyBytes + this.versions.count + this.slots.reservedBytes + this.changes.deletions * DELETION_HEAP_BYTES;
  }

  /**
   * Like streamBytes, but also leaves out the memory overhead of history, so the estimate may err in both directions.
   */
  get likelyStreamBytes(): number {
    const { liveCount } = this.tree;
    const deletedKeys = this.keys.count - liveCount;
    const oldVersions = this.versions.count - liveCount;
    const overheadBytes = deletedKeys * KEY_OVERHEAD_BYTES + oldVersions * VERSION_OVERHEAD_BYTES;
    return Math.max(0, this.streamBytes - overheadBytes);
  }

  /** See StateMachine.streamBytes. */
  get streamBytes(): number {
    const bytes = Math.max(this.slabs.liveBytes, this.bytes - this.tree.liveCount * MEMORY_ONLY_BYTES_PER_KEY);
    return this.leases.bytesAt(SINCE.lightKeyLeases) + Math.max(0, bytes - this.pins.bytes);
  }

  /**
   * A long key is returned as the store's own string, so that a retained result does not keep the request's copy in
   * memory too.
   */
  keyValue(key: Key, version: Version): KeyValue {
    return this.record.keyValue(key.length > PACKED_BYTES_MAX ? this.versions.key(version) : key, version, false);
  }
}

/**
 * Returns how many bytes the history gains when a key is deleted. Counts the key, its last version and the tombstone.
 */
function deletedBytes(keyBytes: number, recordBytes: number): number {
  return 2 * VERSION_OVERHEAD_BYTES + recordBytes + KEY_OVERHEAD_BYTES + keyBytes;
}

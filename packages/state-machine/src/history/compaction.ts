/**
 * The sweep: incremental garbage collection of versions that compaction and later writes have made obsolete.
 *
 * A pass visits all keys in order, and does four things:
 * - It frees the compacted versions that no reader can read (readers.ts), and pins the others.
 * - It moves records out of mostly empty memory blocks (slabs.ts).
 * - It moves keys out of mostly empty pages (key-table.ts).
 * - It removes keys that have only a compacted tombstone left.
 *
 * The pass runs in bounded slices, and any command may run in between. Its only state is the current key and, within a
 * long chain, the current version.
 *
 * A version is readable from the revision that created it up to the revision before its replacement, and at least in
 * its own revision. Freeing a version from the middle of a chain leaves a gap, which no reader crosses: a reader begins
 * at the newest version in its frozen tree, and stops at its first revision.
 *
 *     versions   9 -> 8 -> 6 -> 5 -> 3 -> 2        compacted at 8, with a reader of revision 4
 *     swept      9 -> 8 ----------> 3
 *
 * The frozen tree of a reader may still contain a removed key, so the key and its tombstone wait for the readers that
 * saw the deletion.
 */
import { Cursor, EVERY_KEY_FROM } from '../keyspace/cursor.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Readers } from '../keyspace/readers.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import type { Key } from '../model/types.js';

/**
 * Garbage collection measures its work in keys visited. Moving this many bytes of records counts as visiting one key.
 */
const MOVED_BYTES_PER_KEY = 4096;
/**
 * Removing a key searches the tree twice, and counts as visiting this many more keys. A mass expiry leaves nothing but
 * such keys.
 */
const REMOVAL_COST_KEYS = 3;

/** The tombstones of keys that were removed from the tree together. */
interface RemovedKeys {
  readonly tombstones: Version[];
  /** Readers.openedTotal at the removal. Readers that opened later cannot see these keys. */
  readonly openedTotal: number;
  /** Lowest revision of the tombstones. */
  revision: number;
}

interface SweepPass {
  /** The compacted revision when the pass began. */
  readonly compactRevision: number;
  /** The key at which garbage collection resumes. All smaller keys have been visited. */
  position: Key;
  /** The last version that was visited in that key's chain, or NO_VERSION. */
  visited: Version;
}

export class Sweeper {
  readonly #keyspace: Keyspace;
  readonly #readers: Readers;
  #pass: SweepPass | undefined;
  /** The last complete garbage collection pass removed the history up to this revision. */
  trimmedRevision: number;
  /** Whether a reader has released compacted versions since the last garbage collection pass began. */
  #hasUnpinned = false;
  /** Removed keys that a reader may still see, oldest first. */
  #awaitingReaders: RemovedKeys[] = [];
  /** Removed keys that no reader can see, and that have yet to be freed. */
  readonly #freeable: RemovedKeys[] = [];
  /** Whether a reader has ended or advanced since #awaitingReaders was last checked. */
  #hasReaderLeft = false;
  /** Number of key versions freed so far. */
  freedTotal = 0;
  /** Remaining work budget of the current garbage collection step, measured in keys. */
  #budget = 0;

  constructor(keyspace: Keyspace, readers: Readers, trimmedRevision: number) {
    this.#keyspace = keyspace;
    this.#readers = readers;
    this.trimmedRevision = trimmedRevision;
  }

  /** The tombstones of removed keys that are not yet freed. Used by invariant checks. */
  get removedTombstones(): readonly Version[] {
    return [...this.#awaitingReaders, ...this.#freeable].flatMap(({ tombstones }) => tombstones);
  }

  /** Call this when a reader has ended or advanced. */
  onReaderReleased(wasCompacted: boolean): void {
    this.#hasReaderLeft = true;
    this.#hasUnpinned ||= wasCompacted && this.#keyspace.pins.bytes > 0;
  }

  /** Unused part of the last sweep()'s `keysMax` budget. Negative if the budget was exceeded. */
  get unusedBudget(): number {
    return this.#budget;
  }

  /** Garbage-collects the old versions of about `keysMax` keys. Returns true if more work is ready. */
  sweep(keysMax: number, compactRevision: number): boolean {
    this.#budget = keysMax;
    this.#freeRemoved();
    if (this.#pass === undefined && this.#shouldStartPass(compactRevision)) {
      this.#keyspace.slabs.beginEvacuation();
      this.#hasUnpinned = false;
      this.#pass = { compactRevision, position: '', visited: NO_VERSION };
    }
    if (this.#pass === undefined) return this.#freeable.length > 0;
    if (!this.#walk(this.#pass, compactRevision)) return true;
    this.trimmedRevision = this.#pass.compactRevision;
    this.#pass = undefined;
    return this.#freeable.length > 0 || this.#shouldStartPass(compactRevision);
  }

  #shouldStartPass(compactRevision: number): boolean {
    return compactRevision > this.trimmedRevision || this.#hasUnpinned || this.#keyspace.slabs.worthEvacuating();
  }

  /** Continues the garbage collection pass over all keys. Returns true when the pass is complete. */
  #walk(pass: SweepPass, compactRevision: number): boolean {
    const { tree, keys, versions } = this.#keyspace;
    // No command removes an existing key, so the key at which the pass paused is still the cursor's first key.
    const cursor = new Cursor(tree.root, versions, { key: pass.position, rangeEnd: EVERY_KEY_FROM });
    for (let head = cursor.version; head !== NO_VERSION; head = cursor.version) {
      if (!this.#sweepChain(pass, head, compactRevision)) {
        pass.position = versions.key(head);
        return false;
      }

      if (isTombstone(head) && versions.modRevision(head) < compactRevision) {
        const revision = versions.modRevision(head);
        if (versions.previous(head) === NO_VERSION && !this.#readers.canRead(revision, revision)) {
          const key = versions.key(head);
          this.#remove(key, head);
          cursor.seek(tree.root, key);
          continue;
        }
        this.#keyspace.pin(head, true);
      }

      if (keys.isInSparsePage(versions.keyHandle(head))) this.#budget -= this.#keyspace.moveKey(head);
      cursor.next();
    }
    return true;
  }

  /**
   * Garbage-collects a key's chain of versions, from new to old. Returns false if the work budget runs out before the
   * end of the chain.
   */
  #sweepChain(pass: SweepPass, head: Version, compactRevision: number): boolean {
    const keyspace = this.#keyspace;
    const { versions } = keyspace;
    if (pass.visited === NO_VERSION) {
      if (this.#budget <= 0) return false;
      this.#keepVersion(pass, head);
    }

    for (
      let version = versions.previous(pass.visited);
      version !== NO_VERSION;
      version = versions.previous(pass.visited)
    ) {
      if (this.#budget <= 0) return false;
      const first = versions.modRevision(version);
      const last = Math.max(first, versions.modRevision(pass.visited) - 1);
      if (last >= compactRevision) {
        this.#keepVersion(pass, version);
      } else if (this.#readers.canRead(first, last)) {
        keyspace.pin(version, false);
        this.#keepVersion(pass, version);
      } else {
        versions.setPrevious(pass.visited, versions.previous(version));
        this.#free(version, false);
      }
    }

    pass.visited = NO_VERSION;
    return true;
  }

  #keepVersion(pass: SweepPass, version: Version): void {
    pass.visited = version;
    this.#budget--;
    if (!this.#keyspace.versions.slab(version).evacuating) return;
    this.#budget -= Math.floor(this.#keyspace.moveRecord(version) / MOVED_BYTES_PER_KEY);
  }

  /** Removes a key whose only version is a compacted tombstone. */
  #remove(key: Key, tombstone: Version): void {
    const keyspace = this.#keyspace;
    this.#budget -= REMOVAL_COST_KEYS;
    keyspace.tree.locate(key);
    keyspace.tree.remove();

    const revision = keyspace.versions.modRevision(tombstone);
    if (!this.#readers.canRead(revision, Number.POSITIVE_INFINITY)) {
      this.#free(tombstone, true);
      return;
    }

    keyspace.pin(tombstone, true);
    const { openedTotal } = this.#readers;
    if (this.#awaitingReaders.at(-1)?.openedTotal !== openedTotal) {
      this.#awaitingReaders.push({ tombstones: [], openedTotal, revision });
    }
    const removed = this.#awaitingReaders.at(-1) as RemovedKeys;
    removed.tombstones.push(tombstone);
    removed.revision = Math.min(removed.revision, revision);
  }

  /** Frees the removed keys that no reader can see, until the work budget of the current call runs out. */
  #freeRemoved(): void {
    if (this.#hasReaderLeft) {
      this.#hasReaderLeft = false;
      const waiting = this.#awaitingReaders;
      this.#awaitingReaders = [];
      for (const removed of waiting) {
        (this.#readers.hasReached(removed.revision, removed.openedTotal) ? this.#awaitingReaders : this.#freeable).push(
          removed,
        );
      }
    }

    for (
      let removed = this.#freeable.at(-1);
      removed !== undefined && this.#budget > 0;
      removed = this.#freeable.at(-1)
    ) {
      this.#free(removed.tombstones.pop() as Version, true);
      if (removed.tombstones.length === 0) this.#freeable.pop();
    }
  }

  #free(version: Version, withKey: boolean): void {
    this.#keyspace.free(version, withKey);
    this.freedTotal += 1;
    this.#budget--;
  }
}

/**
 * The sweep: incremental garbage collection of versions that compaction and later writes have made obsolete.
 *
 * A pass visits all keys in order, and does four things:
 * - It unlinks compacted versions from their key's chain of versions.
 * - It moves records out of mostly empty memory blocks (slabs.ts).
 * - It moves keys out of mostly empty pages (key-table.ts).
 * - It removes keys that have only a compacted tombstone left.
 *
 * The pass runs in bounded slices, and any command may run in between. Its only state is the current key and, within a long chain, the
 * current version.
 *
 * Readers cannot observe the sweep: they never read below the compacted revision, and they traverse history with Versions.visibleBelow().
 * Chains are trimmed at `trimRevision`, the lowest compacted revision of the store and its frozen (read-only) views. A view that is never
 * released therefore pins history in memory.
 *
 * A reader follows a chain only as far as the newest version at or below its compacted revision. Older versions can therefore be freed as
 * soon as they are unlinked.
 *
 * If that newest version is a tombstone, the sweep unlinks it too, but frees it only after all current views are released. A view may still
 * read the tombstone's key and revision. For the same reason, the slot of a removed or moved key waits for all current views.
 */
import { Cursor, EVERY_KEY_FROM } from './cursor.js';
import type { KeyHandle } from './key-table.js';
import { KEY_OVERHEAD_BYTES, type Keyspace, VERSION_OVERHEAD_BYTES } from './keyspace.js';
import type { Key } from './types.js';
import { isTombstone, NO_VERSION, type Version } from './versions.js';

/** Garbage collection measures its work in keys visited. Moving this many bytes of records counts as visiting one key. */
const MOVED_BYTES_PER_KEY = 4096;

/**
 * Tombstones and keys that cannot be freed yet, because read-only views of the store may still read them.
 *
 * Views are numbered in creation order. `freezes` is the number of the newest view that may read the tombstones. Example: if `freezes` is
 * 3, the tombstones can be freed once views 1 to 3 are released.
 */
interface Waiting {
  readonly freezes: number;
  readonly tombstones: Version[];
  /** Freed after the tombstones, which may refer to these keys. */
  readonly keys: KeyHandle[];
}

interface Pass {
  readonly trimRevision: number;
  /** The key at which garbage collection resumes. All smaller keys have been visited. */
  position: Key;
  /**
   * The position at which garbage collection resumes within the current key's linked list of versions. `version` is the next version to
   * visit, and `newer` is its predecessor in the list.
   */
  resume: { readonly newer: Version; readonly version: Version } | undefined;
}

export class Sweeper {
  readonly #keyspace: Keyspace;
  #pass: Pass | undefined;
  /** The last complete garbage collection pass removed the history up to this revision. */
  trimmedRevision: number;
  /** Linked lists of old versions that have been unlinked from their keys but not yet freed. */
  readonly #detached: Version[] = [];
  /**
   * Batches of tombstones that are waiting to be freed, oldest first. A batch stays here as long as a read-only view of the store may read
   * it.
   */
  readonly #waiting: Waiting[] = [];
  /** Sequence number (starting at 1) of the oldest read-only view of the store that is still in use, or Infinity if there is none. */
  #oldestView = 0;
  /** Number of key versions freed so far. */
  freedTotal = 0;
  /** Remaining work budget of the current garbage collection step, measured in keys. */
  #budget = 0;

  constructor(keyspace: Keyspace, trimmedRevision: number) {
    this.#keyspace = keyspace;
    this.trimmedRevision = trimmedRevision;
  }

  /** Heads of the version chains that have been unlinked from their keys but not yet freed. Used by invariant checks. */
  get detached(): readonly Version[] {
    return [...this.#detached, ...this.#waiting.flatMap(({ tombstones }) => tombstones)];
  }

  /** Slots of removed or moved keys that are not yet freed. Used by invariant checks. */
  get waitingKeys(): readonly KeyHandle[] {
    return this.#waiting.flatMap(({ keys }) => keys);
  }

  /**
   * Garbage-collects the old versions of about `keysMax` keys. Returns true if more work is ready.
   * - `trimRevision`: the lowest compacted revision of any reader.
   * - `oldestView`: the number of the oldest read-only view still in use, counting from 1. Pass Infinity if no view is in use.
   */
  sweep(keysMax: number, trimRevision: number, oldestView: number): boolean {
    this.#budget = keysMax;
    this.#oldestView = oldestView;
    this.#free();
    if (this.#pass === undefined && !this.#begin(trimRevision)) return this.#hasToFree();
    const pass = this.#pass;
    if (pass !== undefined && this.#budget > 0 && this.#walk(pass)) {
      this.trimmedRevision = pass.trimRevision;
      this.#pass = undefined;
    }
    this.#free();
    return this.#pass !== undefined || this.#hasToFree() || this.#isWorthPass(trimRevision);
  }

  #isWorthPass(trimRevision: number): boolean {
    return trimRevision > this.trimmedRevision || this.#keyspace.slabs.worthEvacuating();
  }

  #begin(trimRevision: number): boolean {
    if (!this.#isWorthPass(trimRevision)) return false;
    this.#keyspace.slabs.beginEvacuation();
    this.#pass = { trimRevision: Math.max(trimRevision, this.trimmedRevision), position: '', resume: undefined };
    return true;
  }

  /** Continues the garbage collection pass over all keys. Returns true when the pass is complete. */
  #walk(pass: Pass): boolean {
    const { tree, keys, versions } = this.#keyspace;
    const cursor = new Cursor(tree.root, versions, { key: pass.position, rangeEnd: EVERY_KEY_FROM });
    for (let head = cursor.version; head !== NO_VERSION; head = cursor.version) {
      if (this.#budget <= 0) {
        pass.position = versions.key(head);
        return false;
      }
      // No command removes an existing key, so the key at which the pass paused is still the cursor's first key.
      const { resume } = pass;
      pass.resume = undefined;
      this.#budget--;
      if (resume === undefined && isTombstone(head) && versions.modRevision(head) < pass.trimRevision) {
        const key = versions.key(head);
        this.#dropKey(key, head);
        cursor.seek(tree.root, key);
        continue;
      }
      if (keys.isInSparsePage(versions.keyHandle(head))) this.#moveKey(head);
      // Most keys need no work: the key has a single version, and that version's memory block (slab) is not being defragmented.
      if (versions.previous(head) !== NO_VERSION || versions.slab(head).evacuating) {
        const isDone =
          resume === undefined
            ? this.#sweepChain(pass, NO_VERSION, head)
            : this.#sweepChain(pass, resume.newer, resume.version);
        if (!isDone) {
          pass.position = versions.key(head);
          return false;
        }
      }
      cursor.next();
    }
    return true;
  }

  /**
   * Garbage-collects a key's chain of versions, from the given version towards older ones. Returns false if the work budget runs out before
   * the end of the chain.
   */
  #sweepChain(pass: Pass, before: Version, first: Version): boolean {
    const { versions } = this.#keyspace;
    let newer = before;
    let version = first;
    while (version !== NO_VERSION) {
      if (this.#budget < 0 && newer !== NO_VERSION) {
        pass.resume = { newer, version };
        return false;
      }
      this.#budget--;
      const isLast = versions.modRevision(version) <= pass.trimRevision;
      if (isLast && newer !== NO_VERSION && versions.visible(version, pass.trimRevision) === NO_VERSION) {
        this.#cutBehind(newer);
        return true;
      }
      if (versions.slab(version).evacuating) {
        this.#budget -= Math.floor(this.#keyspace.moveRecord(version) / MOVED_BYTES_PER_KEY);
      }
      if (isLast) {
        this.#cutBehind(version);
        return true;
      }
      newer = version;
      version = versions.previous(version);
    }
    return true;
  }

  /** Removes a key whose newest version is a compacted tombstone. */
  #dropKey(key: Key, head: Version): void {
    this.#keyspace.tree.locate(key);
    this.#keyspace.tree.remove();
    const bytes = KEY_OVERHEAD_BYTES + key.length;
    this.#keyspace.bytes -= bytes;
    this.#keyspace.historyBytes -= bytes;
    this.#freeKey(this.#keyspace.versions.keyHandle(head));
    this.#detach(head);
  }

  /**
   * Moves a key to the page that receives new keys. All versions of the key change in one step, however many there are.
   *
   * Call this before cutting the key's chain, so that the versions that are cut off also get the new handle. Versions that an earlier pass
   * cut off are already freed, or are waiting ahead of the old slot.
   */
  #moveKey(head: Version): void {
    const { keys, versions } = this.#keyspace;
    const old = versions.keyHandle(head);
    this.#budget -= versions.setKey(head, keys.add(keys.text(old)));
    this.#freeKey(old);
  }

  #freeKey(key: KeyHandle): void {
    if (this.#hasViews) this.#newestWaiting().keys.push(key);
    else this.#keyspace.keys.free(key);
  }

  get #hasViews(): boolean {
    return this.#oldestView <= this.#keyspace.tree.freezes;
  }

  #cutBehind(version: Version): void {
    const { versions } = this.#keyspace;
    const older = versions.previous(version);
    if (older !== NO_VERSION) {
      versions.setPrevious(version, NO_VERSION);
      this.#detach(older);
    }
  }

  #detach(chain: Version): void {
    this.#detached.push(chain);
  }

  #hasToFree(): boolean {
    return this.#detached.length > 0 || this.#released() !== undefined;
  }

  /**
   * Returns the oldest batch of tombstones that is waiting to be freed. Returns undefined if there is no batch, or if a read-only view of
   * the store may still read it.
   */
  #released(): Waiting | undefined {
    const first = this.#waiting[0];
    return first !== undefined && first.freezes < this.#oldestView ? first : undefined;
  }

  /** Frees the versions that were unlinked from their keys, until the work budget of the current call runs out. */
  #free(): void {
    for (let waiting = this.#released(); waiting !== undefined && this.#budget > 0; waiting = this.#released()) {
      const { tombstones, keys } = waiting;
      if (tombstones.length > 0) {
        this.#freeVersion(tombstones.pop() as Version);
      } else {
        this.#keyspace.keys.free(keys.pop() as KeyHandle);
        this.#budget--;
      }
      if (tombstones.length + keys.length === 0) this.#waiting.shift();
    }
    while (this.#budget > 0) {
      const chain = this.#detached.pop();
      if (chain === undefined) return;
      this.#freeChain(chain);
    }
  }

  /**
   * Frees a chain of versions, newest first. If the work budget runs out, the rest of the chain is queued in #detached for a later call.
   */
  #freeChain(chain: Version): void {
    const { versions } = this.#keyspace;
    let version = chain;
    while (version !== NO_VERSION && this.#budget > 0) {
      const older = versions.previous(version);
      if (isTombstone(version) && this.#hasViews) {
        versions.setPrevious(version, NO_VERSION);
        this.#newestWaiting().tombstones.push(version);
        this.#budget--;
      } else {
        this.#freeVersion(version);
      }
      version = older;
    }
    if (version !== NO_VERSION) this.#detach(version);
  }

  /** Returns the batch that waits for all current views. */
  #newestWaiting(): Waiting {
    const { freezes } = this.#keyspace.tree;
    if (this.#waiting.at(-1)?.freezes !== freezes) this.#waiting.push({ freezes, tombstones: [], keys: [] });
    return this.#waiting.at(-1) as Waiting;
  }

  #freeVersion(version: Version): void {
    const keyspace = this.#keyspace;
    const bytes = VERSION_OVERHEAD_BYTES + keyspace.releaseRecord(version);
    keyspace.versions.free(version);
    this.freedTotal += 1;
    keyspace.bytes -= bytes;
    keyspace.historyBytes -= bytes;
    this.#budget--;
  }
}

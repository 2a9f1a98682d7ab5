/**
 * The sweep: incremental garbage collection of versions that compaction and later writes have made obsolete.
 *
 * A pass visits all keys in order. It detaches compacted versions, moves records out of sparse slabs (slabs.ts), and removes keys that have
 * only a compacted tombstone left. The pass runs in bounded slices, and any command may run in between. Its only state is the current key
 * and, within a long version chain, the current version.
 *
 * Readers cannot observe the sweep: they never read below the compacted revision, and they traverse history with Versions.visibleBelow().
 * Chains are trimmed at `trimRevision`, the lowest compacted revision of the store and its frozen views. A view that is never released
 * therefore pins history in memory.
 *
 * A reader follows a chain only as far as the newest version at or below its compacted revision. Older versions can therefore be freed as
 * soon as they are detached. If that newest version is a tombstone, the sweep detaches it too. A frozen view may still read the
 * tombstone's revision to learn that the tombstone is compacted. The tombstone is therefore not freed until all current views are
 * released.
 */
import { Cursor } from './cursor.js';
import { KEY_OVERHEAD_BYTES, type Keyspace, VERSION_OVERHEAD_BYTES } from './keyspace.js';
import type { Key } from './types.js';
import { isTombstone, NO_VERSION, type Version } from './versions.js';

/** The sweep measures its work in keys visited. Moving this many bytes of records counts as visiting one key. */
const MOVED_BYTES_PER_KEY = 4096;

/**
 * Tombstones that cannot be freed yet, because frozen views may still read them. Views are numbered in creation order, and `freezes` is the
 * number of the newest such view. Example: if `freezes` is 3, the tombstones can be freed once views 1 to 3 are released.
 */
interface Waiting {
  readonly freezes: number;
  readonly tombstones: Version[];
}

interface Pass {
  readonly trimRevision: number;
  /** The key at which the sweep resumes. All smaller keys have been swept. */
  position: Key;
  /**
   * Where the sweep resumes in the current key's chain of versions. `version` is swept next, and `newer` is the version that links to
   * `version`.
   */
  resume: { readonly newer: Version; readonly version: Version } | undefined;
}

export class Sweeper {
  readonly #keyspace: Keyspace;
  #pass: Pass | undefined;
  /** The last complete sweep removed the history up to this revision. */
  #trimmedRevision: number;
  /** Version chains that have been detached from their keys but not yet freed. */
  readonly #detached: Version[] = [];
  /** Batches of tombstones, oldest first. A batch stays here as long as a frozen view may read it. */
  readonly #waiting: Waiting[] = [];
  /** Sequence number (starting at 1) of the oldest frozen view still in use, or Infinity if there is none. */
  #oldestView = 0;
  /** Number of freed versions. */
  freedTotal = 0;
  /** Remaining work budget for this slice of the sweep, measured in keys. */
  #budget = 0;

  constructor(keyspace: Keyspace, trimmedRevision: number) {
    this.#keyspace = keyspace;
    this.#trimmedRevision = trimmedRevision;
  }

  /** Heads of the version chains that are detached but not yet freed. Used by invariant checks. */
  get detached(): readonly Version[] {
    return [...this.#detached, ...this.#waiting.flatMap(({ tombstones }) => tombstones)];
  }

  /**
   * Sweeps about `keysMax` keys. Returns true if more work is ready.
   * - `trimRevision`: the lowest compacted revision of any reader.
   * - `oldestView`: the number of the oldest frozen view still in use, counting from 1. Pass Infinity if no view is in use.
   */
  sweep(keysMax: number, trimRevision: number, oldestView: number): boolean {
    this.#budget = keysMax;
    this.#oldestView = oldestView;
    this.#free();
    if (this.#pass === undefined && !this.#begin(trimRevision)) return this.#hasToFree();
    const pass = this.#pass;
    if (pass !== undefined && this.#budget > 0 && this.#walk(pass)) {
      this.#trimmedRevision = pass.trimRevision;
      this.#pass = undefined;
    }
    this.#free();
    return this.#pass !== undefined || this.#hasToFree() || this.#isWorthPass(trimRevision);
  }

  #isWorthPass(trimRevision: number): boolean {
    return trimRevision > this.#trimmedRevision || this.#keyspace.slabs.worthEvacuating();
  }

  #begin(trimRevision: number): boolean {
    if (!this.#isWorthPass(trimRevision)) return false;
    this.#keyspace.slabs.beginEvacuation();
    this.#pass = { trimRevision: Math.max(trimRevision, this.#trimmedRevision), position: '', resume: undefined };
    return true;
  }

  /** Continues the sweep's pass over all keys. Returns true when the pass is complete. */
  #walk(pass: Pass): boolean {
    const { tree, versions } = this.#keyspace;
    const cursor = new Cursor(tree.root, pass.position);
    for (let key = cursor.key; key !== undefined; key = cursor.key) {
      if (this.#budget <= 0) {
        pass.position = key;
        return false;
      }
      const head = cursor.version;
      const resume = key === pass.position ? pass.resume : undefined;
      pass.resume = undefined;
      this.#budget--;
      if (resume === undefined && isTombstone(head) && versions.modRevision(head) < pass.trimRevision) {
        this.#dropKey(key, head);
        cursor.seek(tree.root, key);
        continue;
      }
      // Most keys need no work: they have a single version, and its memory block (slab) is not being defragmented.
      if (versions.previous(head) !== NO_VERSION || versions.slab(head).evacuating) {
        const isDone =
          resume === undefined
            ? this.#sweepChain(pass, NO_VERSION, head)
            : this.#sweepChain(pass, resume.newer, resume.version);
        if (!isDone) {
          pass.position = key;
          return false;
        }
      }
      cursor.next();
    }
    return true;
  }

  /** Sweeps a chain from the given version towards older ones. Returns false if the budget runs out before the chain is finished. */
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
    this.#detach(head);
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
   * Returns the oldest batch of tombstones that waits to be freed. Returns undefined if there is none, or if a frozen view may still read
   * the batch.
   */
  #released(): Waiting | undefined {
    const first = this.#waiting[0];
    return first !== undefined && first.freezes < this.#oldestView ? first : undefined;
  }

  /** Frees detached versions until this slice's work budget runs out. */
  #free(): void {
    for (let waiting = this.#released(); waiting !== undefined && this.#budget > 0; waiting = this.#released()) {
      this.#freeVersion(waiting.tombstones.pop() as Version);
      if (waiting.tombstones.length === 0) this.#waiting.shift();
    }
    while (this.#budget > 0) {
      const chain = this.#detached.pop();
      if (chain === undefined) return;
      this.#freeChain(chain);
    }
  }

  /** Frees a chain of versions, newest first. If the work budget runs out, the rest of the chain goes back into #detached. */
  #freeChain(chain: Version): void {
    const { tree, versions } = this.#keyspace;
    let version = chain;
    while (version !== NO_VERSION && this.#budget > 0) {
      const older = versions.previous(version);
      if (isTombstone(version) && this.#oldestView <= tree.freezes) {
        versions.setPrevious(version, NO_VERSION);
        this.#wait(version, tree.freezes);
      } else {
        this.#freeVersion(version);
      }
      version = older;
    }
    if (version !== NO_VERSION) this.#detach(version);
  }

  #wait(tombstone: Version, freezes: number): void {
    this.#budget--;
    const last = this.#waiting.at(-1);
    if (last?.freezes === freezes) {
      last.tombstones.push(tombstone);
    } else {
      this.#waiting.push({ freezes, tombstones: [tombstone] });
    }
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

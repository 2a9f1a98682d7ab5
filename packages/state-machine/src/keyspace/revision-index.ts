/**
 * An ordered index of all changes since the last compaction. A lagging watcher finds its start revision here by binary
 * search, instead of scanning every key's versions.
 *
 * Each entry holds a revision and a Version, which is an integer handle to a row in versions.ts. Entries are stored in
 * chunks of typed arrays. They are sorted as commands make changes: by modRevision, then by `order` (the operation's
 * index in its transaction), then by key.
 *
 * A lazy deletion (lazy-deletion.ts) takes one entry for all its keys. The entry holds the deletion's negated id in
 * place of a Version, and cursors ask the deletion for its tombstones.
 *
 * After a compaction at revision R, the sweep (compaction.ts) follows the entries up to R, and then removes those below
 * R. The entries at R stay until the next compaction. If a key changed several times in R, readers must see only its
 * last change: use isCurrentAt() to skip the earlier ones.
 */

import { countBelow } from '../model/search.js';
import type { KeyRange } from '../model/types.js';
import { EVERY_KEY } from './cursor.js';
import type { Tree } from './tree.js';
import { NO_VERSION, type Version, type Versions } from './versions.js';

export const CHUNK_CHANGES = 1024;
/**
 * Estimated bytes per change. An entry takes 8 bytes, and building the index from a snapshot takes about twice as much.
 */
export const CHANGE_BYTES = 16;
/**
 * Estimated heap bytes of a lazy deletion, including its marks on tree nodes, which stay until its tombstones are
 * written.
 */
export const DELETION_HEAP_BYTES = 1_200;

/** Maximum difference between a change's revision and the first revision in its chunk. */
const REVISION_DELTA_MAX = 2 ** 32 - 1;

/** The deletion of a large range, or of a large lease's keys (lazy-deletion.ts). */
export interface BulkDeletion {
  readonly revision: number;
  /** Yields the tombstones of the deleted keys that lie in the given range, in key order. */
  walk(within: KeyRange): TombstoneIterator;
}

type TombstoneIterator = Iterator<Version, undefined>;

export class Chunk {
  /** Revision of the chunk's first change, even if compaction has since removed that change. */
  readonly firstRevision: number;
  /**
   * Two integers per change: the version handle, and the revision minus `firstRevision`. NO_VERSION marks the end.
   */
  readonly #ints: Int32Array;
  /**
   * Number of changes in this chunk. A chunk built from a snapshot may exceed CHUNK_CHANGES, so that no revision is
   * split across two chunks.
   */
  length = 0;

  constructor(firstRevision: number, changesMax: number = CHUNK_CHANGES) {
    this.firstRevision = firstRevision;
    this.#ints = new Int32Array(2 * changesMax);
  }

  /** Returns the version at `index`, or NO_VERSION past the last change. */
  version(index: number): Version {
    return (this.#ints[2 * index] ?? NO_VERSION) as Version;
  }

  revision(index: number): number {
    return this.firstRevision + ((this.#ints[2 * index + 1] as number) >>> 0);
  }

  /** Whether a change at `revision` can be appended to this chunk. */
  canAppend(revision: number): boolean {
    return this.length < CHUNK_CHANGES && revision - this.firstRevision <= REVISION_DELTA_MAX;
  }

  push(version: Version, revision: number): void {
    this.set(this.length, version, revision);
    this.length++;
  }

  set(index: number, version: Version, revision: number): void {
    this.#ints[2 * index] = version;
    this.#ints[2 * index + 1] = revision - this.firstRevision;
  }

  /** Removes the last change. */
  pop(): void {
    this.length--;
    this.#ints[2 * this.length] = NO_VERSION;
  }
}

export class RevisionIndex {
  /** trim() replaces this array and #deletions instead of changing them, because a cursor may still read them. */
  #chunks: Chunk[] = [];
  /** Number of leading changes in the first chunk that no longer count, because compaction has removed them. */
  #start = 0;
  #last: Chunk | undefined;
  #count = 0;
  /** Number of leading changes that only the sweep still needs. */
  #unsweptCount = 0;
  /** Large range deletions, keyed by the id that their index entry stores. */
  #deletions: Map<number, BulkDeletion> = new Map();
  #nextDeletion = 1;

  /** Builds an index from `chunks`, which must all be non-empty. */
  static of(chunks: readonly Chunk[]): RevisionIndex {
    const index = new RevisionIndex();
    for (const chunk of chunks) {
      index.#chunks.push(chunk);
      index.#count += chunk.length;
      index.#last = chunk;
    }
    return index;
  }

  /** Estimated memory, in bytes, without the changes that only the sweep still needs. */
  get bytes(): number {
    return (this.#count - this.#unsweptCount) * CHANGE_BYTES;
  }

  /** The part of `bytes` for the changes below `revision`. Takes time linear in the number of chunks. */
  bytesBelow(revision: number): number {
    return (this.#countBelow(revision) - this.#unsweptCount) * CHANGE_BYTES;
  }

  #countBelow(revision: number): number {
    const { chunk, index } = this.#find(revision);
    return this.#chunks.slice(0, chunk).reduce((sum, { length }) => sum + length, index - this.#start);
  }

  /** Number of entries that represent large range deletions. */
  get deletions(): number {
    return this.#deletions.size;
  }

  /** Appends a change, which must come after all changes in the index. */
  push(version: Version, revision: number): void {
    let last = this.#last;
    if (last?.canAppend(revision) !== true) {
      last = new Chunk(revision);
      this.#chunks.push(last);
      this.#last = last;
    }
    last.push(version, revision);
    this.#count++;
  }

  /** Adds the deletion of a large range as one entry. */
  pushDeletion(deletion: BulkDeletion): void {
    this.#deletions.set(this.#nextDeletion, deletion);
    this.push(-this.#nextDeletion as Version, deletion.revision);
    this.#nextDeletion++;
  }

  /** Removes the latest change. */
  pop(): void {
    const last = this.#last;
    if (last === undefined) throw new Error('there is no change to undo');
    this.#count--;
    this.#deletions.delete(-Number(last.version(last.length - 1)));
    last.pop();
    if (last.length === (this.#chunks.length === 1 ? this.#start : 0)) {
      this.#chunks.pop();
      this.#last = this.#chunks.at(-1);
      this.#start = this.#chunks.length === 0 ? 0 : this.#start;
    }
  }

  /**
   * Removes the changes below `neededRevision`, but keeps those from `sweptRevision` on for the sweep. Takes time
   * linear in the number of chunks.
   */
  trim(neededRevision: number, sweptRevision: number): void {
    const revision = Math.min(neededRevision, sweptRevision);
    this.#deletions = new Map([...this.#deletions].filter(([, deletion]) => deletion.revision >= revision));
    this.#count -= this.#countBelow(revision);
    const { chunk, index } = this.#find(revision);
    this.#chunks = this.#chunks.slice(chunk);
    this.#last = this.#chunks.at(-1);
    this.#start = index;
    this.#unsweptCount = this.#countBelow(neededRevision);
  }

  /**
   * Returns a cursor over the changes from `revision` to `through`. The cursor survives a trim() only if `through` is a
   * past revision.
   *
   * `within` applies only to large range deletions, whose keys outside that range are skipped. The cursor returns all
   * other changes unfiltered.
   */
  cursor(revision: number, within: KeyRange = EVERY_KEY, through: number = Number.POSITIVE_INFINITY): ChangeCursor {
    const { chunk, index } = this.#find(revision);
    const deletions = this.#deletions;
    const walkOf = (number: number): TombstoneIterator => (deletions.get(number) as BulkDeletion).walk(within);
    return new ChangeCursor(this.#chunks, chunk, index, through, walkOf);
  }

  #find(revision: number): { readonly chunk: number; readonly index: number } {
    // Find the last chunk that starts before `revision`. The target is either in that chunk or at the start of the
    // next.
    const chunks = this.#chunks;
    const chunk = Math.max(0, countBelow(chunks.length, (at) => (chunks[at] as Chunk).firstRevision < revision) - 1);
    const found = chunks[chunk];
    if (found === undefined) return { chunk: 0, index: 0 };
    const start = chunk === 0 ? this.#start : 0;
    const index = start + countBelow(found.length - start, (at) => found.revision(start + at) < revision);
    return index < found.length ? { chunk, index } : { chunk: chunk + 1, index: 0 };
  }
}

/**
 * Whether a change is still visible after compaction. At the compacted revision, only the last change of each key stays
 * visible.
 */
export function isCurrentAt(
  tree: Tree,
  versions: Versions,
  change: { readonly version: Version; readonly revision: number },
  compactRevision: number,
): boolean {
  const { version, revision } = change;
  if (revision > compactRevision) return true;
  return versions.at(tree.find(versions.key(version)), compactRevision) === version;
}

export class ChangeCursor {
  readonly #chunks: readonly Chunk[];
  readonly #walkOf: (deletion: number) => TombstoneIterator;
  readonly #lastRevision: number;
  #chunk: number;
  #index: number;
  /** Iterator over the deleted keys while the cursor is at a large range deletion; otherwise undefined. */
  #walk: TombstoneIterator | undefined;
  /** The last tombstone that #walk has returned. */
  #tombstone: Version = NO_VERSION;

  constructor(
    chunks: readonly Chunk[],
    chunk: number,
    index: number,
    through: number,
    walkOf: (deletion: number) => TombstoneIterator,
  ) {
    this.#chunks = chunks;
    this.#chunk = chunk;
    this.#index = index;
    this.#lastRevision = through;
    this.#walkOf = walkOf;
  }

  /** The current change's version, or NO_VERSION past the last change. */
  get version(): Version {
    // Enter a lazy deletion, and skip those that have no keys in the requested range.
    while (this.#walk === undefined && this.#entry < 0) {
      this.#walk = this.#walkOf(-Number(this.#entry));
      this.next();
    }
    return this.#walk === undefined ? this.#entry : this.#tombstone;
  }

  /** Whether the change belongs to the deletion of a large range. */
  get isInBulkDeletion(): boolean {
    return this.#walk !== undefined;
  }

  get #entry(): Version {
    const entry = this.#chunks[this.#chunk]?.version(this.#index) ?? NO_VERSION;
    return this.revision > this.#lastRevision ? NO_VERSION : entry;
  }

  get revision(): number {
    return this.#chunks[this.#chunk]?.revision(this.#index) as number;
  }

  next(): void {
    this.#tombstone = this.#walk?.next().value ?? NO_VERSION;
    if (this.#tombstone !== NO_VERSION) return;
    this.#walk = undefined;
    this.#index++;
    const length = this.#chunks[this.#chunk]?.length ?? 0;
    if (this.#index >= length && (length >= CHUNK_CHANGES || this.#chunk + 1 < this.#chunks.length)) {
      this.#chunk++;
      this.#index = 0;
    }
  }
}

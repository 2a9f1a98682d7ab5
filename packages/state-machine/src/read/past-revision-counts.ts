/**
 * Counts the keys that a range had at an earlier revision, without visiting each key. Paginating clients need this
 * count: they read every page at the revision of the first page, and each response includes the number of remaining
 * keys.
 *
 * The tree only has counts for the latest revision. For each recently read revision, this cache tracks the keys that
 * were created or deleted since then. The earlier count is the latest count, corrected by those keys. Each change is
 * processed once, and each read processes a bounded number of changes.
 *
 * After a million changes, that would take a thousand reads, each of which visits all remaining keys. So each page also
 * caches the count for the next page.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { ChangeCursor } from '../keyspace/revision-index.js';
import { Tree } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import type { Key, KeyRange, RangeOperation } from '../model/types.js';
import { countLatest } from './read-view.js';

/** Maximum number of cached revisions. Each paginating client needs one. */
const REVISIONS_MAX = 4096;
/** Maximum number of cached keys across all revisions. */
const KEYS_MAX = 1_000_000;
/** Maximum number of changes processed per read: about a millisecond of work. */
const CHANGES_PER_READ = 10_000;
/** Processing a key's creation or deletion costs about as much as processing this many other changes. */
const COMPARISON_CHANGES = 10;
/** Maximum number of cached page counts, and maximum length of their cache keys. */
const PAGES_MAX = 256;
const PAGE_CACHE_KEY_MAX = 8192;

export class PastRevisionCounts {
  readonly #keyspace: Keyspace;
  /** LRU cache keyed by revision, with the most recently used entry last. */
  readonly #differences: Map<number, KeySetDelta> = new Map();
  /** Total number of keys in #differences. */
  #keys = 0;
  /** The counts of the pages that are likely to be read next, oldest first. */
  readonly #pageCounts: Map<string, number> = new Map();

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /**
   * Counts the range's keys at the requested revision, which must not be compacted. Returns undefined if there are too
   * many later changes to process in one call.
   */
  count(operation: RangeOperation): number | undefined {
    const known = this.#pageCounts.get(pageCacheKey(operation));
    if (known !== undefined) return known;

    const { revision } = operation;
    const differences = this.#differences.get(revision) ?? new KeySetDelta(this.#keyspace, revision);
    this.#differences.delete(revision);
    this.#differences.set(revision, differences);

    const keysBefore = differences.keys;
    const isComplete = differences.update(CHANGES_PER_READ);
    this.#keys += differences.keys - keysBefore;

    for (const oldest of this.#differences.keys()) {
      if (this.#keys <= KEYS_MAX && this.#differences.size <= REVISIONS_MAX) break;
      this.#evict(oldest);
    }
    return isComplete ? differences.count(operation) : undefined;
  }

  /** Notes that the range of `operation` has `remaining` keys after `lastKey`, in its direction. */
  pageEnded(operation: RangeOperation, lastKey: Key, remaining: number): void {
    const rest = operation.sortOrder === 'descending' ? { rangeEnd: lastKey } : { key: `${lastKey}\0` };
    const name = pageCacheKey({ ...operation, ...rest });
    if (remaining === 0 || name.length > PAGE_CACHE_KEY_MAX) return;
    this.#pageCounts.set(name, remaining);
    if (this.#pageCounts.size > PAGES_MAX) this.#pageCounts.delete(this.#pageCounts.keys().next().value as string);
  }

  /** Evicts compacted revisions from the cache and resets the remaining cursors. Call this after each compaction. */
  compacted(compactRevision: number): void {
    for (const [revision, differences] of this.#differences) {
      if (revision < compactRevision) this.#evict(revision);
      else differences.resetCursor();
    }
  }

  #evict(revision: number): void {
    this.#keys -= this.#differences.get(revision)?.keys ?? 0;
    this.#differences.delete(revision);
  }
}

/** Tracks the keys that have been created or deleted since a given revision, ignoring changes that cancel out. */
class KeySetDelta {
  readonly #keyspace: Keyspace;
  readonly #revision: number;
  // Each tree serves as a set of keys, and holds one live version per key. The sweep cannot free these versions before
  // #revision is compacted, because each was live at #revision or later.
  readonly #created: Tree;
  readonly #deleted: Tree;
  /** Cursor at the first unprocessed change. A compaction resets it to undefined. */
  #next: ChangeCursor | undefined;
  /** Revision of the most recently processed change. */
  #seenRevision: number;

  constructor(keyspace: Keyspace, revision: number) {
    this.#keyspace = keyspace;
    this.#revision = revision;
    this.#created = new Tree(keyspace.versions);
    this.#deleted = new Tree(keyspace.versions);
    this.#seenRevision = revision + 1;
  }

  resetCursor(): void {
    this.#next = undefined;
  }

  get keys(): number {
    return this.#created.liveCount + this.#deleted.liveCount;
  }

  /** Processes up to `changesMax` more changes. Returns true if none remain. */
  update(changesMax: number): boolean {
    const { changes, versions } = this.#keyspace;
    // A new cursor starts at the beginning of a revision, so it may return changes that were already processed.
    // Processing a change twice is harmless.
    this.#next ??= changes.cursor(this.#seenRevision);
    const next = this.#next;

    for (let seen = 0; next.version !== NO_VERSION; seen++) {
      if (seen >= changesMax) return false;
      this.#seenRevision = next.revision;
      // Only creations and deletions affect the count.
      if (!exists(next.version) || !exists(versions.previous(next.version))) {
        this.#compare(versions.key(next.version));
        seen += COMPARISON_CHANGES;
      }
      next.next();
    }
    return true;
  }

  count(range: KeyRange): number {
    const count = ({ root }: Tree): number => countLatest(root, this.#keyspace.versions, range);
    return count(this.#keyspace.tree) - count(this.#created) + count(this.#deleted);
  }

  #compare(key: Key): void {
    const now = this.#keyspace.tree.find(key);
    const then = this.#keyspace.versions.at(now, this.#revision);
    updateKeySet(this.#created, key, exists(now) && !exists(then) ? now : NO_VERSION);
    updateKeySet(this.#deleted, key, exists(then) && !exists(now) ? then : NO_VERSION);
  }
}

function pageCacheKey({ revision, key, rangeEnd }: RangeOperation): string {
  return `${revision} ${rangeEnd?.length} ${rangeEnd}${key}`;
}

function exists(version: Version): boolean {
  return version !== NO_VERSION && !isTombstone(version);
}

/** Adds a key to the set, or removes the key if `version` is NO_VERSION. */
function updateKeySet(keys: Tree, key: Key, version: Version): void {
  const wasMember = keys.locate(key) !== NO_VERSION;
  if (version !== NO_VERSION && !wasMember) keys.insert(version);
  else if (version === NO_VERSION && wasMember) keys.remove();
}

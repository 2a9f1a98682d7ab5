/**
 * Shows keys as folders. A folder is the part of a key up to and including the first separator after the listed prefix.
 */
import { keyRangeOf, prefixInterval } from '../keyspace/key-ranges.js';
import { NO_VERSION } from '../keyspace/versions.js';
import type { Key, KeyValue } from '../model/types.js';
import { countLatest } from '../read/read-view.js';
import {
  type BrowseBounds,
  type BrowseView,
  BYTES_PER_WORK,
  type IncrementalTask,
  RESULT_KEY_BYTES_MAX,
  SEEK_WORK,
} from './view.js';

export interface Folder {
  readonly prefix: Key;
  /** Number of keys below the prefix. Undefined at a past revision, where only measureFolders() can count them. */
  readonly keys: number | undefined;
}

export interface FolderQuery extends BrowseBounds {
  readonly prefix: Key;
  /** Non-empty strings that end a folder name, such as '/'. Without separators, there are no folders. */
  readonly separators: readonly Key[];
  readonly revision: number;
  /** Pagination cursor: the `next` of the previous call, or '' to start. */
  readonly from: Key;
}

export interface Children {
  /** In the order of their keys. */
  readonly children: readonly (Folder | KeyValue)[];
  readonly next: Key | undefined;
}

/** Lists a prefix with one search in the tree for each folder, however many keys the folder has. */
export function* listChildren(view: BrowseView, query: FolderQuery): IncrementalTask<Children> {
  const { prefix, revision } = query;
  const children: (Folder | KeyValue)[] = [];
  let keyBytes = 0;

  const walk = view.walk(view.visibleIntervals([prefixInterval(prefix)], query.from), revision);
  while (walk.head !== NO_VERSION) {
    if (view.spend(1)) yield;
    const version = view.headAt(walk.head, revision) ?? (yield* view.versionAt(walk.head, revision));
    if (version === NO_VERSION) {
      walk.next();
    } else if (children.length === query.limit) {
      break;
    } else {
      const keyValue = view.keyValue(version);
      view.work += SEEK_WORK + keyValue.key.length / BYTES_PER_WORK;
      const folder = folderOf(keyValue.key, query);
      // Count the whole key even for a folder, because a substring keeps the whole string in memory.
      keyBytes += keyValue.key.length;

      if (folder === undefined) {
        children.push(keyValue);
        walk.next();
      } else {
        children.push({
          prefix: folder,
          keys: revision === view.revision ? yield* countUnderPrefix(view, folder) : undefined,
        });
        walk.seek(prefixInterval(folder).end);
      }
    }

    if (keyBytes >= RESULT_KEY_BYTES_MAX || view.isOverBudget(query.workMax)) break;
  }
  return { children, next: walk.key };
}

/**
 * Returns the key's folder, if any. Uses the separator that ends first, so that all keys in a folder give the same
 * result.
 */
function folderOf(key: Key, { prefix, separators }: FolderQuery): Key | undefined {
  let end = Number.POSITIVE_INFINITY;
  for (const separator of separators) {
    const at = key.indexOf(separator, prefix.length);
    if (at >= 0) end = Math.min(end, at + separator.length);
  }
  return end <= key.length ? key.slice(0, end) : undefined;
}

/** Counts the keys below a prefix at the view's revision, without visiting them. */
export function* countUnderPrefix(view: BrowseView, prefix: Key): IncrementalTask<number> {
  let keys = 0;
  for (const part of view.visibleIntervals([prefixInterval(prefix)])) {
    if (view.spend(2 * SEEK_WORK)) yield;
    keys += countLatest(view.root, view.keyspace.versions, keyRangeOf(part));
  }
  return keys;
}

export interface FolderSize {
  keys: number;
  /** Bytes of the keys and their values. */
  bytes: number;
}

export interface SizeQuery extends Pick<FolderQuery, 'revision' | 'from' | 'workMax'> {
  /** Sorted, and none a prefix of another. */
  readonly prefixes: readonly Key[];
}

export interface Sizes {
  /** For each prefix up to the one that contains `next`: the size of its keys from `from` up to `next`. */
  readonly sizes: readonly FolderSize[];
  readonly next: Key | undefined;
}

/** Visits every key below the prefixes. */
export function* measureFolders(
  view: BrowseView,
  { prefixes, revision, from, workMax }: SizeQuery,
): IncrementalTask<Sizes> {
  const { record, versions, keys } = view.keyspace;
  const sizes: FolderSize[] = [];
  let hasAdvanced = false;

  for (const prefix of prefixes) {
    if (view.spend(1)) yield;
    const size = { keys: 0, bytes: 0 };
    sizes.push(size);
    for (
      const walk = view.walk(view.visibleIntervals([prefixInterval(prefix)], from), revision);
      walk.head !== NO_VERSION;
      walk.next()
    ) {
      if (hasAdvanced && view.isOverBudget(workMax)) return { sizes, next: walk.key };
      hasAdvanced = true;

      if (view.spend(1 / 2)) yield;
      const version = view.headAt(walk.head, revision) ?? (yield* view.versionAt(walk.head, revision));
      if (version === NO_VERSION) continue;
      record.read(version);
      size.keys++;
      size.bytes += keys.length(versions.keyHandle(version)) + record.valueLength;
    }
  }
  return { sizes, next: undefined };
}

/** The history of one key: at which revisions it was changed, and by whom. */
import type { Authors } from '../auth/authors.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import type { Key } from '../model/types.js';

export interface KeyChange {
  readonly revision: number;
  /** Number of puts since the key was created; 0 for a deletion. */
  readonly version: number;
  /** The user who made the change, or undefined if there was none or the user is unknown. */
  readonly user: string | undefined;
}

/** Returns the key's changes, newest first. `changesMax` limits their number. */
export function changesOf(
  { tree, versions, record }: Keyspace,
  compactRevision: number,
  authors: Authors,
  key: Key,
  changesMax: number,
): readonly KeyChange[] {
  const changes: Omit<KeyChange, 'user'>[] = [];
  let version = versions.visible(tree.find(key), compactRevision);
  while (version !== NO_VERSION && changes.length < changesMax) {
    record.read(version);
    changes.push({ revision: record.modRevision, version: isTombstone(version) ? 0 : record.version });
    version = versions.visibleBelow(version, compactRevision);
  }
  const users = authors.of(changes.map(({ revision }) => revision));
  return changes.map((change, index) => ({ ...change, user: users[index] }));
}

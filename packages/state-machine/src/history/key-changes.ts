/** The history of one key: at which revisions it was changed, and by whom. */
import type { Authors } from '../auth/authors.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import type { Key } from '../model/types.js';
import type { ReadonlyRevisionDates } from '../write/revision-dates.js';
import type { History } from './held-history.js';

export interface KeyChange {
  readonly revision: number;
  /** Number of puts since the key was created; 0 for a deletion. */
  readonly version: number;
  /** The user who made the change, or undefined if there was none or the user is unknown. */
  readonly user: string | undefined;
  /** Wall-clock time of the change in milliseconds since 1970, rounded down to a second. Undefined if unknown. */
  readonly dateMs: number | undefined;
}

/** Returns the key's changes, newest first. `changesMax` limits their number. */
export function changesOf(
  { keyspace, compactRevision, dates }: History & { readonly dates: ReadonlyRevisionDates },
  authors: Authors,
  key: Key,
  changesMax: number,
): readonly KeyChange[] {
  const { tree, versions, record } = keyspace;

  const changes: Pick<KeyChange, 'revision' | 'version'>[] = [];
  let version = versions.visible(tree.find(key), compactRevision);
  while (version !== NO_VERSION && changes.length < changesMax) {
    record.read(version);
    changes.push({ revision: record.modRevision, version: isTombstone(version) ? 0 : record.version });
    version = versions.visibleBelow(version, compactRevision);
  }

  const users = authors.usersOf(changes.map(({ revision }) => revision));
  return changes.map((change, index) => ({ ...change, user: users[index], dateMs: dates.dateOf(change.revision) }));
}

/** Finds the watchers that are furthest behind, for the web page. */
import type { KeyRange } from '../model/types.js';
import type { WatchClient } from './types.js';
import type { HubWatcher } from './watcher-set.js';

export interface ListedWatcher extends KeyRange {
  /** Number of the store's revisions that the watcher has yet to pass, including those that do not concern its keys. */
  readonly behind: number;
  /** Whether the watcher waits for its client to read. */
  readonly isPaused: boolean;
  readonly client: WatchClient | undefined;
}

/**
 * Returns the `count` watchers with the lowest positions, in that order. Most watchers cost one comparison, however
 * many there are.
 */
export function furthestBehind(groups: readonly Iterable<HubWatcher>[], count: number): HubWatcher[] {
  let found: HubWatcher[] = [];
  let bound = Number.POSITIVE_INFINITY;
  const keepWorst = (): HubWatcher[] => {
    found = found.toSorted((left, right) => left.position - right.position).slice(0, count);
    bound = found[count - 1]?.position ?? bound;
    return found;
  };
  for (const group of groups) {
    for (const watcher of group) if (watcher.position < bound && found.push(watcher) >= 2 * count) keepWorst();
  }
  return keepWorst();
}

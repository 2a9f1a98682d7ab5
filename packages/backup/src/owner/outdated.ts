/** Finds out whether the backup has moved on from a lone member's data directory. */
import type { Archive } from '../format/archive.js';
import { readTimelines } from '../read/catalog.js';
import { containsUpload } from '../read/ownership.js';

export interface LogEnd {
  readonly clusterId: number;
  readonly timeline: string;
  readonly index: number;
}

/**
 * Whether the timeline has later entries, or has ended where a restored cluster began. A timeline that has grown since
 * such a restore belongs to a store that has run beside a copy.
 */
export async function isOutdated(archive: Archive, own: LogEnd, signal: AbortSignal): Promise<boolean> {
  const { timeline } = own;
  const hasEntriesAfter = (index: number): Promise<boolean> =>
    containsUpload(archive, { timeline, index: index + 1 }, signal);
  if (await hasEntriesAfter(own.index)) return true;
  for (const { parent, clusterId } of await readTimelines(archive, signal)) {
    if (parent?.timeline !== timeline || clusterId === own.clusterId) continue;
    if (!(await hasEntriesAfter(parent.lastIndex))) return true;
  }
  return false;
}

/** Finds out whether the backup has moved on from a lone member's data directory. */
import type { Archive } from '../format/archive.js';
import { readTimelines } from '../read/catalog.js';
import { containsUpload } from '../read/ownership.js';

export interface OwnLogEnd {
  readonly clusterId: number;
  /** Undefined if the directory has never had a backup. */
  readonly timeline: string | undefined;
  readonly index: number;
}

/**
 * Whether the timeline has later entries, or has ended where a restored cluster began. A timeline that has grown since
 * such a restore belongs to a store that has run beside a copy.
 */
export async function isOutdated(archive: Archive, own: OwnLogEnd, signal: AbortSignal): Promise<boolean> {
  const { timeline } = own;
  const hasEntriesAfter = (id: string, index: number): Promise<boolean> =>
    containsUpload(archive, { timeline: id, index: index + 1 }, signal);
  if (timeline !== undefined && (await hasEntriesAfter(timeline, own.index))) return true;
  for (const { id, parent, clusterId } of await readTimelines(archive, signal)) {
    if (clusterId === own.clusterId) {
      if (timeline === undefined && (await hasEntriesAfter(id, own.index))) return true;
    } else if (parent !== undefined && parent.timeline === timeline) {
      if (!(await hasEntriesAfter(timeline, parent.lastIndex))) return true;
    }
  }
  return false;
}

/**
 * Checks that the bucket still has the files that new ones build on. A put succeeds in an emptied bucket or a bare mount point too, so it
 * proves nothing about a restore. One request for each upload is enough, because every file is looked for when the next one has arrived.
 */
import { doneName, type FullRecord, partName } from '@quorate/archive';
import type { LeaderContext } from './context.js';
import type { LogEnd } from './log-upload.js';

/** A file, and the last entry that it holds. */
export interface Link {
  readonly name: string;
  readonly index: number;
}

type Full = Pick<FullRecord, 'index' | 'writer'>;

/** Returns the file at which a restore of the latest moment ends. Retention may delete a log file that a full has caught up with. */
export function lastLink(timeline: string, end: LogEnd, full: Full | undefined): Link | undefined {
  if (end.file !== undefined && end.index > (full?.index ?? 0)) return { name: end.file.name, index: end.index };
  return full && doneOf(timeline, full);
}

export function doneOf(timeline: string, { writer, index }: Full): Link {
  return { name: doneName({ timeline, writer, index }), index };
}

export function firstPart(timeline: string, { writer, index }: Full): Link {
  return { name: partName({ timeline, writer, index }, 0), index };
}

export function isStored({ archive, attempts }: LeaderContext, { name }: Link): Promise<boolean> {
  return attempts.repeated((signal) => archive.bucket.has(name, signal));
}

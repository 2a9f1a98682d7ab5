/**
 * A timeline names one history of the log, so that a backup never mixes two of them. It is part of the member list.
 *
 * A restore and a forced new cluster begin another history. Neither can generate a random id, because members restore
 * by themselves and must end up with equal states. They only record the branch, and the next leader that has backup
 * settings generates the id:
 *
 *     timeline A --restore or force--> no timeline, branch (A, index)
 *                --a leader's entry--> timeline B with parent (A, index)
 *
 * A cluster that has never had a backup has neither, so its state keeps the bytes of version 5.
 */
import { hasShape, isInteger, isText, type JsonCheck, type JsonShape } from '../common/json-shape.js';

/** The point at which a restored or forced cluster diverged from a backup timeline. */
export interface Branch {
  /** Id of the timeline that was left. */
  readonly id: string;
  /** Last index of that timeline's log that the new history contains. */
  readonly index: number;
}

export interface Timeline {
  /** 16 random hexadecimal digits. */
  readonly id: string;
  readonly parent?: Branch | undefined;
}

/**
 * A directory that the cluster has uploaded backups to. The record keeps a new member from mistaking an empty mount
 * point for a new backup location.
 */
export interface BackupDirectory {
  readonly url: string;
  /** The generation number that a leader last wrote to the directory. */
  readonly generation: number;
}

const BACKUP_DIRECTORIES_MAX = 8;

/** Returns the places, oldest first, after an upload to `place`. */
export function withBackupDirectory(
  places: readonly BackupDirectory[],
  place: BackupDirectory,
): readonly BackupDirectory[] {
  return [...places.filter(({ url }) => url !== place.url), place].slice(-BACKUP_DIRECTORIES_MAX);
}

export const isBackupDirectory: JsonCheck = (value) =>
  hasShape<BackupDirectory>(value, { url: isText, generation: isInteger });

const isId: JsonCheck = (value) => typeof value === 'string' && /^[\da-f]{16}$/.test(value);
const BRANCH: JsonShape<Branch> = { id: isId, index: isInteger };

export const isTimeline: JsonCheck = (value) =>
  hasShape<Timeline>(value, { id: isId, parent: [(parent) => hasShape(parent, BRANCH)] });

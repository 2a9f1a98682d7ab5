/**
 * Finds where to stop a restore to a time that lies between two of a log file's time marks.
 *
 * Marks live in a member's memory until they are uploaded. A restart loses them, and a long outage thins them out, so
 * one mark may follow hours of writes. The Raft log's own timestamp entries fill in: they give each write the second
 * that it has in the store's history.
 */

import { decodeDateEntry } from '@quorate/replica';
import type { LogEntry } from '../format/log-file.js';

const SECOND_MS = 1_000;

export interface TimestampedEntries {
  readonly entries: readonly LogEntry[];
  /** The end of the second in which the last of these writes was made. */
  readonly timeMs: number;
}

/**
 * Returns the leading entries written in a second that has ended by `timeMs`, if any. `latestMs` is the store's last
 * timestamp before them.
 */
export function entriesUntil(
  entries: readonly LogEntry[],
  latestMs: number | undefined,
  timeMs: number,
): TimestampedEntries | undefined {
  let endMs = latestMs === undefined ? undefined : latestMs + SECOND_MS;
  let found = { count: 0, timeMs };
  for (const [count, { type, data }] of entries.entries()) {
    const second = type === 'normal' ? decodeDateEntry(data) : undefined;
    if (second === undefined) continue;
    if (endMs !== undefined && endMs <= timeMs) found = { count, timeMs: endMs };
    endMs = Math.max(endMs ?? 0, (second + 1) * SECOND_MS);
  }
  return found.count === 0 ? undefined : { entries: entries.slice(0, found.count), timeMs: found.timeMs };
}

/**
 * Notes about a timeline that its log cannot hold. The name says everything, so one listing reads them all, without a key. A forged note
 * can stop a restore or a deletion, but cannot cause one.
 */
import type { Archive } from './archive.js';
import { type FullRef, type Suspicion, suspicionName } from './names.js';

const END = /\/end-(\d{16})-(\d{1,15})-([0-9a-f]{16})$/;
const LEFT = /\/left-([0-9a-f]{16})$/;
const BRANCH = /\/branch-([0-9a-f]{16})-(\d{1,16})$/;
const RESTORED = /\/restored-(\d{1,16})-(\d{1,16})(?:-(\d{1,16}))?$/;
const UNPROVEN = /\/unproven-(\d{1,16})$/;
const BAD = /\/bad-((?:full|log)_[\w-]+)$/;
const CLOCK = /\/clock-(\d{1,16})-(\d{1,16})$/;
/** Some services take an empty file for a folder. */
const CONTENT = Uint8Array.of(10);

/** States that the timeline has reached `index`. */
export interface EndNote {
  readonly index: number;
  /** Milliseconds for which the writer keeps every moment restorable. */
  readonly keepMs: number;
  readonly writer: string;
}

/** States that a leader's clock showed `fromMs` when the log was already dated `untilMs`. Dates never go back, so those between are wrong. */
export interface ClockNote {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** A clock that showed a date before the timeline's start was itself wrong, and says nothing about the log's dates. */
export function isEvidence({ fromMs }: ClockNote, timelineStartMs: number): boolean {
  return fromMs >= timelineStartMs;
}

/** States that `index` was restored as the latest moment, while the timeline ended at `lastIndex`. */
export interface RestoreNote {
  readonly index: number;
  readonly lastIndex: number;
  /** Id of the cluster that the restore made. A copy for staging and a later real restore may begin at the same index. */
  readonly clusterId: number;
}

/** The `clusterId` of a note of release 0.7.0, which names no cluster. */
export const ANY_CLUSTER = 0;

export interface Notes {
  /** In the order of their indexes. */
  readonly ends: readonly EndNote[];
  /** Children that began because their cluster had found entries here that it lacked. No operator has chosen them. Such a child lists itself too. */
  readonly unchosen: readonly string[];
  /** For each proposed child, this timeline's last index in the bucket at that time. */
  readonly branches: ReadonlyMap<string, number>;
  readonly restores: readonly RestoreNote[];
  readonly clocks: readonly ClockNote[];
  /** Names of the log files and fulls that a rehearsal has found damaged. */
  readonly bad: readonly string[];
  /** The last index up to which a leader could not show that the files are its cluster's own, or 0. */
  readonly unprovenIndex: number;
}

/** The folder sorts before the log, so that a tool which copies a live bucket in order has no note that is newer than its log. */
function notesFolder(timeline: string): string {
  return `${timeline}/_notes/`;
}

function putNote(archive: Archive, name: string, signal: AbortSignal | undefined): Promise<void> {
  return archive.put({ name, bytes: CONTENT }, signal);
}

function endName(timeline: string, { index, keepMs, writer }: EndNote): string {
  return `${notesFolder(timeline)}end-${String(index).padStart(16, '0')}-${Math.ceil(keepMs)}-${writer}`;
}

export async function readNotes(archive: Archive, timeline: string, signal?: AbortSignal): Promise<Notes> {
  const ends: EndNote[] = [];
  const unchosen: string[] = [];
  const branches = new Map<string, number>();
  const restores: RestoreNote[] = [];
  const clocks: ClockNote[] = [];
  const bad: string[] = [];
  let unprovenIndex = 0;
  for await (const page of archive.bucket.list(notesFolder(timeline), '', signal)) {
    for (const { name } of page) {
      const [, index, keepMs, writer] = END.exec(name) ?? [];
      if (writer !== undefined) ends.push({ index: Number(index), keepMs: Number(keepMs), writer });
      unchosen.push(...(LEFT.exec(name)?.slice(1) ?? []));
      const [, child, lastIndex] = BRANCH.exec(name) ?? [];
      if (child !== undefined) branches.set(child, Number(lastIndex));
      const [, restored, seen, clusterId = ANY_CLUSTER] = RESTORED.exec(name) ?? [];
      if (restored !== undefined)
        restores.push({ index: Number(restored), lastIndex: Number(seen), clusterId: Number(clusterId) });
      const [, file] = BAD.exec(name) ?? [];
      if (file !== undefined) bad.push(`${timeline}/${file.replace('_', '/')}`);
      const [, fromMs, untilMs] = CLOCK.exec(name) ?? [];
      if (untilMs !== undefined) clocks.push({ fromMs: Number(fromMs), untilMs: Number(untilMs) });
      unprovenIndex = Math.max(unprovenIndex, Number(UNPROVEN.exec(name)?.[1] ?? 0));
    }
  }
  ends.sort((one, other) => one.index - other.index);
  return { ends, unchosen, branches, restores, clocks, bad, unprovenIndex };
}

export function longestKeepMs(ends: readonly EndNote[]): number {
  return ends.reduce((longest, { keepMs }) => Math.max(longest, keepMs), 0);
}

export function noteEnd(archive: Archive, timeline: string, note: EndNote, signal?: AbortSignal): Promise<void> {
  return putNote(archive, endName(timeline, note), signal);
}

export function deleteEnd(archive: Archive, timeline: string, note: EndNote, signal?: AbortSignal): Promise<void> {
  return archive.bucket.delete(endName(timeline, note), signal);
}

export function noteUnchosen(archive: Archive, parent: string, child: string, signal?: AbortSignal): Promise<void> {
  return putNote(archive, `${notesFolder(parent)}left-${child}`, signal);
}

export function noteUnproven(archive: Archive, timeline: string, index: number, signal?: AbortSignal): Promise<void> {
  return putNote(archive, `${notesFolder(timeline)}unproven-${index}`, signal);
}

export function noteBranch(
  archive: Archive,
  parent: string,
  child: string,
  lastIndex: number,
  signal?: AbortSignal,
): Promise<void> {
  return putNote(archive, `${notesFolder(parent)}branch-${child}-${lastIndex}`, signal);
}

export function noteRestored(archive: Archive, id: string, note: RestoreNote, signal?: AbortSignal): Promise<void> {
  return putNote(archive, `${notesFolder(id)}restored-${note.index}-${note.lastIndex}-${note.clusterId}`, signal);
}

/** States that the full's state may be wrong. The note lies among the full's files, and is deleted with them. */
export function noteSuspicion(
  archive: Archive,
  full: FullRef,
  suspicion: Suspicion,
  signal?: AbortSignal,
): Promise<void> {
  return putNote(archive, suspicionName(full, suspicion), signal);
}

/** `file` is the name of a log file, a full, or a file of a full. */
function badName(file: string): string {
  const [timeline = '', folder, name] = file.split('/');
  return `${notesFolder(timeline)}bad-${folder}_${name}`;
}

export function noteBad(archive: Archive, file: string, signal?: AbortSignal): Promise<void> {
  return putNote(archive, badName(file), signal);
}

export function deleteBad(archive: Archive, file: string, signal?: AbortSignal): Promise<void> {
  return archive.bucket.delete(badName(file), signal);
}

export function noteClock(archive: Archive, timeline: string, note: ClockNote, signal?: AbortSignal): Promise<void> {
  return putNote(archive, `${notesFolder(timeline)}clock-${note.fromMs}-${note.untilMs}`, signal);
}

/**
 * The notes through which a backup has one owner (docs/internals/backup-format.md). A *run* is one process of one
 * member, and has a note in the bucket. A restore asks each run whether it is alive, and the run answers by taking a
 * new name. The restore marks the clusters that stay silent as replaced, and a member that finds this mark stops.
 *
 * Each side writes before it lists, so at least one sees the other. That needs no conditional write, and compares no
 * two clocks.
 */
import type { ClusterAndMemberIds } from '@quorate/wal';
import type { Archive } from './archive.js';

const RUNS_FOLDER = 'owner/runs/';
const RUN_NOTE_PATTERN = /^(owner\/runs\/(\d{1,16})-(\d{1,16})-[0-9a-f]{16})(?:\.(asked|stopped)(?:-(\d{1,16}))?)?$/;

export interface RunNote extends ClusterAndMemberIds {
  readonly name: string;
  /** The name of the run's note of the kind `runs`, with which its other notes begin. */
  readonly run: string;
  /** `runs` also stays after a crash. */
  readonly kind: 'runs' | 'asked' | 'stopped';
  /** The last applied index of a run that has stopped. */
  readonly index: number | undefined;
}

export function newRunName(archive: Archive, { clusterId, memberId }: ClusterAndMemberIds): string {
  return `${RUNS_FOLDER}${clusterId}-${memberId}-${archive.newId()}`;
}

export function questionName(run: string): string {
  return `${run}.asked`;
}

export function stoppedName(run: string, index: number): string {
  return `${run}.stopped-${index}`;
}

/** Marks stay for good, because an old directory may return at any time. Nothing ever lists all of them. */
function marksFolder(clusterId: number): string {
  return `owner/replaced/${clusterId}/`;
}

export function markName(clusterId: number, successorId: number): string {
  return `${marksFolder(clusterId)}${successorId}`;
}

export async function readRunNotes(archive: Archive, signal?: AbortSignal): Promise<RunNote[]> {
  return (await archive.listNames(RUNS_FOLDER, signal)).flatMap((name): RunNote | [] => {
    const [, run, clusterId, memberId, kind = 'runs', index] = RUN_NOTE_PATTERN.exec(name) ?? [];
    if (run === undefined) return [];
    const ids = { clusterId: Number(clusterId), memberId: Number(memberId) };
    return { ...ids, name, run, kind: kind as RunNote['kind'], index: index === undefined ? undefined : Number(index) };
  });
}

/** Whether a member of the cluster has stopped in order, with the entries up to `index`. */
export async function hasStopped(
  archive: Archive,
  clusterId: number,
  index: number,
  signal?: AbortSignal,
): Promise<boolean> {
  const notes = await readRunNotes(archive, signal);
  return notes.some((note) => note.clusterId === clusterId && (note.index ?? -1) >= index);
}

/** Returns the ids of the clusters that have replaced this one. */
export async function readSuccessors(archive: Archive, clusterId: number, signal?: AbortSignal): Promise<number[]> {
  const folder = marksFolder(clusterId);
  const names = await archive.listNames(folder, signal);
  return names.flatMap((name) => /^\d{1,16}$/.exec(name.slice(folder.length))?.map(Number) ?? []);
}

/** A bucket may forbid deletions. A note that stays costs a restore the wait for a crashed run. */
export async function deleteNotes(archive: Archive, names: readonly string[], signal: AbortSignal): Promise<void> {
  await Promise.allSettled(names.map((name) => archive.bucket.delete(name, signal)));
}

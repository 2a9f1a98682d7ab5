/** Removes what no restore needs any more: old files of a cluster's own timeline, and whole timelines that have been replaced. */
import { ArchiveError, BucketError } from './common/errors.js';
import { type Moment, momentOf } from './common/moment.js';
import { mapInParallel } from './common/prefetch.js';
import type { Archive } from './format/archive.js';
import { doneName, timelineName } from './format/names.js';
import { longestKeepMs } from './format/notes.js';
import { type Catalog, readAlone, type Timeline } from './read/catalog.js';
import { type Full, isFinished, isInConflict, isSuspect, isUsable, listFulls, type UsableFull } from './read/fulls.js';
import { ancestorsOf, chooseTimeline, leftEntries } from './read/lineage.js';
import { type RestoreQuestion, type RestoreVerdict, restorable, type StateCheck } from './read/restorable.js';

const FULLS_MIN = 2;
/** Deletions at a time. The number is small, because the uploads share the connection. */
const DELETIONS_MAX = 8;

export interface Window {
  readonly nowMs: number;
  /** Milliseconds before `nowMs` for which every moment stays restorable. */
  readonly keepMs: number;
}

export interface RetentionPlan {
  /** The fulls to delete, oldest first. */
  readonly fulls: readonly Full[];
  /** Log files that end at or before this index are deleted. */
  readonly logsThrough: number;
  /** The moment of the oldest full that stays. */
  readonly earliest: Moment | undefined;
}

export interface RetentionWindow extends Window {
  /** The caller's own id. Its unfinished fulls go as soon as a later one is usable. Another writer may still be finishing its full. */
  readonly writer?: string;
  /** The most milliseconds that count between two fulls, or after the newest. A clock that jumps ahead costs the window no more than that. */
  readonly stepMsMax?: number;
}

/** Returns the newest of the fulls that lie before the window and leave FULLS_MIN of them. */
function baseOf(
  usable: readonly UsableFull[],
  { nowMs, keepMs, stepMsMax = Infinity }: RetentionWindow,
): UsableFull | undefined {
  let laterMs = nowMs;
  let ageMs = 0;
  for (const [newer, full] of usable.toReversed().entries()) {
    ageMs += Math.min(laterMs - full.record.timeMs, stepMsMax);
    laterMs = full.record.timeMs;
    if (ageMs >= keepMs && newer + 1 >= FULLS_MIN) return full;
  }
  return undefined;
}

/** Keeps the newest usable full before the window, everything after that full, and always two usable fulls. A suspect full does not count. */
export function planRetention(fulls: readonly Full[], window: RetentionWindow): RetentionPlan {
  const usable = fulls.filter(isUsable);
  // A copy of the disks may be ahead in its indexes. Its full must not replace a later one of the original.
  const replacesLater = (full: UsableFull): boolean =>
    usable.some(({ index, record }) => index < full.index && record.timeMs > full.record.timeMs);
  // Every full after a conflict may have the same wrong state, and only an operator can tell.
  const conflictIndex = fulls.find(isInConflict)?.index ?? Infinity;
  const base = baseOf(
    usable.filter((full) => full.index < conflictIndex && !isSuspect(full) && !replacesLater(full)),
    window,
  );
  const isAbandoned = (full: Full): boolean =>
    !isFinished(full) && full.writer === window.writer && full.index < (usable.at(-1)?.index ?? 0);
  const oldest = base ?? usable[0];
  return {
    fulls: fulls.filter((full) => full.index < (base?.index ?? 0) || isAbandoned(full)),
    // The file that ends at the full stays, because an idle cluster's next leader continues it.
    logsThrough: Math.max(0, (base?.index ?? 0) - 1),
    earliest: oldest && momentOf(oldest.record),
  };
}

/** Rejects unless the files that the plan keeps restore the latest moment and their oldest full. It reads that full. */
export async function proveRetention(
  archive: Archive,
  id: string,
  plan: RetentionPlan,
  checkState?: StateCheck,
  signal?: AbortSignal,
): Promise<void> {
  if (!plan.fulls.some(isFinished)) return;
  requireKeysOf(plan.fulls);
  // The whole log is listed, because after a fork the full that stays may belong to the other side.
  const timeline = await readAlone(archive, id, signal);
  const fulls = timeline.fulls.filter(({ name }) => !plan.fulls.some((full) => full.name === name));
  const { highestRevision } = timeline;
  const remaining = { url: archive.bucket.url, timelines: [{ ...timeline, fulls }], highestRevision };
  const oldest = fulls.filter((one) => isUsable(one) && one.index === plan.earliest?.index);
  if (timeline.fulls.some((one) => isInConflict(one) && one.index <= (plan.earliest?.index ?? 0)))
    throw new ArchiveError('ambiguous', 'a full has come into dispute');
  if (oldest.length === 0) throw new ArchiveError('missing', 'the oldest full that was to stay has vanished');
  // Only the whole log shows that a full may be a copy's, so the plan may not know of it.
  const full = oldest.find((one) => !isSuspect(one))?.name;
  if (full === undefined) throw new ArchiveError('ambiguous', 'the oldest full that was to stay is in doubt');
  await requireRestorable(archive, remaining, { evidence: 'listed', signal });
  await requireRestorable(archive, remaining, { evidence: 'read', full, isFullAlone: true, checkState, signal });
}

/** A key file that was replaced by mistake must not cost the files that the key in safe keeping restores. */
function requireKeysOf(deleted: readonly Full[]): void {
  const unread = deleted.find(({ problem }) => problem?.kind === 'wrong-key')?.problem;
  if (unread !== undefined) throw unread;
}

async function requireRestorable(
  archive: Archive,
  remaining: Catalog,
  question: RestoreQuestion,
): Promise<RestoreVerdict> {
  const verdict = await restorable(archive, remaining, question);
  if (verdict.problem !== undefined) throw verdict.problem;
  return verdict;
}

class Deletions {
  count = 0;
  readonly #archive: Archive;
  readonly #signal: AbortSignal | undefined;

  constructor(archive: Archive, signal: AbortSignal | undefined) {
    this.#archive = archive;
    this.#signal = signal;
  }

  async files(names: readonly string[]): Promise<void> {
    const remove = async (name: string, signal: AbortSignal): Promise<void> => {
      await this.#archive.bucket.delete(name, signal);
      this.count++;
    };
    for (let at = 0; at < names.length; at += DELETIONS_MAX)
      await mapInParallel(names.slice(at, at + DELETIONS_MAX), remove, this.#signal);
  }

  /** `done` goes first, so that no reader takes a full that has lost parts. */
  async full(full: Full): Promise<void> {
    const names = full.files.map(({ name }) => name);
    await this.files(names.filter((name) => name === doneName(full)));
    await this.files(names.filter((name) => name !== doneName(full)));
  }

  async logs(timeline: string, through: number): Promise<void> {
    const names: string[] = [];
    for await (const { name, last } of this.#archive.listLogs(timeline, 0, this.#signal)) {
      if (last > through) break;
      if (names.push(name) === DELETIONS_MAX) await this.files(names.splice(0));
    }
    await this.files(names);
  }

  async folder(folder: string): Promise<void> {
    for await (const page of this.#archive.bucket.list(folder, '', this.#signal))
      await this.files(page.map(({ name }) => name));
  }
}

export interface RetentionResult {
  readonly deleted: number;
  /** The failure that ended the clean-up, as in a bucket that locks its files. The next clean-up tries again. */
  readonly refused: BucketError | undefined;
}

/** Deletes fulls before log files, so that every full that is left can still be continued, wherever the clean-up stops. */
export async function applyRetention(
  archive: Archive,
  timeline: string,
  plan: RetentionPlan,
  signal?: AbortSignal,
): Promise<RetentionResult> {
  const deletions = new Deletions(archive, signal);
  try {
    for (const full of plan.fulls) {
      // The listing may have missed `done`, as when it saw a mount point without its disk.
      if (isFinished(full) || !(await archive.bucket.has(doneName(full), signal))) await deletions.full(full);
    }
    if (plan.logsThrough > 0) await deletions.logs(timeline, plan.logsThrough);
  } catch (error) {
    if (!(error instanceof BucketError)) throw error;
    return { deleted: deletions.count, refused: error };
  }
  return { deleted: deletions.count, refused: undefined };
}

/** Returns the catalog that the deletion of whole timelines would leave. */
export function withoutTimelines(catalog: Catalog, ids: readonly string[]): Catalog {
  return { ...catalog, timelines: catalog.timelines.filter(({ id }) => !ids.includes(id)) };
}

/** Returns the timelines that have a descendant with a full before `startMs`, and no ancestor that stays. Ancestors come first. */
function replacedBefore(catalog: Catalog, startMs: number): string[] {
  const replaced = new Set(
    catalog.timelines
      .filter(({ earliest }) => earliest !== undefined && earliest.timeMs <= startMs)
      .flatMap((timeline) => ancestorsOf(catalog, timeline)),
  );
  // A timeline's own cluster may still be alive, and a child that began inside the window finds its earlier moments in its parent.
  const isInUse = ({ id, latest, fulls }: Timeline): boolean =>
    [latest, ...fulls.map(({ record }) => record)].some((moment) => moment !== undefined && moment.timeMs > startMs) ||
    catalog.timelines.some(({ record }) => record?.parent?.timeline === id && record.timeMs > startMs);
  for (const timeline of replaced) if (isInUse(timeline)) replaced.delete(timeline);
  // Without the timeline between them, an ancestor would look unrelated to its descendants.
  return [...replaced]
    .map((timeline) => ({ id: timeline.id, ancestors: ancestorsOf(catalog, timeline) }))
    .filter(({ ancestors }) => ancestors.every((ancestor) => replaced.has(ancestor)))
    .toSorted((one, other) => one.ancestors.length - other.ancestors.length)
    .map(({ id }) => id);
}

/**
 * Returns the timelines that no moment of the window needs, ancestors first. Rejects unless they are certainly replaced, and the remaining
 * files restore both the start of the window and the latest moment. A longer `keepMs` that a leader has noted in the bucket prevails.
 */
export async function planPrune(
  archive: Archive,
  catalog: Catalog,
  { nowMs, keepMs }: Window,
  checkState?: StateCheck,
): Promise<string[]> {
  const startMs = nowMs - Math.max(keepMs, ...catalog.timelines.map(({ notes }) => longestKeepMs(notes.ends)));
  const ids = replacedBefore(catalog, startMs);
  if (ids.length === 0) return ids;
  // The deletion would settle an open choice between timelines, so this question is about all of them.
  for (const { parent, problem } of leftEntries(catalog, chooseTimeline(catalog)))
    if (ids.includes(parent)) throw new ArchiveError('ambiguous', problem, { choices: [parent] });
  requireKeysOf(catalog.timelines.flatMap(({ id, fulls }) => (ids.includes(id) ? fulls : [])));
  const remaining = withoutTimelines(catalog, ids);
  const latest = await requireRestorable(archive, remaining, { evidence: 'read', checkState });
  const { reading } = await restorable(archive, catalog, { evidence: 'listed' });
  // An earlier timeline may be the only right source of a suspect state, and may hold the only evidence.
  const [doubt] = reading?.caveats ?? [];
  if (doubt !== undefined) throw new ArchiveError('ambiguous', doubt, { choices: ids });
  const fulls = remaining.timelines.flatMap((timeline) => timeline.fulls.filter(isUsable));
  const oldest = fulls.findLast(({ record }) => record.timeMs <= startMs);
  if (oldest === undefined || oldest.name === latest.reading?.full.name) return ids;
  const start = { timeline: oldest.timeline, full: oldest.name };
  await requireRestorable(archive, remaining, { evidence: 'read', ...start, isFullAlone: true, checkState });
  return ids;
}

/** Deletes a whole timeline, and returns the number of its files. The record goes last, so an interrupted deletion can be repeated. */
export async function deleteTimeline(archive: Archive, timeline: string, signal?: AbortSignal): Promise<number> {
  const deletions = new Deletions(archive, signal);
  for (const full of await listFulls(archive, timeline, signal)) await deletions.full(full);
  await deletions.folder(`${timeline}/`);
  await deletions.files([timelineName(timeline)]);
  return deletions.count;
}

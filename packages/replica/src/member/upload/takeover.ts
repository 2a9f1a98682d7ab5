/** The first steps of a leadership: settling the timeline, and finding the place where its log goes on. */
import {
  ArchiveError,
  type Full,
  isFinished,
  kinOf,
  type LogFile,
  type LogRef,
  listFulls,
  noteBranch,
  noteUnchosen,
  noteUnproven,
  readNotes,
  readTimelines,
  type TimelineRecord,
} from '@quorate/archive';
import { encodePublication } from '../../core/members/directory.js';
import type { Branch } from '../../core/members/timeline.js';
import { REVISION_GAP } from '../../rebuild/revision-gap.js';
import type { LeaderContext } from './context.js';
import { isOfAnotherCopy, kinshipOfLog, readOrFault, withoutOwnTail } from './kinship.js';
import { isAtHand, type LogEnd } from './log-upload.js';
import { lastIndexOf, neighboursOf, newestFull, newestLog, orFault } from './survey.js';

const KEYLESS =
  'the backup is encrypted, and the leader has no key: give all members the key file, or choose another prefix';

export type Claim =
  | { readonly kind: 'owned'; readonly record: TimelineRecord }
  | { readonly kind: 'refused'; readonly problem: string }
  /** The cluster had no timeline, and one has been proposed. */
  | { readonly kind: 'proposed' };

/** Makes sure that the bucket has the record of the cluster's timeline, unless the prefix belongs to another cluster. */
export async function claimTimeline(context: LeaderContext, hasHadUploads: boolean): Promise<Claim> {
  const { replica, archive, attempts, ids } = context;
  const { directory, appliedIndex } = replica.state;
  const { timeline } = directory;
  const branch = timeline === undefined ? directory.branchAt(appliedIndex) : timeline.parent;
  const keyless = await keylessProblem(context, timeline?.id, branch?.id);
  if (keyless !== undefined) return { kind: 'refused', problem: keyless };
  const stored = timeline && (await attempts.repeated((signal) => orFault(archive.readTimeline(timeline.id, signal))));
  if (stored !== undefined && !(stored instanceof ArchiveError)) return { kind: 'owned', record: stored };
  const { revision } = replica.state.store;
  const timeMs = await beginningOf(context, branch);
  const recordWith = (lastIndex: number): TimelineRecord => ({
    id: timeline?.id ?? archive.newId(),
    clusterId: ids.clusterId,
    parent: branch && { timeline: branch.id, index: branch.index, lastIndex },
    timeMs,
    revision,
  });
  if (stored === undefined) {
    const { unrelated } = await attempts.repeated((signal) => neighboursOf(archive, recordWith(0), signal));
    if (unrelated !== undefined) return { kind: 'refused', problem: unrelated };
  }
  if (timeline === undefined) {
    await proposeTimeline(context, branch);
    return { kind: 'proposed' };
  }
  // Each full repeats the record. Without one, the parent's present end says nothing: the parent may have grown since this timeline began.
  const copy = newestFull(await attempts.repeated((signal) => listFulls(archive, timeline.id, signal)))?.record
    ?.timeline;
  const notes = branch && (await attempts.repeated((signal) => readNotes(archive, branch.id, signal)));
  const drafted = recordWith(notes?.branches.get(timeline.id) ?? branch?.index ?? 0);
  const record = copy ?? { ...drafted, parent: drafted.parent && (await withoutOwnTail(context, drafted.parent)) };
  // The timeline gets its own copy of the note, which must outlast a pruned parent.
  if (notes?.unchosen.includes(timeline.id) === true)
    await attempts.repeated((signal) => noteUnchosen(archive, timeline.id, timeline.id, signal));
  const isMissed =
    stored === undefined && copy === undefined && (hasHadUploads || timeline.id === context.start.timeline);
  if (isMissed) {
    context.start.missedMs ??= Math.floor(context.calendar.dateMs());
    // Nothing here can show whether the cluster was rolled back before now.
    await attempts.repeated((signal) => noteUnproven(archive, timeline.id, appliedIndex - 1, signal));
  }
  // A damaged record cannot be replaced, and must not stop uploads.
  if (stored !== undefined) return { kind: 'owned', record };
  return { kind: 'owned', record: await attempts.repeated((signal) => archive.ensureTimeline(record, signal)) };
}

/** A timeline that was pruned and comes back may end below its children's branches, which would then pass for its successors. */
export async function disownChildren({ archive, attempts }: LeaderContext, record: TimelineRecord): Promise<void> {
  const { children } = kinOf(await attempts.repeated((signal) => readTimelines(archive, signal)), record);
  for (const child of children) await attempts.repeated((signal) => noteUnchosen(archive, record.id, child, signal));
}

/**
 * Returns the date from which times belong to the cluster's timeline, and not to its parent. A restored cluster may have taken writes long
 * before the bucket was in reach. Its dates begin with the first of them, because raising the revision has dropped the older ones.
 */
async function beginningOf(context: LeaderContext, branch: Branch | undefined): Promise<number> {
  const { replica, archive, attempts, calendar, ids } = context;
  const parent = branch && (await attempts.repeated((signal) => orFault(archive.readTimeline(branch.id, signal))));
  const nowMs = Math.floor(calendar.dateMs());
  if (parent === undefined || parent instanceof ArchiveError || parent.clusterId === ids.clusterId) return nowMs;
  const { compactRevision, dates } = replica.state.store;
  const isRaised = compactRevision >= parent.revision + REVISION_GAP;
  return isRaised ? Math.min(nowMs, Math.max(parent.timeMs + 1, dates.earliestMs ?? nowMs)) : nowMs;
}

/** A leader without a key would upload the whole store in plain text. The newest full of its timeline, or else of an ancestor, decides. */
async function keylessProblem(
  { archive, attempts }: LeaderContext,
  own: string | undefined,
  parent: string | undefined,
): Promise<string | undefined> {
  if (archive.keyId !== undefined) return undefined;
  const line = new Set([own, parent]);
  for (const id of line) {
    if (id === undefined) continue;
    const fulls = await attempts.repeated((signal) => listFulls(archive, id, signal));
    const newest = fulls.findLast(({ record, problem }) => record !== undefined || problem?.kind === 'wrong-key');
    const denied = newest === undefined ? fulls.find(({ problem }) => problem?.kind === 'denied')?.problem : undefined;
    if (denied !== undefined) return `the leader has no key, and the backup may be encrypted: ${denied.message}`;
    if (newest !== undefined) return newest.record === undefined ? KEYLESS : undefined;
    if (id === own) continue;
    const record = await attempts.repeated((signal) => orFault(archive.readTimeline(id, signal)));
    if (!(record instanceof ArchiveError)) line.add(record?.parent?.timeline);
  }
  return undefined;
}

/** The note of the parent's end comes first, because another leader may have to write the record. */
export async function proposeTimeline(
  context: LeaderContext,
  parent: Branch | undefined,
  id: string = context.archive.newId(),
): Promise<void> {
  const { archive, attempts } = context;
  if (parent !== undefined) {
    const lastIndex = await attempts.repeated((signal) => lastIndexOf(archive, parent, signal));
    if (lastIndex > parent.index)
      await attempts.repeated((signal) => noteBranch(archive, parent.id, id, lastIndex, signal));
  }
  context.propose(encodePublication({ id: 0, timeline: { id, parent } }));
}

/** How the log goes on in a timeline that the cluster keeps. */
type Resumption =
  /** `writer` has written the file at `end`. `gap` is set if the log continues a full that the earlier log does not reach. */
  | {
      readonly kind: 'continue';
      readonly end: LogEnd;
      readonly writer: string;
      readonly gap?: string | undefined;
    }
  /** A full must come first. `gap` is the reason, unless the timeline is empty. No mark may be earlier than `timeMs`. */
  | { readonly kind: 'anew'; readonly gap: string | undefined; readonly timeMs: number }
  /** The bucket's entries up to `index` are under another key. Only a reader with both keys can compare them with this member's. */
  | { readonly kind: 'unread'; readonly index: number };

export type Continuation =
  /** `foundIndex` is the timeline's last index in the bucket. */
  | (Resumption & { readonly foundIndex: number })
  /** The bucket has entries that this cluster has not written. */
  | { readonly kind: 'fork' }
  | { readonly kind: 'refused'; readonly problem: string };

/** Finds the end of the timeline in the bucket, and compares it with this member's log. `knownWriter` is that of the previous leader. */
export async function findContinuation(
  context: LeaderContext,
  timeline: string,
  knownWriter: string | undefined,
): Promise<Continuation> {
  const { replica, archive, attempts } = context;
  const near = replica.state.appliedIndex;
  const listed = await attempts.repeated((signal) => newestLog(archive, timeline, near, signal));
  const found = listed && (await readOrFault(context, listed));
  const [file, unread] = found instanceof ArchiveError ? [undefined, found] : [found, undefined];
  if (unread?.kind === 'wrong-key' && archive.keyId === undefined) return { kind: 'refused', problem: KEYLESS };
  const index = listed?.last ?? 0;
  const compared = unread?.kind === 'plain' && listed !== undefined ? await readPlain(context, listed) : file;
  const kinship = compared === undefined ? 'unproven' : await kinshipOfLog(context, compared);
  if (index > replica.state.appliedIndex || kinship === 'other') return { kind: 'fork' };
  const fulls = await attempts.repeated((signal) => listFulls(archive, timeline, signal));
  const full = newestFull(fulls)?.record;
  // A log file does not vouch for a later full, which a copy may have written after a gap.
  const finished = fulls.findLast(isFinished);
  const last = Math.max(index, finished?.index ?? 0);
  const lastWriter = last > index ? finished?.writer : listed?.writer;
  const isProven = kinship === 'own' && lastWriter === listed?.writer;
  if (full !== undefined && (!isProven || full.index > index) && isOfAnotherCopy(context, full))
    return { kind: 'fork' };
  // The note precedes every upload, because a later leader would take these uploads as a proof.
  if (last > 0 && !isProven && lastWriter !== knownWriter)
    await attempts.repeated((signal) => noteUnproven(archive, timeline, last, signal));
  return { ...resumptionOf(context, listed, found, fulls), foundIndex: last };
}

function resumptionOf(
  { replica }: LeaderContext,
  listed: LogRef | undefined,
  found: LogFile | ArchiveError | undefined,
  fulls: readonly Full[],
): Resumption {
  const [file, unread] = found instanceof ArchiveError ? [undefined, found] : [found, undefined];
  const [index, full] = [listed?.last ?? 0, newestFull(fulls)?.record];
  const timeMs = file?.marks.at(-1)?.timeMs ?? 0;
  if (listed !== undefined && file !== undefined && isAtHand(replica, file.last + 1)) {
    return {
      kind: 'continue',
      end: { index: file.last, timeMs, file: { name: file.name, sha256: file.sha256 } },
      writer: listed.writer,
    };
  }
  if (unread !== undefined && (full?.index ?? 0) < index) {
    const isRepeatable = unread.kind === 'wrong-key' && isAtHand(replica, index);
    return isRepeatable ? { kind: 'unread', index } : { kind: 'anew', gap: unread.message, timeMs: 0 };
  }
  if (full !== undefined) {
    const logged = listed?.last ?? fulls.find(({ record }) => record !== undefined)?.index ?? full.index;
    const gap = logged < full.index ? gapAfter(logged) : undefined;
    if (isAtHand(replica, full.index + 1))
      return { kind: 'continue', end: { index: full.index, timeMs: full.timeMs }, writer: full.writer, gap };
  }
  const last = Math.max(index, full?.index ?? 0);
  return { kind: 'anew', gap: last === 0 ? undefined : gapAfter(last), timeMs: Math.max(timeMs, full?.timeMs ?? 0) };
}

async function readPlain({ archive, attempts }: LeaderContext, log: LogRef): Promise<LogFile | undefined> {
  const file = await attempts.repeated((signal) => orFault(archive.withoutKeys().readLog(log, signal)));
  return file instanceof ArchiveError ? undefined : file;
}

export function gapAfter(index: number): string {
  return `the entries after index ${index} left this member's memory before they were uploaded`;
}

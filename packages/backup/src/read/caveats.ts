/**
 * Warns when intact files may hold a state that the cluster never had, because members diverged or a cluster on cloned
 * disks wrote them.
 */
import type { Catalog, Timeline } from './catalog.js';
import {
  type FullBackup,
  hasUnresolvedMismatch,
  isFromDivergedMember,
  isSuspect,
  isUsable,
  mismatchWarning,
} from './full-backups.js';
import { ancestorBranchPoints, inheritedSuspectBackups } from './lineage.js';
import { hasUnprovenOrigin } from './ownership.js';

function describeSuspectBackup(full: FullBackup): string {
  const { name } = full;
  return isFromDivergedMember(full)
    ? `${name} may be unreliable because a consistency check found that the members' data differs`
    : `${name} may be unreliable because a different leader wrote the preceding log. The leader that took this backup ` +
        "was killed right afterwards, did not record its leadership, or ran on a copy of the cluster's disks";
}

/**
 * Warns if a clone of the cluster may have written a full backup, or the log around it. The two were never compared, so
 * every restore from the timeline gets the warning.
 */
function* cloneWarnings({ fulls }: Timeline, start: FullBackup): Generator<string> {
  const full = fulls.findLast(({ mayBeOfCopy }) => mayBeOfCopy === true);
  if (full !== undefined && full !== start) {
    yield `${describeSuspectBackup(full)}; if the disks were copied, this state may come from the other copy`;
  }
}

/**
 * Warns if a leader could not confirm that its own cluster wrote the earlier files. A marker file shows that, or a gap
 * in a backup without `leadership`.
 */
function* unprovenOriginWarnings({ gaps, runs, fulls, notes }: Timeline, start: FullBackup): Generator<string> {
  const gap = gaps.find(({ first, last }) => {
    const before = runs.find((run) => run.last === first - 1) ?? fulls.findLast((full) => full.index < first);
    const after = runs.find((run) => run.first > last) ?? fulls.find((full) => full.index >= last);
    return first > start.index && after !== undefined && after.writer !== before?.writer;
  });
  const index = hasUnprovenOrigin(start, notes) ? notes.unprovenIndex : gap && gap.first - 1;
  if (index === undefined) return;
  yield `the leader that continued after entry ${index} could not compare the earlier files with its own log: ` +
    "if the cluster's disks were copied or rolled back before then, this state may come from the other copy. " +
    'It may also come from a damaged member, if one was repaired while the bucket was unreachable';
}

/**
 * Yields the reasons why restored data may be wrong. The restore begins with the full backup `start`; `newest` is the
 * last before its target.
 */
export function* wrongDataWarnings(
  catalog: Catalog,
  timeline: Timeline,
  start: FullBackup,
  newest: FullBackup | undefined,
): Generator<string> {
  // A state mismatch at any full backup causes a warning, because earlier backups may have the same wrong state.
  const conflicting = [
    ...inheritedSuspectBackups(catalog, timeline.record),
    ...timeline.fulls.filter(hasUnresolvedMismatch),
  ];
  const conflict = mismatchWarning(conflicting, 'the restored data');
  if (conflict !== undefined) yield conflict;

  if (isSuspect(start)) yield `${describeSuspectBackup(start)}, so the restored data may be wrong`;
  else if (newest !== undefined && isSuspect(newest)) {
    yield `${describeSuspectBackup(newest)}, so this restore starts from ${start.name}`;
  }
  if (timeline.notes.bad.includes(start.name)) {
    yield `\`quorate backup verify\` failed on ${start.name}, so the restored data may be wrong`;
  }

  yield* cloneWarnings(timeline, start);
  yield* unprovenOriginWarnings(timeline, start);

  for (const { timeline: earlier, index } of ancestorBranchPoints(catalog, timeline.record)) {
    // A child timeline with its parent's cluster id took its state from the members' disks, so the parent's files
    // cannot have affected it.
    if (earlier.record?.clusterId === timeline.record?.clusterId) continue;

    const usable = earlier.fulls.filter(isUsable);
    const origin = index === Infinity ? usable[0] : usable.findLast((full) => full.index <= index);
    for (const caveat of [
      ...cloneWarnings(earlier, start),
      ...(origin === undefined ? [] : unprovenOriginWarnings(earlier, origin)),
    ]) {
      yield `this timeline was restored from timeline ${earlier.id}, where ${caveat}`;
    }
  }
}

/**
 * Warns when intact files may hold a state that the cluster never had, because members diverged or a cluster on cloned disks wrote them.
 */
import type { Catalog, Timeline } from './catalog.js';
import { conflictWarning, type Full, isContradicted, isInConflict, isSuspect, isUsable } from './fulls.js';
import { inheritedConflicts, originsOf } from './lineage.js';
import { isUnproven } from './ownership.js';

function suspicionOf(full: Full): string {
  const { name } = full;
  return isContradicted(full)
    ? `${name} is in doubt after a check of the members`
    : `${name} is in doubt, because another leader wrote the log before it: its own leader was killed just then, was rolled back to release 0.6.0, or ran on a copy of the cluster's disks`;
}

/**
 * Warns if a clone of the cluster may have written a full backup, or the log around it. The two were never compared, so every restore from
 * the timeline gets the warning.
 */
function* copyWarning({ fulls }: Timeline, start: Full): Generator<string> {
  const full = fulls.findLast(({ mayBeOfCopy }) => mayBeOfCopy === true);
  if (full !== undefined && full !== start)
    yield `${suspicionOf(full)}; if the disks were copied, this state may be that of the other copy`;
}

/**
 * Warns if a leader could not confirm that its own cluster wrote the earlier files. A marker file shows that, or a gap in release 0.6.0.
 */
function* uncomparedOf({ gaps, runs, fulls, notes }: Timeline, start: Full): Generator<string> {
  const gap = gaps.find(({ first, last }) => {
    const before = runs.find((run) => run.last === first - 1) ?? fulls.findLast((full) => full.index < first);
    const after = runs.find((run) => run.first > last) ?? fulls.find((full) => full.index >= last);
    return first > start.index && after !== undefined && after.writer !== before?.writer;
  });
  const index = isUnproven(start, notes) ? notes.unprovenIndex : gap && gap.first - 1;
  if (index === undefined) return;
  yield `the leader that continued after entry ${index} could not compare the earlier files with its own log: if the cluster's disks were copied or rolled back before then, this state may be that of the other copy. It may also be that of a damaged member, if one was repaired while the bucket was out of reach`;
}

/**
 * Yields the reasons why restored data may be wrong. The restore begins with the full backup `start`; `newest` is the last before its
 * target.
 */
export function* caveatsOf(
  catalog: Catalog,
  timeline: Timeline,
  start: Full,
  newest: Full | undefined,
): Generator<string> {
  // A state mismatch at any full backup causes a warning, because earlier backups may have the same wrong state.
  const conflicting = [...inheritedConflicts(catalog, timeline.record), ...timeline.fulls.filter(isInConflict)];
  const conflict = conflictWarning(conflicting, 'the restored data');
  if (conflict !== undefined) yield conflict;
  if (isSuspect(start)) yield `${suspicionOf(start)}, so the restored data may be wrong`;
  else if (newest !== undefined && isSuspect(newest))
    yield `${suspicionOf(newest)}, so this restore starts from ${start.name}`;
  if (timeline.notes.bad.includes(start.name))
    yield `\`quorate backup verify\` has failed at ${start.name}, so the restored data may be wrong`;
  yield* copyWarning(timeline, start);
  yield* uncomparedOf(timeline, start);
  for (const { timeline: earlier, index } of originsOf(catalog, timeline.record)) {
    // A child timeline with its parent's cluster id took its state from the members' disks, so the parent's files cannot have affected it.
    if (earlier.record?.clusterId === timeline.record?.clusterId) continue;
    const usable = earlier.fulls.filter(isUsable);
    const origin = index === Infinity ? usable[0] : usable.findLast((full) => full.index <= index);
    for (const caveat of [
      ...copyWarning(earlier, start),
      ...(origin === undefined ? [] : uncomparedOf(earlier, origin)),
    ])
      yield `this timeline was restored from timeline ${earlier.id}, where ${caveat}`;
  }
}

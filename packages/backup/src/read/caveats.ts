/** Finds the reasons why sound files may hold a state that the cluster never had: members that differed, or a copy of the disks. */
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

/** Either the full or the log around it may be the copy's, and nothing has compared the two. So the warning concerns every moment of its timeline. */
function* copyWarning({ fulls }: Timeline, start: Full): Generator<string> {
  const full = fulls.findLast(({ mayBeOfCopy }) => mayBeOfCopy === true);
  if (full !== undefined && full !== start)
    yield `${suspicionOf(full)}; if the disks were copied, this state may be that of the other copy`;
}

/** A leader compares the bucket with its own log when it takes over, and notes if it cannot. At release 0.6.0, only a gap shows that. */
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

/** `start` is the full that the restore begins with, and `newest` the last one before its target. */
export function* caveatsOf(
  catalog: Catalog,
  timeline: Timeline,
  start: Full,
  newest: Full | undefined,
): Generator<string> {
  // Earlier fulls may have the same wrong state.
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
    // A child of the same cluster took its state from the disks, not from the bucket.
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

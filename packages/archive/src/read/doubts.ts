/** Finds the reasons why sound files may hold a state that the cluster never had: members that differed, or a copy of the disks. */
import type { Catalog, Timeline } from './catalog.js';
import { disputeWarning, type Full, isContradicted, isDisputed, isDoubted, isUsable } from './fulls.js';
import { inheritedDisputes, originsOf } from './lineage.js';

function doubtOf(full: Full): string {
  const { name } = full;
  return isContradicted(full)
    ? `${name} is in doubt after a check of the members`
    : `${name} is in doubt, because another leader wrote the log before it: its own leader was killed just then, was rolled back to release 0.6.0, or ran on a copy of the cluster's disks`;
}

/** Either side of a stray may be the copy, and nothing has compared the two. So a stray concerns every moment of its timeline. */
function* strayOf({ fulls }: Timeline, start: Full): Generator<string> {
  const stray = fulls.findLast(({ isStray }) => isStray === true);
  if (stray !== undefined && stray !== start)
    yield `${doubtOf(stray)}; if the disks were copied, this state may be that of the other copy`;
}

/** A leader compares the bucket with its own log when it takes over, and notes if it cannot. At release 0.6.0, only a gap shows that. */
function* uncomparedOf({ gaps, runs, fulls, notes }: Timeline, start: Full): Generator<string> {
  const gap = gaps.find(({ first, last }) => {
    const before = runs.find((run) => run.last === first - 1) ?? fulls.findLast((full) => full.index < first);
    const after = runs.find((run) => run.first > last) ?? fulls.find((full) => full.index >= last);
    return first > start.index && after !== undefined && after.writer !== before?.writer;
  });
  const { unprovenIndex } = notes;
  const index = unprovenIndex > 0 && start.index <= unprovenIndex ? unprovenIndex : gap && gap.first - 1;
  if (index === undefined) return;
  yield `the leader that went on after entry ${index} could not compare the earlier files with its own log: if the cluster's disks were copied or rolled back before then, this state may be that of the other copy`;
}

/** `start` is the full that the restore begins with, and `newest` the last one before its target. */
export function* doubtsOf(
  catalog: Catalog,
  timeline: Timeline,
  start: Full,
  newest: Full | undefined,
): Generator<string> {
  // Earlier fulls may have the same wrong state.
  const disputed = [...inheritedDisputes(catalog, timeline.record), ...timeline.fulls.filter(isDisputed)];
  const dispute = disputeWarning(disputed, 'the restored data');
  if (dispute !== undefined) yield dispute;
  if (isDoubted(start)) yield `${doubtOf(start)}, so the restored data may be wrong`;
  else if (newest !== undefined && isDoubted(newest))
    yield `${doubtOf(newest)}, so this restore starts from ${start.name}`;
  if (timeline.notes.bad.includes(start.name))
    yield `\`quorate backup verify\` has failed at ${start.name}, so the restored data may be wrong`;
  yield* strayOf(timeline, start);
  yield* uncomparedOf(timeline, start);
  for (const { timeline: earlier, index } of originsOf(catalog, timeline.record)) {
    // A child of the same cluster took its state from the disks, not from the bucket.
    if (earlier.record?.clusterId === timeline.record?.clusterId) continue;
    const usable = earlier.fulls.filter(isUsable);
    const origin = index === Infinity ? usable[0] : usable.findLast((full) => full.index <= index);
    for (const doubt of [...strayOf(earlier, start), ...(origin === undefined ? [] : uncomparedOf(earlier, origin))])
      yield `this timeline was restored from timeline ${earlier.id}, where ${doubt}`;
  }
}

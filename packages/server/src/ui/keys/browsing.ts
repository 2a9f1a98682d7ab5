/** Runs the store's browsing functions (packages/state-machine/src/browse) so that other requests come first. */
import { setTimeout as rest } from 'node:timers/promises';
import { slicedWork } from '@quorate/member/serving';
import type { BrowseView, IncrementalTask } from '@quorate/state-machine/browse/view';
import type { ReadableRevisions } from '@quorate/ui/protocol/keys';
import type { PageCallContext } from '../common/call.js';
import { CallError } from '../common/errors.js';

/** Maximum work per call before it returns a cursor: about 100,000 keys. */
export const WORK_MAX = 100_000;
/**
 * Milliseconds after a write during which browsing pauses for PAUSE_MS after each slice, and so leaves most of the
 * thread to writes.
 */
const BUSY_MS = 100;
const PAUSE_MS = 1;
/**
 * On a busy member, a call returns a cursor early once it has exceeded both this time and this number of slices, well
 * before its timeout.
 */
const SOFT_DEADLINE_MS = 1000;
const SLICES_MIN = 20;

/** Runs `work` on a view with the caller's permissions. The work ends with the call. */
export async function browse<Response extends object>(
  { executor, signal }: PageCallContext,
  work: (view: BrowseView) => IncrementalTask<Response>,
): Promise<Response & ReadableRevisions> {
  const view = executor.store().browse();
  try {
    const slices = work(view);
    let step = slices.next();
    let { revision } = view;
    let busyUntilMs = 0;
    let count = 0;
    const deadlineMs = performance.now() + SOFT_DEADLINE_MS;

    const advance = (): boolean => {
      signal.throwIfAborted();
      if (view.isAborted) throw new CallError(503, 'busy', 'the member aborted this read to free memory; try again');
      view.isPastDeadline = ++count > SLICES_MIN && performance.now() > deadlineMs;
      step = slices.next();
      if (executor.header.revision !== revision) busyUntilMs = performance.now() + BUSY_MS;
      revision = executor.header.revision;
      return step.done !== true && performance.now() >= busyUntilMs;
    };

    while (step.done !== true) {
      if (busyUntilMs > 0) await rest(PAUSE_MS);
      await slicedWork.run(advance, browse);
    }
    return { ...step.value, ...readableRevisionsOf(view) };
  } finally {
    view.release();
  }
}

function readableRevisionsOf(view: BrowseView): ReadableRevisions {
  return { oldest: Math.max(1, view.compactRevision), latest: view.revision };
}

/** Returns the revision, by default the latest. Throws unless the view can read it. */
export function requireReadableRevision(view: BrowseView, revision: number = view.revision): number {
  const details = readableRevisionsOf(view);
  const { oldest, latest } = details;
  if (revision < oldest) {
    throw new CallError(
      410,
      'compacted',
      `revision ${revision} has been compacted; the history begins at revision ${oldest}`,
      { details },
    );
  }
  if (revision > latest) {
    throw new CallError(400, 'future-revision', `revision ${revision} does not exist yet; the latest is ${latest}`, {
      details,
    });
  }
  return revision;
}

/** Runs a walk over leases or keys in slices, so that other requests run in between. */
import { slicedWork } from '@quorate/member/serving';
import type { BrowseView, IncrementalTask } from '@quorate/state-machine/browse/view';
import type { PageCallContext } from '../common/call.js';
import { CallError } from '../common/errors.js';

/**
 * Runs `walk` until it returns. The view gives every lease and key, so `walk` must authorize each one that it reveals.
 */
export async function inSlices<Result>(
  context: PageCallContext,
  walk: (view: BrowseView) => IncrementalTask<Result>,
): Promise<Result> {
  const view = context.executor.store().browse();
  try {
    const slices = walk(view);
    let step = slices.next();
    if (step.done !== true) {
      await slicedWork.run(() => {
        context.signal.throwIfAborted();
        if (view.isAborted) throw new CallError(503, 'busy', 'the member aborted this read; try again');
        step = slices.next();
        return step.done !== true;
      }, 'web page');
    }
    return step.value as Result;
  } finally {
    view.release();
  }
}

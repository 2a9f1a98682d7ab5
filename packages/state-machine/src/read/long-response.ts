/**
 * Postpones the large reads of a command: the ranges in a transaction, and the previous key-values of a range deletion.
 * Collecting a million results takes seconds, and no other request would be served meanwhile.
 *
 * A postponed read leaves its list of key-values empty, and gets a RangeWalk instead. The walk reads a frozen tree, so
 * it sees the transaction's earlier writes but not its later ones. Postponing changes no state, so each member decides
 * for itself.
 *
 * A response that is not postponed is limited by the heap, where each 256 bytes of a key count as one more result. Its
 * reads may pass a million keys and versions beside those of the longest.
 */

import type { Operation, RangeOperation, RangeResponse, Response } from '../model/types.js';
import { nextSlice, SLICE_BYTES, SLICE_STEPS } from './range.js';
import { RangeWalk } from './range-walk.js';
import type { ReadView } from './read-view.js';

/** A response in which some lists of key-values have yet to be read. */
export interface LongResponse {
  readonly response: Response;
  /**
   * The walk that returns the missing key-values, for `response` itself or for each nested response that lacks them.
   * The walk of a range also gives its `count` and `more`. Call retain() on every walk before the store changes again,
   * and release() when done.
   */
  readonly walks: ReadonlyMap<Response, RangeWalk>;
}

/**
 * Starts a walk of the tree as it is now, in the middle of a command. `revision` includes the command's changes so far.
 */
export type StartWalk = (operation: RangeOperation, revision: number) => RangeWalk;

/** Reading this many bytes counts as one step. */
const STEP_BYTES: number = SLICE_BYTES / SLICE_STEPS;

/**
 * A command with more operations than this postpones nothing. Its responses and walks would stay on the heap for as
 * long as its client takes to read them, and nested transactions allow tens of thousands.
 */
export const POSTPONING_OPERATIONS_MAX = 1024;

/** Whether the command has few enough operations to postpone reads. */
export function canPostponeReads(operation: Operation): boolean {
  return countOperations(operation) <= POSTPONING_OPERATIONS_MAX;
}

/** The most operations that can run: for each transaction, those of its larger branch. */
function countOperations(operation: Operation): number {
  if (operation.kind !== 'txn') return 1;
  return 1 + Math.max(countBranch(operation.success), countBranch(operation.failure));
}

function countBranch(branch: readonly Operation[]): number {
  return branch.reduce((sum, operation) => sum + countOperations(operation), 0);
}

/** The range reads of one command. Together they may take SLICE_STEPS steps; all further reads are postponed. */
export class CommandReads {
  readonly walks: Map<Response, RangeWalk> = new Map();
  readonly #startWalk: StartWalk;
  #stepsLeft: number = SLICE_STEPS;

  constructor(startWalk: StartWalk) {
    this.#startWalk = startWalk;
  }

  /**
   * Returns the range's response if the read is short, and otherwise a walk. The caller must have validated the
   * operation's revision.
   */
  read(view: ReadView, operation: RangeOperation): RangeResponse | RangeWalk {
    const { revision } = view;
    const trial = new RangeWalk(view, operation);
    const keyValues = nextSlice(trial, this.#stepsLeft);
    this.#stepsLeft -= keyValues.reduce(
      (sum, { key, value }) => sum + (key.length + value.length) / STEP_BYTES,
      trial.work,
    );
    if (!trial.isDone) return this.#startWalk(operation, revision);
    return { kind: 'range', revision, keyValues, more: trial.more, count: trial.count };
  }
}

/** A placeholder response for a postponed range read, whose results a RangeWalk returns later. */
export function postponedRangeResponse(revision: number): RangeResponse {
  return { kind: 'range', revision, keyValues: [], more: false, count: 0 };
}

/** Whether the response, or a response nested in it, still lacks the key-values of a postponed read. */
export function hasPostponedReads(response: Response, walks: LongResponse['walks']): boolean {
  return (
    walks.has(response) || (response.kind === 'txn' && response.responses.some((one) => hasPostponedReads(one, walks)))
  );
}

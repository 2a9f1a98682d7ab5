/**
 * The output of a command: its response and its events. Members may ask for different amounts of output, for example by
 * turning events off. That choice must never affect the store's state, or the members would diverge.
 */

import type { KeyRange, Response, StoreEvent } from '../model/types.js';
import type { LongResponse } from '../read/long-response.js';

export interface ApplyResult {
  readonly response: Response;
  /** The command's changes, in order. Empty if nothing changed or if the store does not collect events. */
  readonly events: readonly StoreEvent[];
  /**
   * True if `events` may omit some keys of a large deletion. Nobody watches those keys (StateMachine.watchedWithin), or
   * they lie in `deferred`.
   */
  readonly isPartial?: boolean | undefined;
  /**
   * The ranges of large deletions that have too many watched keys for `events`. Watchers of these ranges must read the
   * history.
   */
  readonly deferred?: readonly KeyRange[] | undefined;
  /**
   * True if the command was applied, but `response` was truncated to the `resultsMax` limit of StateMachine.apply().
   * Never send a truncated response to a client.
   */
  readonly hasTooManyResults?: boolean | undefined;
  /**
   * True if `events` is incomplete because the command had more events than StateMachine.eventsMax. Watchers must then
   * read this command's changes from the history.
   */
  readonly hasTooManyEvents?: boolean | undefined;
  /** Defined if reads were postponed. `response` then lacks the key-values that these RangeWalks return. */
  readonly walks?: LongResponse['walks'] | undefined;
}

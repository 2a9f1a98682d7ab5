/**
 * The output of a command: its response and its events. Members may request different amounts of output for the same command, so the
 * requested amount must never affect the store's state.
 */
import type { Response, StoreEvent } from './types.js';

export interface Applied {
  readonly response: Response;
  /** The command's changes, in order. Empty if nothing changed or if the store does not collect events. */
  readonly events: readonly StoreEvent[];
  /** True if the list of events may be incomplete. Events are omitted only for keys that nobody watches (see Store.watchedWithin()). */
  readonly isPartial?: boolean | undefined;
  /**
   * True if the command was applied, but `response` was truncated to the `resultsMax` limit of Store.apply(). Never send a truncated
   * response to a client.
   */
  readonly hasTooManyResults?: boolean | undefined;
  /**
   * True if the command had more events than Store.eventsMax, so `events` is incomplete. Watchers must then read this command's changes
   * from the history.
   */
  readonly hasTooManyEvents?: boolean | undefined;
}

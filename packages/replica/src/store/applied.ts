/** The output of a command. Members ask for different amounts of output, so the amount must never affect the state. */
import type { Response, StoreEvent } from './types.js';

export interface Applied {
  readonly response: Response;
  /** The changes of the command in order; empty if nothing changed or events are off. */
  readonly events: readonly StoreEvent[];
  /** True if the list of events may be incomplete. Events are omitted only for keys that nobody watches (see Store.watchedWithin()). */
  readonly isPartial?: boolean | undefined;
  /** True if the command was applied, but `response` lacks key-values because of the limit given to Store.apply(). No client may get that response. */
  readonly hasTooManyResults?: boolean | undefined;
  /** True if `events` lacks some because of Store.eventsMax. Watchers must read this command's changes from the history. */
  readonly hasTooManyEvents?: boolean | undefined;
}

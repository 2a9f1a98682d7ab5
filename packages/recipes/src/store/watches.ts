/** Watches: `store.watch()`. */
import { CALL } from '../arguments/call-options.js';
import { count, flag, optionsOf, type Table } from '../arguments/kinds.js';
import { rangeOf, SELECTION, type SelectionOptions } from '../arguments/selection.js';
import type { Backend, Watch } from './backend.js';

/** Without `key`, `prefix`, `from` and `to`, the watch reports every key. */
export interface WatchOptions extends SelectionOptions {
  /** First revision to report. Default: the next one after the watch has begun. */
  readonly startRevision?: number;
  /** Whether events include the previous key-value pair. Default: false. */
  readonly previous?: boolean;
  /** Whether to leave out puts. Default: false. */
  readonly noPut?: boolean;
  /** Whether to leave out deletes. Default: false. */
  readonly noDelete?: boolean;
  /** Ends the watch when aborted. */
  readonly signal?: AbortSignal;
}

export const WATCH: Table<WatchOptions> = {
  ...SELECTION,
  startRevision: count,
  previous: flag,
  noPut: flag,
  noDelete: flag,
  signal: CALL.signal,
};

export function watchOn(backend: Backend, options: unknown): Watch {
  const taken = optionsOf<WatchOptions>('watch', options, WATCH);
  const { startRevision = 0, previous = false, noPut = false, noDelete = false, signal, ...keys } = taken;
  return backend.watch(rangeOf('watch', keys, 'every key'), { startRevision, previous, noPut, noDelete, signal });
}

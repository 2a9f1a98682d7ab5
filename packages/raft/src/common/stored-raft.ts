/** The initial state as Quorate's own packages pass it. */
import type { Entry, InitialState } from './types.js';

/** Consecutive entries, whose objects may be made on demand. */
export type EntryList = Iterable<Entry> & Pick<readonly Entry[], 'length' | 'at'>;

/** An initial state whose entries need not all be objects at once. */
export type StoredRaft = Omit<InitialState, 'entries'> & { readonly entries: EntryList };

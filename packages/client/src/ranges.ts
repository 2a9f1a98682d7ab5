/** The options of the client's reads. */

import type * as Store from '@quorate/api';
import type { CallOptions } from './arguments/options.js';

/**
 * A `linearizable` read sees every write acknowledged before it began. A `serializable` read sees one member's possibly
 * stale state.
 */
export type Consistency = 'linearizable' | 'serializable';

export interface ReadOptions extends CallOptions, Store.ReadOptions {}

export interface GetOptions extends CallOptions, Store.GetOptions {}

/** A read returns every key unless you set `key`, `prefix`, `from` or `to`. */
export interface RangeOptions extends CallOptions, Store.RangeOptions {}

export interface ScanOptions extends CallOptions, Store.ScanOptions {}

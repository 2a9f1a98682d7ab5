/** Names that became public by accident. They keep working, but the API reference leaves them out. Add nothing here. */
import type { StoreReader } from './member/interface/api.js';

/**
 * @deprecated Use `AnyStore` for the store that `open()` and `connect()` return. `Store` is the former name of
 * `StoreReader`.
 */
type Store = StoreReader;

/** @internal */
export { decodeCommand, encodeCommand, putOf, type RangeInSlices, rangeOf } from '@quorate/store';
/** @internal */
export { kvThrough } from './embedded/kv-through.js';
/** `MemberPlace` is the former name of `MemberAddress`. @internal */
export type { MemberPlace, PutWaiter, Selecting, StoreRights } from './member/interface/api.js';
/** @internal */
export { type Caller, type ServedDoor, type ServedStore, UserDoor } from './member/user-door.js';
/** @internal */
export type { Store };

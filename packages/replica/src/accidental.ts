/** Names that became public by accident. They keep working, but the API reference leaves them out. Add nothing here. */

/** @internal */
export { decodeCommand, encodeCommand, putOf, type RangeInSlices, rangeOf } from '@quorate/store';
/** @internal */
export { kvThrough } from './embedded/kv-through.js';
/** `MemberPlace` and `Store` are former names of `MemberAddress` and `StoreReader`. @internal */
export type { MemberPlace, PutWaiter, Selecting, StoreReader as Store, StoreRights } from './member/interface/api.js';
/** @internal */
export { type Caller, type ServedDoor, type ServedStore, UserDoor } from './member/user-door.js';

/** The key-value state machine's public interface, for other modules and the simulator. */

export type { Applied } from './applied.js';
export { isSameRange } from './auth/changes.js';
export type { Demand, OtherDemand } from './auth/judge.js';
export * from './auth/types.js';
export { StoreCodecError, StoreVersionError } from './bytes.js';
export {
  authChangeIn,
  commandIn,
  decodeCommand,
  encodeCommand,
  withAuthor,
} from './command-codec.js';
export { mayPut, RENEWAL_SLACK_MS_MAX, renewalSlackMs } from './control.js';
export { carriesTime, isRenewal, stampTime, TIME_MS_MAX } from './control-codec.js';
export { Cost, costOf } from './cost.js';
export { EVERY_KEY_FROM, isInRange } from './cursor.js';
export type { HeldHistory } from './held-history.js';
export { type HistoryOptions, type HistoryScan, historyScan, revisionInSlices } from './history-scan.js';
export { LEASE_OVERHEAD_BYTES, LEASE_TTL_SECONDS_MAX, LEASES_MAX } from './leases.js';
export type { StoreLoader } from './loader.js';
export { isUnread, type LongAnswer, unreadRange } from './long-answer.js';
export type { StoreOptions } from './options.js';
export { PLAIN_PUT_HEAD, PlainPutReader } from './plain-put.js';
export { FEW_STEPS, nextSlice, type RangeInSlices, SLICE_STEPS, slicesThrough } from './range.js';
export { AbortedRead, type RangeWalk } from './range-walk.js';
export { decodeResponse, encodeResponse } from './response-codec.js';
export type { FrozenStore, HashInSlices, SnapshotChunks, StateHeader, StoreHash } from './snapshot.js';
export { StateCopy, StateSummary } from './state-copy.js';
export { StateReader, type StateSink } from './state-reader.js';
export { REVISION_MAX, Store } from './store.js';
export { isReadOnly, TXN_OPERATIONS_MAX, validateOperation } from './txn.js';
export * from './types.js';

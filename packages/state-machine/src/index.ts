/**
 * @quorate/state-machine: the key-value state machine and its watches. Commands go in; responses and events come out.
 */

export type { AccessRequest, OtherAccessRequest } from './auth/authorizer.js';
export { comparePermissions, isSameRange } from './auth/changes.js';
export { StoreCodecError, StoreVersionError } from './bytes/bytes.js';
export {
  authChangeIn,
  bytesWithoutRequestId,
  decodeCommand,
  encodeCommand,
  hasRequestId,
  tryDecodeCommand,
  withAuthor,
  withRequestId,
} from './codec/command.js';
export { hasTimestamp, isRenewal, putsWithTtl, stampTime, TIME_MS_MAX } from './codec/control.js';
export { PLAIN_PUT_HEAD, PlainPutReader } from './codec/plain-put.js';
export { decodeResponse, encodeResponse } from './codec/response.js';
export type { HeldHistory } from './history/held-history.js';
export { type HistoryScan, type HistoryScanOptions, historyScan, revisionInSlices } from './history/history-scan.js';
export { EVERY_KEY_FROM, isInRange } from './keyspace/cursor.js';
export { LEASE_OVERHEAD_BYTES, LEASE_TTL_SECONDS_MAX, LEASES_MAX } from './keyspace/leases.js';
export * from './model/auth-types.js';
export type { StoreOptions } from './model/options.js';
export type { Platform } from './model/platform.js';
export * from './model/types.js';
export { hasPostponedReads, type LongResponse, postponedRangeResponse } from './read/long-response.js';
export { CHEAP_READ_STEPS_MAX, nextSlice, type RangeInSlices, SLICE_STEPS, wrapRangeInSlices } from './read/range.js';
export { AbortedRead, type RangeWalk, withExclusionPrefixes } from './read/range-walk.js';
export type { StoreLoader } from './snapshot/loader.js';
export type { FrozenStore, SnapshotChunks, StateHeader, StoreHash } from './snapshot/snapshot.js';
export { StateCopy, StateSummary } from './snapshot/state-copy.js';
export { StateReader, type StateSink } from './snapshot/state-reader.js';
export { StateWriter, type WrittenVersion } from './snapshot/state-writer.js';
export type { OrderedVersions } from './snapshot/version-order.js';
export { REVISION_MAX, StateMachine } from './state-machine.js';
export { ConvertedEvents } from './watch/converted-events.js';
export { WatchHub } from './watch/hub.js';
export {
  WATCH_LIMITS,
  type WatchEvent,
  type Watcher,
  type WatchHubDependencies,
  type WatchLimits,
  type WatchOptions,
  type WatchSink,
  type WatchStats,
} from './watch/types.js';
export type { ApplyResult } from './write/applied.js';
export { mayPut, RENEWAL_SLACK_MS_MAX, renewalSlackMs } from './write/control.js';
export { Cost, costOf } from './write/cost.js';
export { isReadOnly, TXN_OPERATIONS_MAX, validateOperation } from './write/txn.js';

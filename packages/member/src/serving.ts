/**
 * The parts of a running member that a protocol server needs, for this repository's own packages: executors, failures,
 * limits and reports.
 */

export { MemberBackend } from './embedded/backend.js';
export { hasCreated, withoutPrevious } from './embedded/created.js';
export { kvThrough, servedKvThrough } from './embedded/kv-through.js';
export { type LeaseIdGenerator, randomLeaseId, sharedLeaseIds, updateOf } from './embedded/put-updates.js';
export * as requests from './embedded/requests.js';
export { keyOf, rangeEndOf, safeInteger } from './embedded/requests.js';
export { TestProcess } from './embedded/test-process.js';
export { type TestWorld, testWorld } from './embedded/test-world.js';
export { deferredErrorHandler } from './member/executor.js';
export type { MemberErrorCode, PutWaiter, ServedKv, StoreRights } from './member/interface/api.js';
export { isMemberError, openError, promiseCallback, toError } from './member/interface/member-errors.js';
export { storeError } from './member/key-value.js';
export { clusterForCaller } from './member/member-cluster.js';
export { privilegedExecutor, servedExecutor, uncheckedStoreOf } from './member/privileged-executor.js';
export type { JournalEventData } from './member/reports/journal.js';
export type { RequestKind } from './member/reports/log-progress.js';
export type {
  DiskHang,
  JournalEvent,
  MemberReport,
  ReportedWatcher,
  ReportRequest,
  ServerReport,
} from './member/reports/report.js';
export { Reports, WATCHERS_MAX } from './member/reports/reports.js';
export type { Load, LoadAmounts, LoadRequest, LoadRow, Phases, SlowRequest } from './member/reports/traffic-report.js';
export { slicedWork } from './member/sliced-work.js';
export { Standalone } from './member/standalone.js';
export {
  type Caller,
  type LongWaiter,
  type ServedExecutor,
  type ServedStore,
  UserExecutor,
} from './member/user-executor.js';

/** The client for Quorate and etcd v3. */

export type {
  AddResult,
  BarrierOptions,
  BytesChannel,
  BytesValue,
  Cache,
  CacheOptions,
  Channel,
  Comparison,
  Completion,
  Condition,
  DeleteSettings,
  EndedRun,
  ErrorKind,
  FailedAttempt,
  FailedJob,
  Fence,
  FixedWindowOptions,
  IncrementSettings,
  Initial,
  Job,
  JobErrorOptions,
  JobHandler,
  JobState,
  KeyValue,
  Leader,
  LeaderOptions,
  LeadOptions,
  Lock,
  LockOptions,
  NewJob,
  NewJobOptions,
  Operation,
  OperationResult,
  PutSettings,
  Queue,
  QueueCounts,
  QueuedJob,
  QueueOptions,
  QueueWorker,
  RangeResult,
  RangeSettings,
  RateLimitOptions,
  RateLimitResult,
  Run,
  Schedule,
  ScheduleOptions,
  ScheduleProcess,
  ScheduleStatus,
  Schema,
  SemaphoreOptions,
  Sort,
  StartedRun,
  Store as AnyStore,
  StoreWatch,
  StoreWatchOptions,
  SubscribeOptions,
  Subscription,
  TimeToLive,
  Tx,
  TxnResult,
  UpdateSettings,
  Value,
  WatchBatch,
  WatchEvent,
  WorkOptions,
} from '@quorate/api';
export { JobError, StoreError } from '@quorate/api';
export type { Bytes } from '@quorate/api/arguments';
export type { ClientOptions, Credentials, TlsOptions } from './arguments/client-options.js';
export type { CallOptions } from './arguments/options.js';
export type { KeySelection, SelectionOptions } from './arguments/selection.js';
export type { Access, Auth, AuthStatus, Permission } from './auth.js';
export type { ClientStream } from './calls/stream.js';
export { Client } from './client.js';
export type { AddOptions, Cluster, MemberInfo, MemberList, MembersOptions } from './cluster.js';
export { ClientError, type Outcome } from './common/errors.js';
export { when } from './conditions.js';
export { ClientStore, connect } from './connect.js';
export type { CompactOptions, DeleteOptions, DeleteResult, Kv, PutOptions, PutResult, SetResult } from './kv.js';
export type { GrantOptions, Lease, Leases, TimeToLiveOptions } from './leases.js';
export type { HashOptions, HashResult, Maintenance, MemberAlarm, SnapshotPiece, Status } from './maintenance.js';
export { op } from './operations.js';
export type {
  Consistency,
  GetOptions,
  RangeOptions,
  ReadOptions,
  ScanOptions,
} from './ranges.js';
export type { Txn } from './txn.js';
export type { Watch, WatchOptions } from './watch.js';

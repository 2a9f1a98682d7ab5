/** The client for Quorate and etcd v3. */

export type {
  BarrierOptions,
  CacheOptions,
  Comparison,
  DeleteResult as AnyDeleteResult,
  DeleteSettings,
  FailedAttempt,
  Fence,
  FixedWindowOptions,
  IncrementSettings,
  Initial,
  JobErrorOptions,
  JobHandler,
  Kv as AnyKv,
  LeaderOptions,
  LeadOptions,
  Lease as AnyLease,
  Leases as AnyLeases,
  LockOptions,
  MemoOptions,
  NewJob,
  NewJobOptions,
  OnceOptions,
  PutResult as AnyPutResult,
  PutSettings,
  QueueOptions,
  RangeSettings,
  RateLimitOptions,
  RepeatOptions,
  ScheduleOptions,
  Schema,
  SemaphoreOptions,
  SetResult as AnySetResult,
  Sort,
  Store as AnyStore,
  StoreWatchOptions,
  SubscribeOptions,
  Txn as AnyTxn,
  UpdateSettings,
  WorkOptions,
} from '@quorate/api';
export { JobError, type KeptStore, type KeptTasks, keepStore, StoreError } from '@quorate/api';
export type { Bytes } from '@quorate/api/arguments';
export * from '@quorate/api/result-types';
export type { AlarmType } from '@quorate/proto';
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

/** The files of a continuous backup: their formats, the buckets that hold them, and how they are read and removed. */
export type { Bucket } from './bucket/bucket.js';
export { type Interceptor, MemoryBucket } from './bucket/memory-bucket.js';
export { overdue, pauseAfter, RETRY_POLICY, type RetryPolicy, type Waiter } from './bucket/retrying-bucket.js';
export { type BackupTarget, checkBackupTarget, type S3Settings } from './bucket/target.js';
export {
  ArchiveError,
  type ArchiveErrorDetails,
  type ArchiveErrorKind,
  BucketError,
  orFault,
} from './common/errors.js';
export { describeMoment, type Moment } from './common/moment.js';
export { Archive, type StoredFullRecord } from './format/archive.js';
export type { SealedFile } from './format/envelope.js';
export { BackupKey, parseKeys } from './format/keys.js';
export { LOG_ENTRIES_MAX, type LogContent, type LogEntry, type LogLink } from './format/log-file.js';
export {
  doneName,
  type FullRef,
  fullName,
  isId,
  type LogRef,
  logName,
  parseLogName,
  partName,
} from './format/names.js';
export {
  type ClockNote,
  deleteBad,
  deleteEnd,
  type EndNote,
  longestKeepMs,
  noteBad,
  noteBranch,
  noteClock,
  noteEnd,
  noteRestored,
  noteSuspicion,
  noteUnchosen,
  noteUnproven,
  readNotes,
} from './format/notes.js';
export {
  type Branch,
  type FullRecord,
  type LeadershipRecord,
  PART_BYTES_MAX,
  type PartRecord,
  type Rehearsal,
  type TimelineRecord,
} from './format/records.js';
export { type OpenArchiveOptions, openArchive, readKeyFile } from './open.js';
export { type Catalog, readCatalog, readTimelines, type Timeline } from './read/catalog.js';
export { conflictWarning, type Full, isFinished, isInConflict, isSuspect, isUsable, listFulls } from './read/fulls.js';
export { ancestorsOf, chooseTimeline, inheritedConflicts, missedWrites, otherTimelines } from './read/lineage.js';
export {
  holdsUpload,
  isSharedWithCopy,
  isUnproven,
  type OwnHistory,
  ownerOf,
  readTail,
  type Tail,
  type Upload,
} from './read/ownership.js';
export type { ArchiveReadOptions, Target } from './read/plan.js';
export { Reading } from './read/reading.js';
export { notedDamage, type RestoreVerdict, restorable, type StateCheck } from './read/restorable.js';
export { type LogEnd, type LogRun, logEnd } from './read/runs.js';
export type { EntryBatch } from './read/splice.js';
export {
  applyRetention,
  deleteTimeline,
  planPrune,
  planRetention,
  proveRetention,
  type RetentionPlan,
  type RetentionResult,
  withoutTimelines,
} from './retention.js';

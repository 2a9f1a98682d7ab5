/** Continuous backup: buckets, file formats, uploads, restores and retention. Only a member with a backup loads this entry point. */

export { DirectoryBucket } from './bucket/directory-bucket.js';
export { MemoryBucket } from './bucket/memory-bucket.js';
export type { BackupTarget } from './bucket/target.js';
export { ArchiveError, type ArchiveErrorKind, BucketError } from './common/errors.js';
export type { Moment } from './common/moment.js';
export { Archive } from './format/archive.js';
export { BackupKey } from './format/keys.js';
export { parseTimelineName, TIMELINES_FOLDER } from './format/names.js';
export { type ClockNote, isEvidence, noteUnchosen, noteUnproven, readNotes } from './format/notes.js';
export type { TimelineRecord } from './format/records.js';
export { openArchive } from './open.js';
export { type Catalog, readCatalog, readTimelines, type Timeline } from './read/catalog.js';
export type { Full } from './read/fulls.js';
export { holdsUpload, isUnproven } from './read/ownership.js';
export type { ArchiveReadOptions, Target } from './read/plan.js';
export { notedDamage, restorable } from './read/restorable.js';
export { isGrowing, noteLatest } from './rebuild/growth.js';
export { branchingDirectory, renew } from './rebuild/new-cluster.js';
export { parsing } from './rebuild/read-full.js';
export { currentTimeline, type RebuildOptions, type Rebuilt, rebuild } from './rebuild/rebuild.js';
export { REVISION_GAP } from './rebuild/revision-gap.js';
export { verify } from './rebuild/verify.js';
export { deleteTimeline, planPrune, withoutTimelines } from './retention.js';
export type { UploadSeams } from './upload/context.js';
export { ContinuousBackup, type ContinuousBackupOptions } from './upload/continuous-backup.js';
export { LastSeen } from './upload/last-seen.js';
export { UPLOAD_LIMITS, type UploadLimits } from './upload/limits.js';

/** Backups and restores, for this repository's own packages: uploading, rebuilding a state, and converting etcd's snapshots. */

export { convertToEtcd } from './etcd-conversion/convert.js';
export { etcdDatabaseIn, openEtcdBackup } from './etcd-conversion/etcd-backup.js';
export { etcdDatabaseOf } from './etcd-conversion/to-etcd.js';
export { backupReader } from './member/backup-reader.js';
export { checkRestore, restoreConverted, restoreState } from './member/start/restore.js';
export { ContinuousBackup } from './member/upload/continuous-backup.js';
export { LastSeen } from './member/upload/last-seen.js';
export { UPLOAD_LIMITS, type UploadLimits } from './member/upload/limits.js';
export { isGrowing, noteLatest } from './rebuild/growth.js';
export { branchingDirectory, renew } from './rebuild/new-cluster.js';
export { parsing } from './rebuild/read-full.js';
export { currentTimeline, type RebuildOptions, type Rebuilt, rebuild } from './rebuild/rebuild.js';
export { REVISION_GAP } from './rebuild/revision-gap.js';
export { verify } from './rebuild/verify.js';

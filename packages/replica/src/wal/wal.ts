/** Public interface of the log, the snapshot files and the data directory's identity. */

export type { WalBatch } from './batch-validator.js';
export { WalError, type WalErrorCode } from './format/errors.js';
export { FORMAT_VERSION, WAL_DIRECTORY } from './format/segment.js';
export { IDENTITY_FILE, type Identity, readIdentity, writeIdentity } from './identity.js';
export { SEGMENT_BYTES_DEFAULT, type Wal, type WalOptions } from './log.js';
export { type RecoveredBatch, type RecoveredWal, recoverWal, type TornTail } from './recovery.js';
export {
  type DirectoryIds,
  listSnapshots,
  readSnapshot,
  removeSnapshots,
  SNAPSHOT_DIRECTORY,
  type SnapshotFile,
  SnapshotWriter,
} from './snapshot-file.js';

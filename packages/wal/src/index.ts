/** The write-ahead log, the snapshot files and the data directory's identity. */

export type { WalBatch } from './batch-validator.js';
export { EntryRun } from './entry-run.js';
export { WalError } from './format/errors.js';
export { SECTOR_MARKER } from './format/sectors.js';
export {
  decodeSegmentHeader,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  segmentSequence,
  WAL_DIRECTORY,
} from './format/segment.js';
export {
  type ClusterAndMemberIds,
  readSnapshotHeader,
  type SnapshotHeader,
  snapshotHeaderBytes,
} from './format/snapshot-header.js';
export { SnapshotFramer, SnapshotUnframer } from './format/snapshot-stream.js';
export {
  decodeIdentity,
  FORMER_IDENTITY_FILE,
  IDENTITY_BYTES_MAX,
  IDENTITY_FILE,
  type Identity,
  readIdentity,
  writeIdentity,
} from './identity.js';
export { SEGMENT_BYTES_DEFAULT, Wal, type WalOptions } from './log.js';
export { PayloadMemory } from './payload-memory.js';
export { READ_WINDOW_BYTES } from './read-window.js';
export { logBytes, type RecoveredWal, recoverWal } from './recovery.js';
export type { WrittenSegment } from './segment-info.js';
export { type FrameReadResult, SegmentReader } from './segment-reader.js';
export {
  listSnapshots,
  readSnapshot,
  removeSnapshots,
  SNAPSHOT_DIRECTORY,
  type SnapshotFile,
  SnapshotWriter,
  SYNC_BYTES,
  TEMPORARY_SUFFIX,
} from './snapshot-file.js';
export { type DiskStep, inOrder } from './steps.js';

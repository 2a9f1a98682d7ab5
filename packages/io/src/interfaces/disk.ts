/**
 * The I/O interface to the files of one data directory. Paths are relative and use `/`.
 *
 * Reads are synchronous and happen only while a member starts, before it serves requests. All modifying operations are
 * asynchronous: they call `done` exactly once, never from within the call, and not at all if the disk hangs. Operations
 * on one path take effect in call order; operations on different paths in any order.
 *
 * After a crash, synced data is intact. Any subset of the 512-byte sectors of unsynced data may survive. Creating,
 * renaming or removing a file is durable only after syncDirectory(). After a failed sync, the data may be lost even if
 * a later sync succeeds, so the caller must stop.
 */
export interface Disk {
  /**
   * Names (not paths) of the files and directories in `directory`, sorted; '' is the data directory itself. Empty if
   * there is no such directory.
   */
  list(directory: string): readonly string[];
  /** Size in bytes. Throws DiskError `not-found`. */
  size(path: string): number;
  /**
   * Reads exactly `length` bytes from `offset`, or fewer at the end of the file. The result may be a view of the
   * scratch buffer `into`. Reusing one buffer for a long file avoids creating garbage as large as the file.
   */
  read(path: string, offset: number, length: number, into?: Uint8Array): Uint8Array;

  makeDirectory(directory: string, done: DiskDone): void;
  /**
   * Creates or replaces a file, and preallocates `sizeBytes` of zeros so that later writes in that range need not grow
   * it.
   */
  create(path: string, sizeBytes: number, done: DiskDone): void;
  /**
   * Writes the chunks one after the other from `offset` on; the file grows if need be. The chunks must not change until
   * `done`.
   */
  write(path: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void;
  /** Makes what was written to this file durable (fdatasync). */
  sync(path: string, done: DiskDone): void;
  /** write() and then sync() as one operation, which a disk may be able to do in one step. Either part may fail. */
  writeSynced(path: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void;
  truncate(path: string, sizeBytes: number, done: DiskDone): void;
  /** Renames atomically, replacing `to` if it exists. */
  rename(from: string, to: string, done: DiskDone): void;
  remove(path: string, done: DiskDone): void;
  /** Makes creations, renames and removals in this directory durable. */
  syncDirectory(directory: string, done: DiskDone): void;
}

export type DiskDone = (error: DiskError | undefined) => void;

/** `not-found`, `full` (no space left), `io` (the device failed: what was written may be lost), `denied`. */
export type DiskErrorCode = 'not-found' | 'full' | 'io' | 'denied';

/** A failed disk operation, with its name and path. */
export class DiskError extends Error {
  readonly code: DiskErrorCode;
  readonly operation: string;
  readonly path: string;
  constructor(code: DiskErrorCode, operation: string, path: string, detail: string) {
    super(`${operation} ${path}: ${detail}`);
    this.name = 'DiskError';
    this.code = code;
    this.operation = operation;
    this.path = path;
  }
}

/**
 * Implements the Disk interface on one real data directory. Reads are synchronous and happen only during member
 * startup. Writes use Node's thread pool, so that a hanging disk does not stop the main thread.
 *
 * There is one exception, which allowBlockingWrites() enables. While the disk is fast, small writes that need a sync
 * run on the main thread. This saves a thread switch.
 */
import {
  access,
  close,
  closeSync,
  constants,
  fdatasync,
  fstatSync,
  fsync,
  ftruncate,
  open,
  openSync,
  readdirSync,
  readSync,
  realpathSync,
  rename,
  statSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Disk, DiskDone } from '../interfaces/disk.js';
import { isFileManagerFile, operatingSystem } from '../system/operating-system.js';
import { systemClock } from '../system/system.js';
import { inMicrotask } from '../system/timers.js';
import { beginBlockingWrite, endBlockingWrite } from './blocking-writes.js';
import type { DirectoryLock } from './directory-lock.js';
import { type FileCallback, fillWithZeros, writeAll } from './file-writing.js';
import { GradualRemoval } from './gradual-removal.js';
import { DiskHangDetector } from './hang-detector.js';
import { makeFolder } from './make-directory.js';
import { PerPathQueue } from './per-path-queue.js';
import { retryTransient } from './retry.js';
import { toDiskError } from './to-disk-error.js';
import { AverageWriteLatency, type WriteLatency } from './write-latency.js';

/** Maximum number of open files. Above this limit, the oldest idle file is closed. */
const OPEN_FILES_MAX = 32;
/** Maximum size of a blocking write on the main thread. */
const BLOCKING_WRITE_BYTES_MAX: number = 16 * 1024;
/**
 * Operations that always confirm the directory lock first. They use a path rather than an open file, and an operator
 * may just have replaced or removed the directory at that path.
 */
const PATH_OPERATIONS: ReadonlySet<string> = new Set(['make directory', 'create', 'rename', 'remove']);

interface OpenFile {
  readonly fd: number;
  /** Descriptor of the same file opened with O_DSYNC, so that a write returns when it is durable. */
  syncedFd?: number;
  /** True if the file has writes that are not yet synced. */
  isUnsynced: boolean;
  /** Number of operations that are using the file. */
  users: number;
}

/** Decides when blocking writes on the main thread are allowed. */
export interface BlockingWritePolicy {
  /** Whether a blocking write is allowed now. Called before each small write. */
  mayWait(): boolean;
  /** Reports how long the main thread has waited for a write. */
  waited(milliseconds: number): void;
}

/**
 * Flags for open() that make every write durable without a separate sync call. This cuts the latency of a small write
 * by about a fifth. Used only on Linux: elsewhere, O_DSYNC is missing or weaker than fdatasync.
 */
const DSYNC_FLAGS: number | undefined = operatingSystem().hasSyncedWrites
  ? constants.O_RDWR | constants.O_DSYNC
  : undefined;

export class FileDisk implements Disk {
  readonly hangDetector: DiskHangDetector = new DiskHangDetector(systemClock);
  /** The directory's real path. Symbolic links are resolved, because a deployment may repoint them. */
  readonly root: string;
  readonly #queue = new PerPathQueue();
  readonly #removal = new GradualRemoval();
  readonly #latency: WriteLatency;
  /** Receives errors thrown by completion callbacks. By default they are rethrown, which ends the process. */
  onCallbackError: (error: unknown) => void = rethrow;
  #lock: Pick<DirectoryLock, 'mayBeLost' | 'confirm'> | undefined;
  #blockingPolicy: BlockingWritePolicy = { mayWait: () => false, waited: () => {} };
  blockingWrites = 0;
  /** The files that are currently open, oldest first. */
  readonly #files = new Map<string, OpenFile>();
  /** The callback passed to close(), deferred until all operations in flight have finished. */
  #onClosed: (() => void) | undefined;
  #closed = false;
  /**
   * Number of descriptors that are being closed. close() waits for them, because Windows cannot remove the directory
   * before that.
   */
  #closingFds = 0;

  /** `root` must exist. A relative path is resolved now, because the process may change its working directory. */
  constructor(root: string, latency: WriteLatency = new AverageWriteLatency()) {
    this.root = realpathSync(root);
    this.#latency = latency;
  }

  /** Makes each write check `lock` first, in case another process has taken over the data directory. */
  setLock(lock: Pick<DirectoryLock, 'mayBeLost' | 'confirm'>): void {
    this.#lock = lock;
  }

  /** Lets the main thread block on small writes that need a sync. */
  allowBlockingWrites(policy: BlockingWritePolicy): void {
    this.#blockingPolicy = policy;
  }

  /**
   * Closes the files once all operations have finished, including follow-up operations started by their callbacks. The
   * disk must not be used after `done` is called.
   */
  close(done: () => void = () => {}): void {
    this.#onClosed = done;
    this.#closeIfIdle();
  }

  list(directory: string): readonly string[] {
    try {
      return readdirSync(this.#path(directory))
        .filter((name) => !isFileManagerFile(name))
        .toSorted();
    } catch (error) {
      const failure = toDiskError('list', directory, error);
      if (failure.code === 'not-found') return [];
      throw failure;
    }
  }

  size(path: string): number {
    try {
      return statSync(this.#path(path)).size;
    } catch (error) {
      throw toDiskError('size', path, error);
    }
  }

  read(path: string, offset: number, length: number, into?: Uint8Array): Uint8Array {
    let fd: number | undefined;
    try {
      fd = openSync(this.#path(path), 'r');
      // Use a plain Uint8Array: callers expect slice() to copy, and Buffer's slice() does not.
      const bytes =
        into !== undefined && into.length >= length ? into : new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);

      let filled = 0;
      while (filled < length) {
        const count = readSync(fd, bytes, filled, length - filled, offset + filled);
        if (count === 0) break;
        filled += count;
      }
      return bytes.subarray(0, filled);
    } catch (error) {
      throw toDiskError('read', path, error);
    } finally {
      if (fd !== undefined) closeSync(fd);
    }
  }

  makeDirectory(directory: string, done: DiskDone): void {
    this.#run('make directory', [directory], done, (finished) => {
      makeFolder(this.#path(directory), this.root).then(() => finished(null), finished);
    });
  }

  create(path: string, sizeBytes: number, done: DiskDone): void {
    this.#run('create', [path], done, (finished) => {
      this.#closeFile(path);
      openWithRetry(this.#path(path), 'w+', (error, fd) => {
        if (fd === undefined) {
          finished(error);
          return;
        }

        const file: OpenFile = { fd, isUnsynced: true, users: 1 };
        this.#files.set(path, file);
        this.#closeOldest();
        fillWithZeros(fd, 0, sizeBytes, (fillError) => {
          file.users -= 1;
          finished(fillError);
        });
      });
    });
  }

  write(path: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void {
    this.#withFile('write', path, done, (file, finished) => {
      file.isUnsynced = true;
      writeAll(file.fd, offset, chunks, finished);
    });
  }

  sync(path: string, done: DiskDone): void {
    this.#withFile('sync', path, done, syncFile);
  }

  writeSynced(path: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void {
    this.#withFile('write', path, done, (file, finished) => {
      // Use O_DSYNC only if all earlier writes to the file are synced, because O_DSYNC covers only the write itself.
      // Otherwise call fdatasync() after the write.
      if (DSYNC_FLAGS === undefined || file.isUnsynced) writeAndSync(file, offset, chunks, finished);
      else if (file.syncedFd !== undefined) this.#writeThrough(file.syncedFd, offset, chunks, finished);
      else {
        this.#openSynced(file, path, () => {
          if (file.syncedFd === undefined) writeAndSync(file, offset, chunks, finished);
          else this.#writeThrough(file.syncedFd, offset, chunks, finished);
        });
      }
    });
  }

  truncate(path: string, sizeBytes: number, done: DiskDone): void {
    this.#withFile('truncate', path, done, (file, finished) => {
      file.isUnsynced = true;
      ftruncate(file.fd, sizeBytes, finished);
    });
  }

  rename(from: string, to: string, done: DiskDone): void {
    this.#run('rename', [from, to], done, (finished) => {
      this.#closeFile(from);
      this.#closeFile(to);
      retryTransient((done) => rename(this.#path(from), this.#path(to), done), finished);
    });
  }

  remove(path: string, done: DiskDone): void {
    this.#run('remove', [path], done, (finished) => {
      this.#closeFile(path);
      retryTransient((done) => this.#removal.remove(this.#path(path), done), finished);
    });
  }

  syncDirectory(directory: string, done: DiskDone): void {
    this.#fsyncPath('sync directory', directory, done);
  }

  /**
   * Syncs a file with its metadata, to see whether the disk responds. Ignores errors, which the next real operation
   * will report.
   */
  probe(path: string): void {
    if (!this.#closed && this.#onClosed === undefined) this.#fsyncPath('sync', path, () => {});
  }

  #fsyncPath(operation: string, path: string, done: DiskDone): void {
    this.#run(operation, [path], done, (finished) => {
      // Windows cannot sync a directory, and journals its changes by itself. A missing directory is still an error.
      if (!operatingSystem().syncsDirectories) {
        retryTransient((checked) => access(this.#path(path), checked), finished);
        return;
      }

      openWithRetry(this.#path(path), 'r', (openError, fd) => {
        if (fd === undefined) {
          finished(openError);
          return;
        }
        fsync(fd, (error) => close(fd, () => finished(error)));
      });
    });
  }

  #path(path: string): string {
    if (path.startsWith('/') || path.split('/').includes('..')) {
      throw new Error(`assertion failed: ${path} is not a path within the data directory`);
    }
    return join(this.root, path);
  }

  #run(operation: string, paths: readonly string[], done: DiskDone, start: (finished: FileCallback) => void): void {
    if (this.#closed) throw new Error(`assertion failed: ${operation} on a closed disk`);
    this.#queue.run(paths, (leave) => {
      const watched = this.hangDetector.begin(operation, paths[0] ?? '');
      const finished: FileCallback = (error) => {
        this.hangDetector.end(watched);
        leave();
        const failure = error ? toDiskError(operation, paths[0] ?? '', error, this.root) : undefined;
        if (failure?.code === 'full') this.#removal.freeAllNow();

        try {
          done(failure);
        } catch (escaped) {
          this.onCallbackError(escaped);
        }
        this.#closeIfIdle();
      };

      const lock = this.#lock;
      if (lock === undefined || !(lock.mayBeLost || PATH_OPERATIONS.has(operation))) start(finished);
      else lock.confirm((error) => (error !== undefined && lock.mayBeLost ? finished(error) : start(finished)));
    });
  }

  #closeIfIdle(): void {
    const closed = this.#onClosed;
    if (closed === undefined || this.#queue.unfinished > 0 || this.#closingFds > 0) return;
    this.#onClosed = undefined;
    this.#closed = true;
    for (const { fd, syncedFd } of this.#files.values()) {
      closeSync(fd);
      if (syncedFd !== undefined) closeSync(syncedFd);
    }
    this.#files.clear();
    this.#removal.freeAllNow();
    closed();
  }

  #withFile(
    operation: string,
    path: string,
    done: DiskDone,
    use: (file: OpenFile, finished: FileCallback) => void,
  ): void {
    this.#run(operation, [path], done, (finished) => {
      const run = (file: OpenFile): void => {
        file.users += 1;
        use(file, (error) => {
          file.users -= 1;
          finished(error);
        });
      };

      const present = this.#files.get(path);
      if (present !== undefined) {
        run(present);
        return;
      }

      openWithRetry(this.#path(path), 'r+', (error, fd) => {
        if (fd === undefined) {
          finished(error);
          return;
        }

        const file: OpenFile = { fd, isUnsynced: true, users: 0 };
        this.#files.set(path, file);
        run(file);
        this.#closeOldest();
      });
    });
  }

  /**
   * Tries to set the file's `syncedFd`. If another program has removed or replaced the file, all writes must keep going
   * to the open one, until the member notices the loss and writes its files again.
   */
  #openSynced(file: OpenFile, path: string, then: () => void): void {
    open(this.#path(path), DSYNC_FLAGS as number, (error, fd) => {
      if (!error && isSameFile(fd, file.fd)) file.syncedFd = fd;
      else if (!error) this.#closeFd(fd);
      then();
    });
  }

  /**
   * Writes to a descriptor opened with O_DSYNC. A short write to a fast disk may run synchronously on the main thread.
   */
  #writeThrough(fd: number, offset: number, chunks: readonly Uint8Array[], finished: FileCallback): void {
    const [only] = chunks;
    if (only === undefined || chunks.length > 1 || only.length > BLOCKING_WRITE_BYTES_MAX) {
      writeAll(fd, offset, chunks, finished);
      return;
    }

    const startedMs = performance.now();
    if (!this.#latency.isQuick || !this.#blockingPolicy.mayWait() || !beginBlockingWrite(startedMs)) {
      writeAll(fd, offset, chunks, (error) => {
        this.#latency.add(performance.now() - startedMs);
        finished(error);
      });
      return;
    }

    let written = 0;
    try {
      written = writeSync(fd, only, 0, only.length, offset);
    } catch (error) {
      inMicrotask(() => finished(error as Error));
      return;
    } finally {
      endBlockingWrite();
    }

    const waitedMs = performance.now() - startedMs;
    this.hangDetector.recordBlockingWrite(waitedMs);
    this.blockingWrites += 1;
    this.#latency.add(waitedMs);
    this.#blockingPolicy.waited(waitedMs);

    if (written === only.length) inMicrotask(finished);
    else writeAll(fd, offset + written, [only.subarray(written)], finished);
  }

  #closeOldest(): void {
    if (this.#files.size <= OPEN_FILES_MAX) return;
    for (const [path, file] of this.#files) {
      if (file.users > 0) continue;
      this.#closeFile(path);
      return;
    }
  }

  /**
   * Closes a path's descriptors before the file is replaced, renamed or removed. Ignores errors: all needed data is
   * already synced.
   */
  #closeFile(path: string): void {
    const file = this.#files.get(path);
    if (file === undefined) return;
    this.#files.delete(path);
    this.#closeFd(file.fd);
    if (file.syncedFd !== undefined) this.#closeFd(file.syncedFd);
  }

  #closeFd(fd: number): void {
    this.#closingFds += 1;
    close(fd, () => {
      this.#closingFds -= 1;
      this.#closeIfIdle();
    });
  }
}

function rethrow(error: unknown): never {
  throw error;
}

function isSameFile(fd: number, other: number): boolean {
  try {
    return fstatSync(fd, { bigint: true }).ino === fstatSync(other, { bigint: true }).ino;
  } catch {
    return false;
  }
}

function writeAndSync(file: OpenFile, offset: number, chunks: readonly Uint8Array[], finished: FileCallback): void {
  writeAll(file.fd, offset, chunks, (error) => {
    if (error) finished(error);
    else syncFile(file, finished);
  });
}

function syncFile(file: OpenFile, finished: FileCallback): void {
  fdatasync(file.fd, (error) => {
    if (!error) file.isUnsynced = false;
    finished(error);
  });
}

/** Opens a file, retrying on transient errors. `fd` is undefined on failure. */
function openWithRetry(
  path: string,
  flags: string | number,
  opened: (error?: Error | null, fd?: number) => void,
): void {
  let descriptor: number | undefined;
  retryTransient(
    (done) =>
      open(path, flags, 0o600, (error, fd) => {
        if (!error) descriptor = fd;
        done(error);
      }),
    (error) => opened(error, descriptor),
  );
}

/** A data directory locked by this process, accessed through the Disk interface. */
import { isAbsolute, resolve } from 'node:path';
import type { Tracer } from '@quorate/io';
import {
  clearTimer,
  DirectoryInUse,
  type DirectoryLock,
  FileDisk,
  lockDirectory,
  makeFolder,
  operatingSystem,
  realSetInterval,
} from '@quorate/io/node';
import { unusableDirectoryError } from '../interface/data-directory.js';

const IN_USE_ADVICE = '; stop the member that uses it, or choose another directory';
const CHECKS_PER_TIMEOUT = 10;

export class OpenDirectory {
  /** The directory's absolute path. */
  readonly path: string;
  readonly disk: FileDisk;
  readonly #lock: DirectoryLock;
  #hangCheckTimer: NodeJS.Timeout | undefined;
  /** Handles errors thrown by disk callbacks. Also called with a DiskError if the lock file is gone. */
  onError: (error: unknown) => void = () => {};

  private constructor(lock: DirectoryLock, path: string) {
    const disk = new FileDisk(path);
    this.path = path;
    disk.setLock(lock);
    disk.onCallbackError = (error) => this.onError(error);
    this.#lock = lock;
    this.disk = disk;
  }

  /** This member's renewable lock on the data directory. */
  get ownership(): Omit<DirectoryLock, 'release'> {
    return this.#lock;
  }

  /**
   * Creates the directory if necessary, and locks it. Rejects with a StoreError if the directory is unusable or
   * already in use.
   */
  static async lock(dir: string, mayAttach: boolean): Promise<OpenDirectory> {
    try {
      const root = absolutePath(dir);
      await makeFolder(root);
      let directory: OpenDirectory | undefined;
      const lock = await lockDirectory(root, { mayAttach, lost: (error) => directory?.onError(error) });
      directory = new OpenDirectory(lock, root);
      return directory;
    } catch (error) {
      throw unusableDirectoryError(error, error instanceof DirectoryInUse ? IN_USE_ADVICE : '');
    }
  }

  /** Reports operations that take longer than `timeoutMs`, until the directory is unlocked. */
  watchDisk(dir: string, timeoutMs: number, trace: Tracer): void {
    const { disk } = this;
    // Syncing the lock file reaches the device without a new file, because each renewal changes the file's metadata.
    disk.hangDetector.start({
      directory: absolutePath(dir),
      timeoutMs,
      trace,
      probe: () => disk.probe(this.#lock.file),
    });
    this.#hangCheckTimer = realSetInterval(() => disk.hangDetector.check(), timeoutMs / CHECKS_PER_TIMEOUT).unref();
  }

  /**
   * Waits for all disk operations to finish, and then unlocks the directory. This order keeps a write from landing
   * after another process has taken over the directory.
   */
  unlock(): Promise<void> {
    return new Promise((resolve) => {
      this.disk.close(() => {
        clearTimer(this.#hangCheckTimer);
        this.#lock.release();
        resolve();
      });
    });
  }
}

/**
 * Makes the path absolute, in case the working directory changes later. Does not resolve `..`, which would hide from
 * makeFolder() that it follows a symbolic link.
 */
export function absolutePath(dir: string): string {
  if (isAbsolute(dir)) return dir;
  return operatingSystem().hasDrives ? resolve(dir) : `${process.cwd()}/${dir}`;
}

/** A data directory locked by this process, accessed through the Disk interface. */
import { isAbsolute, resolve } from 'node:path';
import type { Tracer } from '@quorate/io';
import {
  DirectoryInUse,
  type DirectoryLock,
  FileDisk,
  forget,
  lockDirectory,
  makeFolder,
  operatingSystem,
  repeatedly,
} from '@quorate/io/node';
import { unusable } from '../interface/data-directory.js';

const IN_USE_ADVICE = '; stop the member that uses it, or choose another directory';
const LOOKS_PER_TIMEOUT = 10;

export class OpenDirectory {
  /** The directory's absolute path. */
  readonly path: string;
  readonly disk: FileDisk;
  readonly #lock: DirectoryLock;
  #looking: NodeJS.Timeout | undefined;
  /** Handles errors thrown by disk callbacks. Also called with a DiskError if the lock file is gone. */
  escaped: (error: unknown) => void = () => {};

  private constructor(lock: DirectoryLock, path: string) {
    const disk = new FileDisk(path);
    this.path = path;
    disk.guardBy(lock);
    disk.escaped = (error) => this.escaped(error);
    this.#lock = lock;
    this.disk = disk;
  }

  /** This member's renewable lock on the data directory. */
  get ownership(): Omit<DirectoryLock, 'release'> {
    return this.#lock;
  }

  /** Creates the directory if necessary, and locks it. Rejects with a QuorateError if the directory is unusable or already in use. */
  static async claim(dir: string, mayAttach: boolean): Promise<OpenDirectory> {
    try {
      const root = absolute(dir);
      await makeFolder(root);
      let folder: OpenDirectory | undefined;
      const lock = await lockDirectory(root, { mayAttach, lost: (error) => folder?.escaped(error) });
      folder = new OpenDirectory(lock, root);
      return folder;
    } catch (error) {
      throw unusable(error, error instanceof DirectoryInUse ? IN_USE_ADVICE : '');
    }
  }

  /** Reports operations that take longer than `timeoutMs`, until the directory is unlocked. */
  watchDisk(dir: string, timeoutMs: number, trace: Tracer): void {
    const { disk } = this;
    // Syncing the lock file reaches the device without a new file, because each renewal changes the file's metadata.
    disk.watch.start({ directory: absolute(dir), timeoutMs, trace, probe: () => disk.probe(this.#lock.file) });
    this.#looking = repeatedly(() => disk.watch.look(), timeoutMs / LOOKS_PER_TIMEOUT).unref();
  }

  /**
   * Waits for all disk operations to finish, and then unlocks the directory. This order keeps a write from landing after another process
   * has taken over the directory.
   */
  leave(): Promise<void> {
    return new Promise((resolve) => {
      this.disk.close(() => {
        forget(this.#looking);
        this.#lock.release();
        resolve();
      });
    });
  }
}

/**
 * Makes the path absolute, in case the working directory changes later. Does not resolve `..`, because `link/..` and `.` can be different
 * directories if `link` is a symbolic link.
 */
export function absolute(dir: string): string {
  if (isAbsolute(dir)) return dir;
  return operatingSystem().hasDrives ? resolve(dir) : `${process.cwd()}/${dir}`;
}

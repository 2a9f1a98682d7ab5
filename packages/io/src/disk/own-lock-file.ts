/**
 * This process's lock file in a data directory, with its kernel lock. directory-lock.ts decides whether the process
 * gets the directory.
 */
import { randomInt } from 'node:crypto';
import { type FSWatcher, utimes, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DiskDone } from '../interfaces/disk.js';
import { acquireKernelLock, type KernelLock } from '../system/kernel-lock.js';
import { operatingSystem } from '../system/operating-system.js';
import { describeThisProcess, KERNEL_LOCK_SUFFIX, type LockOwner, removeLockFile } from './lock-file.js';
import { toDiskError } from './to-disk-error.js';

export class OwnLockFile {
  readonly name: string;
  readonly owner: LockOwner;
  readonly #directory: string;
  readonly #lock: KernelLock | undefined;
  #watcher: FSWatcher | undefined;
  /**
   * The lock file's mtime in seconds. Each renewal adds one second instead of reading the clock, so the mtime changes
   * even if the clock is set back.
   */
  #mtimeSeconds: number = Math.floor(Date.now() / 1000);

  private constructor(directory: string, name: string, lock: KernelLock | undefined, mayAttach: boolean) {
    this.name = name;
    this.owner = { ...describeThisProcess(directory, lock !== undefined), ...(mayAttach && { mayAttach }) };
    this.#directory = directory;
    this.#lock = lock;
    writeFileSync(join(directory, name), JSON.stringify(this.owner), { mode: 0o644, flag: 'wx' });
  }

  static async write(directory: string, mayAttach: boolean): Promise<OwnLockFile> {
    const name = `lock-${process.pid}-${randomInt(2 ** 48 - 1)}`;
    // Take the kernel lock before writing the lock file. Otherwise another process could consider the file stale and
    // delete it.
    const lock = await acquireKernelLock(directory, `${name}${KERNEL_LOCK_SUFFIX}`);
    try {
      return new OwnLockFile(directory, name, lock, mayAttach);
    } catch (error) {
      lock?.release();
      throw toDiskError('lock', directory, error);
    }
  }

  renew(done: DiskDone): void {
    this.#mtimeSeconds += 1;
    utimes(join(this.#directory, this.name), this.#mtimeSeconds, this.#mtimeSeconds, (error) => {
      done(error ? toDiskError('lock', this.name, error) : undefined);
    });
  }

  /**
   * Calls `changed` as soon as the lock file is removed or renamed. Without this watch, the process would notice only
   * when it next renews the file.
   *
   * Only Linux gets the watch: there, a process in another container may remove the directory or take it over.
   */
  watch(changed: () => void): void {
    if (!operatingSystem().hasContainers) return;
    try {
      const watcher = watch(this.#directory, { persistent: false }, (event, file) => {
        if (event === 'rename' && file === this.name) changed();
      });
      this.#watcher = watcher.on('error', () => watcher.close());
    } catch {
      // The system may not support file watchers, or may have none left. The next renewal still notices a missing lock
      // file.
    }
  }

  release(): void {
    this.#watcher?.close();
    try {
      removeLockFile(this.#directory, this.name);
    } catch {
      // Ignore a failure to delete the lock file, for example on a read-only file system. The leftover file is
      // harmless, because it counts as stale once the kernel lock is released.
    }
    this.#lock?.release();
  }
}

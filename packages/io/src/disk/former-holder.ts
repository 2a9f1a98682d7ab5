/**
 * Takes over a data directory from a previous owner that may still be alive. That owner may be merely paused, with a
 * disk write still in flight.
 *
 * Kernel locks cannot show whether an owner is alive if it ran on another machine, or took no kernel lock.
 */
import { constants, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { copyFile, open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ForeignLockFiles } from '../ownership/takeover.js';
import { operatingSystem } from '../system/operating-system.js';
import { listRevokedLockFiles, REVOKED_SUFFIX, removeLockFile } from './lock-file.js';
import { syncHandle } from './sync-handle.js';

const LOG_FOLDER = 'wal';
const LOG_FILE = /^\d+\.log$/;
/** Number of log files that a member may have open: the current file and the next, which is prepared in advance. */
const FILES_IN_USE = 2;

export class FormerHolders implements ForeignLockFiles {
  readonly #directory: string;
  readonly #ownLockFile: string;

  constructor(directory: string, ownLockFile: string) {
    this.#directory = directory;
    this.#ownLockFile = ownLockFile;
  }

  /**
   * Returns the mtimes of the lock file and the log files as one string. The string keeps changing while the lock
   * file's owner is active. The log files count too, because an owner that writes is alive even if it renews nothing.
   */
  fingerprintOf(lockFile: string): string | undefined {
    const renewed = modifiedMs(join(this.#directory, lockFile));
    if (renewed === undefined) return undefined;
    return [renewed, ...logFiles(this.#directory).map((path) => modifiedMs(path) ?? 0)].join(' ');
  }

  revoke(lockFile: string): string | undefined {
    const path = join(this.#directory, lockFile);
    try {
      renameSync(path, `${path}${REVOKED_SUFFIX}`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
    return this.fingerprintOf(`${lockFile}${REVOKED_SUFFIX}`);
  }

  restore(lockFile: string): void {
    const path = join(this.#directory, lockFile);
    renameSync(`${path}${REVOKED_SUFFIX}`, path);
  }

  /**
   * Protects the log from late writes by the directory's former owner. The newest log files are replaced with copies,
   * so a late write reaches only an unlinked original. If an earlier takeover of the directory crashed halfway, this
   * call completes that takeover.
   *
   * `confirm()` is called before each file is replaced, and must reject if this process no longer owns the directory.
   * Otherwise a stale copy could overwrite the next owner's log.
   */
  async fenceOff(confirm: () => Promise<void>): Promise<void> {
    const revoked = listRevokedLockFiles(this.#directory);
    if (revoked.length === 0) return;

    // revoke() revoked the former owners' lock files by renaming them. Now delete those files, because on NFS a former
    // owner could still renew a renamed file through a cached file handle.
    //
    // The renamed files are also the only sign of an unfinished takeover, so create a marker file first. If this
    // process crashes, the marker shows the next owner that the log files must still be replaced with copies.
    const marker = `${this.#ownLockFile}${REVOKED_SUFFIX}`;
    writeFileSync(join(this.#directory, marker), '');
    for (const name of revoked) removeLockFile(this.#directory, name);

    const log = join(this.#directory, LOG_FOLDER);
    for (const path of logFiles(this.#directory).slice(-FILES_IN_USE)) {
      const copy = `${path}.copy`;
      // Delete any copy left by an earlier takeover instead of reusing it. The process that made that copy may only be
      // paused, and could still write to it.
      await rm(copy, { force: true });
      await copyFile(path, copy, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
      await sync(copy, 'r+');
      await confirm();
      await rename(copy, path);
      // Windows cannot sync directories and does not need to.
      if (operatingSystem().syncsDirectories) await sync(log, 'r');
    }

    removeLockFile(this.#directory, marker);
  }
}

function modifiedMs(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs;
}

/** Log files, oldest first. */
function logFiles(directory: string): readonly string[] {
  const log = join(directory, LOG_FOLDER);
  try {
    return readdirSync(log)
      .filter((file) => LOG_FILE.test(file))
      .toSorted()
      .map((file) => join(log, file));
  } catch {
    return [];
  }
}

async function sync(path: string, flags: string): Promise<void> {
  const handle = await open(path, flags);
  try {
    await syncHandle(handle);
  } finally {
    await handle.close();
  }
}

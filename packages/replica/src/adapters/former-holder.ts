/**
 * Takes over a data folder when kernel locks cannot show whether its previous owner is alive. That is the case if the owner ran on
 * another machine, or ran Quorate 0.1.0 in another container. The owner may be merely paused, with a disk write still in flight.
 */
import { constants, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { copyFile, open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ForeignClaims } from '../replica/tenure/vigil.js';
import { removeClaim, TAKEN_SUFFIX, takenIn } from './folder-claim.js';

const LOG_FOLDER = 'wal';
const LOG_FILE = /^\d+\.log$/;
/** Number of log files that a member may have open: the current file and the next, which is prepared in advance. */
const FILES_IN_USE = 2;

export class FormerHolders implements ForeignClaims {
  readonly #folder: string;
  readonly #ownClaim: string;

  constructor(folder: string, ownClaim: string) {
    this.#folder = folder;
    this.#ownClaim = ownClaim;
  }

  /**
   * Returns the mtimes of the lock file and the log files as one string. The string keeps changing while the lock file's owner is active.
   * The log files are included because Quorate 0.1.0 never renews its lock file.
   */
  signOf(claim: string): string | undefined {
    const renewed = modifiedMs(join(this.#folder, claim));
    if (renewed === undefined) return undefined;
    return [renewed, ...logFiles(this.#folder).map((path) => modifiedMs(path) ?? 0)].join(' ');
  }

  take(claim: string): string | undefined {
    const path = join(this.#folder, claim);
    try {
      renameSync(path, `${path}${TAKEN_SUFFIX}`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
    return this.signOf(`${claim}${TAKEN_SUFFIX}`);
  }

  giveBack(claim: string): void {
    const path = join(this.#folder, claim);
    renameSync(`${path}${TAKEN_SUFFIX}`, path);
  }

  /**
   * Replaces the newest log files with copies. A late write by the folder's former owner then goes to an unlinked original and does no
   * harm. The call also completes an earlier takeover that crashed after revoking the lock files.
   *
   * Calls `confirm()` before each replacement. That callback must reject if this process no longer owns the folder, because a stale copy
   * could overwrite the next owner's log.
   */
  async shutOut(confirm: () => Promise<void>): Promise<void> {
    const taken = takenIn(this.#folder);
    if (taken.length === 0) return;
    // Delete the revoked lock files. Revoking only renamed them, so a former owner on NFS could still renew one through a cached file
    // handle.
    //
    // First create a marker file, which records that the log files still have to be replaced with copies.
    const mark = `${this.#ownClaim}${TAKEN_SUFFIX}`;
    writeFileSync(join(this.#folder, mark), '');
    for (const name of taken) removeClaim(this.#folder, name);
    const log = join(this.#folder, LOG_FOLDER);
    for (const path of logFiles(this.#folder).slice(-FILES_IN_USE)) {
      const copy = `${path}.copy`;
      // Never reuse a leftover copy: the process that made it may only be paused, and could still write to it.
      await rm(copy, { force: true });
      await copyFile(path, copy, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
      await sync(copy, 'r+');
      await confirm();
      await rename(copy, path);
      // Windows cannot sync folders and does not need to.
      if (process.platform !== 'win32') await sync(log, 'r');
    }
    removeClaim(this.#folder, mark);
  }
}

function modifiedMs(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs;
}

/** Log files, oldest first. */
function logFiles(folder: string): readonly string[] {
  const log = join(folder, LOG_FOLDER);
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
    await handle.sync();
  } finally {
    await handle.close();
  }
}

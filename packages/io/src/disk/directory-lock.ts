/**
 * Locks a data directory, so that at most one member uses it. The lock works across threads, processes, containers and
 * machines.
 *
 * A process first takes a kernel lock and writes its own lock file (lock-file.ts). The process then checks all other
 * lock files. If two processes start at the same time, at least the later one sees the other's file and gives up.
 *
 * Any process may remove the lock file of a process that has ended. File names are never reused, so a newer file cannot
 * be removed by mistake.
 *
 * Kernel locks are visible to all processes and containers on one machine, but not to other machines that share the
 * directory. To show those machines that it is alive, the holder regularly updates its lock file's mtime
 * (ownership/ownership.ts). Another machine may revoke the file only after `takeoverTimeoutMs` without such a renewal
 * (ownership/takeover.ts).
 *
 * A holder whose lock file is gone has lost the directory for good, because it cannot tell a cleanup from a move or a
 * restore.
 */
import { randomInt } from 'node:crypto';
import { realpathSync, statSync } from 'node:fs';
import path from 'node:path';
import { suspendAwareNow } from '@quorate/runtime/suspend-aware-clock';
import { DiskError } from '../interfaces/disk.js';
import { LockRenewer, type Ownership } from '../ownership/ownership.js';
import { Takeover } from '../ownership/takeover.js';
import { nodeLoop } from '../system/event-loop.js';
import { systemClock } from '../system/system.js';
import { sleep } from '../system/timeouts.js';
import { realSetTimeout } from '../system/timers.js';
import { FormerHolders } from './former-holder.js';
import {
  checkLockOwner,
  describeThisProcess,
  type LockOwner,
  listLockFiles,
  readLockFile,
  removeLockFile,
} from './lock-file.js';
import { OwnLockFile } from './own-lock-file.js';

export interface DirectoryLock extends Ownership {
  /** Name of the lock file, whose mtime changes with each renewal. */
  readonly file: string;
  /** True once a renewal has found the lock file gone. */
  readonly isLost: boolean;
  /** Releases the directory. A second call does nothing. */
  release(): void;
}

export interface DirectoryLockOptions {
  /** Called once if the lock file is gone. The caller must then stop using the directory. */
  readonly lost?: (error: DiskError) => void;
  /**
   * Milliseconds to wait when this process cannot tell whether the directory's owner is alive. If the owner does not
   * renew its lock file in that time, this process takes over the directory. Default: 10 s.
   */
  readonly takeoverTimeoutMs?: number;
  /** Announces in the lock file that other processes can attach to this process's member. */
  readonly mayAttach?: boolean;
}

/** The error for a directory that another member has locked. */
export class DirectoryInUse extends DiskError {
  /** True if the directory's owner runs on this machine, and may be about to accept processes that attach. */
  readonly mayAttach: boolean;
  /** The mtime of the owner's lock file, which changes while the owner runs. */
  renewedMs: number | undefined;
  /** True if the owner is a thread of this process. */
  isThisProcess: boolean = false;

  constructor(directory: string, detail: string, mayAttach: boolean) {
    super('denied', 'lock', directory, detail);
    this.mayAttach = mayAttach;
  }
}

const TAKEOVER_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 250;
/**
 * Fraction of `takeoverTimeoutMs` after which a warning explains the wait. A live owner has renewed its lock file by
 * then.
 */
const WARN_AFTER_FRACTION = 0.2;
/**
 * Number of attempts to lock the directory, with a random pause between attempts. Retries are needed because two
 * processes that start together can both fail to get the lock.
 */
const ATTEMPTS = 3;
const PAUSE_MS_MAX = 150;
/**
 * Milliseconds between finding the lock file gone and reporting the loss. A test may be removing the parent directory
 * too, and that removal would fail if the member saved its backup there meanwhile.
 */
const LOSS_REPORT_DELAY_MS = 500;

/**
 * Locks an existing directory. If the directory is in use, rejects with a DirectoryInUse that names the process using
 * it.
 */
export async function lockDirectory(root: string, options: DirectoryLockOptions = {}): Promise<DirectoryLock> {
  const directory = realpathSync(root);
  for (let attempt = 1; ; attempt += 1) {
    let lock: FileDirectoryLock | undefined;
    try {
      // Check before writing a lock file, because even a failing attempt's file could make another process give up.
      await throwIfOwnerAlive(directory, listLockFiles(directory), describeThisProcess(directory, false));
      lock = new FileDirectoryLock(directory, await OwnLockFile.write(directory, options.mayAttach === true), options);
      await lock.acquire(options.takeoverTimeoutMs ?? TAKEOVER_TIMEOUT_MS);
      return lock;
    } catch (error) {
      lock?.release();
      if (!(error instanceof DirectoryInUse) || attempt === ATTEMPTS) throw error;
    }

    await sleep(randomInt(PAUSE_MS_MAX));
  }
}

class FileDirectoryLock implements DirectoryLock {
  readonly #directory: string;
  readonly #renewer: LockRenewer;
  readonly #lockFile: OwnLockFile;
  isLost = false;
  #isReleased = false;

  constructor(
    directory: string,
    own: OwnLockFile,
    { lost = () => {}, takeoverTimeoutMs = TAKEOVER_TIMEOUT_MS }: DirectoryLockOptions,
  ) {
    this.#directory = directory;
    this.#lockFile = own;
    this.#renewer = new LockRenewer({
      clock: { nowMs: suspendAwareNow(systemClock) },
      loop: nodeLoop,
      takeoverTimeoutMs,
      renew: (done) => this.#renew(done),
      lost,
    });
    own.watch(() => this.confirm(() => {}));
  }

  get file(): string {
    return this.#lockFile.name;
  }

  get mayBeLost(): boolean {
    return this.isLost || this.#renewer.mayBeLost;
  }

  confirm(done: (error: DiskError | undefined) => void): void {
    this.#renewer.confirm(done);
  }

  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#renewer.release();
    this.#lockFile.release();
  }

  #renew(done: (error: DiskError | undefined) => void): void {
    this.#lockFile.renew((error) => {
      if (error?.code !== 'not-found' || this.#isReleased) return done(error);
      this.isLost = true;
      realSetTimeout(() => done(error), LOSS_REPORT_DELAY_MS);
    });
  }

  /**
   * Removes stale lock files, and throws if another live process is using the directory. If it is unknown whether a
   * lock file's owner is alive, waits up to `takeoverTimeoutMs` to see whether the owner renews the file.
   */
  async acquire(takeoverTimeoutMs: number): Promise<void> {
    const others = listLockFiles(this.#directory).filter((name) => name !== this.file);
    const unknown = await throwIfOwnerAlive(this.#directory, others, this.#lockFile.owner);
    const former = new FormerHolders(this.#directory, this.file);
    if (unknown.length > 0) await this.#takeOver(former, unknown, takeoverTimeoutMs);
    await former.fenceOff(() => this.#confirmOwnership());
    for (const name of others) removeLockFile(this.#directory, name);
  }

  /** Rejects if another process has taken the directory. */
  #confirmOwnership(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.confirm((error) => (error === undefined ? resolve() : reject(error)));
    });
  }

  /**
   * Takes the directory from other processes: revokes their lock files if none is renewed within `takeoverTimeoutMs`.
   * If a file is renewed during that wait, its owner is alive, and this method throws at once.
   */
  async #takeOver(former: FormerHolders, names: readonly string[], takeoverTimeoutMs: number): Promise<void> {
    const takeover = new Takeover(former, names, takeoverTimeoutMs, performance.now());
    let explainAtMs = performance.now() + takeoverTimeoutMs * WARN_AFTER_FRACTION;

    for (;;) {
      const seen = takeover.poll(performance.now());
      if (seen === 'over') return;
      if (seen !== undefined) {
        throw inUseError(
          this.#directory,
          readLockFile(this.#directory, seen.alive, this.#lockFile.owner),
          this.#lockFile.owner,
          false,
        );
      }

      if (performance.now() >= explainAtMs) {
        explainAtMs = Infinity;
        for (const name of names) this.#explainWait(name, takeoverTimeoutMs);
      }
      await sleep(Math.min(POLL_INTERVAL_MS, takeoverTimeoutMs));
    }
  }

  #explainWait(name: string, takeoverTimeoutMs: number): void {
    const { pid, host = 'an unknown host' } = readLockFile(this.#directory, name, this.#lockFile.owner);
    const reason = `the process with pid ${pid} on ${host} did not close it and may still be running on another machine`;
    process.emitWarning(
      `waiting ${takeoverTimeoutMs / 1000} s for ${this.#directory}: ${reason} (this host is ${this.#lockFile.owner.host})`,
      {
        code: 'QUORATE_DIRECTORY',
      },
    );
  }
}

/** Throws if a live process has one of the lock files. Returns those whose owners may be alive on another machine. */
async function throwIfOwnerAlive(
  directory: string,
  names: readonly string[],
  own: LockOwner,
): Promise<readonly string[]> {
  const unknown: string[] = [];
  for (const name of names) {
    const { state, owner } = await checkLockOwner(directory, name, own);
    if (state === 'alive') {
      const inUse = inUseError(directory, owner, own, owner.mayAttach === true);
      inUse.renewedMs = statSync(path.join(directory, name), { throwIfNoEntry: false })?.mtimeMs;
      throw inUse;
    }
    if (state === 'unknown') unknown.push(name);
  }
  return unknown;
}

function inUseError(
  directory: string,
  { pid, startTime, host }: LockOwner,
  own: LockOwner,
  mayAttach: boolean,
): DirectoryInUse {
  const isThisProcess = pid === own.pid && startTime === own.startTime && (host ?? own.host) === own.host;
  const where = host === undefined || host === own.host ? '' : ` on ${host}`;
  const detail = isThisProcess
    ? `already open in this process (pid ${pid})`
    : `in use by the process with pid ${pid}${where}`;
  return Object.assign(new DirectoryInUse(directory, detail, mayAttach), { isThisProcess });
}

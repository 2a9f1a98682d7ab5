/**
 * Locks a data directory, so that at most one member uses it. The lock works across threads, processes, containers and machines.
 *
 * A process first takes a kernel lock and writes its own lock file, called a claim (directory-claim.ts). The process then checks all other
 * claims. If two processes start at the same time, at least the later one sees the other's claim and gives up.
 *
 * Any process may remove the claim of a process that has ended. File names are never reused, so a newer claim cannot be removed by mistake.
 *
 * Kernel locks are visible to all processes and containers on one machine, but not to other machines that share the directory. To show
 * those machines that it is alive, the holder regularly updates its claim's mtime (core/ownership/ownership.ts). Another machine may revoke
 * the claim only after `stillMs` without such a renewal (core/ownership/takeover.ts).
 */
import { randomInt } from 'node:crypto';
import { type FSWatcher, realpathSync, utimes, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HeldDirectory, type Ownership } from '../../core/ownership/ownership.js';
import { Takeover } from '../../core/ownership/takeover.js';
import { DiskError } from '../../seams/index.js';
import { nodeLoop } from '../system/event-loop.js';
import { holdByKernel, type KernelLock } from '../system/kernel-lock.js';
import { operatingSystem } from '../system/operating-system.js';
import { later } from '../system/timers.js';
import { WakefulClock } from '../system/wakeful-clock.js';
import {
  claimsIn,
  type DirectoryClaim,
  HELD_SUFFIX,
  ownClaim,
  readClaim,
  removeClaim,
  stateOf,
} from './directory-claim.js';
import { FormerHolders } from './former-holder.js';
import { toDiskError } from './to-disk-error.js';

export interface DirectoryLock extends Ownership {
  /** Name of the lock file, whose mtime changes with each renewal. */
  readonly file: string;
  /** Releases the directory. A second call does nothing. */
  release(): void;
}

export interface DirectoryLockOptions {
  /** Called once if another process takes over the directory. The caller must then stop using the directory. */
  readonly lost?: (error: DiskError) => void;
  /**
   * Milliseconds to wait when this process cannot tell whether the directory's owner is alive. If the owner does not renew its lock file in
   * that time, this process takes over the directory. Default: 10 s.
   */
  readonly stillMs?: number;
  /** Announces in the lock file that other processes can attach to this process's member. */
  readonly mayAttach?: boolean;
}

/** The error for a directory that another member has locked. */
export class DirectoryInUse extends DiskError {
  /** True if the directory's owner runs on this machine, and may be about to accept processes that attach. */
  readonly mayAttach: boolean;

  constructor(folder: string, detail: string, mayAttach: boolean) {
    super('denied', 'lock', folder, detail);
    this.mayAttach = mayAttach;
  }
}

const STILL_MS = 10_000;
const LOOK_MS = 250;
/** Share of `stillMs` after which a wait is explained. A live owner has renewed its lock file by then. */
const SILENT_SHARE = 0.2;
/**
 * Number of attempts to lock the directory, with a random pause between attempts. Retries are needed because two processes that start
 * together can both fail to get the lock.
 */
const ATTEMPTS = 3;
const PAUSE_MS_MAX = 150;

/** Locks an existing directory. If the directory is in use, rejects with a DirectoryInUse that names the process using it. */
export async function lockDirectory(root: string, options: DirectoryLockOptions = {}): Promise<DirectoryLock> {
  const folder = realpathSync(root);
  for (let attempt = 1; ; attempt += 1) {
    let lock: ClaimedDirectory | undefined;
    try {
      // Look before claiming, because a claim without a chance could still make another process give up.
      await refuseLiving(folder, claimsIn(folder), ownClaim(folder, false));
      lock = await ClaimedDirectory.claim(folder, options);
      await lock.refuseOthers(options.stillMs ?? STILL_MS);
      return lock;
    } catch (error) {
      lock?.release();
      if (!(error instanceof DirectoryInUse) || attempt === ATTEMPTS) throw error;
    }
    await pause(randomInt(PAUSE_MS_MAX));
  }
}

class ClaimedDirectory implements DirectoryLock {
  readonly #folder: string;
  readonly #name: string;
  readonly #claim: DirectoryClaim;
  readonly #lock: KernelLock | undefined;
  readonly #held: HeldDirectory;
  readonly #watcher: FSWatcher | undefined;
  /**
   * The lock file's mtime in seconds. Each renewal adds one second instead of reading the clock, so the mtime changes even if the clock is
   * set back.
   */
  #mark: number = Math.floor(Date.now() / 1000);
  #isReleased = false;

  private constructor(
    folder: string,
    name: string,
    claim: DirectoryClaim,
    lock: KernelLock | undefined,
    { lost = () => {}, stillMs = STILL_MS }: DirectoryLockOptions,
  ) {
    this.#folder = folder;
    this.#name = name;
    this.#claim = claim;
    this.#lock = lock;
    this.#held = new HeldDirectory({
      clock: new WakefulClock(),
      loop: nodeLoop,
      stillMs,
      renew: (done) => this.#renew(done),
      lost,
    });
    this.#watcher = watchFor(folder, name, () => this.confirm(() => {}));
  }

  static async claim(folder: string, options: DirectoryLockOptions): Promise<ClaimedDirectory> {
    const name = `lock-${process.pid}-${randomInt(2 ** 48 - 1)}`;
    // Take the kernel lock before writing the lock file. Otherwise another process could consider the file stale and delete it.
    const lock = await holdByKernel(folder, `${name}${HELD_SUFFIX}`);
    const claim = { ...ownClaim(folder, lock !== undefined), ...(options.mayAttach === true && { mayAttach: true }) };
    try {
      writeFileSync(join(folder, name), JSON.stringify(claim), { mode: 0o644, flag: 'wx' });
    } catch (error) {
      lock?.release();
      throw toDiskError('lock', folder, error);
    }
    return new ClaimedDirectory(folder, name, claim, lock, options);
  }

  get file(): string {
    return this.#name;
  }

  get isDoubtful(): boolean {
    return this.#held.isDoubtful;
  }

  confirm(done: (error: DiskError | undefined) => void): void {
    this.#held.confirm(done);
  }

  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#held.release();
    this.#watcher?.close();
    try {
      removeClaim(this.#folder, this.#name);
    } catch {
      // Ignore a failure to delete the lock file, for example on a read-only file system. The leftover file is harmless, because it counts
      // as stale once the kernel lock is released.
    }
    this.#lock?.release();
  }

  #renew(done: (error: DiskError | undefined) => void): void {
    this.#mark += 1;
    utimes(join(this.#folder, this.#name), this.#mark, this.#mark, (error) => {
      done(error ? toDiskError('lock', this.#name, error) : undefined);
    });
  }

  /**
   * Removes stale lock files, and throws if another live process is using the directory. If it is unknown whether a lock file's owner is
   * alive, waits up to `stillMs` to see whether the owner renews the file.
   */
  async refuseOthers(stillMs: number): Promise<void> {
    const others = claimsIn(this.#folder).filter((name) => name !== this.#name);
    const unknown = await refuseLiving(this.#folder, others, this.#claim);
    const former = new FormerHolders(this.#folder, this.#name);
    if (unknown.length > 0) await this.#takeFrom(former, unknown, stillMs);
    await former.shutOut(() => this.#confirmed());
    for (const name of others) removeClaim(this.#folder, name);
  }

  /** Rejects if another process has taken the directory. */
  #confirmed(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.confirm((error) => (error === undefined ? resolve() : reject(error)));
    });
  }

  /**
   * Takes the directory from other processes: revokes their lock files if none is renewed within `stillMs`. If a file is renewed during
   * that wait, its owner is alive, and this method throws at once.
   */
  async #takeFrom(former: FormerHolders, names: readonly string[], stillMs: number): Promise<void> {
    const takeover = new Takeover(former, names, stillMs, performance.now());
    let explainAtMs = performance.now() + stillMs * SILENT_SHARE;
    for (;;) {
      const seen = takeover.look(performance.now());
      if (seen === 'over') return;
      if (seen !== undefined)
        throw refusal(this.#folder, readClaim(this.#folder, seen.alive, this.#claim), this.#claim, false);
      if (performance.now() >= explainAtMs) {
        explainAtMs = Infinity;
        for (const name of names) this.#explainWait(name, stillMs);
      }
      await pause(Math.min(LOOK_MS, stillMs));
    }
  }

  #explainWait(name: string, stillMs: number): void {
    const { pid, host = 'an unknown host' } = readClaim(this.#folder, name, this.#claim);
    const reason = `the process with pid ${pid} on ${host} did not close it, and may still run on another machine`;
    process.emitWarning(`waiting ${stillMs / 1000} s for ${this.#folder}: ${reason} (this is ${this.#claim.host})`, {
      code: 'QUORATE_DIRECTORY',
    });
  }
}

/** Throws if a live process has one of the lock files. Returns those whose owners may be alive on another machine. */
async function refuseLiving(folder: string, names: readonly string[], own: DirectoryClaim): Promise<readonly string[]> {
  const unknown: string[] = [];
  for (const name of names) {
    const { state, claim } = await stateOf(folder, name, own);
    if (state === 'alive') throw refusal(folder, claim, own, claim.mayAttach === true);
    if (state === 'unknown') unknown.push(name);
  }
  return unknown;
}

function refusal(
  folder: string,
  { pid, startTime, host }: DirectoryClaim,
  own: DirectoryClaim,
  mayAttach: boolean,
): DirectoryInUse {
  const isThisProcess = pid === own.pid && startTime === own.startTime && (host ?? own.host) === own.host;
  const where = host === undefined || host === own.host ? '' : ` on ${host}`;
  const detail = isThisProcess
    ? `already open in this process (pid ${pid})`
    : `in use by the process with pid ${pid}${where}`;
  return new DirectoryInUse(folder, detail, mayAttach);
}

/**
 * Calls `changed` as soon as the lock file is removed or renamed. Without this watch, the process would notice only when it next renews the
 * file.
 *
 * The watch is needed only on Linux, where a Quorate 0.1.0 process in another container may delete the file.
 */
function watchFor(folder: string, name: string, changed: () => void): FSWatcher | undefined {
  if (!operatingSystem().hasContainers) return undefined;
  try {
    const watcher = watch(folder, { persistent: false }, (event, file) => {
      if (event === 'rename' && file === name) changed();
    });
    // Ignore watch errors: the system may not support file watchers, or may have none left. If the lock file disappears, the next attempt
    // to renew it still notices.
    return watcher.on('error', () => watcher.close());
  } catch {
    return undefined;
  }
}

function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => void later(resolve, delayMs));
}

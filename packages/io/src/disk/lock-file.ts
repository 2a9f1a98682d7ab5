/**
 * Reads lock files. A process creates one to show that it is using, or acquiring, a data directory.
 *
 *   lock-<process id>-<random digits>        the lock file: a description of the process, as JSON; renewed each second
 *   lock-<process id>-<random digits>.held   the file that carries the kernel lock (kernel-lock.ts)
 *   lock-<process id>-<random digits>.taken  a lock file that another process has revoked
 */
import { existsSync, readdirSync, readFileSync, statfsSync, unlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { isKernelLockHeld } from '../system/kernel-lock.js';
import { operatingSystem } from '../system/operating-system.js';

export interface LockOwner {
  readonly pid: number;
  /** Start time of the process, from /proc; '' on systems without /proc. */
  readonly startTime: string;
  /** The machine's current boot id, from /proc; '' on systems without /proc. */
  readonly boot: string;
  /** Name of the machine or container. A torn lock file lacks it, and so does one with only the three fields above. */
  readonly host?: string;
  /** True if only one machine can mount the directory's file system. */
  readonly isLocal?: boolean | undefined;
  /** True if the process that wrote the lock file also took a kernel lock. */
  readonly isHeld?: boolean;
  /** True if other processes can attach to this process's member. Assumed true if the lock file cannot be read yet. */
  readonly mayAttach?: boolean;
}

const LOCK_FILE_NAME = /^lock-(\d+)-\d*$/;
export const KERNEL_LOCK_SUFFIX = '.held';
export const REVOKED_SUFFIX = '.taken';
/** Positions in the array returned by readProcStat(). That array starts at field 3 of /proc/<pid>/stat. */
const START_TIME_FIELD = 22 - 3;

/** File systems that only one machine can mount: ext2 to ext4, XFS, Btrfs, tmpfs, overlay, ZFS, F2FS, Bcachefs. */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0x2fc12fc1, 0xf2f52010, 0xca451a4e,
]);

/** Whether `name` is a lock file, including the `.held` and `.taken` variants. */
export function isLockFile(name: string): boolean {
  return LOCK_FILE_NAME.test(name.replace(/\.(?:held|taken)$/, ''));
}

export function describeThisProcess(directory: string, isHeld: boolean): LockOwner {
  const { pid } = process;
  return {
    pid,
    startTime: startTimeOf(pid),
    boot: currentBootId(),
    host: hostname(),
    isLocal: isLocal(directory),
    isHeld,
  };
}

/** Names of the lock files in the directory, without the `.held` and `.taken` variants. */
export function listLockFiles(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => LOCK_FILE_NAME.test(name));
}

export function listRevokedLockFiles(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => name.endsWith(REVOKED_SUFFIX) && isLockFile(name));
}

/**
 * Reads a lock file. If its content is incomplete, for example after a power loss, takes the process id from the file
 * name instead.
 */
export function readLockFile(directory: string, name: string, own: LockOwner): LockOwner {
  try {
    const found = JSON.parse(readFileSync(join(directory, name), 'utf8')) as Partial<LockOwner>;
    const { pid, startTime, boot } = found;
    if (typeof pid === 'number' && typeof startTime === 'string' && typeof boot === 'string') {
      return { ...found, pid, startTime, boot };
    }
  } catch {
    // The content is unreadable: fall back to the file name.
  }

  const [, pid] = LOCK_FILE_NAME.exec(name) ?? [];
  const named = { pid: Number(pid), startTime: '', boot: '', mayAttach: true };
  return existsSync(join(directory, `${name}${KERNEL_LOCK_SUFFIX}`))
    ? { ...named, isHeld: true, isLocal: own.isLocal }
    : named;
}

/**
 * State of the process or thread that created a lock file:
 * - `alive`: the process uses the directory or is about to.
 * - `dead`: the process has ended, or has given up the directory.
 * - `unknown`: the process may be running on another machine or in another container. If so, its only sign of life is
 *   that it renews the lock file.
 */
export type LockOwnerState = 'alive' | 'dead' | 'unknown';

export async function checkLockOwner(
  directory: string,
  name: string,
  own: LockOwner,
): Promise<{ state: LockOwnerState; owner: LockOwner }> {
  const isHeld = await isKernelLockHeld(directory, `${name}${KERNEL_LOCK_SUFFIX}`);
  const owner = readLockFile(directory, name, own);
  if (isHeld) return { state: 'alive', owner };
  if (wasDeleted(directory, name)) return { state: 'dead', owner };

  // Somebody may have deleted the `.held` file of a running process. A missing socket is usual, because archives leave
  // sockets out.
  const isDeleted =
    operatingSystem().kernelLock !== 'socket' && !existsSync(join(directory, `${name}${KERNEL_LOCK_SUFFIX}`));
  if (owner.isHeld === true && isDeleted) return { state: 'unknown', owner };
  return { state: stateByLock(owner, own), owner };
}

/**
 * True if a lock file was deleted after the directory was listed, as happens when processes start together. A revoked
 * file may be renamed back at any moment, so the function looks for the original name twice.
 */
function wasDeleted(directory: string, name: string): boolean {
  return [name, `${name}${REVOKED_SUFFIX}`, name].every((file) => !existsSync(join(directory, file)));
}

/**
 * Classifies the owner of a lock file whose kernel lock is not held on this machine. Returns `dead` if the owner has
 * certainly ended, and `unknown` if the owner may be running elsewhere. A lock file without `isHeld` proves nothing, so
 * it is taken over only once nobody renews it.
 */
function stateByLock(owner: LockOwner, own: LockOwner): LockOwnerState {
  const isSameKernel = owner.boot === own.boot && (own.boot !== '' || owner.host === own.host);
  const isLocalToBoth = owner.isLocal === true && own.isLocal === true;
  return owner.isHeld === true && (isSameKernel || isLocalToBoth) ? 'dead' : 'unknown';
}

/** Deletes a lock file, revoked or not, and the `.held` file that carries its kernel lock. */
export function removeLockFile(directory: string, name: string): void {
  for (const file of [name, `${name}${KERNEL_LOCK_SUFFIX}`]) {
    try {
      unlinkSync(join(directory, file));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

function isLocal(directory: string): boolean {
  try {
    return operatingSystem().hasContainers && LOCAL_FILE_SYSTEMS.has(statfsSync(directory).type);
  } catch {
    return false;
  }
}

function startTimeOf(pid: number): string {
  return readProcStat(pid)[START_TIME_FIELD] ?? '';
}

/** Returns the fields of /proc/<pid>/stat, starting with the third. Empty if the file does not exist. */
function readProcStat(pid: number): readonly string[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // The second field is the program's name in parentheses, and may contain parentheses itself.
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  } catch {
    return [];
  }
}

function currentBootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
  } catch {
    return '';
  }
}

/**
 * Implements locks that the kernel releases when the owning process or thread ends, even in a crash.
 *
 * Node.js has no file locks, so each system needs its own substitute:
 * - Linux: a listening Unix socket. If a connection to it succeeds, the lock is held. This also works across
 *   containers.
 * - macOS and the BSDs: a file that is opened with O_EXLOCK.
 * - Windows: a file that is simply kept open, which makes an exclusive open() by any other process fail. The holder's
 *   own open() must not be exclusive: file watchers such as nodemon open every file of a project, and crash if they
 *   cannot.
 */
import { chmodSync, closeSync, constants, existsSync, openSync, unlinkSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { operatingSystem } from './operating-system.js';

export interface KernelLock {
  /** Frees the lock and removes its file. */
  release(): void;
}

const { kernelLock } = operatingSystem();
/** O_EXLOCK and O_NONBLOCK of macOS and the BSDs. */
const FLOCK = 0x20 | 0x4;
/** UV_FS_O_EXLOCK of Windows. */
const UNSHARED = 0x1000_0000;
/** Flags of open() for taking a lock, and for testing whether it is held. */
const FLAGS = kernelLock === 'flock' ? { hold: FLOCK, test: FLOCK } : { hold: 0, test: UNSHARED };
/** Maximum length of a Unix socket path. Longer paths are silently truncated. */
export const SOCKET_PATH_BYTES_MAX = 103;

const hasSockets = kernelLock === 'socket';

/**
 * Creates and locks a file. Returns undefined if the operating system or the file system does not support such locks.
 */
export async function acquireKernelLock(folder: string, name: string): Promise<KernelLock | undefined> {
  return hasSockets ? await lockWithSocket(folder, name) : lockWithFile(join(folder, name));
}

/** True if a process or thread of this machine has locked the file. */
export async function isKernelLockHeld(folder: string, name: string): Promise<boolean> {
  return hasSockets ? await isSocketHeld(folder, name) : isFileHeld(join(folder, name));
}

async function lockWithSocket(folder: string, name: string): Promise<KernelLock | undefined> {
  const server = createServer((connection) => connection.destroy());
  const isListening = await withShortPath(
    folder,
    name,
    (path) =>
      new Promise<boolean>((resolve) => {
        server.once('error', () => resolve(false));
        // Set `exclusive`, because otherwise all workers of node:cluster would share one socket and thus one lock.
        server.listen({ path, exclusive: true }, () => resolve(true));
      }),
  );
  if (isListening !== true) return undefined;

  server.unref();
  openToAll(join(folder, name));
  return {
    release: () => {
      server.close();
      remove(join(folder, name));
    },
  };
}

async function isSocketHeld(folder: string, name: string): Promise<boolean> {
  if (!existsSync(join(folder, name))) return false;
  const isHeld = await withShortPath(
    folder,
    name,
    (path) =>
      new Promise<boolean>((resolve) => {
        const connection = connect({ path });
        connection.once('connect', () => {
          connection.destroy();
          resolve(true);
        });
        // Assume that the lock is held after any error not listed in FREE, such as a full backlog or a denied
        // permission.
        connection.once('error', ({ code }: NodeJS.ErrnoException) => resolve(!UNLOCKED_CODES.has(code ?? '')));
      }),
  );
  return isHeld === true;
}

/** Connection errors meaning that the lock is free: nothing is listening, or the file is not a socket. */
const UNLOCKED_CODES: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'EINVAL',
  'ENOENT',
  'ENOTSOCK',
  'ENOTSUP',
  'EOPNOTSUPP',
]);

/**
 * Calls `use` with a path to the file that is short enough for a Unix socket address. Returns undefined if there is no
 * such path.
 */
async function withShortPath<T>(
  folder: string,
  name: string,
  use: (path: string) => Promise<T>,
): Promise<T | undefined> {
  const path = join(folder, name);
  if (Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX) return await use(path);
  const fd = openSync(folder, 'r');
  try {
    const opened = `/proc/self/fd/${fd}`;
    return existsSync(opened) ? await use(`${opened}/${name}`) : undefined;
  } finally {
    closeSync(fd);
  }
}

function lockWithFile(path: string): KernelLock | undefined {
  const { O_CREAT, O_EXCL, O_RDWR } = constants;
  let fd: number;
  try {
    fd = openSync(path, O_CREAT | O_EXCL | O_RDWR | FLAGS.hold, 0o644);
  } catch {
    remove(path);
    return undefined;
  }

  return {
    release: () => {
      closeSync(fd);
      remove(path);
    },
  };
}

function isFileHeld(path: string): boolean {
  try {
    closeSync(openSync(path, constants.O_RDONLY | FLAGS.test));
    return false;
  } catch (error) {
    return ['EACCES', 'EAGAIN', 'EBUSY', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}

/** Lets other users' processes connect to the socket, so that they can check whether the lock is held. */
function openToAll(path: string): void {
  try {
    chmodSync(path, 0o666);
  } catch {
    // Ignore the error. Other users' processes then cannot connect to the socket, and safely assume that the lock is
    // held.
  }
}

function remove(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // Ignore errors: a leftover unlocked file is harmless.
  }
}

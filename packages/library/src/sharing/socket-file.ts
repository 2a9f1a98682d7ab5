/**
 * The Unix socket at which the host of a shared data directory listens: `host/socket` in that directory.
 *
 * A caller that can connect has every permission. The socket therefore lies in a folder that only the host's user can
 * enter. The mode of the socket itself would not do: the umask decides that mode until a chmod(), and some systems
 * ignore it.
 *
 * Only the process that has locked the data directory creates or deletes the folder.
 */

import { closeSync, existsSync, mkdirSync, openSync, rmdirSync, unlinkSync } from 'node:fs';
import { makeFolder, operatingSystem, SOCKET_PATH_BYTES_MAX } from '@quorate/io/node';
import { unusableDirectoryError } from '@quorate/member/starting';
import { HOST_FOLDER, HOST_SOCKET } from '@quorate/server/common';
import { invalid } from '@quorate/store/common';

const DIR_BYTES_MAX = SOCKET_PATH_BYTES_MAX - HOST_SOCKET.length;

export class SocketFile {
  /** The socket's path, short enough for a socket address. Valid until close(). */
  readonly address: string;
  readonly folder: string;
  readonly #path: string;
  /** The open data directory, if its path is too long for a socket address. */
  readonly #fd: number | undefined;

  private constructor(dir: string, fd: number | undefined) {
    this.#fd = fd;
    this.#path = `${dir}${HOST_SOCKET}`;
    this.folder = `${dir}${HOST_FOLDER}`;
    this.address = fd === undefined ? this.#path : `/proc/self/fd/${fd}${HOST_SOCKET}`;
  }

  /** Creates the data directory if necessary. `dir` must be absolute. */
  static async of(dir: string, platform?: string): Promise<SocketFile> {
    const { hasSocketFiles, hasProc } = operatingSystem(platform);
    // Windows has named pipes instead. Node.js cannot stop another user from taking the name of a pipe while no host
    // runs.
    if (!hasSocketFiles) {
      throw invalid('option "shared" does not work on Windows: run a server and use connect()');
    }

    const bytes = Buffer.byteLength(dir);
    if (bytes > DIR_BYTES_MAX && !hasProc) {
      throw invalid(
        `the absolute path of a shared directory must be at most ${DIR_BYTES_MAX} bytes on this system, but is ${bytes}: pass a shorter symbolic link to ${dir}`,
      );
    }

    try {
      await makeFolder(dir);
      return new SocketFile(dir, bytes > DIR_BYTES_MAX ? openSync(dir, 'r') : undefined);
    } catch (error) {
      throw unusableDirectoryError(error);
    }
  }

  get exists(): boolean {
    return existsSync(this.#path);
  }

  /** Replaces whatever a dead host has left with an empty, private folder. */
  makeFolder(): void {
    this.removeFolder();
    mkdirSync(this.folder, { mode: 0o700 });
  }

  /** Deletes the socket and its folder. Throws if the folder holds any other file, which cannot be Quorate's. */
  removeFolder(): void {
    ifPresent(() => unlinkSync(this.#path));
    ifPresent(() => rmdirSync(this.folder));
  }

  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
  }
}

function ifPresent(remove: () => void): void {
  try {
    remove();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

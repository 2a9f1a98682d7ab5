/**
 * Reads the files of a command's settings: env files, etcd's configuration file, and files of secrets. A file that may
 * have lost its content is an error, because an empty file means a member without users or TLS.
 */
import { closeSync, constants, fstatSync, lstatSync, openSync, readSync } from 'node:fs';
import { isatty } from 'node:tty';
import { decodeSettings } from '@quorate/server/config';

/** Size limit of a settings file, in case it is an endless device or pipe. */
const BYTES_MAX = 16 * 1024 * 1024;
const PIECE_BYTES = 64 * 1024;
/** Time for the writer of a named pipe to open it again, after Node.js has read it. */
const PIPE_WRITER_TIMEOUT_MS = 3_000;
const POLL_INTERVAL_MS = 10;

const EMPTY_PIPE = 'the pipe is empty';
const DRAINED_PIPE =
  `${EMPTY_PIPE}. Node.js itself reads the --env-file first, which drains a pipe: ` +
  'pass the pipe in QUORATE_SETTINGS_FILE instead';

export class SettingsFiles {
  /** The files that have been read, in order. */
  readonly paths: Set<string> = new Set();
  /**
   * Cached contents of pipes, by path. A second read would find no settings, or would block the member until somebody
   * writes again.
   */
  readonly #pipes = new Map<string, string>();
  readonly #envFile: string | undefined;

  /** `envFile` is the value of --env-file. */
  constructor(envFile?: string) {
    this.#envFile = envFile;
  }

  /**
   * Returns the file's text, or undefined if there is no such file. An error omits the path, which may be a misplaced
   * secret.
   */
  readonly read = (path: string): string | undefined => {
    try {
      const text = this.#pipes.get(path) ?? this.#readUncached(path);
      this.paths.add(path);
      return text;
    } catch (error) {
      const problem = errorWithoutPath(error as NodeJS.ErrnoException, path);
      if (problem === undefined) return undefined;
      throw problem;
    }
  };

  #readUncached(path: string): string {
    const isEnvFile = path === this.#envFile;
    const isInherited = /^\/(?:dev\/(?:fd\/|stdin)|proc\/)/.test(path);
    // A named pipe whose only writer has finished, for example by serving Node.js, would block the open for ever.
    const descriptor = openSync(
      path,
      constants.O_RDONLY | (isEnvFile || isInherited ? (constants.O_NONBLOCK ?? 0) : 0),
    );

    try {
      const stats = fstatSync(descriptor);
      const mayGetWriter = isEnvFile && stats.isFIFO() && !isInherited;
      const text = decodeSettings(readAll(descriptor, stats.isFile(), mayGetWriter ? PIPE_WRITER_TIMEOUT_MS : 0));
      if (stats.isFile()) return text;

      // An empty device is no error: /dev/null is the usual way to name no file.
      const isPipe = isInherited || !stats.isCharacterDevice() || isatty(descriptor);
      if (isPipe && text.trim() === '') throw new Error(isEnvFile ? DRAINED_PIPE : EMPTY_PIPE);
      this.#pipes.set(path, text);
      return text;
    } finally {
      closeSync(descriptor);
    }
  }
}

/**
 * Returns an error without the system's own message, which holds the path. Returns undefined if there is simply no such
 * file.
 */
function errorWithoutPath(error: NodeJS.ErrnoException, path: string): Error | undefined {
  const { code, message } = error;
  if (code === undefined) return error;
  if (code !== 'ENOENT') return new Error(/^E[A-Z]+: [^,]+/.exec(message)?.[0] ?? code);
  return lstatSync(path, { throwIfNoEntry: false }) && new Error('it is a broken symbolic link');
}

/** Reads until EOF. If EOF comes before any data, retries for `timeoutMs`, since a pipe's writer may still connect. */
function readAll(descriptor: number, isFile: boolean, timeoutMs: number): Buffer {
  const deadlineMs = performance.now() + timeoutMs;
  const piece = Buffer.alloc(PIECE_BYTES);
  const pieces: Buffer[] = [];
  let total = 0;

  for (;;) {
    // Read at an explicit offset: /dev/stdin may share its file offset with a descriptor that Node.js has already read.
    const bytes = readNonBlocking(descriptor, piece, isFile ? total : null);
    if (bytes === 0 && (total > 0 || performance.now() >= deadlineMs)) return Buffer.concat(pieces);
    if (bytes === 0 || bytes === undefined) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_INTERVAL_MS);
      continue;
    }

    pieces.push(Buffer.from(piece.subarray(0, bytes)));
    total += bytes;
    if (total > BYTES_MAX) throw new Error(`the file exceeds ${BYTES_MAX} bytes`);
  }
}

/** Returns undefined while the writer of a pipe has not written yet. */
function readNonBlocking(descriptor: number, piece: Buffer, position: number | null): number | undefined {
  try {
    return readSync(descriptor, piece, 0, piece.length, position);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EAGAIN') return undefined;
    // Windows reports the end of a pipe as an error.
    if (code === 'EOF') return 0;
    throw error;
  }
}

/**
 * Reads and writes Quorate backup files, as saved by `quorate snapshot save` or `etcdctl snapshot save`.
 *
 * A file contains a member's state, padded with zeros to a multiple of 512 bytes. A SHA-256 checksum of the padded state follows.
 */
import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { open, realpath, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { inspectSnapshot, QuorateError, type SnapshotSummary } from '@quorate/replica';
import { nodePlatform } from '@quorate/replica/adapters/system/platform';
import { WalError } from '@quorate/replica/wal/format/errors';
import { SnapshotUnframer } from '@quorate/replica/wal/format/snapshot-stream';
import { CliFailure, EXIT } from '../common/io.js';
import type { SavedPosition } from './restore-plan.js';

const DIGEST_BYTES = 32;
/** Bytes per file read or write. Large chunks mean fewer waits for the thread pool, which would dominate the time spent on small chunks. */
const TRANSFER_BYTES = 1024 * 1024;
/** Offset and value of the magic number in an etcd database (bbolt's `meta` page, after the page header). */
const BOLT_MARK_AT = 16;
const BOLT_MARK = 0xed0cdaed;
const HEAD_BYTES = BOLT_MARK_AT + 4;

/** Reads and checks the whole file. Rejects with a CliFailure that says what is wrong. */
export async function inspectFile(file: string, skipHashCheck: boolean): Promise<SnapshotSummary> {
  await refuseForeign(file);
  const summary = await understood(file, inspectSnapshot(readFileStream(file)));
  if (!summary.hasDigest && !skipHashCheck) {
    const message = `${file}: the SHA-256 at its end is missing: the file is cut off, or not a backup but a member's own snapshot (--skip-hash-check accepts that)`;
    throw new CliFailure(EXIT.failed, message);
  }
  return summary;
}

/** Reads only the beginning of the file, without verifying the rest. */
export async function readPosition(file: string): Promise<SavedPosition> {
  const reader = new SnapshotUnframer(nodePlatform, 'the snapshot', () => undefined);
  try {
    for await (const piece of readFileStream(file)) {
      reader.push(piece);
      if (reader.header !== undefined) break;
    }
    const { ids, metadata } = reader.header ?? reader.finish();
    return { ...ids, index: metadata.index, term: metadata.term };
  } catch (error) {
    if (!(error instanceof WalError)) throw error;
    throw new QuorateError('invalid-argument', 'invalid', `the snapshot cannot be used: ${error.message}`);
  }
}

/**
 * Reads a file, one piece ahead of the caller. Each piece is valid only until the caller asks for the next. Two buffers take turns, because
 * a new buffer for each piece would cause many full garbage collections.
 */
export async function* readFileStream(file: string): AsyncGenerator<Buffer> {
  const handle = await open(file, 'r');
  try {
    let spare = Buffer.allocUnsafeSlow(TRANSFER_BYTES);
    let reading = handle.read(Buffer.allocUnsafeSlow(TRANSFER_BYTES), 0, TRANSFER_BYTES, null);
    for (;;) {
      const { buffer, bytesRead } = await reading;
      if (bytesRead === 0) return;
      reading = handle.read(spare, 0, TRANSFER_BYTES, null);
      // The read may fail while the caller is busy. The `await` above then throws the error.
      reading.catch(() => {});
      spare = buffer;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await handle.close();
  }
}

/** Converts read and restore errors into CLI failures that include the file name. */
export async function understood<T>(file: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof QuorateError || isSystemError(error)) {
      const message = error.message.replace('requireDigest: false', '--skip-hash-check');
      throw new CliFailure(EXIT.failed, `${file}: ${message}`, { cause: error });
    }
    throw error;
  }
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && 'code' in error && 'syscall' in error;
}

/** Rejects unless the path is a regular file. Also rejects a backup taken from etcd instead of Quorate. */
export async function refuseForeign(file: string): Promise<void> {
  if (!(await understood(file, stat(file))).isFile()) {
    throw new CliFailure(
      EXIT.failed,
      `${file} is not a regular file: save the backup to one first, because it is read twice`,
    );
  }
  const head = Buffer.alloc(HEAD_BYTES);
  await understood(
    file,
    (async () => {
      const handle = await open(file, 'r');
      try {
        await handle.read(head, 0, HEAD_BYTES, 0);
      } finally {
        await handle.close();
      }
    })(),
  );
  if (isBolt(head)) throw new CliFailure(EXIT.failed, `${file} is a database of etcd (a bolt file), ${BOLT_ADVICE}`);
}

export const BOLT_ADVICE =
  'which Quorate cannot read: restore it with etcdctl into an etcd, and copy that with `quorate migrate --from <etcd endpoint> --to <quorate endpoint>`';

export function isBolt(head: Uint8Array): boolean {
  if (head.length < HEAD_BYTES) return false;
  return new DataView(head.buffer, head.byteOffset, head.byteLength).getUint32(BOLT_MARK_AT, true) === BOLT_MARK;
}

/** Throws if a complete backup must not be kept. */
type Check = (summary: SnapshotSummary) => void;

/**
 * Saves a backup stream, which ends with its own SHA-256 checksum. The file has a temporary name until it is complete, verified and
 * durable, and is deleted on failure. If the destination is a device or a pipe, the stream is written to it directly.
 */
export async function saveStream(
  pieces: AsyncIterable<Buffer>,
  given: string,
  options: { readonly overwrite: boolean; readonly check: Check },
): Promise<SnapshotSummary> {
  const present = await stat(given).catch(() => undefined);
  if (present !== undefined && !present.isFile() && !present.isDirectory())
    return writeToDevice(pieces, given, options.check);
  requireReplaceable(given, present, options.overwrite);
  // Resolve symlinks, so that the backup replaces the linked file and not the link itself.
  const file = present === undefined ? given : await realpath(given);
  const folder = path.dirname(file);
  await requireFolder(folder);
  const temporary = path.join(folder, `.${path.basename(file)}.${process.pid}.part`);
  try {
    await understood(file, writeDurably(pieces, temporary));
    const summary = await inspectFile(temporary, false);
    options.check(summary);
    await understood(file, rename(temporary, file));
    await syncFolder(folder);
    return summary;
  } finally {
    await rm(temporary, { force: true });
  }
}

async function writeToDevice(pieces: AsyncIterable<Buffer>, file: string, check: Check): Promise<SnapshotSummary> {
  const handle = await understood(file, open(file, 'w'));
  try {
    return await passOn(pieces, file, (piece) => handle.writeFile(piece), check);
  } finally {
    await handle.close();
  }
}

/**
 * Streams a backup to `write` while verifying it. Rejects if the backup is incomplete. `name` identifies the destination in errors. The last
 * piece waits for the checks, so that a refused backup lacks its checksum and cannot be restored by mistake.
 */
export async function passOn(
  pieces: AsyncIterable<Buffer>,
  name: string,
  write: (piece: Buffer) => Promise<void>,
  check: Check,
): Promise<SnapshotSummary> {
  let last: Buffer | undefined;
  async function* written(): AsyncGenerator<Buffer> {
    for await (const piece of pieces) {
      if (last === undefined) refuseBolt(piece);
      else await write(last);
      last = piece;
      yield piece;
    }
  }
  const summary = await understood(name, inspectSnapshot(written()));
  if (!summary.hasDigest) {
    throw new CliFailure(EXIT.failed, `${name}: the SHA-256 at the end is missing: the backup is incomplete`);
  }
  check(summary);
  if (last !== undefined) await understood(name, write(last));
  return summary;
}

function refuseBolt(piece: Buffer): void {
  if (isBolt(piece)) {
    throw new CliFailure(EXIT.failed, `the endpoint is an etcd: its snapshot is a bolt file, ${BOLT_ADVICE}`);
  }
}

/** Fails if the directory does not exist. Creating the directory could hide a mistyped path or an unmounted disk. */
async function requireFolder(folder: string): Promise<void> {
  let isFolder: boolean;
  try {
    isFolder = (await stat(folder)).isDirectory();
  } catch (error) {
    const message = `a backup cannot be saved in the directory ${folder}: ${error instanceof Error ? error.message : String(error)}`;
    throw new CliFailure(EXIT.failed, message, { cause: error });
  }
  if (!isFolder) throw new CliFailure(EXIT.failed, `${folder} is not a directory: a backup cannot be saved in it`);
}

function requireReplaceable(file: string, present: Stats | undefined, overwrite: boolean): void {
  if (present?.isDirectory() === true || file === '' || file.endsWith('/') || file.endsWith(path.sep)) {
    throw new CliFailure(EXIT.failed, `"${file}" is a directory: name a file in it for the backup`);
  }
  if (present !== undefined && !overwrite) {
    throw new CliFailure(EXIT.failed, `${file} exists already; --overwrite replaces it`);
  }
}

async function writeDurably(pieces: AsyncIterable<Buffer>, file: string): Promise<void> {
  const digest = createHash('sha256');
  let tail: Buffer = Buffer.alloc(0);
  let bytes = 0;
  // Let only the owner read the backup file, because it contains all of the store's data.
  const handle = await open(file, 'wx', 0o600);
  try {
    for await (const piece of gathered(pieces)) {
      if (bytes === 0) refuseBolt(piece);
      await handle.writeFile(piece);
      bytes += piece.length;
      const unhashed = Buffer.concat([tail, piece]);
      const end = Math.max(0, unhashed.length - DIGEST_BYTES);
      digest.update(unhashed.subarray(0, end));
      tail = unhashed.subarray(end);
    }
    if (tail.length < DIGEST_BYTES || !digest.digest().equals(tail)) {
      throw new CliFailure(EXIT.failed, 'the received data does not match the SHA-256 at its end: nothing was saved');
    }
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Joins small pieces into pieces of about TRANSFER_BYTES. */
async function* gathered(pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const waiting: Buffer[] = [];
  let bytes = 0;
  for await (const piece of pieces) {
    waiting.push(piece);
    bytes += piece.length;
    if (bytes < TRANSFER_BYTES) continue;
    yield Buffer.concat(waiting.splice(0));
    bytes = 0;
  }
  if (bytes > 0) yield Buffer.concat(waiting);
}

/** Syncs the directory to make the file's directory entry durable. Some platforms neither support nor need this. */
async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, 'r');
  try {
    await handle.sync();
  } catch (error) {
    if (!isSystemError(error) || !['EINVAL', 'EPERM', 'EISDIR', 'ENOTSUP'].includes(error.code ?? '')) throw error;
  } finally {
    await handle.close();
  }
}

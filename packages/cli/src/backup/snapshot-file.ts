/**
 * Reads and writes Quorate backup files, as saved by `quorate snapshot save` or `etcdctl snapshot save`.
 *
 * A file contains a member's state, padded with zeros to a multiple of 512 bytes. A SHA-256 checksum of the padded
 * state follows.
 */

import type { Stats } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import path from 'node:path';
import { messageOf } from '@quorate/common/message-of';
import { EtcdFileError, isBolt } from '@quorate/etcd-files/bolt-format';
import { inspectSnapshot, type SnapshotSummary } from '@quorate/member';
import { isMemberError, writeSnapshotFile } from '@quorate/member/starting';
import { CliFailure, EXIT } from '../common/io.js';

/**
 * Bytes per file read. Large chunks mean fewer waits for the thread pool, which would dominate the time spent on small
 * chunks.
 */
const TRANSFER_BYTES = 1024 * 1024;

/**
 * Reads a file, one piece ahead of the caller. Each piece is valid only until the caller asks for the next. Two buffers
 * alternate, because a new buffer for each piece would cause many full garbage collections.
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

/** Whether the file is a database of etcd. */
export async function isBoltFile(file: string): Promise<boolean> {
  const pieces = readFileStream(file);
  try {
    const first = await pieces.next();
    return first.done !== true && isBolt(first.value);
  } finally {
    await pieces.return(undefined);
  }
}

/** Converts read and restore errors into CLI failures that include the file name. */
export async function withFileErrors<T>(file: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (isMemberError(error) || error instanceof EtcdFileError || isSystemError(error)) {
      const message = error.message.replace('requireDigest: false', '--skip-hash-check');
      throw new CliFailure(EXIT.failed, `${file}: ${message}`, { cause: error });
    }
    throw error;
  }
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && 'code' in error && 'syscall' in error;
}

/** Throws if a complete backup must not be kept. */
type BackupCheck = (summary: SnapshotSummary) => void;

/**
 * Saves a backup stream, which ends with its own SHA-256 checksum. If the destination is a device or a pipe, the stream
 * is written to it directly.
 */
export async function saveStream(
  pieces: AsyncIterable<Uint8Array>,
  given: string,
  options: { readonly overwrite: boolean; readonly check: BackupCheck },
): Promise<SnapshotSummary> {
  const present = await stat(given).catch(() => undefined);
  if (present !== undefined && !present.isFile() && !present.isDirectory()) {
    return writeToDevice(pieces, given, options.check);
  }
  requireReplaceable(given, present, options.overwrite);
  await requireDirectory(path.dirname(given));

  const check = (summary: SnapshotSummary): void => {
    requireDigest(given, summary);
    options.check(summary);
  };
  return await withFileErrors(given, writeSnapshotFile(pieces, given, check));
}

function requireDigest(name: string, { hasDigest }: SnapshotSummary): void {
  if (hasDigest) return;
  throw new CliFailure(EXIT.failed, `${name}: the backup is incomplete: the trailing SHA-256 checksum is missing`);
}

async function writeToDevice(
  pieces: AsyncIterable<Uint8Array>,
  file: string,
  check: BackupCheck,
): Promise<SnapshotSummary> {
  const handle = await withFileErrors(file, open(file, 'w'));
  try {
    return await pipeAndVerify(pieces, file, (piece) => handle.writeFile(piece), check);
  } finally {
    await handle.close();
  }
}

/**
 * Streams a backup to `write` while verifying it. Rejects if the backup is incomplete. `name` identifies the
 * destination in errors. The last piece waits for the checks, so that a refused backup lacks its checksum and cannot be
 * restored by mistake.
 */
export async function pipeAndVerify(
  pieces: AsyncIterable<Uint8Array>,
  name: string,
  write: (piece: Uint8Array) => Promise<void>,
  check: BackupCheck,
): Promise<SnapshotSummary> {
  let last: Uint8Array | undefined;
  async function* written(): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      if (last !== undefined) await write(last);
      last = piece;
      yield piece;
    }
  }

  const summary = await withFileErrors(name, inspectSnapshot(written()));
  requireDigest(name, summary);
  check(summary);
  if (last !== undefined) await withFileErrors(name, write(last));
  return summary;
}

/** Fails if the directory does not exist. Creating the directory could hide a mistyped path or an unmounted disk. */
async function requireDirectory(folder: string): Promise<void> {
  let isFolder: boolean;
  try {
    isFolder = (await stat(folder)).isDirectory();
  } catch (error) {
    const message = `cannot save the backup in ${folder}: ${messageOf(error)}`;
    throw new CliFailure(EXIT.failed, message, { cause: error });
  }
  if (!isFolder) throw new CliFailure(EXIT.failed, `cannot save the backup: ${folder} is not a directory`);
}

function requireReplaceable(file: string, present: Stats | undefined, overwrite: boolean): void {
  if (present?.isDirectory() === true || file === '' || file.endsWith('/') || file.endsWith(path.sep)) {
    throw new CliFailure(EXIT.failed, `"${file}" is a directory: specify a file name for the backup`);
  }
  if (present !== undefined && !overwrite) {
    throw new CliFailure(EXIT.failed, `${file} already exists; use --overwrite to replace it`);
  }
}

/**
 * Snapshot files: a state's metadata and its stream of bytes.
 *
 * A snapshot is written under a temporary name, synced, and renamed to snapshots/<term>-<index>.snap; then the
 * directory is synced. The caller must wait for finish() to call back before it discards the log entries that the
 * snapshot covers.
 *
 * A .snap file is therefore always fully written, and a checksum mismatch means that the file was corrupted afterwards.
 * Startup fails if the newest snapshot is corrupt, because falling back to an older snapshot could leave a gap before
 * the log [B65]. Older snapshots are removed as soon as a newer snapshot is durable.
 */

import { assert } from '@quorate/common/assert';
import type { Disk, DiskDone, DiskError, Platform } from '@quorate/io';
import type { SnapshotMetadata } from '@quorate/raft';
import {
  BLOCK_BYTES_MAX,
  BLOCK_END_BYTES,
  BLOCK_HEADER_BYTES,
  blockChain,
  blockLength,
  blockMatches,
  blockTotal,
  dataChecksum,
} from './format/blocks.js';
import { WalError } from './format/errors.js';
import {
  type ClusterAndMemberIds,
  decodeSnapshotHeader,
  SNAPSHOT_PREFIX_BYTES,
  snapshotHeaderBytes,
} from './format/snapshot-header.js';
import { SnapshotFramer } from './format/snapshot-stream.js';
import { ReadWindow } from './read-window.js';
import { type DiskStep, inOrder } from './steps.js';

export type { ClusterAndMemberIds } from './format/snapshot-header.js';

export const SNAPSHOT_DIRECTORY = 'snapshots';
const NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.snap$/;
export const TEMPORARY_SUFFIX = '.tmp';

/** A complete snapshot. `file` is its path in the data directory. */
export interface SnapshotFile {
  readonly file: string;
  readonly index: number;
  readonly term: number;
  readonly bytes: number;
}

/** Names of the temporary files being written on each disk. removeSnapshots() does not delete these files. */
const activeTemporaryFiles = new WeakMap<Disk, Set<string>>();

function activeTemporaryFilesOf(disk: Disk): Set<string> {
  const present = activeTemporaryFiles.get(disk);
  if (present !== undefined) return present;
  const files = new Set<string>();
  activeTemporaryFiles.set(disk, files);
  return files;
}

function hex(value: number): string {
  return value.toString(16).padStart(16, '0');
}

function snapshotName(index: number, term: number): string {
  return `${hex(term)}-${hex(index)}.snap`;
}

function temporaryName(disk: Disk, name: string): string {
  const files = activeTemporaryFilesOf(disk);
  let attempt = 0;
  while (files.has(`${name}.${attempt}${TEMPORARY_SUFFIX}`)) attempt += 1;
  return `${name}.${attempt}${TEMPORARY_SUFFIX}`;
}

/**
 * Number of bytes written between syncs of a snapshot file. A single large sync at the end would delay the log's syncs.
 */
export const SYNC_BYTES: number = 4 * 1024 * 1024;

/** Writes one snapshot. After an error only abort() is allowed. */
export class SnapshotWriter {
  readonly #disk: Disk;
  readonly #framer: SnapshotFramer;
  readonly #metadata: SnapshotMetadata;
  readonly #name: string;
  readonly #temporaryPath: string;
  #offset = 0;
  #unsyncedBytes = 0;
  #failure: DiskError | undefined;
  /** Disk operations that are queued until the file has been created. */
  #queuedSteps: DiskStep[] | undefined = [];
  #state: 'writing' | 'finishing' | 'over' = 'writing';

  constructor(disk: Disk, platform: Platform, ids: ClusterAndMemberIds, metadata: SnapshotMetadata) {
    this.#disk = disk;
    this.#framer = new SnapshotFramer(platform, ids, metadata);
    this.#metadata = metadata;
    this.#name = snapshotName(metadata.index, metadata.term);

    const temporary = temporaryName(disk, this.#name);
    activeTemporaryFilesOf(disk).add(temporary);
    this.#temporaryPath = `${SNAPSHOT_DIRECTORY}/${temporary}`;

    const { header } = this.#framer;
    this.#offset = header.length;
    const steps: readonly DiskStep[] = [
      (next) => disk.makeDirectory(SNAPSHOT_DIRECTORY, next),
      (next) => disk.create(this.#temporaryPath, 0, next),
      (next) => disk.write(this.#temporaryPath, 0, [header], next),
    ];
    inOrder(steps, (error) => this.#onCreated(error));
  }

  /** Length of the file so far, including headers. */
  get bytesWritten(): number {
    return this.#offset;
  }

  /**
   * Appends `chunk`, which must not change until `done` is called. Several writes may be in flight; their callbacks run
   * in order. After an error, every later write fails immediately with the same error.
   */
  write(chunk: Uint8Array, done: DiskDone): void {
    assert(this.#state === 'writing', 'cannot write to a finished or aborted snapshot');
    const offset = this.#offset;
    const chunks = this.#framer.blocks(chunk);
    for (const part of chunks) this.#offset += part.length;
    const written: DiskStep = (next) => this.#disk.write(this.#temporaryPath, offset, chunks, next);
    this.#unsyncedBytes += chunk.length;
    if (this.#unsyncedBytes < SYNC_BYTES) {
      this.#whenOpen(written, done);
      return;
    }
    this.#unsyncedBytes = 0;
    const synced: DiskStep = (next) => this.#disk.sync(this.#temporaryPath, next);
    this.#whenOpen((next) => inOrder([written, synced], next), done);
  }

  /** Makes the snapshot durable and gives it its final name. */
  finish(done: (error: DiskError | undefined, file: SnapshotFile | undefined) => void): void {
    assert(this.#state === 'writing', 'a snapshot can only be finished once');
    this.#state = 'finishing';

    const end = this.#framer.end();
    const offset = this.#offset;
    this.#offset += end.length;

    const path = `${SNAPSHOT_DIRECTORY}/${this.#name}`;
    const steps: readonly DiskStep[] = [
      (next) => this.#disk.write(this.#temporaryPath, offset, [end], next),
      (next) => this.#disk.sync(this.#temporaryPath, next),
      (next) => this.#disk.syncDirectory('', next),
      // Rename only after the sync, so that a file with the final name is always complete.
      (next) => this.#disk.rename(this.#temporaryPath, path, next),
      (next) => this.#disk.syncDirectory(SNAPSHOT_DIRECTORY, next),
    ];

    this.#whenOpen(
      (next) => inOrder(steps, next),
      (error) => {
        if (error !== undefined) {
          this.#state = 'writing';
          done(error, undefined);
          return;
        }

        this.#markEnded();
        const { index, term } = this.#metadata;
        done(undefined, { file: path, index, term, bytes: this.#offset });
      },
    );
  }

  /** Stops writing and removes the temporary file. Does nothing if finish() is in progress or has succeeded. */
  abort(done: DiskDone = () => {}): void {
    if (this.#state !== 'writing') {
      done(undefined);
      return;
    }

    this.#state = 'over';
    const remove = (): void => {
      this.#disk.remove(this.#temporaryPath, (error) => {
        this.#markEnded();
        done(error?.code === 'not-found' ? undefined : error);
      });
    };

    if (this.#queuedSteps === undefined) remove();
    else {
      this.#queuedSteps.push((next) => {
        next(undefined);
        remove();
      });
    }
  }

  #markEnded(): void {
    this.#state = 'over';
    activeTemporaryFilesOf(this.#disk).delete(this.#temporaryPath.slice(SNAPSHOT_DIRECTORY.length + 1));
  }

  #onCreated(error: DiskError | undefined): void {
    this.#failure = error;
    const waiting = this.#queuedSteps ?? [];
    this.#queuedSteps = undefined;
    for (const step of waiting) step(() => {});
  }

  /**
   * Runs `step` once the file has been created. If a step fails, all later steps get the same error, so the file never
   * has a gap.
   */
  #whenOpen(step: DiskStep, done: DiskDone): void {
    const ended: DiskDone = (error) => {
      this.#failure ??= error;
      done(this.#failure);
    };
    const run = (): void => {
      // After a failure, `done` is called synchronously.
      if (this.#failure === undefined) step(ended);
      else done(this.#failure);
    };
    if (this.#queuedSteps === undefined) run();
    else this.#queuedSteps.push(run);
  }
}

export interface VerifiedBlock {
  readonly bytes: Uint8Array;
  /** CRC-32 of `bytes` alone. */
  readonly checksum: number;
}

/**
 * Yields a snapshot's verified blocks, then returns its metadata. Each block is valid only until the generator resumes.
 * Do not trust the data until the generator returns. Throws a WalError if the file is corrupt, has an unsupported
 * format or belongs to another member.
 */
export function* readSnapshot(
  disk: Disk,
  platform: Platform,
  ids: ClusterAndMemberIds,
  snapshot: SnapshotFile,
): Generator<VerifiedBlock, SnapshotMetadata> {
  const { file } = snapshot;
  const window = new ReadWindow(disk, file);
  const headerBytes = snapshotHeaderBytes(file, window.bytes(0, SNAPSHOT_PREFIX_BYTES));
  const header = readExactly(window, file, 0, headerBytes);
  const metadata = decodeSnapshotHeader(platform, ids, file, header);
  if (metadata.index !== snapshot.index || metadata.term !== snapshot.term) {
    throw new WalError(
      'corrupt',
      file,
      32,
      `contains index ${metadata.index} of term ${metadata.term}, which does not match the file name`,
    );
  }

  let offset = headerBytes;
  let chain = platform.crc32(header, 0);
  let totalBytes = 0;
  for (;;) {
    const length = blockLength(readExactly(window, file, offset, BLOCK_HEADER_BYTES));
    if (length > BLOCK_BYTES_MAX) throw new WalError('corrupt', file, offset, `invalid block length: ${length} bytes`);

    const block = readExactly(window, file, offset, length === 0 ? BLOCK_END_BYTES : BLOCK_HEADER_BYTES + length);
    const blockStart = block.subarray(0, BLOCK_HEADER_BYTES);
    const body = block.subarray(BLOCK_HEADER_BYTES);
    if (!blockMatches(platform, blockStart, body, chain)) {
      throw new WalError('corrupt', file, offset, 'block checksum does not match');
    }

    offset += block.length;
    if (length === 0) {
      if (blockTotal(body) !== totalBytes) throw new WalError('corrupt', file, offset, 'blocks are missing');
      break;
    }

    const checksum = dataChecksum(platform, blockStart, chain);
    chain = blockChain(blockStart);
    totalBytes += length;
    yield { bytes: body, checksum };
  }

  if (disk.size(file) !== offset) {
    throw new WalError('corrupt', file, offset, 'unexpected data after the end of the snapshot');
  }
  return metadata;
}

function readExactly(window: ReadWindow, file: string, offset: number, length: number): Uint8Array {
  const bytes = window.bytes(offset, length);
  if (bytes.length !== length) throw new WalError('corrupt', file, offset + bytes.length, 'unexpected end of file');
  return bytes;
}

/** All complete snapshots, highest index first. */
export function listSnapshots(disk: Disk): readonly SnapshotFile[] {
  const found: SnapshotFile[] = [];
  for (const name of disk.list(SNAPSHOT_DIRECTORY)) {
    const match = NAME.exec(name);
    if (match === null) continue;
    const file = `${SNAPSHOT_DIRECTORY}/${name}`;
    const term = Number.parseInt(match[1] as string, 16);
    const index = Number.parseInt(match[2] as string, 16);
    if (!Number.isSafeInteger(term) || !Number.isSafeInteger(index)) {
      throw new WalError('corrupt', file, 0, 'invalid snapshot file name');
    }
    found.push({ file, index, term, bytes: disk.size(file) });
  }
  return found.toSorted((a, b) => b.index - a.index || b.term - a.term);
}

/**
 * Removes abandoned temporary files, and all snapshots older than the snapshot `keep`. The directory is synced first,
 * so that `keep` survives a crash.
 *
 * The caller must be sure that `keep` is intact: either it has written that file, or it has read the whole file.
 */
export function removeSnapshots(disk: Disk, keep: SnapshotFile | undefined, done: DiskDone = () => {}): void {
  const files = activeTemporaryFilesOf(disk);
  const steps: DiskStep[] = [];
  for (const name of disk.list(SNAPSHOT_DIRECTORY)) {
    const match = NAME.exec(name);
    const path = `${SNAPSHOT_DIRECTORY}/${name}`;
    const leftOver = name.endsWith(TEMPORARY_SUFFIX) && !files.has(name);
    const index = match === null ? 0 : Number.parseInt(match[2] as string, 16);
    const old = match !== null && keep !== undefined && path !== keep.file && index <= keep.index;
    if (leftOver || old) steps.push((next) => disk.remove(path, next));
  }

  if (steps.length === 0) {
    done(undefined);
    return;
  }
  inOrder([(next) => disk.syncDirectory(SNAPSHOT_DIRECTORY, next), ...steps], done);
}

/** Reads backups (saved-state.ts) and restores them into data directories for a new cluster. */

import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { lchown, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { StoreError } from '@quorate/api';
import { restoredRevision } from '@quorate/backup/options';
import { assert } from '@quorate/common/assert';
import { messageOf } from '@quorate/common/message-of';
import type { DiskError } from '@quorate/io';
import {
  type DirectoryLock,
  FileDisk,
  isFileManagerFile,
  isLockFile,
  lockDirectory,
  makeFolder,
  nodePlatform,
} from '@quorate/io/node';
import {
  BOOTSTRAP_LIST_FILE,
  encodeHead,
  FrozenState,
  type ReplicatedState,
  RestoredDirectory,
  restoredInstance,
  restoredPosition,
  SNAPSHOT_SLICE_BYTES,
} from '@quorate/replica';
import { PROVISIONAL_KEY_BYTES, REVISION_MAX, StateCopy, StateSummary } from '@quorate/state-machine';
import {
  decodeIdentity,
  IDENTITY_FILE,
  SNAPSHOT_DIRECTORY,
  type SnapshotHeader,
  TEMPORARY_SUFFIX,
  WAL_DIRECTORY,
} from '@quorate/wal';
import {
  type CheckedRestore,
  planRestore,
  type RestoreOptions,
  type SavedState,
  savedState,
} from '../arguments/restore-options.js';
import { awaitDiskOperation, unusableDirectoryError } from '../interface/data-directory.js';
import { isMemberError } from '../interface/member-errors.js';
import { PIECE_BYTES, piecesOf } from './backup-pieces.js';
import { ETCD_GUARD_FILE, guardFromEtcd, isEtcdGuard } from './etcd-guard.js';
import { type Conversion, ConvertedStateReader, SavedStateReader } from './saved-state.js';

export interface SnapshotSummary {
  /** Ids of the cluster and the member where the backup was taken. */
  readonly clusterId: number;
  readonly memberId: number;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  readonly leases: number;
  /** Hash of the keys and their history; equal to a member's hash at that revision. */
  readonly hash: number;
  /** Size of the backup in bytes, including its SHA-256 digest. */
  readonly bytes: number;
  /** True if the backup ended with a SHA-256 digest, which has been verified. */
  readonly hasDigest: boolean;
}

export interface RestoreResult {
  readonly clusterId: number;
  readonly memberId: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /**
   * Present if the backup was saved during the alarm CORRUPT, so its data may be wrong. The restored member has no such
   * alarm.
   */
  readonly hadCorruptAlarm?: true;
}

const DIGEST_MISSING =
  "the trailing SHA-256 is missing: the file is truncated, or is a member's internal snapshot rather than a backup (use requireDigest: false to accept it)";
/** Names of the files and directories that restore() creates. */
const CREATED_NAMES = [ETCD_GUARD_FILE, SNAPSHOT_DIRECTORY, WAL_DIRECTORY, IDENTITY_FILE, `${IDENTITY_FILE}.tmp`];
const BUMP_REQUIRED =
  'members that are restored separately cannot agree on how far to raise the revision. Give all of them the same ' +
  '--bump-revision with --mark-compacted (in restore(), bumpRevision), such as 1000000000. ' +
  '0 keeps the history, but gives out revisions and fencing tokens again';
const DIGEST_DIGITS = 8;
const KEY_BYTES = 32;
/** Maximum number of pieces that wait for the disk. The queue lets the restore go on reading while the disk syncs. */
const WRITES_MAX = 16;

/** Reads and checks a backup of Quorate or a snapshot of etcd. Rejects with `invalid-argument` if it is damaged. */
export async function inspectSnapshot(source: SavedState): Promise<SnapshotSummary> {
  const state = new StateSummary(nodePlatform);
  const reader = new SavedStateReader(state);
  const { ids, metadata, hasDigest } = await withSnapshotErrors(async () => {
    for await (const piece of piecesOf(savedState('source', source))) reader.push(piece);
    return reader.finish();
  });
  const { revision, compactRevision, keys, leases, hash } = state;
  const { index, term } = metadata;
  return { ...ids, index, term, revision, compactRevision, keys, leases, hash, bytes: reader.bytes, hasDigest };
}

/**
 * Restores a backup, or a snapshot of etcd, into a new data directory. If the restore is interrupted, the directory's
 * files are safe to delete, because no member owns the directory yet.
 */
export async function restore(options: RestoreOptions): Promise<RestoreResult> {
  return await copyState(planRestore(options), (sink) => new SavedStateReader(sink));
}

/** Like restore(), but `source` is the state() of a snapshot of etcd that the caller has opened. */
export async function restoreConverted(options: RestoreOptions, conversion: Conversion): Promise<RestoreResult> {
  return await copyState(planRestore(options), (sink) => new ConvertedStateReader(sink, conversion));
}

type SourceReader = SavedStateReader | ConvertedStateReader;

async function copyState(plan: CheckedRestore, readerFor: (sink: StateCopy) => SourceReader): Promise<RestoreResult> {
  const output = new ChunkBuffer();
  const copy = new RestoredCopy(plan, () => reader, output);
  const reader: SourceReader = readerFor(copy);
  const target = new RestoreTarget(plan, () => reader.header);
  copy.hasEtcdFormat = reader instanceof ConvertedStateReader;

  await target.build(output, async () => {
    for await (const piece of readSnapshotPieces(plan.source, () => (copy.hasEtcdFormat = true))) {
      if (target.failure !== undefined) throw target.failure;
      await withSnapshotErrors(() => reader.push(piece));
      if (output.full.length > 0 && reader.header !== undefined) await target.write(output);
    }
    const { hasDigest } = await withSnapshotErrors(() => reader.finish());
    if (plan.requireDigest && !hasDigest) throw invalidArgumentError(DIGEST_MISSING);
  });

  const { revision, compactRevision, keys } = copy;
  const { clusterId, memberId } = plan;
  return { clusterId, memberId, revision, compactRevision, keys, ...(copy.hadAlarm && { hadCorruptAlarm: true }) };
}

/**
 * Like restore(), for a state that is in memory. The state is written as a member writes its snapshots, and so is not
 * parsed and hashed as a foreign file is. `progress` receives the size of each written slice.
 */
export async function restoreState(
  options: Omit<RestoreOptions, 'source' | 'bumpRevision' | 'requireDigest'>,
  ids: SnapshotHeader['ids'],
  { position, memberList, store }: Pick<ReplicatedState, 'position' | 'memberList' | 'store'>,
  progress: (bytes: number) => void,
): Promise<Pick<RestoreResult, 'clusterId' | 'memberId'>> {
  const plan = planRestore({ ...options, source: [] });
  const output = new ChunkBuffer();
  const target = new RestoreTarget(plan, () => ({ ids, metadata: position }));

  const members = memberList.restored(plan.members, position.index);
  const state = new FrozenState(position, members.encode(), store.freeze());
  const chunks = state.chunks();
  const buffer = new Uint8Array(SNAPSHOT_SLICE_BYTES);
  const next = (): Uint8Array | undefined => chunks.next(buffer.length, buffer);

  try {
    await target.build(output, async () => {
      for (let slice = next(); slice !== undefined; slice = next()) {
        if (target.failure !== undefined) throw target.failure;
        output.add(slice);
        progress(slice.length);
        if (output.full.length > 0) await target.write(output);
        // The disk begins its next operation only in an iteration of the event loop, and should work while this loop
        // does.
        await setImmediate();
      }
    });
  } finally {
    state.release();
  }

  return { clusterId: plan.clusterId, memberId: plan.memberId };
}

/**
 * Throws what restore() would for its options or its directory. A caller that needs long to produce the source checks
 * first.
 */
export function checkRestore(options: RestoreOptions): void {
  const { dir } = planRestore(options);
  try {
    if (existsSync(dir)) requireEmpty(dir);
  } catch (error) {
    throw isMemberError(error) ? error : unusableDirectoryError(error);
  }
}

/**
 * A StateCopy that validates the restore options, and chooses the new revision and the key for tokens, as soon as the
 * snapshot's header has been read.
 */
class RestoredCopy extends StateCopy {
  readonly #plan: CheckedRestore;
  readonly #source: () => SourceReader;
  readonly #output: ChunkBuffer;
  hasEtcdFormat = false;

  constructor(plan: CheckedRestore, saved: () => SourceReader, output: ChunkBuffer) {
    super(nodePlatform, 0, (piece) => output.add(piece));
    this.#plan = plan;
    this.#source = saved;
    this.#output = output;
  }

  override header(...[header, auth, ...rest]: Parameters<StateCopy['header']>): void {
    const { clusterId, members, bumpRevision = this.#defaultBump(header) } = this.#plan;
    if (this.#source().header?.ids.clusterId === clusterId) {
      throw invalidArgumentError(`clusterId must differ from the old cluster's id, ${clusterId}`);
    }
    const { revision } = header;
    const bumpMax = Math.max(0, REVISION_MAX - revision);
    if (bumpRevision > bumpMax) {
      throw invalidArgumentError(
        `bumpRevision is ${bumpRevision}; for a snapshot at revision ${revision} it must be at most ${bumpMax}`,
      );
    }

    this.raiseBy = bumpRevision;
    if (auth?.state.isEnabled === true) {
      // Any reader of the file could sign tokens with the file's key.
      this.tokenKey =
        members.length === 1 ? randomBytes(KEY_BYTES) : Buffer.concat([auth.state.tokenKey], PROVISIONAL_KEY_BYTES);
    }

    this.#output.add(encodeHead(this.#source().restored(members).encode()));
    super.header(header, auth, ...rest);
  }

  #defaultBump({ revision, date, timeMs, revisionDates }: Parameters<StateCopy['header']>[0]): number {
    const savedMs = date.epochMs === 0 ? 1_000 * (revisionDates.seconds.at(-1) ?? 0) : date.epochMs + timeMs;
    // A move from etcd must keep its revisions. Quorate writes etcd's format too, but only its own files have a date.
    if (this.hasEtcdFormat && savedMs === 0) return 0;
    if (this.#plan.members.length > 1) throw invalidArgumentError(BUMP_REQUIRED);
    return restoredRevision(revision, savedMs || Date.now(), Date.now()) - revision;
  }
}

/** Buffers small writes into chunks of PIECE_BYTES. */
class ChunkBuffer {
  readonly full: Uint8Array[] = [];
  /** Buffers that can be filled again. A new buffer for each chunk would cause many full garbage collections. */
  readonly #free: Uint8Array[] = [];
  #piece: Uint8Array = new Uint8Array(PIECE_BYTES);
  #usedBytes = 0;

  add(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; ) {
      const part = bytes.subarray(at, at + PIECE_BYTES - this.#usedBytes);
      this.#piece.set(part, this.#usedBytes);
      this.#usedBytes += part.length;
      at += part.length;
      if (this.#usedBytes === PIECE_BYTES) this.end();
    }
  }

  /** Moves the current chunk to the list of finished chunks (`full`), even if the chunk is only partly filled. */
  end(): void {
    this.full.push(this.#piece.subarray(0, this.#usedBytes));
    this.#piece = this.#free.pop() ?? new Uint8Array(PIECE_BYTES);
    this.#usedBytes = 0;
  }

  /** Takes back a finished chunk after the disk has written that chunk. */
  reuse(piece: Uint8Array): void {
    this.#free.push(new Uint8Array(piece.buffer));
  }
}

interface OpenTarget {
  readonly lock: DirectoryLock;
  readonly disk: FileDisk;
  readonly folder: RestoredDirectory;
}

/**
 * The data directory being restored. It is created on the first write, and deleted if the backup turns out to be
 * corrupt.
 */
class RestoreTarget {
  readonly #plan: CheckedRestore;
  readonly #source: () => SnapshotHeader | undefined;
  #open: OpenTarget | undefined;
  #isNew = false;
  /** Disk writes that may still be in progress, oldest first. */
  readonly #writing: Promise<void>[] = [];
  /** The error of the first write that failed. */
  failure: unknown;

  constructor(plan: CheckedRestore, saved: () => SnapshotHeader | undefined) {
    this.#plan = plan;
    this.#source = saved;
  }

  /** Runs `produce`, writes the rest of its output and completes the directory. After a failure, nothing is left. */
  async build(output: ChunkBuffer, produce: () => Promise<void>): Promise<void> {
    try {
      await produce();
      output.end();
      await this.write(output);
      await this.#finish();
    } catch (error) {
      // Report a failed write even if the source has failed since then.
      const cause = this.failure ?? error;
      await this.#abort();
      throw cause;
    }
  }

  async write(output: ChunkBuffer): Promise<void> {
    const isFirst = this.#open === undefined;
    const { folder } = this.#open ?? (await this.#make());
    for (const piece of output.full.splice(0)) {
      if (this.#writing.length === WRITES_MAX) await this.#writing.shift();
      const writing = awaitWrite((callback) => folder.write(piece, callback)).then(() => output.reuse(piece));
      writing.catch((error: unknown) => {
        this.failure ??= error;
      });
      this.#writing.push(writing);
    }
    // Wait until the unfinished snapshot exists. If the restore is killed, that file stops a member from bootstrapping
    // an empty cluster here.
    if (isFirst) await this.#writing[0];
  }

  async #finish(): Promise<void> {
    await Promise.all(this.#writing);
    guardFromEtcd(this.#plan.dir);
    await awaitWrite((callback) => this.#open?.folder.finish(callback));
    await this.#close();
    await chownToOwner(this.#plan.dir, this.#isNew);
  }

  /** Deletes everything written so far, so that a retry starts with an empty directory. */
  async #abort(): Promise<void> {
    const { dir } = this.#plan;
    await Promise.allSettled(this.#writing);
    await this.#close(async ({ lock }) => {
      // Delete nothing if another machine may have taken over the directory while this process was paused.
      if (lock.mayBeLost) return;
      for (const name of CREATED_NAMES) await rm(join(dir, name), { recursive: true, force: true });
    });
    if (this.#isNew) await rmdir(dir).catch(() => {});
  }

  async #make(): Promise<OpenTarget> {
    const { dir, clusterId, memberId, name, members, segmentBytes } = this.#plan;
    this.#isNew = !existsSync(dir);
    const lock = await lockEmptyDirectory(dir);
    const disk = new FileDisk(dir);
    disk.setLock(lock);

    try {
      // Check again, because another process may have written files just before this process locked the directory.
      requireEmpty(disk.root);
      for (const file of refusedStartFiles(disk.root)) rmSync(join(disk.root, file), { force: true });
    } catch (error) {
      disk.close(() => lock.release());
      throw error;
    }

    const instance = restoredInstance(digestOf(this.#source(), this.#plan), randomBytes(16).toString('hex'));
    const identity = { clusterId, memberId, name, instance };
    const io = { disk, platform: nodePlatform };
    const folder = new RestoredDirectory(io, identity, restoredPosition(members), segmentBytes);
    this.#open = { lock, disk, folder };
    return this.#open;
  }

  async #close(last: (open: OpenTarget) => Promise<void> = async () => {}): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    if (open === undefined) return;
    await new Promise<void>((resolve) => open.disk.close(resolve));
    // Ignore cleanup errors, so that they do not mask the restore's original error.
    await last(open).catch(() => {});
    open.lock.release();
  }
}

/**
 * Gives the files that root has restored to the owner of the directory, or of a new directory's parent, so that the
 * member can open them.
 */
async function chownToOwner(dir: string, isNew: boolean): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = statSync(isNew ? dirname(dir) : dir);
  if (uid === 0) return;
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter(
    (name) => !name.startsWith('lost+found'),
  );
  // Some file systems have no owners.
  for (const name of [...names, '.']) await lchown(join(dir, name), uid, gid).catch(() => {});
}

/**
 * Names the restored state. Backups that different members took at the same log position hold the same state, and get
 * the same name.
 */
function digestOf(saved: SnapshotHeader | undefined, { bumpRevision = 0 }: CheckedRestore): string {
  assert(saved !== undefined, 'the header precedes the state');
  const position = [saved.ids.clusterId, saved.metadata.index, saved.metadata.term, bumpRevision];
  return createHash('sha256').update(position.join(' ')).digest('hex').slice(0, DIGEST_DIGITS);
}

async function lockEmptyDirectory(dir: string): Promise<DirectoryLock> {
  try {
    await makeFolder(dir);
    requireEmpty(dir);
    return await lockDirectory(dir);
  } catch (error) {
    throw isMemberError(error) ? error : unusableDirectoryError(error);
  }
}

/**
 * Throws unless the directory is empty. Ignores the system's own files, the guard against etcd, and the leftovers of an
 * interrupted restore or a refused start.
 */
function requireEmpty(dir: string): void {
  const leftovers = refusedStartFiles(dir);
  const [first, ...others] = readdirSync(dir).filter(
    (name) =>
      name !== 'lost+found' &&
      !leftovers.includes(name) &&
      !isFileManagerFile(name) &&
      !isLockFile(name) &&
      !isEtcdGuard(dir, name) &&
      !isUnfinished(dir, name),
  );
  if (first === undefined) return;
  const found = others.length === 0 ? first : `${first} and ${others.length} more`;
  const message = `the data directory is not empty: ${dir} contains ${found}; a restore requires an empty directory`;
  throw new StoreError('data-folder', 'rejected', message);
}

/** Returns the files of a member that has never been part of a cluster, as after it has refused to start empty. */
function refusedStartFiles(dir: string): readonly string[] {
  try {
    const { memberId } = decodeIdentity(nodePlatform, readFileSync(join(dir, IDENTITY_FILE)), IDENTITY_FILE);
    return memberId === 0 ? [BOOTSTRAP_LIST_FILE, IDENTITY_FILE] : [];
  } catch {
    return [];
  }
}

/**
 * Returns true if `name` is a snapshot directory that holds only temporary files from an interrupted restore. Such
 * files are harmless, because the next restore overwrites them.
 */
function isUnfinished(dir: string, name: string): boolean {
  if (name !== SNAPSHOT_DIRECTORY || !statSync(join(dir, name)).isDirectory()) return false;
  return readdirSync(join(dir, name)).every((file) => file.endsWith(TEMPORARY_SUFFIX) || isFileManagerFile(file));
}

function asDiskError(error: unknown): StoreError {
  const { message } = error as DiskError;
  return new StoreError('disk', 'rejected', `the directory could not be written: ${message}`, { cause: error });
}

async function awaitWrite(operation: Parameters<typeof awaitDiskOperation>[0]): Promise<void> {
  try {
    await awaitDiskOperation(operation);
  } catch (error) {
    throw asDiskError(error);
  }
}

async function* readSnapshotPieces(source: SavedState, onEtcdFormat: () => void): AsyncGenerator<Uint8Array> {
  try {
    yield* piecesOf(source, onEtcdFormat);
  } catch (error) {
    throw unreadableSnapshotError(error);
  }
}

async function withSnapshotErrors<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw unreadableSnapshotError(error);
  }
}

function unreadableSnapshotError(error: unknown): StoreError {
  if (isMemberError(error)) return error;
  return invalidArgumentError(`the snapshot cannot be used: ${messageOf(error)}`, error);
}

function invalidArgumentError(message: string, cause?: unknown): StoreError {
  return new StoreError('invalid-argument', 'invalid', message, { cause });
}

/** Opens a snapshot of etcd, or the data directory of a stopped etcd, and presents it as a Quorate backup. */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, readFileSync, type Stats } from 'node:fs';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import { EtcdFileError } from '@quorate/etcd-files/bolt-format';
import { LOG_ADVICE, requireApplied } from '@quorate/etcd-files/etcd-log';
import { FileWindow } from '@quorate/etcd-files/file-window';
import { DIGEST_BYTES, hasDigestSize, withDigestTrailer } from '@quorate/etcd-files/seal';
import { BCRYPT_COSTS } from '@quorate/io/passwords';
import { COMMAND_BYTES_MAX } from '@quorate/replica';
import type { SnapshotHeader } from '@quorate/wal';
import { EtcdDatabase } from './from-etcd.js';

const READ_CHUNK_BYTES = 1024 * 1024;
const KEYS_SHOWN_MAX = 10;
const DATABASE_PATH = ['member', 'snap', 'db'];

export interface EtcdBackup {
  readonly header: SnapshotHeader;
  /** Whether the source is known to be complete: a snapshot with a valid SHA-256, or a data directory. */
  readonly isWhole: boolean;
  /** Whether the database may lack writes of etcd's log. Only a caller that passes `viewing` gets such a database. */
  readonly mayLag: boolean;
  /** Yields the backup, once. It ends with a SHA-256 if `isWhole` is true. */
  pieces(): AsyncGenerator<Uint8Array>;
  /** Like pieces(), but yields only the serialised state, for a reader in this process. */
  state(): AsyncGenerator<Uint8Array>;
  /** Warnings for the operator. They are complete once pieces() has been read. */
  readonly warnings: () => readonly string[];
  close(): Promise<void>;
}

/** For a caller that only shows the data. It gets the database of a crashed etcd too, which a restore must refuse. */
export interface Viewing {
  /** Called often while the database is indexed, and may throw to end the work. */
  readonly onStep: () => void;
}

/** Returns the path of the database in etcd's data directory, or undefined if there is none. */
export function etcdDatabaseIn(dir: string): string | undefined {
  const file = path.join(dir, ...DATABASE_PATH);
  return existsSync(file) ? file : undefined;
}

/** Rejects with an EtcdFileError, or an error of the system. */
export async function openEtcdBackup(source: string, viewing?: Viewing): Promise<EtcdBackup> {
  const inDirectory = etcdDatabaseIn(source);
  const file = inDirectory ?? source;
  const log = path.join(file, '..', '..', 'wal');
  if (inDirectory !== undefined && viewing === undefined && !existsSync(log)) {
    throw new EtcdFileError(
      `etcd's log was not found in ${log}, so the database may lack acknowledged writes: ${LOG_ADVICE}`,
    );
  }
  // The path may name the database file inside a data directory. etcd's WAL may be ahead of that file, so it is checked
  // then too.
  const hasLog = path.resolve(file).endsWith(path.join(path.sep, ...DATABASE_PATH)) && existsSync(log);
  return await read(await open(file, 'r'), hasLog || inDirectory !== undefined ? log : undefined, viewing);
}

/** Copies a stream to an unlinked temporary file, because a database is read at many positions. */
export async function spoolEtcdBackup(pieces: AsyncIterable<Uint8Array>): Promise<EtcdBackup> {
  const file = path.join(tmpdir(), `quorate-etcd-snapshot-${randomUUID()}`);
  const handle = await open(file, 'wx+', 0o600);
  try {
    await rm(file);
    for await (const piece of pieces) await handle.writeFile(piece);
  } catch (error) {
    await handle.close();
    throw error;
  }
  return await read(handle, undefined);
}

async function read(handle: FileHandle, log: string | undefined, viewing?: Viewing): Promise<EtcdBackup> {
  try {
    const before = await handle.stat();
    if (log !== undefined) requireStopped(before);

    const hasDigest = hasDigestSize(before.size);
    const digest = hasDigest ? await checkedDigest(handle, before.size - DIGEST_BYTES) : undefined;
    const database = new EtcdDatabase(new FileWindow(handle.fd, before.size - (hasDigest ? DIGEST_BYTES : 0)));
    let mayLag = false;
    try {
      if (log !== undefined) requireApplied(log, database.applied);
    } catch (error) {
      // The database is consistent by itself, even if the log is ahead, torn or missing.
      if (viewing === undefined) throw error;
      mayLag = true;
    }

    const indexing = database.index(digest ?? (await digestOf(handle, database.usedBytes)));
    let step = indexing.next();
    for (; step.done !== true; step = indexing.next()) {
      viewing?.onStep();
      await setImmediate();
    }

    async function* withEventLoopYields(pieces: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      for (const piece of pieces) {
        yield piece;
        await setImmediate();
      }
      if ((await handle.stat()).mtimeMs !== before.mtimeMs) {
        throw new EtcdFileError('the file changed while it was being read');
      }
    }

    const isWhole = hasDigest || log !== undefined;
    return {
      header: step.value,
      isWhole,
      mayLag,
      pieces: () =>
        isWhole ? withDigestTrailer(withEventLoopYields(database.pieces())) : withEventLoopYields(database.pieces()),
      state: () => withEventLoopYields(database.state()),
      warnings: () => warningsOf(database, hasDigest),
      close: () => handle.close(),
    };
  } catch (error) {
    await handle.close();
    throw error;
  }
}

function warningsOf(
  {
    orphanKeyCount: orphans,
    members,
    isCorrupt,
    lockedOutUserCount: lockedOut,
    oversizedKeys: oversized,
  }: EtcdDatabase,
  isSnapshot: boolean,
): readonly string[] {
  const warnings: string[] = [];
  if (orphans > 0) {
    const subject = orphans === 1 ? '1 key refers' : `${orphans} keys refer`;
    warnings.push(`${subject} to a lease that does not exist in etcd, and will be imported without a lease`);
  }

  if (oversized.length > 0) {
    const names = oversized
      .slice(0, KEYS_SHOWN_MAX)
      .map((key) => inspect(Buffer.from(key, 'latin1').toString(), { maxStringLength: 200, breakLength: Infinity }));
    const rest = oversized.length > names.length ? ', …' : '';
    const subject = oversized.length === 1 ? '1 key exceeds' : `${oversized.length} keys exceed`;
    warnings.push(
      `${subject} the request limit of ${COMMAND_BYTES_MAX} bytes, and can be read but not written or imported again at that size: ${names.join(', ')}${rest}`,
    );
  }

  if (isCorrupt) {
    warnings.push("etcd's CORRUPT alarm is active: the member that wrote this file may have incorrect data");
  }
  if (lockedOut > 0) {
    const subject = lockedOut === 1 ? '1 user needs' : `${lockedOut} users need`;
    warnings.push(`${subject} a new password: hashes with a bcrypt cost above ${BCRYPT_COSTS.max} are not supported`);
  }
  if (!isSnapshot && members > 1) {
    warnings.push(
      `this data comes from only one of ${members} members and may be missing acknowledged writes: ` +
        'restore every member from the same `etcdctl snapshot save` file',
    );
  }
  return warnings;
}

/** Finds etcd's lock on its database. Only Linux lists locks, and not those of other containers. */
function requireStopped({ ino, dev }: Stats): void {
  if (!existsSync('/proc/locks')) return;
  const fileId = `${hex((dev >>> 8) & 0xfff)}:${hex((dev & 0xff) | ((dev >>> 12) & 0xfff00))}:${ino}`;
  const [, pid] =
    new RegExp(`FLOCK +\\S+ +WRITE +(\\d+) +${fileId} `).exec(readFileSync('/proc/locks', 'latin1')) ?? [];
  if (pid !== undefined) {
    throw new EtcdFileError(`the database is in use by process ${pid}: stop etcd, or run \`etcdctl snapshot save\``);
  }
}

function hex(value: number): string {
  return value.toString(16).padStart(2, '0');
}

async function checkedDigest(handle: FileHandle, bytes: number): Promise<Buffer> {
  const digest = await digestOf(handle, bytes);
  const { buffer } = await handle.read(Buffer.alloc(DIGEST_BYTES), 0, DIGEST_BYTES, bytes);
  if (!digest.equals(buffer)) throw new EtcdFileError('its SHA-256 does not match: the file is damaged or truncated');
  return digest;
}

async function digestOf(handle: FileHandle, bytes: number): Promise<Buffer> {
  const digest = createHash('sha256');
  const buffer = Buffer.allocUnsafeSlow(READ_CHUNK_BYTES);
  for (let position = 0; position < bytes; ) {
    const { bytesRead } = await handle.read(buffer, 0, Math.min(READ_CHUNK_BYTES, bytes - position), position);
    if (bytesRead === 0) throw new EtcdFileError('the file was truncated while it was being read');
    digest.update(buffer.subarray(0, bytesRead));
    position += bytesRead;
  }
  return digest.digest();
}

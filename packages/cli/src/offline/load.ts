/** Finds out what the path of `--offline` holds, loads it into memory, and says what was read. */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { TIMELINES_FOLDER } from '@quorate/backup';
import { etcdDatabaseIn } from '@quorate/backup/etcd';
import { messageOf } from '@quorate/common/message-of';
import { isFileManagerFile } from '@quorate/io/node';
import { readBackupState, readDirectoryState } from '@quorate/member/starting';
import { printable } from '@quorate/server/common';
import { letSmallHeapGrow } from '@quorate/server/runtime/heap-growth';
import { SYSTEM } from '@quorate/state-machine';
import type { PageCopy } from '@quorate/ui/protocol/session';
import { IDENTITY_FILE, WAL_DIRECTORY, WalError } from '@quorate/wal';
import { type OpenedBackup, withBackup } from '../backup/opened-backup.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { withProgress } from '../common/progress.js';
import { formatLocalTime } from '../common/time-option.js';
import { memoryGuard, OUT_OF_MEMORY } from './memory-guard.js';

type State = ReturnType<typeof readDirectoryState>['state'];

export interface LoadedCopy {
  readonly state: State;
  readonly about: PageCopy;
  /** The id of the cluster that wrote the data. Undefined for etcd's files, which do not record it. */
  readonly clusterId: number | undefined;
}

interface Loaded extends Omit<LoadedCopy, 'about'> {
  readonly kind: string;
  readonly caveat: string | undefined;
}

const NO_DIGEST = 'The file has no SHA-256 checksum, so it is either cut short or taken from a data directory.';
const ETCD_MAY_LAG =
  "etcd's log is ahead of its database or cannot be read, as after a crash, so the last writes may be missing.";
const NOT_LISTED =
  'This member has only just joined its cluster, or has left it, so its data may be missing or incomplete.';
const HAD_ALARM = 'The alarm CORRUPT was on, so the data may be wrong.';

export async function loadCopy(io: CliIo, path: string): Promise<LoadedCopy> {
  letSmallHeapGrow();
  const loaded = await load(io, path).catch((error: unknown) => {
    throw error instanceof CliFailure ? error : failureOf(path, error);
  });

  const { state, kind, clusterId } = loaded;
  const hadAlarm = endCorruptAlarm(state);
  const caveat = hadAlarm ? `${HAD_ALARM} ${loaded.caveat ?? ''}`.trim() : loaded.caveat;

  const { revision, dates } = state.store;
  const writtenMs = dates.dateOf(revision);
  const source = `${kind} ${printable(path)}`;
  const time = writtenMs === undefined ? '' : `, last written at ${formatLocalTime(writtenMs)}`;
  io.err(`quorate: read ${source}: revision ${revision}${time}${caveat === undefined ? '' : `. ${caveat}`}\n`);
  return { state, clusterId, about: { source, revision, writtenMs, caveat } };
}

/**
 * Ends the alarm in the copy, and returns whether it was on. The alarm refuses every read, but an operator must read
 * the members' files to find out which one is right.
 */
function endCorruptAlarm({ store }: State): boolean {
  const alarms = store.alarms().filter(({ alarm }) => alarm === 'corrupt');
  for (const alarm of alarms) {
    store.apply({ operation: { kind: 'alarm', action: 'deactivate', ...alarm }, limits: undefined, author: SYSTEM });
  }
  return alarms.length > 0;
}

async function load(io: CliIo, path: string): Promise<Loaded> {
  // `bigint` keeps the stat of a pipe from disturbing import(), as in shared-directory.ts.
  const isDirectory = statSync(path, { bigint: true }).isDirectory();
  if (!isDirectory || etcdDatabaseIn(path) !== undefined) return await loadBackup(io, path, isDirectory);
  // path.join() would take `link/..` for the directory that contains the link.
  const dir = realpathSync.native(path);
  requireDataDirectory(dir);

  const checkMemory = memoryGuard(0);
  const { state, clusterId, memberId } = await withProgress(io, { label: 'reading', unit: 'bytes' }, async (progress) =>
    readDirectoryState(dir, (bytesRead, bytesTotal) => {
      progress.set(bytesRead, bytesTotal);
      checkMemory();
    }),
  );

  const { voters, learners } = state.config;
  const count = voters.length + learners.length;
  const caveat = `This is one of ${count} members, so it may lag, or end with writes that were never acknowledged.`;
  // Until a new member has received the entry that adds it, its log may look like that of a lone store.
  const alone = voters.includes(memberId) ? undefined : NOT_LISTED;
  return { state, clusterId, kind: 'the data directory', caveat: count > 1 ? caveat : alone };
}

function loadBackup(io: CliIo, path: string, isDirectory: boolean): Promise<Loaded> {
  const read = async ({ format, pieces, bytes, mayLag }: OpenedBackup): Promise<Loaded> => {
    // Much of etcd's file may be free pages.
    const expected = format === 'etcd' ? 0 : bytes;
    const { state, hasDigest, clusterId } = await readBackupState(pieces, expected, memoryGuard(expected));
    const kind = format === 'quorate' ? 'the backup' : isDirectory ? "etcd's data directory" : "etcd's snapshot";
    const caveat = mayLag ? ETCD_MAY_LAG : hasDigest ? undefined : NO_DIGEST;
    return { state, kind, caveat, clusterId: format === 'quorate' ? clusterId : undefined };
  };
  return withBackup(io, path, 'reading', read, { onStep: memoryGuard(0) });
}

function requireDataDirectory(path: string): void {
  const names = readdirSync(path).filter((name) => !isFileManagerFile(name));
  if (names.includes(IDENTITY_FILE)) return;
  if (names.length === 0) throw new Error('the directory is empty');
  if (names.includes('snap')) {
    throw new Error("it looks like the folder `member` of etcd's data directory: name its parent");
  }
  if (names.includes(WAL_DIRECTORY)) throw new Error(`the directory has a log, but no ${IDENTITY_FILE}`);
  if (names.some((name) => `${name}/` === TIMELINES_FOLDER)) {
    throw new Error('it is a continuous backup. Restore it with `quorate backup restore`, and read the new directory');
  }
  throw new Error(`it is not a data directory of Quorate or etcd: it has neither ${IDENTITY_FILE} nor member/snap/db`);
}

function failureOf(path: string, cause: unknown): CliFailure {
  const { code } = cause as { readonly code?: string };
  const shown = printable(path) || 'an empty path';
  if (code === 'ENOENT') return new CliFailure(EXIT.usage, `${shown} does not exist`, { cause });

  let reason = printable(messageOf(cause));
  if (code === 'EACCES' || code === 'denied') reason = `permission denied: run the command as its owner (${reason})`;
  else if (code === 'version') reason = `a newer release of Quorate has written it (${reason})`;
  else if (cause instanceof WalError) reason = `it is damaged or cut short (${reason})`;
  else if (/allocation failed|failed to allocate/i.test(reason)) reason = OUT_OF_MEMORY;
  return new CliFailure(EXIT.failed, `cannot read ${shown}: ${reason}`, { cause });
}

/** `quorate snapshot save`, `status` and `restore`. */

import { fstatSync, statSync } from 'node:fs';
import path from 'node:path';
import type { SnapshotPiece } from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import { isBolt } from '@quorate/etcd-files/bolt-format';
import type { SnapshotSummary } from '@quorate/member';
import { memberIdText, printable } from '@quorate/server/common';
import { letSmallHeapGrow } from '@quorate/server/runtime/heap-growth';
import { fetchStatus } from '../cluster/status.js';
import { backupWarning } from '../cluster/survivor.js';
import { CliFailure, type CliIo, EXIT, table } from '../common/io.js';
import { type ProgressLine, withProgress } from '../common/progress.js';
import { clientFailure } from '../connection/client.js';
import type { ConnectionSettings } from '../connection/client-command.js';
import {
  type BackupExpectation,
  chooseSource,
  isNoLeader,
  REFUSAL_ADVICE,
  type SourceOptions,
} from './backup-source.js';
import { inspectBackup, withBackup } from './opened-backup.js';
import { planRestore, type RestoreFlags } from './restore-plan.js';
import { pipeAndVerify, saveStream } from './snapshot-file.js';

export interface SaveOptions extends SourceOptions {
  readonly overwrite: boolean;
  readonly json: boolean;
}

export async function snapshotSave(io: CliIo, file: string, options: SaveOptions): Promise<void> {
  const { timeoutMs, overwrite, json, stale } = options;
  // The received buffers would otherwise cause a full garbage collection every few megabytes.
  letSmallHeapGrow();

  const { address, client, connection, expectations: proofs } = await chooseSource(options);
  const check = (summary: SnapshotSummary): void => {
    const [problem] = proofs.flatMap((expectation) => describeMismatch(summary, expectation) ?? []);
    if (problem === undefined) return;
    throw new CliFailure(EXIT.unavailable, `${address}: ${problem}: try again, or connect directly to a member`);
  };

  try {
    const isOutput = isStandardOutput(file);
    const summary = await withProgress(io, { label: 'saving', unit: 'bytes' }, (progress) => {
      const pieces = trackProgress(client.maintenance.snapshotPieces({ deadlineMs: timeoutMs }), progress);
      return isOutput
        ? pipeAndVerify(pieces, 'standard output', (piece) => requireBinaryOutput(io)(piece), check)
        : saveStream(pieces, file, { overwrite, check });
    });

    const text = json ? `${JSON.stringify({ path: file, ...summary })}\n` : `saved ${file}\n${summaryTable(summary)}`;
    // Print the summary to standard error if standard output carries the backup.
    if (isOutput) io.err(text);
    else io.out(text);
    if (stale) await warnIfLogIsAhead(io, connection, address, summary);
  } catch (error) {
    if (stale && isNoLeader(error)) {
      throw new CliFailure(EXIT.unavailable, `${address}: the member has no leader; ${REFUSAL_ADVICE}`, {
        cause: error,
      });
    }
    throw clientFailure(error);
  } finally {
    await client.close();
  }
}

async function* trackProgress(pieces: AsyncIterable<SnapshotPiece>, progress: ProgressLine): AsyncGenerator<Buffer> {
  let done = 0;
  for await (const { bytes, remainingBytes } of pieces) {
    if (done === 0 && isBolt(bytes)) {
      throw new CliFailure(
        EXIT.failed,
        "the endpoint sent a snapshot in etcd's format, so it may be etcd or a proxy: " +
          'run `etcdctl snapshot save` instead; Quorate can restore that file',
      );
    }
    done += bytes.length;
    progress.set(done, done + remainingBytes);
    yield bytes;
  }
}

/**
 * Describes how the backup differs from what was expected, if it does. A proxy may route the linearizable read and the
 * backup request to different members, even of different clusters.
 */
function describeMismatch(
  { clusterId, revision }: SnapshotSummary,
  expectation: BackupExpectation,
): string | undefined {
  if (BigInt(clusterId) !== expectation.clusterId) {
    return (
      `the backup came from cluster ${memberIdText(clusterId)}, ` +
      `but the endpoint previously responded as cluster ${expectation.clusterId.toString(16)}`
    );
  }
  if (revision < expectation.revision) {
    return `the backup is at revision ${revision}, but the cluster is at ${expectation.revision}`;
  }
  return undefined;
}

async function warnIfLogIsAhead(
  io: CliIo,
  connection: ConnectionSettings,
  address: string,
  summary: SnapshotSummary,
): Promise<void> {
  const view = await fetchStatus(connection, address);
  const warning = backupWarning(summary, 'id' in view && view.id === summary.memberId ? view : undefined);
  if (warning !== undefined) io.err(`quorate: warning: ${printable(warning)}\n`);
}

export function requireBinaryOutput({ outBytes }: CliIo): (bytes: Uint8Array) => Promise<void> {
  if (outBytes === undefined) {
    throw new CliFailure(EXIT.failed, 'cannot write binary data to standard output in this environment');
  }
  return outBytes;
}

/** Whether `file` is `-` or a path to standard output, such as /dev/stdout. */
export function isStandardOutput(file: string): boolean {
  if (file === '-') return true;
  if (!/^\/(?:dev|proc)\//.test(path.resolve(file))) return false;
  // `bigint` keeps the stat of a pipe from disturbing import(), as in the server's log-output.ts.
  const named = statSync(file, { throwIfNoEntry: false, bigint: true });
  const output = fstatSync(1, { bigint: true });
  return named?.dev === output.dev && named.ino === output.ino;
}

export async function snapshotStatus(
  io: CliIo,
  file: string,
  options: { readonly skipHashCheck: boolean; readonly json: boolean },
): Promise<void> {
  const { format, summary } = await withBackup(io, file, 'checking', async (backup) => ({
    format: backup.format,
    summary: await inspectBackup(backup, file, options.skipHashCheck),
  }));
  // The last two names are those of `etcdutl snapshot status`, whose output scripts read.
  const fields = { path: file, format, ...summary, totalKey: summary.keys, totalSize: summary.bytes };
  io.out(options.json ? `${JSON.stringify(fields)}\n` : summaryTable(summary, format));
}

const SAVED_DURING_ALARM =
  'this backup was saved while the CORRUPT alarm was active and may contain incorrect data: ' +
  'check important values. The new cluster starts without the alarm';

export interface SnapshotRestoreFlags extends RestoreFlags {
  readonly dataDir: string;
  readonly skipHashCheck: boolean;
  readonly json: boolean;
}

export async function snapshotRestore(io: CliIo, file: string, options: SnapshotRestoreFlags): Promise<void> {
  const { dataDir: dir, skipHashCheck } = options;
  const { plan, result } = await withBackup(io, file, 'restoring', async ({ header: { ids, metadata }, restore }) => {
    const planned = planRestore(options, { ...ids, index: metadata.index, term: metadata.term });
    return { plan: planned, result: await restore({ dir, requireDigest: !skipHashCheck, ...planned }) };
  });
  const { clusterId, memberId, revision, keys } = result;
  if (result.hadCorruptAlarm) io.err(`quorate: warning: ${SAVED_DURING_ALARM}\n`);
  const text =
    `restored ${file} into ${dir}: member ${plan.name} (${memberIdText(memberId)}) of ${plan.members.length} ` +
    `in the new cluster ${memberIdText(clusterId)}, revision ${revision}, ${pluralize(keys, 'key')}\n`;
  io.out(options.json ? `${JSON.stringify({ dataDir: dir, name: plan.name, ...result })}\n` : text);
}

function summaryTable(summary: SnapshotSummary, format?: string): string {
  const { clusterId, memberId, revision, compactRevision, keys, leases, hash, bytes, hasDigest } = summary;
  return table([
    ['revision', String(revision)],
    ['compacted', String(compactRevision)],
    ['keys', String(keys)],
    ['leases', String(leases)],
    ['hash', hash.toString(16).padStart(8, '0')],
    ['bytes', String(bytes)],
    // etcd's files name neither their cluster nor their member.
    ...(format === 'etcd'
      ? [['format', format]]
      : [
          ['cluster', memberIdText(clusterId)],
          ['member', memberIdText(memberId)],
        ]),
    ['sha-256', hasDigest ? 'matches' : 'missing'],
  ]);
}

/** `quorate snapshot save`, `status` and `restore`. */
import { fstatSync, statSync } from 'node:fs';
import path from 'node:path';
import { Client, ClientError, type Credentials } from '@quorate/client';
import { restore, type SnapshotSummary } from '@quorate/replica';
import { memberIdText } from '../common/member-id.js';
import { CliFailure, type CliIo, EXIT, type ExitCode, table } from './io.js';
import { planRestore, type RestoreFlags } from './restore-plan.js';
import {
  inspectFile,
  passOn,
  readFileStream,
  readPosition,
  refuseForeign,
  saveStream,
  understood,
} from './snapshot-file.js';
import { type CommandTls, clientOptions } from './tls-options.js';

export interface SaveOptions {
  readonly endpoints: readonly string[];
  readonly tls?: CommandTls;
  readonly credentials?: Credentials | undefined;
  /** Time limit for the whole backup. */
  readonly timeoutMs: number;
  readonly overwrite: boolean;
  readonly json: boolean;
}

export async function snapshotSave(io: CliIo, file: string, options: SaveOptions): Promise<void> {
  const { endpoints, tls, credentials, timeoutMs, overwrite, json } = options;
  const client = new Client({ ...clientOptions(endpoints, tls), ...(credentials && { auth: credentials }) });
  try {
    // Request the status first, so that an unreachable cluster is reported quickly instead of after the backup's long timeout.
    await client.maintenance.status();
    const pieces = client.maintenance.snapshot({ deadlineMs: timeoutMs });
    const isOutput = isStandardOutput(file);
    const summary = isOutput
      ? await passOn(pieces, 'standard output', (piece) => outputOf(io)(piece))
      : await saveStream(pieces, file, { overwrite });
    const text = json ? `${JSON.stringify({ path: file, ...summary })}\n` : `saved ${file}\n${summaryTable(summary)}`;
    // Print the summary to standard error if standard output carries the backup.
    if (isOutput) io.err(text);
    else io.out(text);
  } catch (error) {
    throw clientFailure(error);
  } finally {
    await client.close();
  }
}

function outputOf({ outBytes }: CliIo): (bytes: Uint8Array) => Promise<void> {
  if (outBytes === undefined) throw new CliFailure(EXIT.failed, 'standard output takes only text here');
  return outBytes;
}

/** Whether `file` is `-` or a path to standard output, such as /dev/stdout. */
function isStandardOutput(file: string): boolean {
  if (file === '-') return true;
  if (!/^\/(?:dev|proc)\//.test(path.resolve(file))) return false;
  const named = statSync(file, { throwIfNoEntry: false });
  const output = fstatSync(1);
  return named?.dev === output.dev && named.ino === output.ino;
}

export async function snapshotStatus(
  io: CliIo,
  file: string,
  options: { readonly skipHashCheck: boolean; readonly json: boolean },
): Promise<void> {
  const summary = await inspectFile(file, options.skipHashCheck);
  io.out(options.json ? `${JSON.stringify({ path: file, ...summary })}\n` : summaryTable(summary));
}

export interface RestoreOptions extends RestoreFlags {
  readonly dataDir: string;
  readonly skipHashCheck: boolean;
  readonly json: boolean;
}

export async function snapshotRestore(io: CliIo, file: string, options: RestoreOptions): Promise<void> {
  await refuseForeign(file);
  const plan = planRestore(options, await understood(file, readPosition(file)));
  const { dataDir: dir, skipHashCheck } = options;
  const source = readFileStream(file);
  const result = await understood(file, restore({ source, dir, requireDigest: !skipHashCheck, ...plan }));
  const { clusterId, memberId, revision, keys } = result;
  const text = `restored ${file} into ${dir}: member ${plan.name} (${memberIdText(memberId)}) of ${plan.members.length} in the new cluster ${memberIdText(clusterId)}, revision ${revision}, ${keys} keys\n`;
  io.out(options.json ? `${JSON.stringify({ dataDir: dir, name: plan.name, ...result })}\n` : text);
}

function summaryTable(summary: SnapshotSummary): string {
  const { clusterId, memberId, revision, compactRevision, keys, leases, hash, bytes, hasDigest } = summary;
  return table([
    ['revision', String(revision)],
    ['compacted', String(compactRevision)],
    ['keys', String(keys)],
    ['leases', String(leases)],
    ['hash', hash.toString(16).padStart(8, '0')],
    ['bytes', String(bytes)],
    ['cluster', memberIdText(clusterId)],
    ['member', memberIdText(memberId)],
    ['sha-256', hasDigest ? 'matches' : 'missing'],
  ]);
}

/** Converts a client error into a message and an exit code. */
export function clientFailure(error: unknown): unknown {
  if (!(error instanceof ClientError)) return error;
  const code: ExitCode =
    error.outcome === 'invalid'
      ? EXIT.usage
      : error.grpcName === 'UNAVAILABLE'
        ? error.outcome === 'unknown'
          ? EXIT.unknown
          : EXIT.unavailable
        : EXIT.failed;
  const prefix = error.endpoint === undefined ? '' : `${error.endpoint}: `;
  return new CliFailure(code, `${prefix}${error.message}`, { cause: error });
}

/**
 * Saves the part of a plan that was not written, because the plan may be the last copy of the old values.
 *
 * The writing is synchronous, so that it also works while the process exits.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pluralize } from '@quorate/common/plural';
import type { CliIo } from '../common/io.js';
import { jsonField } from '../keys/keys.js';
import type { UndoWrite } from './plan.js';

/**
 * Saves the old values in the format of `quorate export`, and the keys to delete in that of `quorate ls --json`. Prints
 * the files' paths.
 */
export function saveUnwritten(io: CliIo, revision: number, what: string, differences: Iterable<UndoWrite>): void {
  const [values, deletions]: [UndoWrite[], UndoWrite[]] = [[], []];
  // Skip the keys that delay jobs: once imported, they would never expire, and the job would never start.
  for (const one of differences) if (one.dueMs === 0) (one.kind === 'delete' ? deletions : values).push(one);

  const name = `quorate-undo-${revision}-${randomBytes(4).toString('hex')}`;
  if (values.length > 0) {
    const location = writeToFileOrStdout(io, `${name}.jsonl`, values);
    const use = '`quorate import` restores them, overwriting any later changes';
    io.err(`quorate: the old values of ${pluralize(values.length, 'key')} that ${what} are in ${location}; ${use}\n`);
  }

  if (deletions.length > 0) {
    const location = writeToFileOrStdout(io, `${name}-to-delete.jsonl`, deletions);
    io.err(
      `quorate: ${pluralize(deletions.length, 'key')} that ${what} did not exist at revision ${revision}; their names are in ${location}\n`,
    );
  }
}

function lineOf({ kind, key, value }: UndoWrite): string {
  return `${JSON.stringify({ ...jsonField('key', key), ...(kind !== 'delete' && jsonField('value', value)) })}\n`;
}

/**
 * Writes the differences to a file and returns its path. Falls back to standard output, because a container may have no
 * writable directory.
 */
function writeToFileOrStdout(io: CliIo, name: string, differences: readonly UndoWrite[]): string {
  for (const directory of ['.', tmpdir()]) {
    try {
      const file = path.resolve(directory, name);
      writeNew(file, differences);
      return file;
    } catch (error) {
      io.err(`quorate: warning: cannot write to ${directory}: ${(error as Error).message}\n`);
    }
  }
  for (const one of differences) io.out(lineOf(one));
  return 'standard output';
}

function writeNew(file: string, differences: readonly UndoWrite[]): void {
  // The values may be secrets.
  const descriptor = openSync(file, 'wx', 0o600);
  let isWhole = false;
  try {
    for (const one of differences) writeFileSync(descriptor, lineOf(one));
    fsyncSync(descriptor);
    isWhole = true;
  } finally {
    closeSync(descriptor);
    if (!isWhole) rmSync(file);
  }
}

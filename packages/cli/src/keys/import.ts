/** `quorate import`: writes the keys of a file or of standard input. */
import { StoreError } from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import { printable } from '@quorate/server/common';
import { decodeLines, TextFileError } from '@quorate/server/config';
import { sizeOfFile, streamOfFile } from '../common/input.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { withProgress } from '../common/progress.js';
import { storeFailure } from '../connection/client.js';
import type { ClientFlags } from '../connection/client-command.js';
import { withStore } from '../connection/store.js';
import { BatchWriter } from './batches.js';
import { entriesOf, type SkippedCounts } from './import-formats.js';

export async function importKeys(io: CliIo, file: string | undefined, options: ClientFlags): Promise<void> {
  const isPiped = file === undefined || file === '-';
  const input = isPiped ? io.input?.() : streamOfFile(file);
  if (input === undefined) throw new CliFailure(EXIT.usage, 'no input: specify a file, or pipe data to standard input');

  await withStore(io, options, async (store) => {
    const batches = new BatchWriter(store);
    const omissions: SkippedCounts = { leased: 0, flagged: 0, expired: 0 };
    let isBegun = false;
    let count: number;
    const step = { label: 'importing', unit: 'bytes', total: isPiped ? undefined : sizeOfFile(file) };

    try {
      await withProgress(io, step, async (progress) => {
        let keys = 0;
        for await (const entry of entriesOf(decodeLines(progress.trackBytes(input)), omissions)) {
          isBegun = true;
          await batches.add(entry);
          keys += 1;
          if (progress.isShown) progress.rename(`importing key ${keys}`);
        }
      });
      count = await batches.end();
    } catch (cause) {
      if (cause instanceof StoreError && (await batches.mayHaveWritten())) throw partialFailure(cause);
      if (!(cause instanceof TextFileError)) throw cause;
      const outcome = isBegun ? 'earlier keys may have been imported' : 'nothing was imported';
      const message = `${isPiped ? 'standard input' : file} ${cause.message}; ${outcome}`;
      throw new CliFailure(EXIT.failed, printable(message), { cause });
    }

    io.out(
      options.json === true ? `${JSON.stringify({ imported: count })}\n` : `imported ${pluralize(count, 'key')}\n`,
    );
    warnAboutSkipped(io, omissions);
  });
}

function partialFailure(cause: StoreError): CliFailure {
  const { exitCode, message } = storeFailure(cause);
  // The exit code for an unreachable cluster promises that nothing was changed.
  const code = exitCode === EXIT.unavailable ? EXIT.unknown : exitCode;
  return new CliFailure(code, `${message}; a part of the keys may have been imported`, { cause });
}

function warnAboutSkipped(io: CliIo, { leased, flagged, expired }: SkippedCounts): void {
  if (leased > 0) {
    io.err(
      `quorate: warning: skipped ${pluralize(leased, 'key')} attached to leases or sessions, because the export ` +
        'does not include their TTLs; use `quorate migrate` to copy an etcd cluster with its leases\n',
    );
  }
  if (expired > 0) io.err(`quorate: skipped ${pluralize(expired, 'key')} that expired after the export\n`);
  if (flagged > 0) io.err(`quorate: warning: ignored the flags of ${pluralize(flagged, 'key')}\n`);
}

/** `quorate snapshot convert`: writes a backup as a snapshot that etcd restores. */

import { convertToEtcd } from '@quorate/backup/etcd';
import { pluralize } from '@quorate/common/plural';
import { printable } from '@quorate/server/common';
import type { CliIo } from '../common/io.js';
import { inspectBackup, withBackup } from './opened-backup.js';
import { isStandardOutput, requireBinaryOutput } from './snapshot.js';
import { pipeAndVerify, saveStream } from './snapshot-file.js';

export interface ConvertOptions {
  readonly skipHashCheck: boolean;
  readonly overwrite: boolean;
  readonly json: boolean;
}

export async function snapshotConvert(io: CliIo, source: string, file: string, options: ConvertOptions): Promise<void> {
  const { skipHashCheck, overwrite, json } = options;
  const isOutput = isStandardOutput(file);
  const { revision, keys, hash } = await withBackup(io, source, 'checking', (backup) =>
    inspectBackup(backup, source, skipHashCheck),
  );

  const losses = await withBackup(io, source, 'loading', async (backup, progress) => {
    const converted = await convertToEtcd(backup.pieces, backup.bytes);
    progress.begin({ label: 'writing', unit: 'bytes' });
    const pieces = progress.trackBytes(converted.pieces);
    const check = (written: { readonly hash: number }): void => {
      if (written.hash !== hash) throw new Error(`the keys in ${file} do not match those in ${source}`);
    };

    if (isOutput) await pipeAndVerify(pieces, 'standard output', requireBinaryOutput(io), check);
    else await saveStream(pieces, file, { overwrite, check });
    return converted.losses;
  });

  // If the snapshot goes to standard output, print to standard error: the SHA-256 must remain its last bytes.
  const print = (text: string): void => (isOutput ? io.err(text) : io.out(text));
  if (json) {
    print(`${JSON.stringify({ path: file, revision, keys, losses })}\n`);
    return;
  }

  print(`converted ${source} to ${file}: revision ${revision}, ${pluralize(keys, 'key')}\n`);
  print(`Quorate restores all of it. At etcd:\n${losses.map((loss) => `  - ${printable(loss)}\n`).join('')}`);
}

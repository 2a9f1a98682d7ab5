/** `quorate snapshot convert`: writes a backup as a snapshot that etcd restores. */
import { convertToEtcd } from '@quorate/replica/etcd/convert';
import { printable } from '@quorate/server/common/printable';
import type { CliIo } from '../common/io.js';
import { inspected, withBackup } from './opened-backup.js';
import { saveStream } from './snapshot-file.js';

export interface ConvertOptions {
  readonly skipHashCheck: boolean;
  readonly overwrite: boolean;
  readonly json: boolean;
}

export async function snapshotConvert(io: CliIo, source: string, file: string, options: ConvertOptions): Promise<void> {
  const { skipHashCheck, overwrite, json } = options;
  const { revision, keys, hash } = await withBackup(io, source, 'checking', (backup) =>
    inspected(backup, source, skipHashCheck),
  );
  const losses = await withBackup(io, source, 'loading', async (backup, progress) => {
    const converted = await convertToEtcd(backup.pieces, backup.bytes);
    progress.begin({ label: 'writing', unit: 'bytes' });
    await saveStream(progress.counting(converted.pieces), file, {
      overwrite,
      check: (written) => {
        if (written.hash !== hash) throw new Error(`${file} does not hold the keys of ${source}`);
      },
    });
    return converted.losses;
  });
  if (json) {
    io.out(`${JSON.stringify({ path: file, revision, keys, losses })}\n`);
    return;
  }
  io.out(`converted ${source} to ${file}: revision ${revision}, ${keys} keys\n`);
  io.out(`Quorate restores all of it. At etcd:\n${losses.map((loss) => `  - ${printable(loss)}\n`).join('')}`);
}

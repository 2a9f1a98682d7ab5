/**
 * The record of the certificates that a directory has held. A renewal overwrites a file but leaves its old certificate
 * valid, so a revocation needs the serial numbers of all of them. Each line has a file name, a serial number and the
 * requested validity in days.
 */
import { appendFile } from 'node:fs/promises';
import path from 'node:path';
import { TLS_DIR_FILES } from '@quorate/server/config';
import { readOptionalFile } from './folder.js';

export interface RecordedCertificate {
  readonly file: string;
  /** Serial number in hexadecimal. */
  readonly serial: string;
  readonly days: number;
}

export async function readRecord(dir: string): Promise<readonly RecordedCertificate[]> {
  const lines = ((await readOptionalFile(dir, TLS_DIR_FILES.issued))?.toString() ?? '').split(/\r?\n/);
  return lines.flatMap((line, index) => {
    if (line === '') return [];
    const [, file, serial, days] = /^(\S+) ((?:[0-9a-f]{2})+) (\d+)$/u.exec(line) ?? [];
    if (file !== undefined && serial !== undefined) return [{ file, serial, days: Number(days) }];
    throw new Error(
      `line ${index + 1} of ${path.join(dir, TLS_DIR_FILES.issued)} is damaged: repair or delete that line`,
    );
  });
}

export async function addToRecord(dir: string, added: readonly RecordedCertificate[]): Promise<void> {
  const lines = added.map(({ file, serial, days }) => `${file} ${serial} ${days}\n`);
  await appendFile(path.join(dir, TLS_DIR_FILES.issued), lines.join(''), { flush: true });
}

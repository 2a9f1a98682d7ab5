/**
 * Keeps etcd out of a data directory. etcd looks only at the subdirectory `member`, and without one it would serve an
 * empty store. A plain file of that name makes etcd refuse to start.
 */
import { statSync, writeFileSync } from 'node:fs';

export const ETCD_GUARD_FILE = 'member';

const TEXT = 'This is a data directory of Quorate. This file stops etcd from starting on it with an empty store.\n';

/**
 * Writes the file, unless the name is taken. It needs no sync, because its content does not matter and every start
 * writes a missing one.
 */
export function guardFromEtcd(dir: string): void {
  try {
    writeFileSync(`${dir}/${ETCD_GUARD_FILE}`, TEXT, { flag: 'wx', mode: 0o600 });
  } catch {
    // A member must also start on a full disk. The log reports any other fault of the disk.
  }
}

export function isEtcdGuard(dir: string, name: string): boolean {
  return name === ETCD_GUARD_FILE && statSync(`${dir}/${name}`).isFile();
}

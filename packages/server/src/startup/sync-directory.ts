/** Makes the creation, renaming and deletion of a directory's files durable. */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { operatingSystem } from '@quorate/io/node';

export function syncDirectory(dir: string): void {
  // Windows cannot open a directory.
  if (!operatingSystem().syncsDirectories) return;
  const handle = openSync(dir, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

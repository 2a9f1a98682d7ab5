/**
 * Syncs a FileHandle through its descriptor. Yarn's Plug'n'Play replaces Node's handles with its own, whose sync(),
 * datasync(), readv() and utimes() throw.
 */
import { fdatasync, fsync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { promisify } from 'node:util';

export function syncHandle(handle: FileHandle): Promise<void> {
  return promisify(fsync)(handle.fd);
}

export function datasyncHandle(handle: FileHandle): Promise<void> {
  return promisify(fdatasync)(handle.fd);
}

/**
 * Remembers the directory that holds a `file://` backup. An empty or older directory at its URL is then a mount point without its disk. Files
 * that were written into it would be hidden by the mount, and would pass for the backup at each later start without the disk.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { encodePublication } from '../../core/members/directory.js';
import type { LeaderContext } from './context.js';

const FILE = 'backup-url';

/** Notes the URL in a restored data directory, whose state has no place yet. */
export function noteRestoredFrom(dataDirectory: string, url: string): void {
  if (url.startsWith('file:')) writeFileSync(path.join(dataDirectory, FILE), url.replace(/\/+$/, ''), { mode: 0o600 });
}

export function wasRestoredFrom(dataDirectory: string, url: string): boolean {
  try {
    return readFileSync(path.join(dataDirectory, FILE), 'utf8') === url;
  } catch {
    return false;
  }
}

/** Makes the leader's directory the cluster's place. */
export async function claimPlace(context: LeaderContext): Promise<void> {
  const { replica, archive, attempts, destination: url } = context;
  const { place } = replica.state.directory;
  const next = (place?.generation ?? 0) + 1;
  const generation = await attempts.repeated(async (signal) => archive.bucket.claim?.(next, signal));
  if (generation !== undefined && (url !== place?.url || generation !== place.generation))
    context.propose(encodePublication({ id: 0, place: { url, generation } }));
}

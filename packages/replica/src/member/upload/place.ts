/**
 * Remembers the directory that holds a `file://` backup. An empty or older directory at its URL is then a mount point without its disk. Files
 * that were written into it would be hidden by the mount, and would pass for the backup at each later start without the disk.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { SEVENTH_VERSION } from '@quorate/store';
import { shaped } from '../../core/common/json-shape.js';
import { encodePublication } from '../../core/members/directory.js';
import { PLACE, type Place } from '../../core/members/timeline.js';
import type { LeaderContext } from './context.js';

const FILE = 'backup-place';

/** A member's own note of its place. It stands in for the replicated one below cluster version 7, and after a restore from elsewhere. */
export class PlaceNote {
  readonly #file: string;
  readonly #url: string;
  generation: number | undefined;

  constructor(dataDirectory: string, url: string) {
    this.#file = path.join(dataDirectory, FILE);
    this.#url = url.replace(/\/+$/, '');
    try {
      const place = shaped<Place>(readFileSync(this.#file), PLACE);
      if (place?.url === this.#url) this.generation = place.generation;
    } catch {
      // The member has not led with a directory yet.
    }
  }

  /** The generation 0 says only that the directory has held the backup. */
  write(generation: number): void {
    if (!this.#url.startsWith('file:') || generation === this.generation) return;
    this.generation = generation;
    writeFileSync(this.#file, JSON.stringify({ url: this.#url, generation } satisfies Place), { mode: 0o600 });
  }
}

/** Makes the leader's directory the cluster's place, and thereby outdates every other directory at its URL. */
export async function claimPlace(context: LeaderContext): Promise<void> {
  const { replica, archive, attempts, placeNote, destination: url } = context;
  const generation = await attempts.repeated(async (signal) => archive.bucket.claim?.(signal));
  if (generation === undefined) return;
  const { directory, store } = replica.state;
  const isKnown = directory.places.some((place) => place.url === url && place.generation === generation);
  if (!isKnown && store.clusterVersion >= SEVENTH_VERSION)
    context.propose(encodePublication({ id: 0, place: { url, generation } }));
  try {
    placeNote?.write(generation);
  } catch {
    // A full data disk must not stop the backup.
  }
}

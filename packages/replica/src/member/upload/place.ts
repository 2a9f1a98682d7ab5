/**
 * Remembers the directory that holds a `file://` backup. An empty or older directory at its URL is then a mount point without its disk. Files
 * that were written into it would be hidden by the mount, and would pass for the backup at each later start without the disk.
 */
import { SEVENTH_VERSION } from '@quorate/store';
import { encodePublication } from '../../core/members/directory.js';
import type { LeaderContext } from './context.js';

/** Makes the leader's directory the cluster's place, and thereby outdates every other directory at its URL. */
export async function claimPlace(context: LeaderContext): Promise<void> {
  const { replica, archive, attempts, placeNote, destination: url } = context;
  const generation = await attempts.repeated(async (signal) => archive.bucket.claim?.(signal));
  if (generation === undefined) return;
  const { directory, store } = replica.state;
  const isKnown = directory.places.some((place) => place.url === url && place.generation === generation);
  if (!isKnown && store.clusterVersion >= SEVENTH_VERSION)
    context.propose(encodePublication({ id: 0, place: { url, generation } }));
  await placeNote?.write({ generation });
}

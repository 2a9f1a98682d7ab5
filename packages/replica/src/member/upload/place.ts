/**
 * Remembers the directory that holds a `file://` backup. An empty or older directory at its URL is then a mount point without its disk. Files
 * that were written into it would be hidden by the mount, and would pass for the backup at each later start without the disk.
 */
import { isFinished, listFulls, reaches, type Upload } from '@quorate/archive';
import { SEVENTH_VERSION } from '@quorate/store';
import { encodePublication } from '../../core/members/directory.js';
import type { LeaderContext } from './context.js';
import { orFault } from './survey.js';

/**
 * Whether the place lacks entries that this member knows to be uploaded, from a leader's progress or from its own note. After a restore or
 * a force, those are the entries of the timeline that the cluster has left. A timeline of which there is no trace is claimTimeline()'s case.
 */
export async function isShort(context: LeaderContext, heardIndex: number): Promise<boolean> {
  const { replica, archive, attempts, placeNote } = context;
  const { directory } = replica.state;
  const id = directory.branchAt(0)?.id;
  const { timeline, uploadedIndex = 0 } = placeNote?.seen ?? {};
  const index = Math.max(heardIndex, timeline === id ? uploadedIndex : 0);
  if (id === undefined || index === 0) return false;
  return await attempts.repeated(async (signal) => {
    if (await reaches(archive, { timeline: id, index }, signal)) return false;
    return directory.timeline === undefined || (await orFault(archive.readTimeline(id, signal))) !== undefined;
  });
}

/** The uploads of earlier leaders that followers have noted. A leader with a new disk has no note of its own. */
export class FollowersNotes {
  #highest: Upload | undefined;
  #checkedIndex = 0;

  hear(noted: Upload): void {
    if (noted.index > (this.#highest?.index ?? 0)) this.#highest = noted;
  }

  /** `foundIndex` is the timeline's last index at the takeover. */
  isDue(foundIndex: number): boolean {
    return (this.#highest?.index ?? 0) > Math.max(foundIndex, this.#checkedIndex);
  }

  /** Whether the place lacks the noted writer's file. Another writer's proves nothing, because this leader may have got that far by now. */
  async isShort({ archive, attempts, start }: LeaderContext, foundIndex: number): Promise<boolean> {
    const noted = this.#highest;
    if (noted === undefined) return false;
    this.#checkedIndex = noted.index;
    return await attempts.repeated(async (signal) => {
      if (await reaches(archive, noted, signal)) return false;
      // A timeline of which there was no trace has its own warning, which ends when the files are back.
      if (foundIndex === 0) return start.missedMs === undefined;
      // Retention may have deleted the file while the follower was down.
      const oldest = (await listFulls(archive, noted.timeline, signal)).find(isFinished);
      return oldest !== undefined && oldest.index < noted.index;
    });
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
  await placeNote?.write({ generation });
}

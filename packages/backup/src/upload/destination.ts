/**
 * Notices when the backup's URL leads somewhere else than before: to a mount point without its disk, an older copy of
 * the directory, or another S3 server. Uploads succeed there too, but the operator would look for them in vain.
 */

import { encodePublication } from '@quorate/replica';
import { SINCE } from '@quorate/state-machine/model/features';
import { catchArchiveError } from '../common/errors.js';
import type { Timeline } from '../read/catalog.js';
import { isFinished, listFullBackups } from '../read/full-backups.js';
import { containsUpload, type UploadPosition } from '../read/ownership.js';
import type { LeaderContext, MemberContext } from './context.js';

/**
 * Checks that the bucket has the entries that this member knows to be uploaded. After a restore or
 * `--force-new-cluster`, those are the entries of the timeline that the cluster has left. ensureTimelineRecord()
 * handles a timeline that is missing altogether.
 */
export async function checkForOlderBackup(context: LeaderContext): Promise<void> {
  const { replica, archive, requests, lastSeen, report, start } = context;
  const { memberList } = replica.state;
  const id = memberList.branchAt(0)?.id;
  const { timeline, uploadedIndex = 0 } = lastSeen?.seen ?? {};
  const index = Math.max(report.uploadedIndex, timeline === id ? uploadedIndex : 0);
  if (id === undefined || index === 0) return;
  start.hasFoundStaleBackup ||= await requests.retry(async (signal) => {
    if (await containsUpload(archive, { timeline: id, index }, signal)) return false;
    return (
      memberList.timeline === undefined || (await catchArchiveError(archive.readTimeline(id, signal))) !== undefined
    );
  });
}

export class DestinationMonitor {
  readonly #context: LeaderContext;
  /**
   * The cluster version at which the backup directory's generation number was last published. 0 makes the next poll
   * check it again.
   */
  #publishedVersion = 0;
  /**
   * The highest upload by an earlier leader that a follower has reported. A leader with a new disk has no such record
   * of its own.
   */
  #reportedUpload: UploadPosition | undefined;
  #checkedUploadIndex = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  onFollowerReport(saved: UploadPosition): void {
    const { replica, leadership } = this.#context;
    const isEarlier = saved.timeline === replica.state.memberList.timeline?.id && saved.index < leadership.firstIndex;
    if (isEarlier && saved.index > (this.#reportedUpload?.index ?? 0)) this.#reportedUpload = saved;
  }

  /**
   * Starts the checks that are due. `foundIndex` is the timeline's last index in the bucket when this leader took over.
   */
  poll(foundIndex: number): void {
    const { tasks, replica } = this.#context;
    const reported = this.#reportedUpload;
    if (this.#publishedVersion < replica.state.store.clusterVersion) {
      tasks.start('destination', () => this.#publishGeneration());
    }
    if (reported !== undefined && reported.index > Math.max(foundIndex, this.#checkedUploadIndex)) {
      tasks.start('destination', () => this.#checkReportedUpload(reported, foundIndex));
    }
  }

  onListing({ earliest }: Timeline): void {
    const { start, report } = this.#context;
    // Files from before the backup went missing show that its disk is mounted again. The warning ends for good, as
    // retention will delete them.
    if ((earliest?.timeMs ?? Infinity) < (start.foundMissingAtMs ?? 0)) start.foundMissingAtMs = undefined;
    report.warn('destination', destinationWarning(this.#context));
    this.#publishedVersion = 0;
  }

  async #checkReportedUpload(reported: UploadPosition, foundIndex: number): Promise<void> {
    const { archive, requests, start, report } = this.#context;
    this.#checkedUploadIndex = reported.index;
    start.hasFoundStaleBackup ||= await requests.retry(async (signal) => {
      if (await containsUpload(archive, reported, signal)) return false;
      // A timeline that was missing altogether has its own warning, which ends when the files are back.
      if (foundIndex === 0) return start.foundMissingAtMs === undefined;
      // Retention may have deleted the file while the follower was down.
      const oldest = (await listFullBackups(archive, reported.timeline, signal)).find(isFinished);
      return oldest !== undefined && oldest.index < reported.index;
    });
    report.warn('destination', destinationWarning(this.#context));
  }

  /**
   * Raises the generation number stored in a `file://` directory, and replicates it. All members then refuse any other
   * directory at that URL.
   */
  async #publishGeneration(): Promise<void> {
    const { replica, archive, requests, lastSeen, destination: url } = this.#context;
    this.#publishedVersion = replica.state.store.clusterVersion;
    const generation = await requests.retry(async (signal) => archive.bucket.raiseGeneration?.(signal));
    if (generation === undefined) return;
    const { memberList, store } = replica.state;
    const isKnown = memberList.places.some((one) => one.url === url && one.generation === generation);
    if (!isKnown && store.clusterVersion >= SINCE.backupGenerations) {
      this.#context.propose(encodePublication({ id: 0, place: { url, generation } }));
    }
    await lastSeen?.write({ generation });
  }
}

/**
 * Returns a warning if the bucket lacks entries that were reported as uploaded, or was found empty and still lacks the
 * older files.
 */
export function destinationWarning({ start, replica, ids }: MemberContext, earliestMs?: number): string | undefined {
  const { foundMissingAtMs, hasFoundStaleBackup } = start;
  const name = replica.state.memberList.get(ids.memberId)?.name ?? 'this member';
  if (foundMissingAtMs !== undefined && (earliestMs ?? Infinity) >= foundMissingAtMs) {
    return `this cluster's backup was not found at the backup URL, so the leader started a new one: mount the backup's disk, or restart ${name} if you changed the URL`;
  }
  if (hasFoundStaleBackup !== true) return undefined;
  return (
    `previously uploaded files were missing from the backup, so ${name} or an earlier leader may be using an ` +
    `outdated copy: check that all members use the same mount or S3 endpoint, and then restart ${name}`
  );
}

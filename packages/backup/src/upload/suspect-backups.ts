/**
 * Flags the full backups of members that differed in a consistency check, so that restores and retention prefer other
 * backups.
 */

import type { Entry } from '@quorate/raft';
import { type CheckRecord, decodeCheckResult } from '@quorate/replica';
import { readSnapshotHeader, snapshotHeaderBytes } from '@quorate/wal';
import { ArchiveError, catchArchiveError } from '../common/errors.js';
import { partName } from '../format/names.js';
import { flagSuspectBackup } from '../format/notes.js';
import { type FullBackup, isSuspect, isUsable, listFullBackups } from '../read/full-backups.js';
import type { LeaderContext } from './context.js';

export class SuspectBackupFlagger {
  readonly #context: LeaderContext;
  #handledCheckIndex = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  rememberFailedCheck(): void {
    const { check } = this.#context.replica.state.memberList;
    const { leadership } = this.#context;
    if (check?.result === 'different' && check.index !== leadership.failedCheck?.index) leadership.failedCheck = check;
  }

  poll(timeline: string): void {
    const { failedCheck } = this.#context.leadership;
    if (failedCheck === undefined || failedCheck.index <= this.#handledCheckIndex) return;
    this.#context.tasks.start('suspect-note', async () => {
      await this.#flagBackups(timeline, failedCheck, Number.POSITIVE_INFINITY);
      this.#handledCheckIndex = failedCheck.index;
    });
  }

  /**
   * Acts on the results of consistency checks among entries that are about to be uploaded. A member may be found to
   * differ, and be repaired, while the bucket is down. The next leader then finds that result only in the log.
   */
  async flagFromEntries(timeline: string, entries: readonly Entry[]): Promise<void> {
    for (const { type, index, data } of entries) {
      const check = type === 'normal' ? decodeCheckResult(data) : undefined;
      if (check?.result === 'different') await this.#flagBackups(timeline, check, index);
    }
  }

  /**
   * Flags the full backups of the members that differ, except those from before the last passed consistency check or
   * after `lastIndex`.
   */
  async #flagBackups(timeline: string, { equalDateMs = 0, members }: CheckRecord, lastIndex: number): Promise<void> {
    const { archive, requests } = this.#context;
    // Without a majority, every member that was compared counts as different.
    const suspicion = members.some(({ result }) => result === 'equal') ? 'doubt' : 'dispute';
    const differing = members.filter(({ result }) => result === 'different').map(({ id }) => id);
    const fulls = await requests.retry((signal) => listFullBackups(archive, timeline, signal));
    for (const full of fulls.filter(isUsable).toReversed()) {
      if (full.record.timeMs < equalDateMs || full.index > lastIndex || isSuspect(full)) continue;
      const member = await requests.retry((signal) => catchArchiveError(this.#readUploaderId(full, signal)));
      if (member instanceof ArchiveError || !differing.includes(member)) continue;
      await requests.retry((signal) => flagSuspectBackup(archive, full, suspicion, signal));
    }
    this.#context.requestBucketCheck();
  }

  async #readUploaderId(full: FullBackup, signal: AbortSignal): Promise<number> {
    const { archive, platform } = this.#context;
    const [name, part] = [partName(full, 0), full.record?.parts[0]];
    if (part === undefined) return 0;
    const bytes = await archive.openPart(name, part, await archive.fetch(name, Number.POSITIVE_INFINITY, signal));
    return readSnapshotHeader(platform, name, bytes.subarray(0, snapshotHeaderBytes(name, bytes))).ids.memberId;
  }
}

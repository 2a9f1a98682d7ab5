/** Flags the full backups of members that differed in a consistency check, so that restores and retention prefer other backups. */

import { type CheckRecord, decodeCheckResult } from '@quorate/core';
import type { Entry } from '@quorate/raft';
import { readSnapshotHeader, snapshotHeaderBytes } from '@quorate/wal';
import { ArchiveError, orFault } from '../common/errors.js';
import { partName } from '../format/names.js';
import { noteSuspicion } from '../format/notes.js';
import { type Full, isSuspect, isUsable, listFulls } from '../read/fulls.js';
import type { LeaderContext } from './context.js';

export class SuspectFulls {
  readonly #context: LeaderContext;
  #notedIndex = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  look(): void {
    const { check } = this.#context.replica.state.directory;
    const { leadership } = this.#context;
    if (check?.result === 'different' && check.index !== leadership.difference?.index) leadership.difference = check;
  }

  poll(timeline: string): void {
    const { difference } = this.#context.leadership;
    if (difference === undefined || difference.index <= this.#notedIndex) return;
    this.#context.tasks.start('suspect-note', async () => {
      await this.#mark(timeline, difference, Number.POSITIVE_INFINITY);
      this.#notedIndex = difference.index;
    });
  }

  /**
   * Acts on the results of consistency checks among entries that are about to be uploaded. A member may be found to differ, and be
   * repaired, while the bucket is down. The next leader then finds that result only in the log.
   */
  async noteAmong(timeline: string, entries: readonly Entry[]): Promise<void> {
    for (const { type, index, data } of entries) {
      const check = type === 'normal' ? decodeCheckResult(data) : undefined;
      if (check?.result === 'different') await this.#mark(timeline, check, index);
    }
  }

  /** Flags the full backups of the members that differ, except those from before the last passed consistency check or after `lastIndex`. */
  async #mark(timeline: string, { equalDateMs = 0, members }: CheckRecord, lastIndex: number): Promise<void> {
    const { archive, attempts } = this.#context;
    // Without a majority, every member that was compared counts as different.
    const suspicion = members.some(({ result }) => result === 'equal') ? 'doubt' : 'dispute';
    const differing = members.filter(({ result }) => result === 'different').map(({ id }) => id);
    const fulls = await attempts.repeated((signal) => listFulls(archive, timeline, signal));
    for (const full of fulls.filter(isUsable).toReversed()) {
      if (full.record.timeMs < equalDateMs || full.index > lastIndex || isSuspect(full)) continue;
      const member = await attempts.repeated((signal) => orFault(this.#memberOf(full, signal)));
      if (member instanceof ArchiveError || !differing.includes(member)) continue;
      await attempts.repeated((signal) => noteSuspicion(archive, full, suspicion, signal));
    }
    this.#context.checkSoon();
  }

  async #memberOf(full: Full, signal: AbortSignal): Promise<number> {
    const { archive, platform } = this.#context;
    const [name, part] = [partName(full, 0), full.record?.parts[0]];
    if (part === undefined) return 0;
    const bytes = await archive.openPart(name, part, await archive.fetch(name, Number.POSITIVE_INFINITY, signal));
    return readSnapshotHeader(platform, name, bytes.subarray(0, snapshotHeaderBytes(name, bytes))).ids.memberId;
  }
}

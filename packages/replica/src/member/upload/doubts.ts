/** Marks the fulls of members that a check has found to differ, so that restores and retention prefer other fulls. */
import { ArchiveError, type Full, isDoubted, isUsable, listFulls, noteSuspicion, partName } from '@quorate/archive';
import type { Entry } from '@quorate/raft';
import { type CheckRecord, decodeCheckResult } from '../../core/members/check-record.js';
import { readSnapshotHeader, snapshotHeaderBytes } from '../../wal/format/snapshot-header.js';
import type { LeaderContext } from './context.js';
import { orFault } from './survey.js';

export class Doubts {
  readonly #context: LeaderContext;
  /** The verdict is kept, because a repair or the next check takes it out of the directory. */
  #verdict: CheckRecord | undefined;
  #notedIndex = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  look(): void {
    const { check } = this.#context.replica.state.directory;
    if (check?.result === 'different' && check.index !== this.#verdict?.index) this.#verdict = check;
  }

  /** Whether a check has found members to differ. An earlier leader may be one of them, and its full would spoil every restore. */
  get hasSeenDifference(): boolean {
    return this.#verdict !== undefined;
  }

  get isDue(): boolean {
    return (this.#verdict?.index ?? 0) > this.#notedIndex;
  }

  async note(timeline: string): Promise<void> {
    const verdict = this.#verdict;
    if (verdict === undefined) return;
    await this.#mark(timeline, verdict, Number.POSITIVE_INFINITY);
    this.#notedIndex = verdict.index;
  }

  /**
   * Notes the verdicts among the entries, and returns whether there was one. An earlier leader may have known a verdict only while the
   * bucket was out of reach, so the notes precede every log file that has a verdict.
   */
  async noteAmong(timeline: string, entries: readonly Entry[]): Promise<boolean> {
    let hasVerdict = false;
    for (const { type, index, data } of entries) {
      const check = type === 'normal' ? decodeCheckResult(data) : undefined;
      if (check?.result !== 'different') continue;
      hasVerdict = true;
      await this.#mark(timeline, check, index);
    }
    return hasVerdict;
  }

  /** A full from before the last equal check is beyond doubt, and so is one after `lastIndex`. */
  async #mark(timeline: string, { equalDateMs = 0, members }: CheckRecord, lastIndex: number): Promise<void> {
    const { archive, attempts } = this.#context;
    // Without a majority, every member that was compared counts as different.
    const suspicion = members.some(({ result }) => result === 'equal') ? 'doubt' : 'dispute';
    const differing = members.filter(({ result }) => result === 'different').map(({ id }) => id);
    const fulls = await attempts.repeated((signal) => listFulls(archive, timeline, signal));
    for (const full of fulls.filter(isUsable).toReversed()) {
      if (full.record.timeMs < equalDateMs || full.index > lastIndex || isDoubted(full)) continue;
      const member = await attempts.repeated((signal) => orFault(this.#memberOf(full, signal)));
      if (member instanceof ArchiveError || !differing.includes(member)) continue;
      await attempts.repeated((signal) => noteSuspicion(archive, full, suspicion, signal));
    }
  }

  async #memberOf(full: Full, signal: AbortSignal): Promise<number> {
    const { archive, platform } = this.#context;
    const [name, part] = [partName(full, 0), full.record?.parts[0]];
    if (part === undefined) return 0;
    const bytes = await archive.openPart(name, part, await archive.fetch(name, Number.POSITIVE_INFINITY, signal));
    return readSnapshotHeader(platform, name, bytes.subarray(0, snapshotHeaderBytes(name, bytes))).ids.memberId;
  }
}

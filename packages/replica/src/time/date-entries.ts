/**
 * Records the wall-clock time of revisions (RevisionDates in the store): the leader puts a date entry into the log
 * before the first write of each second.
 *
 * The entry travels in the same batch as the write, so it adds no sync and no message. It comes before the write, so
 * that no write is committed without its time, even if the leader crashes. An idle cluster writes none.
 */

import type { WallClock } from '@quorate/io';
import type { ProposeResult, Raft } from '@quorate/raft';
import { type StateMachine } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import { decodeVersionEntry, encodeDateEntry } from '../common/log-entries.js';

/** Milliseconds by which the leader's clock may be ahead of another member's. */
export const CLOCK_AHEAD_MS_MAX = 60_000;

export interface DateEntriesDependencies {
  readonly raft: Raft;
  readonly wallClock: WallClock;
  store(): Pick<StateMachine, 'clusterVersion' | 'dates'>;
}

export class DateEntries {
  readonly #deps: DateEntriesDependencies;
  /**
   * The term in which this member last proposed a write, and the wall-clock time that it has proposed in that term, in
   * seconds.
   */
  #term = 0;
  #second: number | undefined;
  #isAllowed = false;

  constructor(deps: DateEntriesDependencies) {
    this.#deps = deps;
  }

  /**
   * Proposes a date entry for the current second, unless the log has it. Returns Raft's refusal, if any: the write must
   * then not be proposed. Leader only.
   */
  propose(): ProposeResult | undefined {
    const { raft, wallClock } = this.#deps;
    if (raft.term !== this.#term) this.#refresh();
    if (!this.#isAllowed) return undefined;
    const second = Math.max(0, Math.floor(wallClock.dateMs() / 1000));
    if (second === this.#second) return undefined;
    const result = raft.propose(encodeDateEntry(second));
    if (!result.accepted) return result;
    this.#second = second;
    return undefined;
  }

  /**
   * Compares the recorded times with this member's wall clock, because an idle cluster writes no entry that would
   * reveal a corrected clock. Call it at each tick.
   */
  checkClock(): void {
    const { raft, wallClock } = this.#deps;
    const dateMs = wallClock.dateMs() + (raft.role === 'leader' ? 0 : CLOCK_AHEAD_MS_MAX);
    this.#deps.store().dates.clockShows(Math.max(0, Math.floor(dateMs / 1000)));
  }

  /**
   * Call this after proposing a cluster version. The first date entry follows at once, so that the time before the
   * first write is known.
   */
  versionProposed(): void {
    this.#refresh();
    this.propose();
  }

  /**
   * Checks whether the cluster version allows date entries. An unapplied version entry counts too, because an earlier
   * leader may already have written date entries after it, and they must continue.
   */
  #refresh(): void {
    const { raft } = this.#deps;
    const { log } = raft.core;
    this.#term = raft.term;
    this.#second = undefined;
    this.#isAllowed = this.#deps.store().clusterVersion >= SINCE.revisionDates;
    for (let index = log.lastIndex; !this.#isAllowed && index > log.applied; index--) {
      const { type, data } = log.entry(index);
      this.#isAllowed = type === 'normal' && (decodeVersionEntry(data) ?? 0) >= SINCE.revisionDates;
    }
  }
}

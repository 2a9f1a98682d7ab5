/**
 * Rebuilds the log's state by replaying its records in order.
 *
 * - An entry whose index is already in the log replaces the old entry and all later entries. Truncated entries
 *   therefore never come back [B32].
 * - An entry is committed once a recorded commit index covers it. takeCommitted() returns only those entries, because
 *   the others may still be replaced.
 * - Replay fails if a record contradicts earlier records [B31] [B38] [B44] [B50].
 */
import type { Entry, HardState } from '@quorate/raft';
import type { LogPosition } from '@quorate/raft/internal';
import { EntryRun } from './entry-run.js';
import type { WalErrorCode } from './format/errors.js';

/** Describes why replay failed. The caller adds the file name and offset. */
export interface ReplayRefusal {
  readonly code: WalErrorCode;
  readonly detail: string;
}

export class Replay {
  readonly #snapshot: LogPosition;
  #hardState: HardState = { term: 0, vote: 0, commit: 0 };
  /**
   * True once replay knows the term and vote. If the oldest remaining segment is not segment 1, they are unknown until
   * its first hard state record. Entries may precede that record: see begin().
   */
  #isHardStateKnown = true;
  #lastIndex = 0;
  #lastTerm = 0;
  /** Term of the log entry whose index equals the snapshot's index. Undefined until replay has reached that entry. */
  #termAtSnapshot: number | undefined;
  /**
   * Contiguous entries from the snapshot to the end of the log. The first `#takenCount` entries have already been
   * returned by takeCommitted().
   */
  #entries = new EntryRun();
  #takenCount = 0;

  constructor(snapshot: LogPosition) {
    this.#snapshot = snapshot;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  /** False if the term and vote could not be recovered from the log. */
  get isHardStateKnown(): boolean {
    return this.#isHardStateKnown;
  }

  get last(): LogPosition {
    return { index: this.#lastIndex, term: this.#lastTerm };
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  get entries(): EntryRun {
    return this.#takenCount === 0 ? this.#entries : this.#entries.slice(this.#takenCount);
  }

  /**
   * Starts replay at the oldest remaining segment. The snapshot must cover everything before that segment [B41] [B65].
   *
   * `isFirst` is true if that segment is segment 1, where the term and vote start at 0. Any later segment records the
   * term and vote in a hard state record. That record normally comes first, but a stored log may have a reset
   * record and entries before it.
   */
  begin(position: LogPosition, isFirst: boolean): ReplayRefusal | undefined {
    this.#isHardStateKnown = isFirst;
    this.#moveTo(position.index, position.term);
    if (position.index <= this.#snapshot.index) return undefined;
    const reach = this.#snapshot.index === 0 ? 'there is no snapshot' : `the snapshot ends at ${this.#snapshot.index}`;
    return { code: 'gap', detail: `the log begins after index ${position.index}, ${reach}` };
  }

  /**
   * Returns the next committed entries, if any, up to `bytesMax` of data. The first entry is returned regardless of its
   * size.
   */
  takeCommitted(bytesMax: number): EntryRun {
    const entries = this.#entries;
    const begin = this.#takenCount;
    const finalEnd = Math.min(entries.length, this.#hardState.commit + 1 - entries.firstIndex);
    if (begin >= finalEnd) return NONE;
    let bytes = 0;
    while (this.#takenCount < finalEnd) {
      bytes += entries.dataBytes(this.#takenCount);
      if (bytes > bytesMax && this.#takenCount > begin) break;
      this.#takenCount += 1;
    }
    const final = entries.slice(begin, this.#takenCount);
    if (this.#takenCount > entries.length / 2) this.#keepFrom(this.#takenCount);
    return final;
  }

  /**
   * Combines the snapshot with the log. Call this after replaying the last record. If the log ends before the snapshot
   * or contradicts the snapshot, the result's `reset` field gives the position at which the log must restart.
   */
  finish(): { readonly hardState: HardState; readonly reset: LogPosition | undefined } {
    const { index, term } = this.#snapshot;
    const { term: oldTerm, vote, commit } = this.#hardState;
    // If the snapshot's term is newer than the log's, adopt that term and clear the vote. This is safe: a vote in that
    // term would have been recorded in the log, together with the term.
    const raised = term > oldTerm ? { term, vote: 0 } : { term: oldTerm, vote };
    const hardState = { ...raised, commit: Math.max(commit, index) };
    if (this.#termAtSnapshot === term) return { hardState, reset: undefined };
    // The log lacks the snapshot's last entry. Discard all entries and restart after the snapshot (Raft paper, section
    // 7).
    this.#dropEntries();
    this.#lastIndex = index;
    this.#lastTerm = term;
    return { hardState, reset: this.#snapshot };
  }

  /** Replays a hard state record. Returns an error if it contradicts earlier records. */
  replayHardState(state: HardState): ReplayRefusal | undefined {
    const before = this.#hardState;
    if (state.term < before.term) return corrupt(`term went backwards from ${before.term} to ${state.term}`);
    if (!this.#isHardStateKnown && state.term < this.#lastTerm) {
      return corrupt(`term ${state.term} is lower than the last entry's term ${this.#lastTerm}`);
    }
    if (state.commit < before.commit) {
      return corrupt(`commit index went backwards from ${before.commit} to ${state.commit}`);
    }
    if (state.commit > this.#lastIndex) {
      return corrupt(`commit index ${state.commit} is beyond the last log index ${this.#lastIndex}`);
    }
    if (state.term === before.term && before.vote !== 0 && state.vote !== before.vote) {
      return corrupt(`two votes in term ${state.term}: for ${before.vote} and ${state.vote}`);
    }

    this.#hardState = state;
    this.#isHardStateKnown = true;
    return this.#checkSnapshot();
  }

  /** Replays an entry whose data is payload[start, end). Returns an error if the entry contradicts earlier records. */
  replayEntry(
    index: number,
    term: number,
    type: Entry['type'],
    payload: Uint8Array,
    start: number,
    end: number,
  ): ReplayRefusal | undefined {
    if (index > this.#lastIndex + 1) return corrupt(`gap in the log: entry ${index} follows index ${this.#lastIndex}`);
    if (index <= this.#hardState.commit) {
      return corrupt(`entry ${index} replaces a committed one (commit index ${this.#hardState.commit})`);
    }
    if (index === this.#lastIndex + 1 && term < this.#lastTerm) {
      return corrupt(`entry ${index} has term ${term}, lower than the previous entry's term ${this.#lastTerm}`);
    }
    if (term > this.#hardState.term && this.#isHardStateKnown) {
      return corrupt(`entry ${index} has term ${term}, higher than the current term ${this.#hardState.term}`);
    }

    this.#moveTo(index, term);
    if (index <= this.#snapshot.index) return undefined;
    // The truncation below cannot remove an entry that takeCommitted() has already returned. Returned entries are
    // committed, and the check above refuses to replace a committed entry.
    const entries = this.#entries;
    if (entries.length > 0 && index < entries.firstIndex + entries.length) entries.truncate(index - entries.firstIndex);
    entries.push(index, term, type, payload, start, end);
    return undefined;
  }

  /**
   * Replays a reset record, which restarts the log after a snapshot. Returns an error if the reset contradicts earlier
   * records.
   */
  replayReset(position: LogPosition): ReplayRefusal | undefined {
    const { index, term } = position;
    if (index < this.#hardState.commit) {
      return corrupt(`the log is reset to index ${index}, below commit index ${this.#hardState.commit}`);
    }
    if (index > this.#snapshot.index) {
      return { code: 'missing', detail: `the log begins after the snapshot at ${index}, and that snapshot is missing` };
    }
    this.#dropEntries();
    this.#moveTo(index, term);
    this.#hardState = { ...this.#hardState, commit: index };
    return this.#checkSnapshot();
  }

  #moveTo(index: number, term: number): void {
    this.#lastIndex = index;
    this.#lastTerm = term;
    if (index > this.#snapshot.index) return;
    this.#termAtSnapshot = index === this.#snapshot.index ? term : undefined;
    if (this.#entries.length > 0) this.#dropEntries();
  }

  #keepFrom(at: number): void {
    this.#entries = this.#entries.slice(at);
    this.#takenCount = 0;
  }

  #dropEntries(): void {
    this.#entries = new EntryRun();
    this.#takenCount = 0;
  }

  /**
   * Compares the snapshot's term with the term of the committed entry at the same index. Returns an error if they
   * differ, because the snapshot and the log then have different histories [B23].
   */
  #checkSnapshot(): ReplayRefusal | undefined {
    const { index, term } = this.#snapshot;
    if (this.#hardState.commit < index || this.#termAtSnapshot === undefined || this.#termAtSnapshot === term) {
      return undefined;
    }
    return corrupt(`entry ${index} was committed in term ${this.#termAtSnapshot}, but the snapshot has term ${term}`);
  }
}

/** Shared empty result, returned when there are no new committed entries. Never modify it. */
const NONE = new EntryRun();

function corrupt(detail: string): ReplayRefusal {
  return { code: 'corrupt', detail };
}

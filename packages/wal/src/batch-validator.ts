/** Validates each batch before the log queues it, and works out its size and whether it needs a sync. */
import { assert, assertionFailed } from '@quorate/common/assert';
import type { DiskDone } from '@quorate/io';
import type { Entry, HardState } from '@quorate/raft';
import type { LogPosition } from '@quorate/raft/internal';
import { ENTRY_DATA_BYTES_MAX, ENTRY_OVERHEAD_BYTES, HARD_STATE_BYTES, RESET_BYTES } from './format/record.js';

export interface WalBatch {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  /** If set, the log is discarded and restarts after this snapshot. The snapshot file must already be durable. */
  readonly reset: { readonly index: number; readonly term: number } | undefined;
  /**
   * Forces a sync (see Ready.mustSync). Even without this flag, a batch is synced unless it changes only the commit
   * index.
   */
  readonly mustSync: boolean;
}

export interface PendingBatch {
  readonly batch: WalBatch;
  /** Upper bound on the encoded size of the batch's records. */
  readonly recordBytes: number;
  readonly mustSync: boolean;
  readonly done: DiskDone;
}

export class BatchValidator {
  /** The last log position and the hard state, counting all appended batches, even those still queued. */
  #acceptedLast: LogPosition;
  #acceptedHardState: HardState;

  constructor(last: LogPosition, hardState: HardState) {
    this.#acceptedLast = last;
    this.#acceptedHardState = hardState;
  }

  /** Checks that the batch continues the log, so that no broken history is written [B31] [B50] [B52]. */
  accept(batch: WalBatch, done: DiskDone): PendingBatch {
    let before = this.#acceptedHardState;
    let last = this.#acceptedLast;
    let recordBytes = 2 * HARD_STATE_BYTES;
    const { hardState, entries, reset } = batch;

    if (reset !== undefined) {
      // Reject a reset to an older snapshot, which would drop acknowledged entries [B5] [B64].
      assert(
        reset.index >= before.commit,
        `cannot reset the log to index ${reset.index}, which is behind commit index ${before.commit}`,
      );
      before = { ...before, commit: reset.index };
      last = reset;
      recordBytes += RESET_BYTES + HARD_STATE_BYTES;
    }

    let { index: lastIndex, term: lastTerm } = last;
    for (const entry of entries) {
      const { index, term, data } = entry;
      // Use a plain `if` instead of assert(). Building an assertion message for every entry would cost more than the
      // rest of the loop.
      const follows = entry === entries[0] ? index <= lastIndex + 1 : index === lastIndex + 1;
      const ascends = index <= lastIndex || term >= lastTerm;
      const isSafe = Number.isSafeInteger(index) && Number.isSafeInteger(term) && data.length <= ENTRY_DATA_BYTES_MAX;
      if (!(isSafe && follows && ascends && index > before.commit)) {
        throwInvalidEntry(entry, before.commit, lastIndex, lastTerm);
      }
      lastIndex = index;
      lastTerm = term;
      recordBytes += ENTRY_OVERHEAD_BYTES + data.length;
    }
    last = entries.length === 0 ? last : { index: lastIndex, term: lastTerm };

    if (hardState !== undefined) this.#acceptHardState(hardState, before, last.index);
    const voted = hardState !== undefined && (hardState.term !== before.term || hardState.vote !== before.vote);

    this.#acceptedLast = last;
    this.#acceptedHardState = hardState ?? before;

    // Sync votes, entries and resets even if the caller did not ask: losing them would break Raft's durability
    // guarantees [B54].
    const mustSync = batch.mustSync || voted || entries.length > 0 || reset !== undefined;
    return { batch, recordBytes, mustSync, done };
  }

  #acceptHardState(state: HardState, before: HardState, lastIndex: number): void {
    if (!(state.term >= before.term)) assertionFailed(`term went backwards from ${before.term} to ${state.term}`);
    if (!(state.commit >= before.commit)) {
      assertionFailed(`commit index went backwards from ${before.commit} to ${state.commit}`);
    }
    if (!(state.commit <= lastIndex)) {
      assertionFailed(`commit index ${state.commit} is beyond the last log index ${lastIndex}`);
    }
    const sameVote = state.term !== before.term || before.vote === 0 || state.vote === before.vote;
    if (!sameVote) assertionFailed(`vote changed from ${before.vote} to ${state.vote} in term ${state.term}`);
  }
}

/** Throws an error that explains why `entry` cannot be appended to the log. */
function throwInvalidEntry({ index, term, data }: Entry, commit: number, lastIndex: number, lastTerm: number): never {
  assert(
    Number.isSafeInteger(index) && Number.isSafeInteger(term),
    `invalid index or term: entry ${index} of term ${term}`,
  );
  assert(data.length <= ENTRY_DATA_BYTES_MAX, `entry ${index} is too large: ${data.length} bytes`);
  assert(index > commit, `entry ${index} would replace a committed entry (commit index ${commit})`);
  assert(
    index <= lastIndex || term >= lastTerm,
    `entry ${index} has term ${term}, lower than the previous entry's term ${lastTerm}`,
  );
  return assertionFailed(`entry ${index} would leave a gap after index ${lastIndex}`);
}

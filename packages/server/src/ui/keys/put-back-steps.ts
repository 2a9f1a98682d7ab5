/**
 * Divides a restore into transactions, and keeps these from compacting the revision that they restore.
 *
 * Each step reads its values from the history, and adds the values that it replaces to the history. A step that took
 * the history over its budget would destroy the values of the later steps. The last step may do so, because nothing is
 * read after it.
 */
import type { KeyValue } from '@quorate/state-machine';
import type { Difference } from '@quorate/state-machine/browse/changes';
import { TransactionPacker } from '../../common/transaction-packer.js';
import type { PageCallContext } from '../common/call.js';
import { CallError } from '../common/errors.js';
import { KEYS_MAX } from './arguments.js';

/** Bytes of keys and values in one transaction, unless it has a single key. A command may have 1.5 MiB. */
const STEP_BYTES_MAX = 1024 * 1024;
/** Upper bound on the bytes of history that a change adds besides its key and the replaced value. */
const CHANGE_BYTES_MAX = 192;

/** Returns an upper bound on the bytes that the history takes when this key is replaced or deleted. */
export function historyBytesOf({ key, value }: KeyValue): number {
  return CHANGE_BYTES_MAX + key.length + value.length;
}

/** Returns the bytes of history that the next write may add, and still be undone. Undefined means no limit. */
export function historyRoomOf({ executor }: PageCallContext): number | undefined {
  const room = executor.historyRoomOf?.(executor.header.revision);
  // Each step of the undo takes a revision, and the steps of small keys hold the fewest bytes.
  const bytes = room && Math.min(room.bytes, room.revisions * KEYS_MAX * CHANGE_BYTES_MAX);
  return Number.isFinite(bytes) ? bytes : undefined;
}

export class RestoreSteps {
  /** Number of steps that have begun. */
  count = 0;
  /** Bytes added to the history by all steps. */
  growthBytes = 0;
  readonly #packer = new TransactionPacker<Difference>({
    writesMax: KEYS_MAX,
    bytesMax: STEP_BYTES_MAX,
    bytesOf: ({ key, right }) => 2 * key.length + (right?.value.length ?? 0),
    putOf: ({ right }) => right,
  });
  /** Bytes added to the history by all steps but the last. */
  #earlierGrowthBytes = 0;

  /** Adds a change from `left` to `right`, to the last step if it fits. */
  add(change: Difference): void {
    const { left } = change;
    if (this.count === 0 || !this.#packer.fits(change)) {
      this.count += 1;
      this.#packer.take();
      this.#earlierGrowthBytes = this.growthBytes;
    }
    this.#packer.add(change);
    // Recreating a deleted key moves no value into the history.
    if (left !== undefined) this.growthBytes += historyBytesOf(left);
  }

  /** Throws if the steps before the last could cause the compaction of `revision`. */
  requireHistoryCapacity({ executor }: PageCallContext, revision: number): void {
    const capacity = executor.historyRoomOf?.(revision);
    if (
      capacity === undefined ||
      (this.#earlierGrowthBytes <= capacity.bytes && this.count - 1 <= capacity.revisions)
    ) {
      return;
    }
    throw new CallError(
      409,
      'history-full',
      `revision ${revision} could be compacted during the restore because the history is near its size limit; ` +
        `use "quorate undo --prefix PREFIX --revision ${revision}", which reads all old values first`,
    );
  }
}

/**
 * Divides a restore into transactions, and keeps these from compacting the revision that they restore.
 *
 * Each step reads its values from the history, and adds the values that it replaces to the history. A step that took the history over its
 * budget would destroy the values of the later steps. The last step may do so, because nothing is read after it.
 */
import { WrittenPlaces } from '@quorate/api/recipes/queue/copying';
import type { Difference } from '@quorate/store/browse/changes';
import type { PageCallContext } from '../common/call.js';
import { CallError } from '../common/errors.js';
import { KEYS_MAX } from './arguments.js';

/** Bytes of keys and values in one transaction, unless it has a single key. A command may have 1.5 MiB. */
const STEP_BYTES_MAX = 1024 * 1024;
/** Upper bound on the bytes of history that a change adds besides its key and the replaced value. */
const CHANGE_BYTES_MAX = 192;

export class RestoreSteps {
  /** Number of steps that have begun. */
  count = 0;
  readonly #places = new WrittenPlaces();
  #keys = 0;
  #bytes = 0;
  /** Bytes that all changes add to the history, and the part of the steps before the last. */
  #growthBytes = 0;
  #earlierGrowthBytes = 0;

  /** Adds a change from `left` to `right`, to the last step if it fits. */
  add({ key, left, right }: Difference): void {
    const bytes = 2 * key.length + (right?.value.length ?? 0);
    const isApart = right !== undefined && this.#places.wouldOvertake(right);
    if (this.count === 0 || isApart || this.#keys === KEYS_MAX || this.#bytes + bytes > STEP_BYTES_MAX) {
      this.count += 1;
      this.#places.clear();
      this.#keys = 0;
      this.#bytes = 0;
      this.#earlierGrowthBytes = this.#growthBytes;
    }
    if (right !== undefined) this.#places.add(right);
    this.#keys += 1;
    this.#bytes += bytes;
    // A deleted key that comes back replaces nothing.
    if (left !== undefined) this.#growthBytes += CHANGE_BYTES_MAX + key.length + left.value.length;
  }

  /** Throws if the steps before the last could cause the compaction of `revision`. */
  requireRoom({ door }: PageCallContext, revision: number): void {
    const room = door.historyRoomOf?.(revision);
    if (room === undefined || (this.#earlierGrowthBytes <= room.bytes && this.count - 1 <= room.revisions)) return;
    throw new CallError(
      409,
      'history-full',
      `the history has no space for these writes, so they could compact revision ${revision} before all keys are back; ` +
        `use "quorate undo --prefix PREFIX --revision ${revision}", which reads all old values first`,
    );
  }
}

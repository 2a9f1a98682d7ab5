/**
 * Computes which keys must be deleted or written to turn the target into a copy of the source.
 *
 * The oldest leased key under a prefix wins a lock or election, so the target must create leased keys in the same order
 * as the source did. Two things can break that order:
 * - The target has lost a lease, and with it the lease's keys.
 * - The source has deleted and recreated a key.
 *
 * To restore the order, the migration recreates the first affected key and all newer leased keys.
 */
export interface SourceKey {
  /** Key in latin1. */
  readonly name: string;
  readonly createRevision: number;
  readonly modRevision: number;
  /** Lease id, or 0n if the key has no lease. */
  readonly lease: bigint;
}

export interface TargetKey {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly lease: bigint;
}

export class TargetDifference {
  readonly #copiedRevision: number;
  readonly #isRaised: boolean;
  readonly #target: Map<string, TargetKey>;
  readonly #leasedKeys: SourceKey[] = [];
  readonly #unleasedKeys: SourceKey[] = [];

  /**
   * `target` holds the target cluster's keys by name. An earlier run has already copied the source's changes up to
   * `copiedRevision`. `isRaised` means that the target's revision was raised above the source's; the keys to which an
   * earlier run gave a lower revision are then written again.
   */
  constructor(target: Map<string, TargetKey>, copiedRevision: number, isRaised: boolean) {
    this.#isRaised = isRaised;
    this.#target = target;
    this.#copiedRevision = copiedRevision;
  }

  /** Adds one of the source cluster's keys to the comparison. */
  add(key: SourceKey): void {
    if (key.lease !== 0n) {
      this.#leasedKeys.push(key);
      return;
    }
    const found = this.#target.get(key.name);
    this.#target.delete(key.name);
    if (!this.#isCopied(key, found)) this.#unleasedKeys.push(key);
  }

  /**
   * Returns the difference. Call this after adding all source keys. Leased keys are sorted by creation revision, and
   * the other keys by modification revision.
   */
  finish(): { readonly deleted: Iterable<string>; readonly leased: SourceKey[]; readonly others: SourceKey[] } {
    const leased: SourceKey[] = [];
    let last = { source: 0, target: 0 };
    let isInOrder = true;

    for (const key of this.#leasedKeys.toSorted((a, b) => a.createRevision - b.createRevision)) {
      const found = this.#target.get(key.name);
      isInOrder &&= found !== undefined && isCreatedInOrder(key, found, last);
      if (!isInOrder || found === undefined) {
        // This key is missing from the target cluster or out of order, so it must be recreated. Leave it in the #target
        // map: the caller first deletes all keys left in that map from the target cluster.
        leased.push(key);
        continue;
      }

      last = { source: key.createRevision, target: found.createRevision };
      this.#target.delete(key.name);
      if (!this.#isCopied(key, found)) leased.push(key);
    }

    const others = this.#unleasedKeys.toSorted((a, b) => a.modRevision - b.modRevision);
    return { deleted: this.#target.keys(), leased, others };
  }

  #isCopied({ modRevision, lease }: SourceKey, found: TargetKey | undefined): boolean {
    if (found?.lease !== lease || modRevision > this.#copiedRevision) return false;
    return !this.#isRaised || found.modRevision >= modRevision;
  }
}

/**
 * Whether `key` is in the right order in the target, that is, created after the preceding leased key. `last` holds the
 * preceding key's creation revision in each cluster. The two keys may share a creation revision in the target only if
 * they also share one in the source.
 */
function isCreatedInOrder(
  key: SourceKey,
  found: TargetKey,
  last: { readonly source: number; readonly target: number },
): boolean {
  return (
    found.createRevision > last.target || (found.createRevision === last.target && key.createRevision === last.source)
  );
}

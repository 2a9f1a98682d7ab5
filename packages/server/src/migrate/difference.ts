/**
 * Computes the changes that turn the target into a copy of the source: keys to put, and keys to delete before.
 *
 * Locks and elections belong to the oldest key with a lease under their name. So these keys are created in the same order as in the source.
 * If the target lacks one or has it out of order, because its lease was lost or the source created the key again, that key and all younger
 * ones are created again.
 */
export interface SourceKey {
  /** Key in latin1. */
  readonly name: string;
  readonly createRevision: number;
  readonly modRevision: number;
  /** 0n: no lease. */
  readonly lease: bigint;
}

export interface TargetKey {
  readonly createRevision: number;
  readonly lease: bigint;
}

export class Difference {
  readonly #copiedRevision: number;
  readonly #target: Map<string, TargetKey>;
  readonly #leased: SourceKey[] = [];
  readonly #others: SourceKey[] = [];

  /** `target`: the target's keys by name. `copiedRevision`: the source revision up to which all changes were copied earlier. */
  constructor(target: Map<string, TargetKey>, copiedRevision: number) {
    this.#target = target;
    this.#copiedRevision = copiedRevision;
  }

  /** Adds a key of the source. */
  add(key: SourceKey): void {
    if (key.lease !== 0n) {
      this.#leased.push(key);
      return;
    }
    const found = this.#target.get(key.name);
    this.#target.delete(key.name);
    if (!this.#isCopied(key, found)) this.#others.push(key);
  }

  /** Call this after all keys. `leased` is in order of creation, `others` in order of the last change. */
  finish(): { readonly deleted: Iterable<string>; readonly leased: SourceKey[]; readonly others: SourceKey[] } {
    const leased: SourceKey[] = [];
    let last = { source: 0, target: 0 };
    let isInOrder = true;
    for (const key of this.#leased.toSorted((a, b) => a.createRevision - b.createRevision)) {
      const found = this.#target.get(key.name);
      isInOrder &&= found !== undefined && follows(key, found, last);
      if (!isInOrder || found === undefined) {
        // The key stays in #target, whose remaining keys are deleted first.
        leased.push(key);
        continue;
      }
      last = { source: key.createRevision, target: found.createRevision };
      this.#target.delete(key.name);
      if (!this.#isCopied(key, found)) leased.push(key);
    }
    const others = this.#others.toSorted((a, b) => a.modRevision - b.modRevision);
    return { deleted: this.#target.keys(), leased, others };
  }

  #isCopied({ modRevision, lease }: SourceKey, found: TargetKey | undefined): boolean {
    return found?.lease === lease && modRevision <= this.#copiedRevision;
  }
}

/** Keys may share a revision in the target only if they did in the source. */
function follows(
  key: SourceKey,
  found: TargetKey,
  last: { readonly source: number; readonly target: number },
): boolean {
  return (
    found.createRevision > last.target || (found.createRevision === last.target && key.createRevision === last.source)
  );
}

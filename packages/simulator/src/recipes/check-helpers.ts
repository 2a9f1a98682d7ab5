/**
 * Helpers for checking recipes. They count the simultaneous holders of a lock or semaphore, and list the keys left
 * after a run.
 */
import { type KeyValue, rangeOf, type StateMachine } from '@quorate/state-machine';
import { require } from '../checks/violation.js';

interface HeldLock {
  readonly signal: AbortSignal;
}

/**
 * Checks that at most `holdersMax` processes hold a lock or semaphore at once. A process no longer counts as a holder
 * once its abort signal fires.
 */
export class HolderLimitChecker {
  readonly #rule: string;
  readonly #holdersMax: number;
  readonly #held = new Set<HeldLock>();

  constructor(rule: string, holdersMax: number) {
    this.#rule = rule;
    this.#holdersMax = holdersMax;
  }

  async whileHolding(held: HeldLock, work: () => Promise<void>): Promise<void> {
    // A process stops counting as a holder when its abort signal fires. A killed process keeps counting until its lease
    // expires.
    for (const one of this.#held) if (one.signal.aborted) this.#held.delete(one);
    if (held.signal.aborted) return;
    this.#held.add(held);
    const { size } = this.#held;
    require(size <= this.#holdersMax, this.#rule, () =>
      `too many concurrent holders: ${size} processes, but the limit is ${this.#holdersMax}`);
    try {
      await work();
    } finally {
      this.#held.delete(held);
    }
  }
}

export interface StoredEntry extends Pick<KeyValue, 'createRevision' | 'version'> {
  /** The key without the prefix. */
  readonly name: string;
  readonly text: string;
}

/** Returns the keys that begin with `prefix`, in the order of their creation. */
export function entriesOf(state: StateMachine, prefix: string): readonly StoredEntry[] {
  const end = prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
  const found = state.range(rangeOf(prefix, end));
  if (found.kind !== 'range') throw new Error(`assertion failed: unexpected response to a read: ${found.kind}`);
  return found.keyValues
    .map(({ key, value, createRevision, version }) => ({
      name: key.slice(prefix.length),
      text: new TextDecoder().decode(value),
      createRevision,
      version,
    }))
    .toSorted((one, other) => one.createRevision - other.createRevision);
}

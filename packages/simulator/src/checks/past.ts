/**
 * Checks serializable and historical reads of a member's local state. Results may be stale, but must obey three rules:
 *
 * - All members return the same value for a given key and revision, until that revision is compacted.
 * - Reads return only values that some client wrote.
 * - Repeated reads from one member never go back in time.
 */
import type { KeyValue, RangeResponse, Store, StoreErrorCode } from '@quorate/store';
import { brief, type Operation } from './history.js';
import type { Values } from './values.js';
import { require, violated } from './violation.js';

const RULE = 'past read';

/** A key's state at one revision. `value` is undefined if the key did not exist. */
interface View {
  readonly value: string | undefined;
  readonly modRevision: number;
}

/** The observed history of one key: its writes and the results of its reads. */
interface Known {
  /** Written values, by modification revision. */
  readonly changes: Map<number, string>;
  /** Results of reads, keyed by the requested revision. */
  readonly views: Map<number, View>;
}

export class PastReads {
  readonly #values: Values;
  readonly #keys = new Map<string, Known>();
  readonly #seen = new Set<string>();

  constructor(values: Values) {
    this.#values = values;
  }

  /**
   * Records a client's read of a key from a member's current state. `before` is the last revision that the client saw from this member
   * since the member last started.
   */
  present(who: string, key: string, store: Store, before: number): void {
    const { revision } = store;
    require(revision >= before, RULE, () => `${who} shows revision ${revision} after ${before}`);
    this.#note(who, key, revision, store.get(key));
  }

  /**
   * Records a member's response to a read at a given revision (`at`). The fourth argument holds the member's current and compacted
   * revisions.
   */
  view(
    who: string,
    key: string,
    at: number,
    { revision, compactRevision }: Pick<Store, 'compactRevision' | 'revision'>,
    answer: RangeResponse | { readonly kind: 'error'; readonly code: StoreErrorCode },
  ): void {
    const tell = (): string =>
      `${who}, at revision ${revision}, compacted at ${compactRevision}, is asked for ${key} at ${at}`;
    if (answer.kind === 'error') {
      const isRight =
        answer.code === 'compacted' ? at < compactRevision : answer.code === 'future-revision' && at > revision;
      require(isRight, RULE, () => `${tell()}: ${answer.code}`);
      return;
    }
    require(at <= revision && at >= compactRevision, RULE, () => `${tell()}, and answers`);
    this.#note(who, key, at, answer.keyValues[0]);
  }

  /** Checks that reads returned only values that some client wrote. */
  judge(history: readonly Operation[]): void {
    const written = new Set<string>();
    for (const { outcome, value } of history) if (outcome !== 'rejected' && value !== null) written.add(value);
    for (const value of this.#seen) {
      if (!written.has(value)) violated(RULE, `nobody has written ${brief(value)}`);
    }
  }

  #note(who: string, key: string, at: number, found: KeyValue | undefined): void {
    const { views, changes } = this.#known(key);
    const value = found === undefined ? undefined : this.#values.textOf(found.value);
    const modRevision = found?.modRevision ?? 0;
    const before = views.get(at);
    if (before === undefined) views.set(at, { value, modRevision });
    else if (before.value !== value || before.modRevision !== modRevision) {
      const [shown, known] = [describeView({ value, modRevision }), describeView(before)];
      violated(RULE, `${who} shows ${shown} for ${key} at ${at}; ${known} was seen there before`);
    }
    if (value === undefined) return;
    if (modRevision > at) violated(RULE, `${who} shows ${describeView({ value, modRevision })} for ${key} at ${at}`);
    const changed = changes.get(modRevision);
    if (changed === undefined) changes.set(modRevision, value);
    else if (changed !== value) {
      const change = `${key}@${modRevision}`;
      violated(RULE, `${who} shows ${brief(value)} as ${change}; ${brief(changed)} was seen there before`);
    }
    this.#seen.add(value);
  }

  #known(key: string): Known {
    const present = this.#keys.get(key);
    if (present !== undefined) return present;
    const known: Known = { changes: new Map(), views: new Map() };
    this.#keys.set(key, known);
    return known;
  }
}

function describeView({ value, modRevision }: View): string {
  return value === undefined ? 'nothing' : `${brief(value)} of revision ${modRevision}`;
}

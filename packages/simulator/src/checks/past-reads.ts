/**
 * Checks serializable and historical reads of a member's local state. Results may be stale, but must obey three rules:
 *
 * - All members return the same value for a given key and revision, until that revision is compacted.
 * - Reads return only values that some client wrote.
 * - Repeated reads from one member never go back in time.
 */
import type { KeyValue, RangeResponse, StateMachine, StoreErrorCode } from '@quorate/state-machine';
import { type Operation, stripPadding } from './history.js';
import type { ValueGenerator } from './values.js';
import { require, violated } from './violation.js';

const RULE = 'past read';

/** A key's state at one revision. `value` is undefined if the key did not exist. */
interface KeyState {
  readonly value: string | undefined;
  readonly modRevision: number;
}

/** The observed history of one key: its writes and the results of its reads. */
interface KeyHistory {
  /** Written values, by modification revision. */
  readonly changes: Map<number, string>;
  /** Results of reads, keyed by the requested revision. */
  readonly views: Map<number, KeyState>;
}

export class PastReads {
  readonly #values: ValueGenerator;
  readonly #keys = new Map<string, KeyHistory>();
  readonly #seenValues = new Set<string>();

  constructor(values: ValueGenerator) {
    this.#values = values;
  }

  /**
   * Records a client's read of a key from a member's current state. `before` is the last revision that the client saw
   * from this member since the member last started.
   */
  recordCurrentRead(who: string, key: string, store: StateMachine, before: number): void {
    const { revision } = store;
    require(revision >= before, RULE, () => `${who} went back to revision ${revision} from revision ${before}`);
    this.#record(who, key, revision, store.get(key));
  }

  /**
   * Records a member's response to a read at a given revision (`at`). The fourth argument holds the member's current
   * and compacted revisions.
   */
  recordHistoricalRead(
    who: string,
    key: string,
    at: number,
    { revision, compactRevision }: Pick<StateMachine, 'compactRevision' | 'revision'>,
    response: RangeResponse | { readonly kind: 'error'; readonly code: StoreErrorCode },
  ): void {
    const describeRead = (): string =>
      `${who} (revision ${revision}, compacted at ${compactRevision}) read ${key} at revision ${at}`;
    if (response.kind === 'error') {
      const isRight =
        response.code === 'compacted' ? at < compactRevision : response.code === 'future-revision' && at > revision;
      require(isRight, RULE, () => `${describeRead()}: ${response.code}`);
      return;
    }

    require(at <= revision && at >= compactRevision, RULE, () =>
      `${describeRead()}: expected an error, but the read succeeded`);
    this.#record(who, key, at, response.keyValues[0]);
  }

  /** Checks that reads returned only values that some client wrote. */
  verify(history: readonly Operation[]): void {
    const written = new Set<string>();
    for (const { outcome, value } of history) if (outcome !== 'rejected' && value !== null) written.add(value);
    for (const value of this.#seenValues) {
      if (!written.has(value)) violated(RULE, `a read returned a value that was never written: ${stripPadding(value)}`);
    }
  }

  #record(who: string, key: string, at: number, found: KeyValue | undefined): void {
    const { views, changes } = this.#historyOf(key);
    const value = found === undefined ? undefined : this.#values.textOf(found.value);
    const modRevision = found?.modRevision ?? 0;

    const before = views.get(at);
    if (before === undefined) views.set(at, { value, modRevision });
    else if (before.value !== value || before.modRevision !== modRevision) {
      const [shown, known] = [describeView({ value, modRevision }), describeView(before)];
      violated(RULE, `${who} returned ${shown} for ${key} at revision ${at}, but an earlier read returned ${known}`);
    }

    if (value === undefined) return;
    if (modRevision > at) {
      violated(
        RULE,
        `${who} returned ${describeView({ value, modRevision })} for ${key} at the earlier revision ${at}`,
      );
    }

    const changed = changes.get(modRevision);
    if (changed === undefined) changes.set(modRevision, value);
    else if (changed !== value) {
      const change = `${key}@${modRevision}`;
      violated(
        RULE,
        `${who} returned ${stripPadding(value)} for ${change}, but an earlier read returned ${stripPadding(changed)}`,
      );
    }

    this.#seenValues.add(value);
  }

  #historyOf(key: string): KeyHistory {
    const present = this.#keys.get(key);
    if (present !== undefined) return present;
    const known: KeyHistory = { changes: new Map(), views: new Map() };
    this.#keys.set(key, known);
    return known;
  }
}

function describeView({ value, modRevision }: KeyState): string {
  return value === undefined ? 'nothing' : `${stripPadding(value)} (revision ${modRevision})`;
}

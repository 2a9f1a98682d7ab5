/**
 * Checks linearizability (Herlihy and Wing, 1990): searches for an order of operations that explains all responses,
 * with each operation taking effect at one instant between its start and end. Keys are independent, so each key is
 * checked separately.
 *
 * The algorithm is Lowe's just-in-time variant (2017) of Wing and Gong (1993), with memoisation. It scans the history
 * chronologically and tracks all possible search states, called configurations. A configuration consists of the key's
 * value and the pending operations that have already taken effect. When an operation ends, it must have taken effect in
 * every configuration. Where the operation has not taken effect yet, the search tries to apply it, possibly after other
 * pending operations. A configuration in which that is impossible is dropped. If no configuration remains, the history
 * is not linearizable.
 *
 * Three rules keep the number of configurations small, however many operations are pending:
 *
 * - A read or a failed swap is applied as soon as it matches the key's value. It changes nothing, so no valid order is
 *   lost.
 * - A write with an unknown outcome may never have taken effect, so it matters only if some operation observed its
 *   value. The search applies the write only directly before such an operation, and discards the write once all such
 *   operations have ended.
 * - Suppose configurations A and B are equal, except that B has applied additional writes of unknown outcome. Then B is
 *   redundant and is dropped, because A can still apply those writes.
 *
 * Rejected operations have no effect and are ignored. Observing the value of a rejected write is therefore a violation.
 */
import type { Operation } from './history.js';

/**
 * Maximum number of search states to explore per completed operation. If the search needs more, its verdict is
 * `undecided`.
 */
const CONFIGURATIONS_MAX = 100_000;
const HASH_PRIME = 0x01000193;

export type KeyVerdict =
  | { readonly kind: 'linearizable' }
  | { readonly kind: 'violation'; readonly at: Operation }
  | { readonly kind: 'undecided' };

/** The search represents each value of a key as a number. This special number means that the key does not exist. */
const ABSENT = 0;
/** A special value for the field SearchStep.valueAfter, meaning that the operation does not change the key. */
const UNCHANGED = -1;
/**
 * A sentinel that matches no value of the key. If an operation's response contradicts itself, the operation gets this
 * sentinel as its required value. The linearizability check then fails.
 */
const IMPOSSIBLE_VALUE = -2;

/** A client operation, converted for the linearizability search. */
interface SearchStep {
  readonly operation: Operation;
  readonly isKnown: boolean;
  /**
   * The value that the key must have before the operation. Undefined if no particular value is required;
   * `excludedValue` may then still rule out one value.
   */
  readonly requiredValue: number | undefined;
  readonly excludedValue: number | undefined;
  /** The value after the operation. */
  readonly valueAfter: number;
  /**
   * A label for writes of unknown outcome that can substitute for each other: the search tries only one write per
   * label. Undefined for all other operations.
   *
   * All deletes share one label. Writes whose values no operation saw share a label if their `requiredValue` is the
   * same.
   */
  readonly equivalenceLabel: string | undefined;
}

/**
 * A search state, also called a configuration: the key's value, and the pending operations that have already taken
 * effect. Those operations are kept in two sorted lists, one for known and one for unknown outcomes.
 */
interface Configuration {
  readonly value: number;
  readonly known: readonly number[];
  readonly unknown: readonly number[];
}

/** Checks all operations on one key, which does not exist at first. */
export function checkKey(history: readonly Operation[]): KeyVerdict {
  const search = new Search(history);
  return search.verdict();
}

interface SearchEvent {
  readonly atMs: number;
  /**
   * Sort order for events that happen at the same time:
   * - 0: an operation starts. Starts sort before ends, so an operation that starts just as another ends counts as
   *   concurrent with it.
   * - 1: an operation ends.
   * - 2: the search discards a write of unknown outcome. This sorts last, so that operations ending at the same time
   *   can still see the write.
   */
  readonly order: 0 | 1 | 2;
  readonly position: number;
}

function byTime(a: SearchEvent, b: SearchEvent): number {
  return a.atMs - b.atMs || a.order - b.order || a.position - b.position;
}

class Search {
  readonly #steps: readonly SearchStep[];
  readonly #events: readonly SearchEvent[];
  /** The client operations in progress, ordered by start time. Each is an index into #steps. */
  readonly #pendingKnown: number[] = [];
  readonly #pendingUnknown: number[] = [];
  #configurations: readonly Configuration[] = [{ value: ABSENT, known: [], unknown: [] }];

  constructor(history: readonly Operation[]) {
    const steps = stepsOf(history);
    const needed = neededUntil(steps);
    const events: SearchEvent[] = [];
    for (const [position, step] of steps.entries()) {
      const { invokedMs, endedMs } = step.operation;
      const untilMs = step.isKnown ? endedMs : needed(step);
      if (untilMs < invokedMs) continue;
      events.push({ atMs: invokedMs, order: 0, position });
      events.push({ atMs: untilMs, order: step.isKnown ? 1 : 2, position });
    }
    this.#steps = steps;
    this.#events = events.toSorted(byTime);
  }

  verdict(): KeyVerdict {
    for (const { order, position } of this.#events) {
      const { isKnown, operation } = this.#step(position);
      const open = isKnown ? this.#pendingKnown : this.#pendingUnknown;
      if (order === 0) {
        open.push(position);
        continue;
      }

      if (order === 1) {
        const survivors = this.#finish(position);
        if (survivors === undefined) return { kind: 'undecided' };
        if (survivors.length === 0) return { kind: 'violation', at: operation };
        this.#configurations = survivors;
      } else this.#forget(position);
      open.splice(open.indexOf(position), 1);
    }
    return { kind: 'linearizable' };
  }

  #step(position: number): SearchStep {
    return this.#steps[position] as SearchStep;
  }

  /**
   * Handles the end of an operation. Returns the search states in which the operation has taken effect. Returns
   * undefined if there are too many states to explore.
   */
  #finish(ending: number): readonly Configuration[] | undefined {
    const seen = new PrunedStateSet();
    const survivors = new PrunedStateSet();
    const work = this.#configurations.map((configuration) => this.#withMatchingReads(configuration));

    for (let current = work.pop(); current !== undefined; current = work.pop()) {
      if (current.known.includes(ending)) {
        survivors.add({ ...current, known: current.known.filter((position) => position !== ending) });
        continue;
      }
      for (const next of this.#continuations(current)) {
        if (seen.add(next)) work.push(next);
        if (seen.added > CONFIGURATIONS_MAX) return undefined;
      }
    }
    return survivors.all();
  }

  /**
   * Removes a write of unknown outcome from all search states. Called once all operations that could have seen its
   * value have ended.
   */
  #forget(position: number): void {
    if (!this.#configurations.some(({ unknown }) => unknown.includes(position))) return;
    const left = new PrunedStateSet();
    for (const configuration of this.#configurations) {
      left.add({ ...configuration, unknown: configuration.unknown.filter((other) => other !== position) });
    }
    this.#configurations = left.all();
  }

  /** Applies every pending read-only operation whose response is consistent with the key's current value. */
  #withMatchingReads(configuration: Configuration): Configuration {
    const { value, known } = configuration;
    let advanced = known;
    for (const position of this.#pendingKnown) {
      const step = this.#step(position);
      if (changesNothing(step) && acceptsValue(step, value) && !advanced.includes(position)) {
        advanced = insertSorted(advanced, position);
      }
    }
    return advanced === known ? configuration : { ...configuration, known: advanced };
  }

  /**
   * Advances the search by one pending operation of known outcome, and returns all search states that can result.
   *
   * An operation's response may require the key to have a different value than it has now. The search then first
   * applies writes of unknown outcome that produce the required value.
   */
  #continuations(current: Configuration): readonly Configuration[] {
    const next: Configuration[] = [];
    for (const position of this.#pendingKnown) {
      if (current.known.includes(position)) continue;
      const step = this.#step(position);
      const before = acceptsValue(step, current.value) ? [current] : this.#applyUnknownWrites(current, step);
      for (const { value, known, unknown } of before) {
        const left = step.valueAfter === UNCHANGED ? value : step.valueAfter;
        next.push(this.#withMatchingReads({ value: left, known: insertSorted(known, position), unknown }));
      }
    }
    return next;
  }

  /**
   * Finds the ways in which writes of unknown outcome can give the key a value that satisfies `wanted`. Returns the
   * resulting search states.
   */
  #applyUnknownWrites(
    from: Configuration,
    wanted: Pick<SearchStep, 'requiredValue' | 'excludedValue'>,
  ): readonly Configuration[] {
    const found: Configuration[] = [];
    const tried = new Set<string>();
    for (const position of this.#pendingUnknown) {
      const step = this.#step(position);
      if (!acceptsValue(wanted, step.valueAfter) || from.unknown.includes(position)) continue;
      if (step.equivalenceLabel !== undefined) {
        if (tried.has(step.equivalenceLabel)) continue;
        tried.add(step.equivalenceLabel);
      }

      const unknown = insertSorted(from.unknown, position);
      // This write may itself be a compare-and-swap whose expected value must come from another write of unknown
      // outcome. Recurse to find that other write. Each write is used at most once.
      const before = acceptsValue(step, from.value)
        ? [{ ...from, unknown }]
        : this.#applyUnknownWrites({ ...from, unknown }, step);
      for (const configuration of before) found.push({ ...configuration, value: step.valueAfter });
    }
    return found;
  }
}

/**
 * A set of search states that keeps only the useful ones. A state is dropped if another state makes it redundant (see
 * subsumes()).
 */
class PrunedStateSet {
  /**
   * The search states, grouped by hash. The hash covers the key's value and the applied operations whose outcome is
   * known.
   */
  readonly #byHash = new Map<number, Configuration[]>();
  added = 0;

  /** Adds a search state. Returns false, without adding it, if a state in the set makes the new one redundant. */
  add(configuration: Configuration): boolean {
    const hash = hashOf(configuration);
    const others = this.#byHash.get(hash);
    this.added += 1;
    if (others === undefined) {
      this.#byHash.set(hash, [configuration]);
      return true;
    }
    if (others.some((other) => subsumes(other, configuration))) return false;
    const left = others.filter((other) => !subsumes(configuration, other));
    left.push(configuration);
    this.#byHash.set(hash, left);
    return true;
  }

  all(): readonly Configuration[] {
    return [...this.#byHash.values()].flat();
  }
}

function hashOf({ value, known }: Configuration): number {
  let hash = value;
  for (const position of known) hash = Math.imul(hash ^ position, HASH_PRIME);
  return hash;
}

/**
 * True if search state `one` makes `other` redundant. That is the case if:
 * - both states have the same value,
 * - both have applied the same operations of known outcome, and
 * - every operation of unknown outcome that `one` has applied has also been applied by `other`.
 *
 * Any operation that `other` can still apply is then available to `one` too.
 */
function subsumes(one: Configuration, other: Configuration): boolean {
  if (one.value !== other.value || one.known.length !== other.known.length) return false;
  if (one.known.some((position, i) => position !== other.known[i])) return false;
  return isSubset(one.unknown, other.unknown);
}

function acceptsValue(
  { requiredValue, excludedValue }: Pick<SearchStep, 'requiredValue' | 'excludedValue'>,
  value: number,
): boolean {
  return (
    (requiredValue === undefined || requiredValue === value) && (excludedValue === undefined || excludedValue !== value)
  );
}

/** True if the operation never changes the key's value. */
function changesNothing({ requiredValue, valueAfter }: SearchStep): boolean {
  return valueAfter === UNCHANGED || valueAfter === requiredValue;
}

function stepsOf(history: readonly Operation[]): readonly SearchStep[] {
  const numbers = new Map<string | null, number>([[null, ABSENT]]);
  const numberOf = (value: string | null): number => {
    const known = numbers.get(value);
    if (known !== undefined) return known;
    const number = numbers.size;
    numbers.set(value, number);
    return number;
  };

  const found = new Set<string | null | undefined>();
  for (const operation of history) {
    if (operation.outcome === 'ok') found.add(operation.found);
    if (operation.kind === 'swap' && operation.outcome !== 'rejected') found.add(operation.expected);
  }

  const steps: SearchStep[] = [];
  for (const operation of history) {
    if (operation.outcome === 'ok') steps.push(knownStep(operation, numberOf));
    else if (operation.outcome !== 'rejected' && operation.kind !== 'get') {
      steps.push(unknownStep(operation, numberOf, found.has(operation.value)));
    }
  }
  return steps;
}

function unknownStep(operation: Operation, numberOf: (value: string | null) => number, isFound: boolean): SearchStep {
  const { kind, value, expected } = operation;
  const valueAfter = kind === 'delete' ? ABSENT : numberOf(value);
  const requiredValue = kind === 'swap' ? numberOf(expected) : undefined;
  const equivalenceLabel =
    kind === 'delete' ? 'delete' : isFound ? undefined : `found by nobody, after ${requiredValue}`;
  return { operation, isKnown: false, requiredValue, excludedValue: undefined, valueAfter, equivalenceLabel };
}

function knownStep(operation: Operation, numberOf: (value: string | null) => number): SearchStep {
  const { kind, value, expected, found, existed, swapped } = operation;
  let requiredValue = found === undefined ? undefined : numberOf(found);
  let excludedValue: number | undefined;
  let valueAfter = UNCHANGED;

  switch (kind) {
    case 'get':
      break;
    case 'put':
    case 'delete':
      valueAfter = kind === 'put' ? numberOf(value) : ABSENT;
      if (existed === true) excludedValue = ABSENT;
      else if (existed === false) {
        requiredValue = requiredValue === undefined || requiredValue === ABSENT ? ABSENT : IMPOSSIBLE_VALUE;
      }
      break;
    case 'swap':
      if (swapped) {
        valueAfter = numberOf(value);
        requiredValue = requiredValue === undefined || found === expected ? numberOf(expected) : IMPOSSIBLE_VALUE;
      } else excludedValue = numberOf(expected);
      break;
  }

  return { operation, isKnown: true, requiredValue, excludedValue, valueAfter, equivalenceLabel: undefined };
}

/**
 * Returns a function that tells how long the search must keep a write of unknown outcome. The write is needed until the
 * end of the last operation that may have seen its value.
 */
function neededUntil(steps: readonly SearchStep[]): (step: SearchStep) => number {
  let anyMs = Number.NEGATIVE_INFINITY;
  const byValue = new Map<number, number>();
  const untilMs = (value: number): number => Math.max(anyMs, byValue.get(value) ?? Number.NEGATIVE_INFINITY);

  for (const { isKnown, requiredValue, excludedValue, operation } of steps) {
    if (!isKnown) continue;
    if (requiredValue !== undefined) byValue.set(requiredValue, Math.max(operation.endedMs, untilMs(requiredValue)));
    else if (excludedValue !== undefined) anyMs = Math.max(anyMs, operation.endedMs);
  }

  // Suppose a compare-and-swap from A to B has an unknown outcome. If an operation sees B, the explanation may be a
  // write of A followed by that swap. The search must therefore keep writes of A for as long as any operation may see
  // B.
  const swaps = steps.filter(({ isKnown, requiredValue }) => !isKnown && requiredValue !== undefined);
  for (let isNew = true; isNew; ) {
    isNew = false;
    for (const { requiredValue = ABSENT, valueAfter } of swaps) {
      if (untilMs(requiredValue) >= untilMs(valueAfter)) continue;
      byValue.set(requiredValue, untilMs(valueAfter));
      isNew = true;
    }
  }

  return ({ valueAfter }) => untilMs(valueAfter);
}

function insertSorted(positions: readonly number[], position: number): readonly number[] {
  let i = positions.length;
  while (i > 0 && (positions[i - 1] as number) > position) i -= 1;
  return positions.toSpliced(i, 0, position);
}

/** True if every element of `some` is in `others`. Both lists must be sorted in ascending order. */
function isSubset(some: readonly number[], others: readonly number[]): boolean {
  if (some.length > others.length) return false;
  let i = 0;
  for (const position of some) {
    while (i < others.length && (others[i] as number) < position) i += 1;
    if (others[i] !== position) return false;
  }
  return true;
}

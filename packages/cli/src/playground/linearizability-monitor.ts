/**
 * Runs the simulator's linearizability checker on the clients' operations, for hours, in bounded memory.
 *
 * A history cannot be cut at an arbitrary point, because a write of unknown outcome may take effect at any later time.
 * But keys are independent. So the clients move to a new key when a key's history is long, and that history is dropped
 * after its last check.
 */
import { checkKey, type Operation } from '@quorate/simulator';
import type { LinearizabilityVerdict } from '@quorate/ui/protocol/playground';

/** Number of operations after which the clients switch to a new key. */
export const KEY_OPERATIONS_MAX = 200;
const NO_VERDICT: LinearizabilityVerdict = { kind: 'linearizable', operations: 0, violations: 0 };
const NO_ORDER = 'No order of the operations explains what the clients have seen.';

export interface MonitorOptions {
  readonly nowMs: () => number;
  readonly nextKey: () => string;
  /** Called when a key's history has been dropped. */
  readonly onDone: (key: string) => void;
  readonly onFirstViolation: (evidence: string) => void;
}

export class LinearizabilityMonitor {
  readonly #options: MonitorOptions;
  readonly #histories = new Map<string, Set<Operation>>();
  #key: string;
  /** Number of successful operations that were checked and dropped. */
  #droppedCount = 0;
  #verdict = NO_VERDICT;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#key = options.nextKey();
  }

  get verdict(): LinearizabilityVerdict {
    return this.#verdict;
  }

  /** Resets the verdict. Drops the recorded reads, but keeps the writes, because later reads see them. */
  restart(): void {
    this.check();
    for (const operations of this.#histories.values()) {
      for (const operation of operations) if (operation.kind === 'get') operations.delete(operation);
    }
    this.#droppedCount = 0;
    this.#verdict = NO_VERDICT;
  }

  /** Records the start of a write of `value`, or of a read if `value` is null. The result names the key to use. */
  begin(via: string, value: string | null): Operation {
    if ((this.#histories.get(this.#key)?.size ?? 0) >= KEY_OPERATIONS_MAX) this.#key = this.#options.nextKey();
    const operation: Operation = {
      client: 0,
      kind: value === null ? 'get' : 'put',
      key: this.#key,
      value,
      expected: null,
      invokedMs: this.#options.nowMs(),
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      found: undefined,
      swapped: false,
      revision: 0,
      via,
    };

    this.#histories.set(this.#key, (this.#histories.get(this.#key) ?? new Set<Operation>()).add(operation));
    return operation;
  }

  /** `found` is the value that a successful read returned, or null if the key did not exist. */
  end(operation: Operation, outcome: 'ok' | 'rejected' | 'unknown', found?: string | null): void {
    operation.endedMs = this.#options.nowMs();
    operation.outcome = outcome;
    operation.found = found;
    // The checker ignores operations without effect. Dropping them keeps the history short during an outage, so the
    // clients read the same key again afterwards.
    const hasNoEffect = outcome === 'rejected' || (outcome === 'unknown' && operation.kind === 'get');
    if (hasNoEffect) this.#histories.get(operation.key)?.delete(operation);
  }

  /** Updates the verdict. A write that is still pending counts as one of unknown outcome. */
  check(): void {
    let kept = 0;
    for (const [key, operations] of this.#histories) {
      const isCheckable = this.#checkKey(operations);
      const history = [...operations];
      const successes = history.filter(({ outcome }) => outcome === 'ok').length;
      const isOver = key !== this.#key && history.every(({ outcome }) => outcome !== 'pending');
      if (isCheckable && !isOver) {
        kept += successes;
        continue;
      }

      this.#droppedCount += successes;
      this.#histories.delete(key);
      if (key === this.#key) this.#key = this.#options.nextKey();
      this.#options.onDone(key);
    }

    this.#verdict = { ...this.#verdict, operations: this.#droppedCount + kept };
  }

  /**
   * Reports and drops each read that violates linearizability, so that the rest can be checked. Returns false if the
   * rest cannot.
   */
  #checkKey(operations: Set<Operation>): boolean {
    for (;;) {
      const history = [...operations];
      const result = checkKey(history);
      if (result.kind === 'linearizable') return true;
      if (result.kind === 'undecided') {
        if (this.#verdict.kind === 'linearizable') this.#verdict = { ...this.#verdict, kind: 'undecided' };
        return false;
      }

      const { read, evidence } = findStaleRead(history) ?? { read: result.at, evidence: NO_ORDER };
      const violations = this.#verdict.violations + 1;
      this.#verdict = { ...this.#verdict, kind: 'violation', violations, evidence };
      if (violations === 1) this.#options.onFirstViolation(evidence);

      if (read.kind !== 'get') return false;
      operations.delete(read);
      this.#droppedCount += 1;
    }
  }
}

/**
 * Finds a read that began after the acknowledgement of a write which must have replaced its value, because that write
 * began after the value's own was acknowledged. The checker may fail at another operation, which proves nothing alone.
 */
function findStaleRead(history: readonly Operation[]): { read: Operation; evidence: string } | undefined {
  const writes = history.filter(({ kind, outcome }) => kind === 'put' && outcome === 'ok');
  for (const read of history.filter(({ kind, outcome }) => kind === 'get' && outcome === 'ok')) {
    const writtenMs =
      read.found === null ? -Infinity : (writes.find(({ value }) => value === read.found)?.endedMs ?? Infinity);
    const newer = writes.findLast(({ invokedMs, endedMs }) => invokedMs > writtenMs && endedMs < read.invokedMs);
    if (newer === undefined) continue;
    const result = read.found === null ? 'found no value' : `returned ${read.found}`;
    const proof = `the write of ${newer.value} had been acknowledged ${Math.ceil(read.invokedMs - newer.endedMs)} ms earlier`;
    return { read, evidence: `A read from ${read.via} ${result}, although ${proof}.` };
  }
  return undefined;
}

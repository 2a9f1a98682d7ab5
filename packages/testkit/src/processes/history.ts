/**
 * Converts recorded HTTP requests and their results into a history for the linearizability checker.
 * docs/internals/simulation.md describes the format.
 */

export type RecordedKind = 'create' | 'put' | 'delete' | 'read';

/**
 * The outcome of a request:
 * - `acknowledged`: it was executed as the response says. This includes no-ops: creating a key that exists, or deleting
 *   a missing key.
 * - `refused`: it was not applied.
 * - `unknown`: it may have been applied, or may still be applied later.
 */
export type RecordedOutcome = 'acknowledged' | 'refused' | 'unknown';

export interface RecordedOperation {
  readonly client: number;
  readonly kind: RecordedKind;
  readonly key: string;
  /** Value to write, or the result of an acknowledged read; null if there is none. */
  readonly value: string | null;
  /** Address of the member that got the request. */
  readonly via: string;
  /** Time on this process's monotonic clock. */
  readonly invokedAtMs: number;
  readonly returnedAtMs: number;
  readonly outcome: RecordedOutcome;
  /** HTTP status; 0 without a response. */
  readonly status: number;
  /** Reason why there was no response; '' if there was one. */
  readonly reason: string;
}

const CREATED = 201;
const CONFLICT = 409;
const NOT_FOUND = 404;

/** True if the operation is known to have changed the key. */
export function hasWritten({ kind, outcome, status }: RecordedOperation): boolean {
  return kind !== 'read' && outcome === 'acknowledged' && status !== CONFLICT && status !== NOT_FOUND;
}

/** Formats the operations as JSON lines, in order of completion. */
export function historyLines(operations: readonly RecordedOperation[]): string {
  return operations.map((operation) => `${JSON.stringify(historyLine(operation))}\n`).join('');
}

function historyLine(operation: RecordedOperation): object {
  const { client, kind, key, value, via, invokedAtMs: invokedMs, returnedAtMs: endedMs, outcome, status } = operation;
  const isKnown = outcome === 'acknowledged';
  const line = { client, key, invokedMs, endedMs, outcome: OUTCOMES[outcome], via, status };

  switch (kind) {
    case 'read':
      return { ...line, kind: 'get', ...(isKnown ? { found: value } : {}) };
    case 'create':
      return { ...line, kind: 'swap', expected: null, value, ...(isKnown ? { swapped: status === CREATED } : {}) };
    case 'put':
      return { ...line, kind, value, ...(isKnown ? { existed: status !== CREATED } : {}) };
    case 'delete':
      return { ...line, kind, ...(isKnown ? { existed: status !== NOT_FOUND } : {}) };
    default:
      return kind satisfies never;
  }
}

const OUTCOMES = { acknowledged: 'ok', refused: 'rejected', unknown: 'unknown' } as const satisfies Record<
  RecordedOutcome,
  string
>;

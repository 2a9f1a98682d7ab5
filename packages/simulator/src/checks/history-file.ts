/**
 * Reads a recorded history, to check it like a simulated one. The format is JSON, one operation per line, in any order.
 *
 *     {"client":1,"key":"a","kind":"put","value":"1.7","invokedMs":10.5,"endedMs":12.25,"outcome":"ok","existed":false}
 *
 *     kind       get | put | delete | swap (compare-and-set; one that expects null creates the key)
 *     value      the value that a put or swap writes; unique values make the check stronger
 *     expected   for a swap: the expected value, or null for no key
 *     outcome    ok | rejected (had no effect) | unknown (may take effect, even after endedMs)
 *     found      for a successful get: the value, or null for no key; otherwise the previous value, if returned
 *     existed    for a successful put or delete, instead of `found`: whether the key existed
 *     swapped    for a completed swap: whether the value was replaced
 *     revision   the store's revision in the response (optional); checked if present
 *     client     the client that made the call (optional); shown in reports
 *     via        the member that was asked (optional); shown in reports
 *
 * invokedMs and endedMs must come from a clock shared by all clients. Other fields are ignored.
 */
import {
  checkRevisions,
  describeOperation,
  type Operation,
  type OperationKind,
  type OperationOutcome,
} from './history.js';
import { checkKey } from './linearizability.js';

const KINDS: readonly OperationKind[] = ['get', 'put', 'delete', 'swap'];
const OUTCOMES: readonly OperationOutcome[] = ['ok', 'rejected', 'unknown'];

/** Thrown for a malformed history file. The message includes the line number. */
export class HistoryFormatError extends Error {
  override readonly name = 'HistoryFormatError';
}

export interface JudgedHistory {
  readonly operations: number;
  readonly keys: number;
  /** Descriptions of the consistency violations found, if any. */
  readonly violations: readonly string[];
}

/** @throws HistoryFormatError */
export function readHistory(text: string): Operation[] {
  return text.split('\n').flatMap((line, i) => (line.trim() === '' ? [] : [readOperation(line, i + 1)]));
}

/** Checks a history for linearizability and stale revisions. */
export function judgeHistory(operations: readonly Operation[]): JudgedHistory {
  const byKey = new Map<string, Operation[]>();
  for (const operation of operations) {
    const present = byKey.get(operation.key);
    if (present === undefined) byKey.set(operation.key, [operation]);
    else present.push(operation);
  }

  const violations: string[] = [];
  for (const [key, history] of byKey) {
    const verdict = checkKey(history);
    if (verdict.kind === 'undecided') {
      violations.push(`cannot check the history of ${key}: too many possible orderings`);
    }
    if (verdict.kind === 'violation') {
      violations.push(`no linearizable order explains ${describeOperation(verdict.at)}`);
    }
  }

  const answered = operations.filter(({ outcome, revision }) => outcome === 'ok' && revision > 0);
  const stale = checkRevisions(answered);
  if (stale !== undefined) {
    violations.push(
      `${describeOperation(stale.later)} has a stale revision: it started after the end of ${describeOperation(stale.earlier)}`,
    );
  }

  return { operations: operations.length, keys: byKey.size, violations };
}

function readOperation(line: string, number: number): Operation {
  const refuse = (what: string): never => {
    throw new HistoryFormatError(`line ${number}: ${what}`);
  };

  let read: unknown;
  try {
    read = JSON.parse(line);
  } catch {
    return refuse('invalid JSON');
  }
  if (typeof read !== 'object' || read === null) return refuse('expected a JSON object');

  const fields = read as Readonly<Record<string, unknown>>;
  const numberOf = (name: string, missing?: number): number => {
    const value = fields[name] ?? missing;
    return typeof value === 'number' && Number.isFinite(value) ? value : refuse(`field "${name}" must be a number`);
  };
  const textOf = (name: string): string | null => {
    const value = fields[name] ?? null;
    return value === null || typeof value === 'string' ? value : refuse(`field "${name}" must be a string or null`);
  };
  const flagOf = (name: string): boolean | undefined => {
    const value = fields[name];
    return value === undefined || typeof value === 'boolean' ? value : refuse(`field "${name}" must be true or false`);
  };

  const kind = KINDS.find((one) => one === fields['kind']) ?? refuse(`field "kind" must be one of ${KINDS.join(', ')}`);
  const outcome =
    OUTCOMES.find((one) => one === fields['outcome']) ??
    refuse(`field "outcome" must be one of ${OUTCOMES.join(', ')}`);
  const isAnswered = outcome === 'ok';

  const [key, value, swapped, invokedMs] = [textOf('key'), textOf('value'), flagOf('swapped'), numberOf('invokedMs')];
  if (key === null) return refuse('the "key" field is required');
  if ((kind === 'put' || kind === 'swap') && value === null) {
    return refuse(`a ${kind} operation requires the "value" field`);
  }
  if (kind === 'get' && isAnswered && fields['found'] === undefined) {
    return refuse('a get operation with outcome "ok" requires the "found" field');
  }
  if (kind === 'swap' && isAnswered && swapped === undefined) {
    return refuse('a swap operation with outcome "ok" requires the "swapped" field');
  }
  const endedMs = isAnswered ? numberOf('endedMs') : numberOf('endedMs', invokedMs);
  if (endedMs < invokedMs) return refuse('"endedMs" must not be less than "invokedMs"');

  return {
    client: numberOf('client', 0),
    kind,
    key,
    value: kind === 'put' || kind === 'swap' ? value : null,
    expected: kind === 'swap' ? textOf('expected') : null,
    invokedMs,
    endedMs,
    outcome,
    found: fields['found'] === undefined ? undefined : textOf('found'),
    existed: flagOf('existed'),
    swapped: swapped ?? false,
    revision: numberOf('revision', 0),
    via: textOf('via') ?? '?',
  };
}

/**
 * Records client operations and checks that they are linearizable. linearizability.ts searches for a valid order per
 * key; this file checks revisions across all keys.
 */
export type OperationKind = 'get' | 'put' | 'delete' | 'swap';
export type OperationOutcome = 'ok' | 'rejected' | 'unknown';

export interface Operation {
  readonly client: number;
  readonly kind: OperationKind;
  readonly key: string;
  /** The value that a put or swap writes. Values are unique. */
  readonly value: string | null;
  /** The value that a compare-and-swap expects, or null if the key must not exist. */
  readonly expected: string | null;
  readonly invokedMs: number;
  endedMs: number;
  outcome: OperationOutcome | 'pending';
  /**
   * The key's value before the operation, as reported in the response. Undefined if the response omits it. A put, a
   * delete or a successful swap may omit the value.
   */
  found: string | null | undefined;
  /**
   * True if the key existed before a put or delete. Set only if the response does not include the key's previous value.
   */
  readonly existed?: boolean | undefined;
  /** Whether the compare-and-swap succeeded. */
  swapped: boolean;
  /** The store's revision in the response. */
  revision: number;
  /** The member that the request was sent to. */
  readonly via: string;
}

/**
 * Checks that revisions respect real time: if operation A ends before B begins, A's revision must not exceed B's.
 * Checking all keys together finds more violations than checking each key separately.
 */
export function checkRevisions(
  history: readonly Operation[],
): { readonly earlier: Operation; readonly later: Operation } | undefined {
  const known = history.filter(({ outcome }) => outcome === 'ok');
  const byEnd = known.toSorted(byEndTime);
  const byBegin = known.toSorted(byStartTime);

  let ended = 0;
  let highest: Operation | undefined;
  for (const later of byBegin) {
    for (let next = byEnd[ended]; next !== undefined && next.endedMs < later.invokedMs; next = byEnd[ended]) {
      if (highest === undefined || next.revision > highest.revision) highest = next;
      ended += 1;
    }

    if (highest === undefined) continue;
    const minRevision = highest.revision + (isChange(later) ? 1 : 0);
    if (later.revision < minRevision) return { earlier: highest, later };
  }
  return undefined;
}

type Span = Pick<Operation, 'endedMs' | 'invokedMs'>;

export function byEndTime(a: Span, b: Span): number {
  return a.endedMs - b.endedMs;
}

export function byStartTime(a: Span, b: Span): number {
  return a.invokedMs - b.invokedMs;
}

function isChange({ kind, swapped, found, existed }: Operation): boolean {
  return kind === 'put' || (kind === 'swap' && swapped) || (kind === 'delete' && (existed ?? found !== null));
}

export function describeOperation(operation: Operation): string {
  const { client, kind, key, value, expected, invokedMs, endedMs, outcome, found, revision, via } = operation;
  const wanted =
    kind === 'swap'
      ? ` ${stripPadding(expected)} -> ${stripPadding(value)}`
      : kind === 'put'
        ? ` ${stripPadding(value)}`
        : '';
  const response =
    outcome === 'ok'
      ? `found ${stripPadding(found)}${kind === 'swap' ? `, ${operation.swapped ? 'swapped' : 'kept'}` : ''}, revision ${revision}`
      : outcome;
  const end = Number.isFinite(endedMs) ? endedMs.toFixed(3) : '...';
  return `c${client} ${invokedMs.toFixed(3)}-${end} via ${via}: ${kind} ${key}${wanted}: ${response}`;
}

/** Removes the trailing "x" padding from a value, which leaves the value's unique prefix. */
export function stripPadding(value: string | null | undefined): string {
  return typeof value === 'string' ? value.replace(/x+$/, '') : String(value);
}

/** Helpers for the simulator's tests. */
import type { Operation } from '../src/index.js';

let nextMs = 0;

/** Builds an operation. By default it is a successful get that starts right after the previous operation. */
export function operation(partial: Partial<Operation>): Operation {
  nextMs += 2;
  return {
    client: 1,
    kind: 'get',
    key: 'k',
    value: null,
    expected: null,
    invokedMs: nextMs,
    endedMs: nextMs + 1,
    outcome: 'ok',
    found: undefined,
    swapped: false,
    revision: 0,
    via: 'n1',
    ...partial,
  };
}

export function put(value: string, partial: Partial<Operation> = {}): Operation {
  return operation({ kind: 'put', value, ...partial });
}

export function get(found: string | null, partial: Partial<Operation> = {}): Operation {
  return operation({ kind: 'get', found, ...partial });
}

export function swap(expected: string | null, value: string, partial: Partial<Operation> = {}): Operation {
  return operation({ kind: 'swap', expected, value, swapped: true, ...partial });
}

export function remove(partial: Partial<Operation> = {}): Operation {
  return operation({ kind: 'delete', ...partial });
}

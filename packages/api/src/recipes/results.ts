/** Reads the results of a transaction. */
import type { KeyValue, OperationResult } from '../store/backend.js';

export function firstKeyValueOf(result: OperationResult | undefined): KeyValue | undefined {
  return result?.kind === 'range' ? result.keyValues[0] : undefined;
}

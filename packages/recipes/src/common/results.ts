/** Reads the results of a transaction. */
import type { KeyValue, OperationResult } from '@quorate/store/backend/backend';

export function firstKeyValueOf(result: OperationResult | undefined): KeyValue | undefined {
  return result?.kind === 'range' ? result.keyValues[0] : undefined;
}

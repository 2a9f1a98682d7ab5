/** The writes of a queue. */
import type { CallOptions } from '../../arguments/call-options.js';
import type { Condition, Operation, TxnResult } from '../../store/backend.js';
import { BasicStore } from '../../store/basic-store.js';

export function commit(
  store: BasicStore,
  compare: readonly Condition[],
  success: readonly Operation[],
  failure: readonly Operation[] = [],
  call: CallOptions = {},
): Promise<TxnResult> {
  return BasicStore.writesOf(store).run({ compare, success, failure }, call);
}

/** Decides a check of a rate limit by either algorithm: when it is applied, and at the leader before it is proposed. */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Command, LeaseInfo, Operation, PutOperation, Response } from '../model/types.js';
import type { Control } from './control.js';
import { decideSlot, type LimitDecision } from './take-slot.js';
import { decideToken } from './take-token.js';

/** Returns undefined if the put checks no limit. */
export function decideLimit(
  keyspace: Keyspace,
  time: Pick<Control, 'leftMs'>,
  put: PutOperation,
): LimitDecision | undefined {
  if (put.update === undefined) return undefined;
  const { slots, tokens, ttlMs } = put.update;
  if (slots !== undefined) return decideSlot(keyspace, time, put, { slots, ttlMs });
  return tokens === undefined ? undefined : decideToken(keyspace, time, put, { tokens, ttlMs });
}

/** Returns the response to an operation that only checks limits, if all of them are still reached in `aheadMs`. */
export function reachedResponse(
  keyspace: Keyspace,
  control: Control,
  operation: Command['operation'],
  { revision, aheadMs }: { readonly revision: number; readonly aheadMs: number },
): Response | undefined {
  const time = { leftMs: (info: LeaseInfo): number => control.leftMs(info) - aheadMs };
  const refusalOf = (put: Command['operation'] | Operation): Response | undefined => {
    const decision = put.kind === 'put' ? decideLimit(keyspace, time, put) : undefined;
    if (decision === undefined || decision.put !== undefined) return undefined;
    return { kind: 'put', revision, previous: undefined, value: decision.value };
  };
  if (operation.kind !== 'txn') return refusalOf(operation);
  if (operation.compares.length > 0 || operation.failure.length > 0) return undefined;
  const responses: Response[] = [];
  for (const put of operation.success) {
    const response = refusalOf(put);
    if (response === undefined) return undefined;
    responses.push(response);
  }
  return { kind: 'txn', revision, succeeded: true, responses };
}

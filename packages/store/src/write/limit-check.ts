/** Decides a check of a rate limit by either algorithm: when it is applied, and at the leader before it is proposed. */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Command, LeaseInfo, PutOperation, Response } from '../model/types.js';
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

/** Returns the response to an operation that only checks one limit, if that limit is still reached in `aheadMs`. */
export function reachedResponse(
  keyspace: Keyspace,
  control: Control,
  operation: Command['operation'],
  { revision, aheadMs }: { readonly revision: number; readonly aheadMs: number },
): Response | undefined {
  const isWrapped = operation.kind === 'txn' && operation.compares.length === 0 && operation.success.length === 1;
  const put = isWrapped && operation.failure.length === 0 ? operation.success[0] : operation;
  if (put?.kind !== 'put') return undefined;
  const decision = decideLimit(keyspace, { leftMs: (info: LeaseInfo) => control.leftMs(info) - aheadMs }, put);
  if (decision === undefined || decision.put !== undefined) return undefined;
  const response = { kind: 'put', revision, previous: undefined, value: decision.value } as const;
  return isWrapped ? { kind: 'txn', revision, succeeded: true, responses: [response] } : response;
}

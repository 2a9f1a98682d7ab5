/**
 * Evaluates a rate limit check (sliding window or token bucket), both on apply and at the leader before the check is
 * proposed.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import { INDEXING_WORK_BYTES } from '../keyspace/rate-limit-slots.js';
import type { Alarm, Command, LeaseId, LeaseInfo, Operation, PutOperation, Response } from '../model/types.js';
import type { Control } from './control.js';
import { evaluateSlidingWindow, type RateLimitDecision } from './sliding-window.js';
import { evaluateTokenBucket } from './token-bucket.js';
import { TXN_OPERATIONS_MAX, validateOperation } from './txn.js';

/**
 * Maximum work that the leader spends on pre-checking a command. That work cannot pause, so a costlier command goes to
 * the log.
 */
const PRECHECK_WORK_BYTES_MAX = 512 * INDEXING_WORK_BYTES;

/** Returns undefined if the put is not a rate limit check, or if `lookUp` does not find the limit's index. */
export function evaluateRateLimit(
  keyspace: Keyspace,
  time: Pick<Control, 'leftMs'>,
  put: PutOperation,
  lookUp: 'of' | 'atHand' = 'of',
): RateLimitDecision | undefined {
  if (put.update === undefined) return undefined;
  const { slots, tokens, ttlMs } = put.update;
  if (slots !== undefined) {
    const index = keyspace.slots[lookUp](put.key);
    return index && evaluateSlidingWindow(keyspace, time, put, { slots, ttlMs }, index);
  }
  return tokens === undefined ? undefined : evaluateTokenBucket(keyspace, time, put, { tokens, ttlMs });
}

/** The part of StateMachine that precheckRateLimits() reads. */
interface RateLimitStore {
  readonly keyspace: Keyspace;
  readonly revision: number;
  readonly timeMs: number;
  lease(lease: LeaseId): LeaseInfo | undefined;
  alarms(): readonly Alarm[];
  refusalOf(author: Command['author'], operation: Command['operation'], ifCostly: 'denied'): string | undefined;
}

/**
 * Returns the response that a command would get at `timeMs` if it only checks rate limits, and all of them are reached.
 * Changes nothing.
 */
export function precheckRateLimits(
  store: RateLimitStore,
  { operation, author }: Command,
  timeMs: number,
): Response | undefined {
  if (
    store.refusalOf(author, operation, 'denied') !== undefined ||
    store.alarms().some(({ alarm }) => alarm === 'corrupt')
  ) {
    return undefined;
  }

  const { keyspace, revision } = store;
  const nowMs = Math.max(timeMs, store.timeMs);
  const time = { leftMs: ({ lease }: LeaseInfo): number => (store.lease(lease)?.deadlineMs ?? 0) - nowMs };
  const refusalOf = (put: Command['operation'] | Operation): Response | undefined => {
    const decision = put.kind === 'put' ? evaluateRateLimit(keyspace, time, put, 'atHand') : undefined;
    if (decision === undefined || decision.put !== undefined) return undefined;
    return { kind: 'put', revision, previous: undefined, value: decision.value };
  };

  if (operation.kind !== 'txn') return refusalOf(operation);
  if (operation.compares.length > 0 || operation.failure.length > 0) return undefined;

  const responses: Response[] = [];
  const endBytes = keyspace.workBytes + PRECHECK_WORK_BYTES_MAX;
  for (const put of operation.success) {
    if (keyspace.workBytes > endBytes) return undefined;
    const response = refusalOf(put);
    if (response === undefined) return undefined;
    responses.push(response);
  }

  const isValid = validateOperation(operation, TXN_OPERATIONS_MAX) === undefined;
  return isValid ? { kind: 'txn', revision, succeeded: true, responses } : undefined;
}

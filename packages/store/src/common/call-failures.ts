/** The failure of a gRPC call, and what it says about the request's outcome. */
import { type ErrorStatus, refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import type { Outcome } from './errors.js';

export type { EtcdErrorName } from '@quorate/proto';
// Re-exported for the simulator's fake server.
export { ETCD_ERRORS } from '@quorate/proto/etcd-errors';
export { sessionLostMessage } from '@quorate/proto/request-ids';
export { GRPC_CODES } from '@quorate/proto/status';

/** The failure of a call. */
export interface CallFailure extends ErrorStatus {
  /**
   * How far the request got:
   * - `unsent`: no server accepted the request.
   * - `sent`: a server may have accepted the request.
   * - `answered`: a server responded with this error.
   */
  readonly stage: 'unsent' | 'sent' | 'answered';
  readonly cause?: unknown;
  /**
   * Whether the store has recorded this error under the write's request id, so that no attempt at the write is applied.
   */
  readonly isFinal?: boolean;
  /** Milliseconds after which the server may take the request, from its `retry-after`. */
  readonly retryAfterMs?: number | undefined;
  /**
   * Whether the client has other endpoints, or a voter has served it before. A learner is then most likely a member
   * that is still joining.
   */
  readonly expectsVoter?: boolean;
}

export function outcomeOf(failure: CallFailure, isRead: boolean): Outcome {
  const code = failure.stage === 'answered' ? refusalOf(failure) : undefined;
  // etcd, which sends no codes, applies the writes that cross its quota, and then reports them as failed.
  const isFullEtcd = code === 'NoSpace' && failure.refusal === undefined;
  const outcome = code === undefined || isFullEtcd ? 'unknown' : REFUSALS[code].outcome;
  return outcome === 'unknown' && (isRead || failure.stage === 'unsent') ? 'rejected' : outcome;
}

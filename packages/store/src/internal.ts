/** The parts of the store that backends and servers build on. */

export type { DispatchWorker, PlainPutOptions, SendToDispatcher } from './backend/backend.js';
export { instrumentBackend } from './backend/instrumented-backend.js';
export { putOf } from './backend/operations.js';
export { BasicStore } from './basic-store.js';
export { untilAborted } from './common/restarts.js';
export { type FoundLeader, LeaderRoute } from './retries/leader-route.js';
export { type AttemptFailure, DeduplicatedWrite, RequestIdIssuer } from './retries/request-ids.js';
export {
  classifyFailure,
  decideRetry,
  mayAbandonMember,
  preserveUnknownOutcome,
  type RetryContext,
  shouldTryOtherMember,
} from './retries/retries.js';
export { hasStoppedByItself, isReopened, KEPT_STORE } from './stops.js';

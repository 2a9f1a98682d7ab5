/** Errors, clocks and small helpers that this repository's packages share. */

export { bounded, shareDeadline, withBucketWait } from './bounds.js';
export {
  type CallFailure,
  ETCD_ERRORS,
  type EtcdErrorName,
  GRPC_CODES,
  outcomeOf,
  sessionLostMessage,
} from './call-failures.js';
export { pause, systemClock } from './clock.js';
export { invalid, maySucceedAlone, withDetail } from './errors.js';
export { tagAsDeduplicated, withFallback } from './fallback.js';
export { editDistance, nearest } from './nearest.js';
export { type OnProgress, onlyNewProgress, onProgressOf, withIdleTimeout } from './progress.js';
export { outlineOf, parseRecord, truncateText } from './records.js';
export { linkSignals } from './signals.js';
export { addCallerStacks, withCallerStack } from './stacks.js';

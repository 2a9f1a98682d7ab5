/** Errors, clocks and small helpers that this repository's packages share. */

export { backoffMs, jittered } from './backoff.js';
export { budget } from './bounds.js';
export {
  type CallFailure,
  ETCD_ERRORS,
  type EtcdErrorName,
  GRPC_CODES,
  outcomeOf,
  sessionLostMessage,
} from './call-failures.js';
export { pause, systemClock } from './clock.js';
export { afterWrite, invalid, messageOf } from './errors.js';
export { numbered, withFallback } from './fallback.js';
export { editDistance, nearest } from './nearest.js';
export { type OnProgress, onProgressOf, patient, whenFurther } from './progress.js';
export { clipped, outlineOf, recordIn } from './records.js';
export { linked, onAbort } from './signals.js';
export { showCallers, withCaller } from './stacks.js';
export { decodeTextFile, encodingOf } from './text-encoding.js';
export { unreadable } from './unreadable.js';
export { wakeful } from './wakeful-clock.js';

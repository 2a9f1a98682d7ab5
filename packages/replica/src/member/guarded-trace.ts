/** Isolates the member from exceptions thrown by the application's trace callback. */

import { noTrace, type Trace, type Tracer } from '../seams/index.js';
import { faultsTo } from './door.js';

/**
 * Catches exceptions from the trace callback, because a logging failure must not stop the member. They are passed to `onFault`. If
 * there is no such handler, the first exception is reported as a process warning.
 */
export function guardedTrace(trace: Trace | undefined, onFault: ((error: unknown) => void) | undefined): Tracer {
  if (trace === undefined) return noTrace;
  const faulted = onFault === undefined ? warnOnce() : faultsTo(onFault);
  return {
    event: (name, data) => {
      try {
        trace.event(name, data);
      } catch (error) {
        faulted(error);
      }
    },
  };
}

function warnOnce(): (error: unknown) => void {
  let hasWarned = false;
  return (error) => {
    if (hasWarned) return;
    hasWarned = true;
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    process.emitWarning(`the trace of a Quorate member has thrown, the member goes on: ${reason}`, 'QuorateWarning');
  };
}

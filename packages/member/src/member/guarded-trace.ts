/** Isolates the member from exceptions thrown by the application's trace callback. */

import type { Trace, Tracer } from '@quorate/io';
import { systemClock } from '@quorate/io/node';
import { deferredErrorHandler } from './executor.js';
import { warningTrace } from './warning-trace.js';

/**
 * Catches exceptions from the trace callback, because a logging failure must not stop the member. They are passed to
 * `onFault`. If there is no such handler, the first exception is reported as a process warning.
 */
export function guardedTrace(trace: Trace | undefined, onFault: ((error: unknown) => void) | undefined): Tracer {
  if (trace === undefined) return warningTrace(systemClock);
  const faulted = onFault === undefined ? warnOnce() : deferredErrorHandler(onFault);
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
    process.emitWarning(
      `a Quorate member's trace callback threw an error; the member keeps running: ${reason}`,
      'QuorateWarning',
    );
  };
}

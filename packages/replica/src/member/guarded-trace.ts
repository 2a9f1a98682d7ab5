/** Isolates the member from exceptions thrown by the application's trace callback. */

import type { Trace, TraceEvents, Tracer } from '@quorate/io';
import { deferredErrorHandler } from './door.js';

/** An application without a trace must still learn that its data may be wrong, or at risk. */
const WARNING_TRACE: Tracer = {
  event: (name, data) => {
    if (name === 'file-damaged') {
      const { reason } = data as unknown as TraceEvents['file-damaged'];
      const advice =
        'The store writes its data again from memory. Keep cleanups and builds out of its data directory. To erase a store, await close() first';
      process.emitWarning(`${reason}. ${advice}`, { code: 'QUORATE_DIRECTORY' });
    }
    if (name === 'halted' && 'hasLostFiles' in data)
      process.emitWarning((data as unknown as TraceEvents['halted']).reason, { code: 'QUORATE_DIRECTORY' });
    if (name !== 'snapshot-contradicts') return;
    const { reason, kept } = data as unknown as TraceEvents['snapshot-contradicts'];
    const problem = `the leader's data contradicts this member's, which is now in ${kept}: ${reason}`;
    process.emitWarning(`${problem}; see docs/operating/emergencies/member-differs.md`, 'QuorateWarning');
  },
};

/**
 * Catches exceptions from the trace callback, because a logging failure must not stop the member. They are passed to `onFault`. If
 * there is no such handler, the first exception is reported as a process warning.
 */
export function guardedTrace(trace: Trace | undefined, onFault: ((error: unknown) => void) | undefined): Tracer {
  if (trace === undefined) return WARNING_TRACE;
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
      `the trace of a Quorate member threw an error, and the member keeps running: ${reason}`,
      'QuorateWarning',
    );
  };
}

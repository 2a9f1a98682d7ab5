/**
 * Creates errors whose stack reaches the caller's code, at no cost to a call that succeeds.
 *
 * The engine adds the async functions that await a call to the stack of a new error. That works only in a function that
 * has itself awaited the failure: an error made in a socket's listener has no such frames.
 */
import type { GrpcError } from '../common/errors.js';
import { type CallFailure, clientError } from '../common/errors.js';

/**
 * Number of stack frames that the client and the store may put above the caller's. They would use up the default limit
 * of 10.
 */
const OWN_FRAMES_MAX = 20;

export function tracedError(failure: CallFailure, isRead: boolean, endpoint?: string): GrpcError {
  const limit = Error.stackTraceLimit;
  if (!(limit > 0)) return clientError(failure, isRead, endpoint);
  // Reflect.set() does not throw if the program has frozen Error.
  Reflect.set(Error, 'stackTraceLimit', limit + OWN_FRAMES_MAX);
  try {
    return clientError(failure, isRead, endpoint);
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit);
  }
}

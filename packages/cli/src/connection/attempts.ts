/**
 * The ways in which a request to one endpoint fails.
 *
 * A read can always go on to the next endpoint. A write can only if it never reached a member, or was rejected without
 * effect.
 */
import { withAdvice } from '../common/advice.js';
import { CliFailure, EXIT } from '../common/io.js';

/** Statuses of a proxy that got no response from the member, which may have applied the request. */
export const PROXY_FAILURES: ReadonlySet<number> = new Set([502, 503, 504]);

/**
 * Thrown by an attempt that changed nothing and may succeed at the next endpoint. The message starts with the address.
 */
export class TryNext extends Error {}

/** Builds the error for when every endpoint has failed. `reasons` holds each endpoint's error message. */
export function allEndpointsFailed(reasons: readonly string[]): CliFailure {
  return new CliFailure(EXIT.unavailable, [...reasons.slice(0, -1), withAdvice(reasons.at(-1) ?? '')].join('; '));
}

export function outcomeUnknown(reason: string, cause: Error): CliFailure {
  const message = `${reason}; outcome unknown: the change may or may not have been made`;
  return new CliFailure(EXIT.unknown, message, { cause });
}

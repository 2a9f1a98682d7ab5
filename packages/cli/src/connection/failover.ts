/**
 * Tries each endpoint once, for commands that make a single request over HTTP or gRPC.
 *
 * A read can always be retried. A write is retried only if it never reached a member or was rejected without effect. A write whose response
 * was lost is never retried.
 */
import { withAdvice } from '../common/advice.js';
import { CliFailure, EXIT } from '../common/io.js';

/** Statuses of a proxy that got no response from the member, which may have applied the request. */
export const PROXY_FAILURES: ReadonlySet<number> = new Set([502, 503, 504]);

/** Thrown by an attempt that changed nothing and may succeed at the next endpoint. The message starts with the address. */
export class TryNext extends Error {}

/** Resolves with the result of the first attempt that succeeds. Any error other than TryNext ends the search. */
export async function failOver<Result>(
  addresses: readonly string[],
  attempt: (address: string) => Promise<Result>,
): Promise<Result> {
  const reasons: string[] = [];
  for (const address of addresses) {
    try {
      return await attempt(address);
    } catch (error) {
      if (!(error instanceof TryNext)) throw error;
      reasons.push(error.message);
    }
  }
  const last = reasons.pop() ?? '';
  throw new CliFailure(EXIT.unavailable, [...reasons, withAdvice(last)].join('; '));
}

export function outcomeUnknown(reason: string, cause: Error): CliFailure {
  const message = `${reason}; outcome unknown: the change may or may not have been made`;
  return new CliFailure(EXIT.unknown, message, { cause });
}

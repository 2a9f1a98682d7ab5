/** The options that every call has. */

import type { OptionChecks } from './checks.js';
import { checks } from './store-checks.js';

export interface CallOptions {
  /** Timeout in milliseconds. Default: 10 s for a remote store, `requestTimeoutMs` for an embedded member. */
  readonly deadlineMs?: number | undefined;
  /** Ends the call when aborted. */
  readonly signal?: AbortSignal | undefined;
}

export const CALL_OPTION_CHECKS: OptionChecks<CallOptions> = {
  deadlineMs: checks.milliseconds(0),
  signal: checks.signal,
};

/** Replaces a negative `deadlineMs` with 0, for callers that pass what is left of their time. */
export function withoutNegativeDeadline(options: unknown): unknown {
  const deadlineMs = (options as CallOptions | null | undefined)?.deadlineMs;
  return typeof deadlineMs === 'number' && deadlineMs < 0 ? { ...(options as CallOptions), deadlineMs: 0 } : options;
}

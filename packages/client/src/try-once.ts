/**
 * The client's try-once mode, for the command line, which chooses the next endpoint itself. The `quorate` package does not export it.
 *
 * A call makes one attempt, and its deadline is the only timer, so the error says what this one endpoint did.
 */
import type { MessageInit, Method } from '@quorate/proto';
import { type ClientOptions, configOf, DURATION_MAX_MS } from './arguments/client-options.js';
import type { CallOptions } from './arguments/options.js';
import { checkMessage } from './arguments/request.js';
import { Calls } from './calls/calls.js';

const NO_OTHER_TIMERS = { connectTimeoutMs: DURATION_MAX_MS, keepAliveMs: DURATION_MAX_MS } as const;

/** Connects, makes one attempt at the call, and closes the connection. Rejects with a ClientError. */
export async function tryOnce<Request, Response>(
  options: ClientOptions,
  method: Method<Request, Response, 'unary'>,
  request: MessageInit<Request>,
  callOptions: CallOptions,
): Promise<Response> {
  checkMessage('request', request, method.request.name);
  const config = { ...configOf({ ...options, ...NO_OTHER_TIMERS }), triesOnce: true };
  const calls = new Calls(config, { endExpired: () => undefined });
  try {
    return await calls.call(method, request, callOptions);
  } finally {
    await calls.close();
  }
}

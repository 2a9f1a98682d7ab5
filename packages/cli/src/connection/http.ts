/** Requests to the routes that only Quorate's HTTP API has, such as /cluster. Requests to etcd's API use the client (client.ts). */

import { printable } from '@quorate/server/common/printable';
import { socketPathIn } from '@quorate/server/common/shared-socket';
import { type ClientResponse, RequestFailure, send } from '@quorate/server/http-api/client';
import { plainMessage } from '../common/advice.js';
import { CliFailure } from '../common/io.js';
import type { Reach } from './client-command.js';
import { loginHeaders } from './credentials.js';
import { exitCodeOf } from './exit-codes.js';
import { failOver, outcomeUnknown, PROXY_FAILURES, TryNext } from './failover.js';
import { callSecurity } from './tls-options.js';

export interface Call {
  readonly method: 'GET' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  /** Whether the request is safe to repeat. Default: true for GET. */
  readonly isRepeatable?: boolean;
  /** Whether a response with this status sends the request on to the next endpoint. Default: 503, and for a GET also 502 and 504. */
  readonly triesNext?: (status: number) => boolean;
}

/** Asks one member. Rejects with a RequestFailure. */
export async function ask(
  { addresses, tls, credentials, timeoutMs }: Reach,
  address: string,
  call: Call,
): Promise<ClientResponse> {
  return await send({
    ...call,
    address,
    // Only the user may name a socket. Other addresses come from a member's response.
    socketPath: addresses.includes(address) ? socketPathIn(address) : undefined,
    timeoutMs,
    security: await callSecurity(tls),
    headers: loginHeaders(credentials),
  });
}

/** Resolves with the first definitive response of the endpoints. Rejects with a CliFailure. */
export function request(reach: Reach, call: Call): Promise<ClientResponse> {
  const { triesNext = (status) => status === 503 || (call.method === 'GET' && PROXY_FAILURES.has(status)) } = call;
  return failOver(reach.addresses, async (address) => {
    const response = await attempt(reach, address, call);
    if (triesNext(response.status)) throw new TryNext(`${address}: ${errorTextOf(response)}`);
    return response;
  });
}

/** Like request(), but resolves with the body, and rejects if the response is an error. */
export async function succeed(reach: Reach, call: Call): Promise<string> {
  const response = await request(reach, call);
  if (response.status >= 200 && response.status <= 299) return response.body;
  const kind = call.method === 'GET' ? 'unavailable' : 'outcome-unknown';
  throw new CliFailure(exitCodeOf('http', { kind, status: response.status }), errorTextOf(response));
}

/** Extracts the message from an error response, whose body is either `{"error", "message"}` or a line of text. */
export function errorTextOf({ status, body }: ClientResponse): string {
  try {
    const value: unknown = JSON.parse(body);
    if (typeof value === 'object' && value !== null && 'message' in value) return plainMessage(String(value.message));
  } catch {
    // The body is not JSON. Quorate's HTTP API at /key reports errors as a line of text.
  }
  return printable(body.trim()) || `HTTP ${status}`;
}

/** Sends a request to one member. Rejects with TryNext if that is safe, otherwise with a CliFailure. */
export function attempt(reach: Reach, address: string, call: Call): Promise<ClientResponse> {
  const { isRepeatable = call.method === 'GET' } = call;
  return ask(reach, address, call).catch((error: unknown) => {
    if (!(error instanceof RequestFailure)) throw error;
    throw error.kind === 'lost' && !isRepeatable ? outcomeUnknown(error.message, error) : new TryNext(error.message);
  });
}

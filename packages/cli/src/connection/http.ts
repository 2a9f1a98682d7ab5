/**
 * Requests to the routes that only Quorate's HTTP API has, such as /cluster. Requests to etcd's API use the client
 * (client.ts).
 */

import { setTimeout as delay } from 'node:timers/promises';
import { type ClientResponse, RequestFailure, send } from '@quorate/server/calling';
import { printable, socketPathIn } from '@quorate/server/common';
import { plainMessage } from '../common/advice.js';
import { CliFailure } from '../common/io.js';
import { allEndpointsFailed, outcomeUnknown, PROXY_FAILURES, TryNext } from './attempts.js';
import type { ConnectionSettings } from './client-command.js';
import { loginHeaders } from './credentials.js';
import { exitCodeOf } from './exit-codes.js';
import { callSecurity } from './tls-options.js';

/** Time after which the next endpoint is probed too, as in the client's endpoint selection. */
const HEAD_START_MS = 500;
const TIMEOUT_MESSAGE = 'no response in time';

export interface MemberRequest {
  readonly method: 'GET' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  readonly signal?: AbortSignal;
  /** Whether the request is safe to repeat. Default: true for GET. */
  readonly isRepeatable?: boolean;
  /**
   * Whether a response with this status sends the request on to the next endpoint. Default: 503, and for a GET also 502
   * and 504.
   */
  readonly triesNext?: (status: number) => boolean;
}

/**
 * Sends a request to one member, and retries rate-limited requests until the timeout. Rejects with a RequestFailure.
 */
export async function requestMember(
  { addresses, tls, credentials, timeoutMs }: ConnectionSettings,
  address: string,
  call: MemberRequest,
): Promise<ClientResponse> {
  const endMs = performance.now() + timeoutMs;
  const sent = {
    ...call,
    address,
    // Only the user may name a socket. Other addresses come from a member's response.
    socketPath: addresses.includes(address) ? socketPathIn(address) : undefined,
    security: await callSecurity(tls),
    headers: loginHeaders(credentials),
  };

  for (let leftMs = timeoutMs; ; ) {
    const response = await send({ ...sent, timeoutMs: leftMs });
    const { retryAfterMs = Infinity } = response;
    leftMs = Math.floor(endMs - performance.now() - retryAfterMs);
    if (leftMs <= 0 || call.signal?.aborted === true) return response;
    await delay(retryAfterMs);
  }
}

/**
 * Resolves with the first address that responds to a probe or refuses it, or with undefined if all stay silent until
 * the timeout. A frozen member accepts a connection, so only a response shows that it is worth a request.
 */
async function firstResponsive(
  connection: ConnectionSettings,
  addresses: readonly string[],
): Promise<string | undefined> {
  const anonymous = { ...connection, credentials: undefined };
  const probes = addresses.map((address) => ({ address, ending: new AbortController() }));
  const responses = probes.map(async ({ address, ending: { signal } }, index) => {
    await delay(index * HEAD_START_MS, undefined, { signal });
    await requestMember(anonymous, address, { method: 'GET', path: '/version', signal }).catch((error: unknown) => {
      if (error instanceof RequestFailure && error.message.endsWith(TIMEOUT_MESSAGE)) throw error;
    });
    return address;
  });

  const first = await Promise.any(responses).catch(() => undefined);
  for (const { ending } of probes) ending.abort();
  return first;
}

/**
 * Tries each endpoint once, the unresponsive ones last, and resolves with the first result. Any error other than
 * TryNext ends the search. The last endpoint needs no probe unless `probesLast` is set.
 */
export async function failOver<Result>(
  connection: ConnectionSettings,
  attemptAt: (address: string) => Promise<Result>,
  {
    probesLast = false,
    reasons: earlier = [],
  }: { readonly probesLast?: boolean; readonly reasons?: readonly string[] } = {},
): Promise<Result> {
  const reasons = [...earlier];
  const untried = [...connection.addresses];

  while (untried.length > 0) {
    const address = untried.length > 1 || probesLast ? await firstResponsive(connection, untried) : untried[0];
    if (address === undefined) break;
    untried.splice(untried.indexOf(address), 1);

    try {
      return await attemptAt(address);
    } catch (error) {
      if (!(error instanceof TryNext)) throw error;
      reasons.push(error.message);
    }
  }

  throw allEndpointsFailed([...untried.map((address) => `${address}: ${TIMEOUT_MESSAGE}`), ...reasons]);
}

/** Resolves with the first definitive response of the endpoints. Rejects with a CliFailure. */
export function request(connection: ConnectionSettings, call: MemberRequest): Promise<ClientResponse> {
  const { triesNext = (status) => status === 503 || (call.method === 'GET' && PROXY_FAILURES.has(status)) } = call;
  return failOver(connection, async (address) => {
    const response = await attempt(connection, address, call);
    if (triesNext(response.status)) throw new TryNext(`${address}: ${errorTextOf(response)}`);
    return response;
  });
}

/** Like request(), but resolves with the body, and rejects if the response is an error. */
export async function requestOrThrow(connection: ConnectionSettings, call: MemberRequest): Promise<string> {
  const response = await request(connection, call);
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
export function attempt(connection: ConnectionSettings, address: string, call: MemberRequest): Promise<ClientResponse> {
  const { isRepeatable = call.method === 'GET' } = call;
  return requestMember(connection, address, call).catch((error: unknown) => {
    if (!(error instanceof RequestFailure)) throw error;
    throw error.kind === 'lost' && !isRepeatable ? outcomeUnknown(error.message, error) : new TryNext(error.message);
  });
}

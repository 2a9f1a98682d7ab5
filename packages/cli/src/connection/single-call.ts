/** Makes the single call of a command such as `put`: through the client, or as JSON if no endpoint speaks HTTP/2. */

import { Client, StoreError } from '@quorate/client';
import { grpcError } from '@quorate/client/errors';
import { searchOnce } from '@quorate/client/search';
import { messageOf } from '@quorate/common/message-of';
import { GRPC_CODES, type MessageInit, type Method } from '@quorate/proto';
import { outcomeOf } from '@quorate/store/common';
import { plainMessage } from '../common/advice.js';
import { CliFailure, EXIT } from '../common/io.js';
import { allEndpointsFailed, outcomeUnknown, PROXY_FAILURES, TryNext } from './attempts.js';
import { isSharedDirectory, settingsOf, storeFailure } from './client.js';
import type { ConnectionSettings } from './client-command.js';
import { loginHeaders } from './credentials.js';

/** Timeout of the first connection attempt. It grows with each retry, so that a slow member is reached too. */
const FIRST_CONNECT_TIMEOUT_MS = 2_000;

/**
 * Returns a connected client, or the reason why there is none. Retries if the only endpoint times out, because it may
 * be a load balancer.
 */
async function tryConnect(connection: ConnectionSettings, deadlineMs: number): Promise<Client | string> {
  for (let connectTimeoutMs = FIRST_CONNECT_TIMEOUT_MS; ; connectTimeoutMs += FIRST_CONNECT_TIMEOUT_MS / 2) {
    const begunMs = performance.now();
    const timeoutMs = Math.max(1, Math.min(connection.timeoutMs, Math.ceil(deadlineMs - begunMs)));
    const client = new Client({
      ...settingsOf({ ...connection, timeoutMs, credentials: undefined }),
      connectTimeoutMs,
    });

    const problem = await searchOnce(client).then(() => undefined, messageOf);
    if (problem === undefined) return client;

    await client.close();
    // A timer may fire a little early.
    const timedOut = performance.now() - begunMs > 0.95 * connectTimeoutMs;
    if (!timedOut || connection.addresses.length > 1) return problem;
  }
}

/**
 * Makes one gRPC call. Fails at once if no endpoint can be reached. Otherwise the client repeats the call until the
 * timeout, and a write is applied once. `reasons` are the failures of endpoints that `connection` no longer lists.
 */
export async function singleCall<Request, Response>(
  connection: ConnectionSettings,
  method: Method<Request, Response, 'unary'>,
  request: MessageInit<Request>,
  reasons: readonly string[] = [],
): Promise<Response> {
  const { addresses, credentials } = connection;
  const deadlineMs = performance.now() + connection.timeoutMs;
  const client = await tryConnect(connection, deadlineMs);
  if (typeof client === 'string') {
    if (isSharedDirectory(connection)) throw allEndpointsFailed([`${addresses[0]}: ${client}`]);

    const { failOver } = await import('./http.js');
    const timeoutMs = addresses.length > 1 ? connection.timeoutMs : Math.max(1, deadlineMs - performance.now());
    const rest = { ...connection, timeoutMs };
    // Probe even the last endpoint: connecting may have failed because the member is frozen, and a write sent there
    // would have an unknown outcome.
    return await failOver(rest, (address) => callAsJson(rest, address, method, request), { probesLast: true, reasons });
  }

  try {
    // Send the password with the call. Getting a token needs a leader, and a serializable read must work without one.
    return await client.call(method, request, { metadata: loginHeaders(credentials) });
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    const address = error.endpoint?.replace(/^https?:\/\//, '') ?? addresses.join();
    const failure = attemptFailure(address, error);
    if (!(failure instanceof TryNext)) throw failure;

    // The client gives up on a timeout or a rate limit. Both apply per endpoint, so try the other endpoints.
    const others = addresses.filter((one) => one.toLowerCase() !== address.toLowerCase());
    const triesOthers = error.grpcName !== 'UNAVAILABLE' && others.length > 0 && others.length < addresses.length;
    if (!triesOthers) throw allEndpointsFailed([...reasons, failure.message]);
    return await singleCall({ ...connection, addresses: others }, method, request, [...reasons, failure.message]);
  } finally {
    await client.close();
  }
}

/** Makes the call at the JSON gateway, for an endpoint without HTTP/2, such as a proxy. */
async function callAsJson<Request, Response>(
  connection: ConnectionSettings,
  address: string,
  method: Method<Request, Response>,
  request: MessageInit<Request>,
): Promise<Response> {
  const { attempt } = await import('./http.js');
  const isRepeatable = method.name === 'Range';
  const call = {
    method: 'POST',
    path: method.httpPaths[0] ?? '',
    body: method.request.toJson(request),
    isRepeatable,
  } as const;
  const { status, body, refusal } = await attempt(connection, address, call);

  let failure: { readonly code?: unknown; readonly message?: unknown } = {};
  try {
    if (status === 200) return method.response.fromJson(JSON.parse(body));
    failure = { ...JSON.parse(body) };
  } catch {
    // The response did not come from the JSON gateway.
  }

  const { code: grpcCode, message } = failure;
  if (typeof grpcCode !== 'number' || typeof message !== 'string') {
    // A member at its capacity limit refuses in plain text, before its gateway sees the request.
    if (refusal === 'NoRoom') throw new TryNext(`${address}: ${plainMessage(body.trim())}`);
    if (!PROXY_FAILURES.has(status)) {
      throw new CliFailure(EXIT.failed, 'the server does not appear to be running Quorate');
    }
    const outcome = isRepeatable ? 'rejected' : 'unknown';
    throw attemptFailure(address, grpcError(GRPC_CODES.UNAVAILABLE, outcome, `HTTP status ${status}`));
  }

  const outcome = outcomeOf({ grpcCode, message, refusal, stage: 'answered' }, isRepeatable);
  throw attemptFailure(address, grpcError(grpcCode, outcome, message, { refusal }));
}

function attemptFailure(address: string, error: StoreError): Error {
  const reason = `${address}: ${plainMessage(error.message)}`;
  const failure = storeFailure(error, 'once');
  if (failure.exitCode === EXIT.unavailable) return new TryNext(reason);
  return failure.exitCode === EXIT.unknown ? outcomeUnknown(reason, error) : failure;
}

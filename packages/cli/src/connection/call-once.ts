/** Makes a single call of etcd's API, with one attempt at each endpoint. */

import { outcomeOf } from '@quorate/api/common/call-failures';
import { ClientError } from '@quorate/client';
import { tryOnce } from '@quorate/client/try-once';
import { GRPC_CODES, type MessageInit, type Method } from '@quorate/proto';
import { socketPathIn } from '@quorate/server/common/shared-socket';
import { plainMessage } from '../common/advice.js';
import { CliFailure, EXIT } from '../common/io.js';
import { settingsOf, storeFailure } from './client.js';
import type { Reach } from './client-command.js';
import { loginHeaders } from './credentials.js';
import { failOver, outcomeUnknown, PROXY_FAILURES, TryNext } from './failover.js';

/**
 * Makes one call, at the first endpoint that serves it. The call carries the password, because a token needs a login at a voter with a
 * leader, which a serializable read must do without.
 */
export function callOnce<Request, Response>(
  reach: Reach,
  method: Method<Request, Response, 'unary'>,
  request: MessageInit<Request>,
): Promise<Response> {
  return failOver(reach.addresses, async (address) => {
    const settings = settingsOf({ ...reach, addresses: [address], credentials: undefined });
    try {
      return await tryOnce(settings, method, request, { metadata: loginHeaders(reach.credentials) });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const isUnconnected = error.endpoint === undefined && error.grpcName === 'UNAVAILABLE';
      if (!isUnconnected) throw attemptFailure(address, error);
      if (socketPathIn(address) !== undefined) throw new TryNext(`${address}: ${error.message}`);
      return await callAsJson(reach, address, method, request);
    }
  });
}

/** Makes the call at the JSON gateway, for an endpoint without HTTP/2, such as a proxy. */
async function callAsJson<Request, Response>(
  reach: Reach,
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
  const { status, body, refusal } = await attempt(reach, address, call);
  let failure: { readonly code?: unknown; readonly message?: unknown } = {};
  try {
    if (status === 200) return method.response.fromJson(JSON.parse(body));
    failure = { ...JSON.parse(body) };
  } catch {
    // The response did not come from the JSON gateway.
  }
  const { code: grpcCode, message } = failure;
  if (typeof grpcCode !== 'number' || typeof message !== 'string') {
    // A full member refuses in plain text, before its gateway sees the request.
    if (refusal === 'NoRoom') throw new TryNext(`${address}: ${plainMessage(body.trim())}`);
    if (!PROXY_FAILURES.has(status)) throw new CliFailure(EXIT.failed, 'this is not a Quorate member');
    const outcome = isRepeatable ? 'rejected' : 'unknown';
    throw attemptFailure(address, new ClientError(GRPC_CODES.UNAVAILABLE, outcome, `HTTP status ${status}`));
  }
  const outcome = outcomeOf({ grpcCode, message, refusal, stage: 'answered' }, isRepeatable);
  throw attemptFailure(address, new ClientError(grpcCode, outcome, message, { refusal }));
}

function attemptFailure(address: string, error: ClientError): Error {
  const reason = `${address}: ${plainMessage(error.message)}`;
  const failure = storeFailure(error, 'once');
  if (failure.exitCode === EXIT.unavailable) return new TryNext(reason);
  return failure.exitCode === EXIT.unknown ? outcomeUnknown(reason, error) : failure;
}

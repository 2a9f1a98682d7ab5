/** Connects a command to etcd's API through @quorate/client, and turns the client's errors into the command's failure. */

import {
  Client,
  ClientError,
  type ClientOptions as ClientSettings,
  ClientStore,
  connect,
  StoreError,
} from '@quorate/client';
import { GRPC_CODES, type MessageInit, type Method, SERVICES } from '@quorate/proto';
import { socketPathIn } from '@quorate/server/common/shared-socket';
import { plainMessage, withAdvice } from '../common/advice.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { type ClientOptions, contextOf, type Reach } from './client-command.js';
import { loginHeaders } from './credentials.js';
import { type CommandGroup, exitCodeOf } from './exit-codes.js';
import { failOver, outcomeUnknown, TryNext } from './failover.js';

/** The longest duration that the client accepts. */
const NEVER_MS = 2 ** 31 - 1;
/** Settings that leave the call's deadline as the only timer. The client does not retry if its pause would outlast the deadline. */
const ONE_ATTEMPT = { backoffMs: NEVER_MS, connectTimeoutMs: NEVER_MS, keepAliveMs: NEVER_MS } as const;
/** Errors of the JSON gateway itself, which has not passed the request on. */
const GATEWAY_REFUSALS: ReadonlySet<string> = new Set(['this member is starting', 'too many calls under way']);

export const NEEDS_SERVER: string =
  'a shared directory serves only keys, leases and watches: this command needs a server';

export function settingsOf({ addresses, tls, credentials, timeoutMs }: Reach): ClientSettings {
  return {
    endpoints: tls === undefined ? addresses : addresses.map((address) => `https://${address}`),
    callTimeoutMs: Math.min(timeoutMs, NEVER_MS),
    ...(tls && { tls }),
    ...(credentials && { auth: credentials }),
  };
}

export function isShared({ addresses }: Reach): boolean {
  return addresses.some((address) => socketPathIn(address) !== undefined);
}

/** Fails at a shared directory whose host does not answer. A killed host leaves its socket behind, where a lock would wait for ever. */
async function clientOf(reach: Reach): Promise<Client> {
  const { Range } = SERVICES['etcdserverpb.KV'];
  const client = new Client(settingsOf(reach));
  if (!isShared(reach)) return client;
  // The call is repeated until the timeout, because another process may be about to take over.
  await client
    .call(Range, { key: Buffer.from('any'), serializable: true, countOnly: true })
    .catch(async (error: unknown) => {
      await client.close();
      throw clientFailure(error);
    });
  return client;
}

/** Connects to the endpoints in `options`, runs `work`, and closes the connection. Each call is retried until its timeout. */
export async function withStore<Result>(
  io: CliIo,
  options: ClientOptions,
  work: (store: ClientStore) => Promise<Result>,
): Promise<Result> {
  let store: ClientStore | undefined;
  try {
    const context = contextOf(io, options);
    // connect() asks for a server's status, which the host of a shared directory does not serve.
    store = isShared(context) ? new ClientStore(await clientOf(context)) : await connect(settingsOf(context));
    return await work(store);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    throw storeFailure(error);
  } finally {
    await store?.close();
  }
}

/** Converts an error of the store into a message and an exit code. */
export function storeFailure(
  error: StoreError,
  group: CommandGroup = 'store',
  message: string = withAdvice(error.message),
): CliFailure {
  const isUnserved = error instanceof ClientError && error.grpcName === 'UNIMPLEMENTED';
  if (isUnserved && socketPathIn(error.endpoint ?? '') !== undefined)
    return new CliFailure(EXIT.failed, NEEDS_SERVER, { cause: error });
  return new CliFailure(exitCodeOf(group, error), message, { cause: error });
}

/** Like withStore(), for the commands that administer a cluster. */
export async function withClient<Result>(
  io: CliIo,
  options: ClientOptions,
  work: (client: Client) => Promise<Result>,
): Promise<Result> {
  const client = await clientOf(contextOf(io, options));
  try {
    return await work(client);
  } catch (error) {
    throw clientFailure(error);
  } finally {
    await client.close();
  }
}

/** Converts the client error of an administrative command into a message and an exit code. */
export function clientFailure(error: unknown): unknown {
  if (!(error instanceof ClientError)) return error;
  const { endpoint, message } = error;
  return storeFailure(error, 'admin', endpoint === undefined ? message : `${endpoint}: ${message}`);
}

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
    const client = new Client({
      ...settingsOf({ ...reach, addresses: [address], credentials: undefined }),
      ...ONE_ATTEMPT,
    });
    try {
      return await client.call(method, request, { metadata: loginHeaders(reach.credentials) });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const isUnconnected = error.endpoint === undefined && error.grpcName === 'UNAVAILABLE';
      if (isUnconnected && socketPathIn(address) !== undefined) throw new TryNext(`${address}: ${error.message}`);
      if (isUnconnected) return await callAsJson(reach, address, method, request);
      throw attemptFailure(address, error);
    } finally {
      await client.close();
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
  const { status, body } = await attempt(reach, address, call);
  let failure: { readonly code?: unknown; readonly message?: unknown } = {};
  try {
    if (status === 200) return method.response.fromJson(JSON.parse(body));
    failure = { ...JSON.parse(body) };
  } catch {
    // The response did not come from the JSON gateway.
  }
  const { code: grpcCode, message } = failure;
  if (typeof grpcCode !== 'number' || typeof message !== 'string')
    throw new CliFailure(EXIT.failed, 'this is not a Quorate member');
  if (GATEWAY_REFUSALS.has(message)) throw new TryNext(`${address}: ${message}`);
  // gRPC's codes for a refusal map to the HTTP statuses below 500, apart from those of a canceled or aborted call.
  const isRejected =
    isRepeatable || (status < 500 && grpcCode !== GRPC_CODES.CANCELED && grpcCode !== GRPC_CODES.ABORTED);
  throw attemptFailure(address, new ClientError(grpcCode, isRejected ? 'rejected' : 'unknown', message));
}

function attemptFailure(address: string, error: ClientError): Error {
  const reason = `${address}: ${plainMessage(error.message)}`;
  const failure = storeFailure(error, 'once');
  if (failure.exitCode === EXIT.unavailable) return new TryNext(reason);
  return failure.exitCode === EXIT.unknown ? outcomeUnknown(reason, error) : failure;
}

/**
 * Connects a command to etcd's API through @quorate/client, and turns the client's errors into the command's failure.
 */

import { Client, type ClientOptions as ClientSettings, StoreError } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { socketPathIn } from '@quorate/server/common';
import { withAdvice } from '../common/advice.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { type ClientFlags, type ConnectionSettings, contextOf } from './client-command.js';
import { type CommandGroup, exitCodeOf } from './exit-codes.js';

export const NEEDS_SERVER: string =
  'a shared directory serves only keys, leases and watches: this command requires a server';

export function settingsOf({ addresses, tls, credentials, timeoutMs }: ConnectionSettings): ClientSettings {
  return {
    endpoints: tls === undefined ? addresses : addresses.map((address) => `https://${address}`),
    callTimeoutMs: timeoutMs,
    ...(tls && { tls }),
    ...(credentials && { auth: credentials }),
  };
}

export function isSharedDirectory({ addresses }: ConnectionSettings): boolean {
  return addresses.some((address) => socketPathIn(address) !== undefined);
}

/**
 * Creates a client. For a shared directory, first checks that its host process responds. A killed host leaves its
 * socket behind, where `quorate lock` would wait for ever.
 */
export async function createClient(connection: ConnectionSettings): Promise<Client> {
  const { Range } = SERVICES['etcdserverpb.KV'];
  const client = new Client(settingsOf(connection));
  if (!isSharedDirectory(connection)) return client;
  // The call is repeated until the timeout, because another process may be about to take over.
  await client
    .call(Range, { key: Buffer.from('any'), serializable: true, countOnly: true })
    .catch(async (error: unknown) => {
      await client.close();
      throw clientFailure(error);
    });
  return client;
}

const FULL_ETCD =
  'etcd has reached its quota, and may have applied this write: raise its --quota-backend-bytes, and run `etcdctl alarm disarm`';

/** Only etcd leaves open whether it has applied a write that exceeds its quota. */
export function isFullEtcd({ code, outcome }: StoreError): boolean {
  return code === 'no-space' && outcome === 'unknown';
}

/** Converts an error of the store into a message and an exit code. */
export function storeFailure(
  error: StoreError,
  group: CommandGroup = 'store',
  message: string = isFullEtcd(error) ? FULL_ETCD : withAdvice(error.message),
): CliFailure {
  const isUnserved = error.grpcName === 'UNIMPLEMENTED';
  if (isUnserved && socketPathIn(error.endpoint ?? '') !== undefined) {
    return new CliFailure(EXIT.failed, NEEDS_SERVER, { cause: error });
  }
  return new CliFailure(exitCodeOf(group, error), message, { cause: error });
}

/** Like withStore(), for the commands that administer a cluster. */
export async function withClient<Result>(
  io: CliIo,
  options: ClientFlags,
  work: (client: Client) => Promise<Result>,
): Promise<Result> {
  const client = await createClient(contextOf(io, options));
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
  if (!(error instanceof StoreError)) return error;
  const { endpoint, message } = error;
  return storeFailure(error, 'admin', endpoint === undefined ? message : `${endpoint}: ${message}`);
}

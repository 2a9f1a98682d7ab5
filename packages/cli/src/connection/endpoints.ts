/** Determines the endpoints that a command connects to. */
import { addressList, parseAddress } from '@quorate/server/config';
import { CliFailure, EXIT } from '../common/io.js';

export const DEFAULT_ENDPOINT = 'localhost:8888';
export const DEFAULT_TIMEOUT_MS = 30_000;
/** Addresses of the second and third members that `make cluster` starts. */
const LOCAL_CLUSTER_ENDPOINTS: readonly string[] = ['localhost:8889', 'localhost:8890'];

/**
 * Returns the addresses to try if the user gave no endpoint and the default endpoint is down. These are the configured
 * join addresses, followed by the addresses of the members that `make cluster` starts.
 */
export function fallbackEndpoints(env: Readonly<Record<string, string | undefined>>): readonly string[] {
  const joined = addressList.parse(env['QUORATE_JOIN'] || env['SERVICE_RAFT_JOIN_ADDR'] || '') ?? [];
  return [...new Set([...joined, ...LOCAL_CLUSTER_ENDPOINTS])];
}

/**
 * Returns the endpoints from the flags, falling back to QUORATE_ENDPOINTS and then to the default.
 *
 * Each result is a bare host:port. The scheme (`http://` or `https://`) is not needed here, because commandTls()
 * decides whether to use TLS.
 */
export function endpointsFrom(flags: readonly string[], variable: string | undefined): readonly string[] {
  const texts = flags.length > 0 ? flags : [variable ?? ''];
  const endpoints = texts
    .flatMap((text) => text.split(','))
    .map((text) =>
      text
        .trim()
        .replace(/^https?:\/\//, '')
        .replace(/\/$/, ''),
    )
    .filter((text) => text !== '');

  for (const [index, endpoint] of endpoints.entries()) {
    const address = parseAddress(endpoint);
    if (address === undefined || address.host === '' || address.port === 0 || endpoint.includes('@')) {
      // The message omits the address, because other databases take a password there.
      throw new CliFailure(
        EXIT.usage,
        `invalid endpoint number ${index + 1}: expected host:port, and any login in --user`,
      );
    }
  }
  return endpoints.length > 0 ? endpoints : [DEFAULT_ENDPOINT];
}

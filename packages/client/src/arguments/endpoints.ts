/** Checks endpoints and converts them to origins, such as `http://127.0.0.1:2379` or `unix:/run/quorate.sock`. */
import { describeType } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';

const ENDPOINTS_MAX = 64;

const ENDPOINT = /^(?:(https?):\/\/)?((?:\[[0-9A-Fa-f:.]+(?:%[\w.-]+)?\]|[^\s:/@[\]?#]+):\d{1,5})\/?$/;

/**
 * Matches a Unix socket or a Windows pipe as etcd's clients write it: `unix:PATH` or `unix://PATH`. `unix:2379` is a
 * host and a port.
 */
const LOCAL_ENDPOINT = /^unix:(?:\/\/|(?!\/\/|\d+\/?$))(.+)$/s;

export function originsOf(endpoints: unknown): readonly string[] {
  if (!Array.isArray(endpoints)) {
    throw invalid(`endpoints is ${describeType(endpoints)}; expected a list of host:port, such as ['127.0.0.1:2379']`);
  }
  if (endpoints.length < 1 || endpoints.length > ENDPOINTS_MAX) {
    throw invalid(`expected 1 to ${ENDPOINTS_MAX} endpoints, got ${endpoints.length}`);
  }
  return [...new Set(Array.from(endpoints, (endpoint, index) => originOf(`endpoints[${index}]`, endpoint)))];
}

export function originOf(name: string, endpoint: unknown): string {
  if (typeof endpoint === 'string' && LOCAL_ENDPOINT.test(endpoint)) return endpoint;
  const [, scheme = 'http', address] = (typeof endpoint === 'string' && ENDPOINT.exec(endpoint)) || [];
  const port = Number(address?.split(':').at(-1));
  if (address === undefined || port < 1 || port > 65_535) {
    // The message omits the address, because other databases take a password there.
    throw invalid(`${name} is invalid; expected [http://]host:port or unix:PATH, and any login in \`auth\``);
  }
  return `${scheme}://${address}`;
}

/** Returns the path of a Unix socket or a Windows pipe, or undefined for a TCP origin. */
export function socketPathOf(origin: string): string | undefined {
  const path = LOCAL_ENDPOINT.exec(origin)?.[1];
  // Node.js would mistake a numeric path for a port.
  return path === undefined || Number.isNaN(Number(path)) ? path : `./${path}`;
}

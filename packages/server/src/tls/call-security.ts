/** TLS settings for outgoing HTTP requests. */
import { isIP } from 'node:net';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';

export interface CallSecurity {
  /** Whether to fall back to plaintext if a server does not support TLS. */
  readonly isPlainAllowed: boolean;
  /** The returned socket emits `secureConnect` once the server's certificate is verified. */
  connect(host: string, port: number): TLSSocket;
}

/** Calls `options()` again for each connection, because the certificates may have changed. */
export function secureCalls(options: () => ConnectionOptions, isPlainAllowed = false): CallSecurity {
  return {
    isPlainAllowed,
    // SNI allows host names only, not IP addresses.
    connect: (host, port) => connect({ ...(isIP(host) === 0 && { servername: host }), ...options(), host, port }),
  };
}

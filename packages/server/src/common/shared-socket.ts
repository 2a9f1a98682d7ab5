/** Names of the Unix socket at which the host of a shared data directory listens. */

/** The socket's folder and the socket, below the data directory. */
export const HOST_FOLDER: string = '/host';
export const HOST_SOCKET: string = `${HOST_FOLDER}/socket`;

/**
 * The property of a shared store that gives its socket as an endpoint, or undefined after close(). Every copy of the
 * package knows it.
 */
export const SOCKET_ENDPOINT: unique symbol = Symbol.for('quorate.socketEndpoint');

const SCHEME = 'unix://';

export function socketEndpoint(path: string): string {
  return `${SCHEME}${path}`;
}

/** Returns the path in a result of socketEndpoint(), or undefined for host:port. */
export function socketPathIn(endpoint: string): string | undefined {
  return endpoint.startsWith(SCHEME) ? endpoint.slice(SCHEME.length) : undefined;
}

/** Makes one HTTP call to a member. If no response arrives, the result says whether the member may have received the request. */
import { type Agent, type RequestOptions, request } from 'node:http';

export interface HttpCall {
  /** The member's address, as host:port. */
  readonly address: string;
  readonly method: 'DELETE' | 'GET' | 'POST' | 'PUT';
  readonly path: string;
  /** The request body, sent as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
  /** The HTTP agent to use. By default, each call opens a new connection. */
  readonly agent?: Agent;
}

export type HttpResult =
  | { readonly kind: 'answer'; readonly status: number; readonly body: string }
  /** No connection was made, so the member never received the request. */
  | { readonly kind: 'refused'; readonly reason: string }
  /** The connection closed or the request timed out before a response arrived. */
  | { readonly kind: 'lost'; readonly reason: string };

export const HTTP_TIMEOUT_MS = 10_000;

/** Sends the request. Network errors and timeouts are returned as results, not thrown. */
export function httpCall(call: HttpCall): Promise<HttpResult> {
  const { address, method, path, timeoutMs = HTTP_TIMEOUT_MS } = call;
  const body = call.body === undefined ? undefined : JSON.stringify(call.body);
  const colon = address.lastIndexOf(':');
  const options: RequestOptions = {
    host: address.slice(0, colon),
    port: Number(address.slice(colon + 1)),
    method,
    path,
    headers: {
      ...call.headers,
      ...(body === undefined
        ? {}
        : { 'content-type': 'application/json', 'content-length': String(Buffer.byteLength(body)) }),
    },
    agent: call.agent ?? false,
  };
  return new Promise((resolve) => {
    let isConnected = false;
    const fail = (error: Error): void => {
      clearTimeout(timer);
      resolve({ kind: isConnected ? 'lost' : 'refused', reason: reasonOf(error) });
    };
    const outgoing = request(options, (incoming) => {
      let text = '';
      incoming.setEncoding('utf8');
      incoming.on('data', (chunk: string) => (text += chunk));
      incoming.once('error', fail);
      incoming.once('end', () => {
        clearTimeout(timer);
        resolve({ kind: 'answer', status: incoming.statusCode ?? 0, body: text });
      });
    });
    const timer = setTimeout(() => outgoing.destroy(new Error(`no response within ${timeoutMs} ms`)), timeoutMs);
    outgoing.once('socket', (socket) => {
      if (socket.connecting) socket.once('connect', () => (isConnected = true));
      else isConnected = true;
    });
    outgoing.once('error', fail);
    outgoing.end(body);
  });
}

/** Returns the error message. If a host name resolved to several addresses, joins the errors of all connection attempts. */
function reasonOf(error: Error): string {
  if (error instanceof AggregateError) return error.errors.map((one: unknown) => String(one)).join('; ');
  return error.message;
}

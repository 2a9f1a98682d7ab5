/** The HTTP client that the test helpers use. */
import { type Agent, type ClientRequest, type IncomingMessage, request as requestPlainly } from 'node:http';
import { type RequestOptions, request as requestSecurely } from 'node:https';
import { buffer } from 'node:stream/consumers';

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

/** Sends a request over HTTP or HTTPS, and resolves with the response, whose body is still unread. */
export function sendRequest(
  url: string | URL,
  options: RequestOptions,
  body?: string,
  onRequest?: (request: ClientRequest) => void,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = (String(url).startsWith('https:') ? requestSecurely : requestPlainly)(url, options, resolve);
    onRequest?.(request);
    request.on('error', reject).end(body);
  });
}

/**
 * Calls a member. Network errors and timeouts are returned as results, which say whether the member may have received
 * the request.
 */
export async function httpCall(call: HttpCall): Promise<HttpResult> {
  const { address, method, path, agent = false, timeoutMs = HTTP_TIMEOUT_MS } = call;
  const body = call.body === undefined ? undefined : JSON.stringify(call.body);
  const json = body !== undefined && { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
  const options = { method, path, agent, headers: { ...call.headers, ...json } };

  let isConnected = false;
  let timer: NodeJS.Timeout | undefined;
  try {
    const response = await sendRequest(`http://${address}`, options, body, (request) => {
      timer = setTimeout(() => request.destroy(new Error(`no response within ${timeoutMs} ms`)), timeoutMs);
      request.once('socket', (socket) => {
        if (socket.connecting) socket.once('connect', () => (isConnected = true));
        else isConnected = true;
      });
    });
    return { kind: 'answer', status: response.statusCode ?? 0, body: (await buffer(response)).toString() };
  } catch (error) {
    return { kind: isConnected ? 'lost' : 'refused', reason: reasonOf(error as Error) };
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Returns the error message. If a host name resolved to several addresses, joins the errors of all connection attempts.
 */
function reasonOf(error: Error): string {
  if (error instanceof AggregateError) return error.errors.map((one: unknown) => String(one)).join('; ');
  return error.message;
}

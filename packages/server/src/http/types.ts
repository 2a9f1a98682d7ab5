/** Plain data types for requests and responses. Handlers need no socket, so tests and benchmarks can call them. */
import type { Peer } from './peer.js';

export interface HttpRequest {
  /** The HTTP method, in upper case. */
  readonly method: string;
  /** The raw request path, still percent-encoded and including the query. */
  readonly path: string;
  /** Request headers, keyed by lower-case name. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: Uint8Array | undefined;
  /** The sender of the request. Undefined in tests and benchmarks that call a handler directly. */
  readonly peer?: Peer | undefined;
}

export interface HttpResponse {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
  /** A long body, which takes the place of `body` and stays off the heap while its client reads. @internal */
  readonly bytes?: Buffer;
  readonly headers?: Readonly<Record<string, string>>;
  /** Builds the real response, which is large, once its caller has capacity in the memory budget. It does not throw. */
  readonly later?: () => HttpResponse;
}

export interface RequestHandler {
  handle(request: HttpRequest): Promise<HttpResponse> | HttpResponse;
  /** Whether the handler needs the request's body. Other bodies are discarded. */
  readsBody(method: string, path: string): boolean;
  /** Returns the cluster's client addresses, as host:port pairs or URLs. */
  advertisedAddresses(): readonly string[];
  /** Returns the reason why requests time out now, if it is known. */
  timeoutCause?(): string | undefined;
}

export const TEXT = 'text/plain; charset=utf-8';
export const JSON_TYPE = 'application/json';

/** A method of a service, with the codecs of its messages. */
import type { Codec } from './codec.js';

/** A method's streaming mode: unary, server streaming or bidirectional. */
export type MethodKind = 'unary' | 'server-stream' | 'duplex';

export interface Method<Request, Response, Kind extends MethodKind = MethodKind> {
  /** The full name of the service, such as `etcdserverpb.KV`. */
  readonly service: string;
  readonly name: string;
  /** The path of a gRPC call, such as `/etcdserverpb.KV/Range`. */
  readonly path: string;
  readonly kind: Kind;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
  /**
   * The method's HTTP paths in the JSON gateway, all for POST requests. Empty if the gateway does not offer the method.
   */
  readonly httpPaths: readonly string[];
}

export function method<Request, Response, Kind extends MethodKind>(
  service: string,
  name: string,
  kind: Kind,
  request: Codec<Request>,
  response: Codec<Response>,
  httpPaths: readonly string[],
): Method<Request, Response, Kind> {
  return { service, name, path: `/${service}/${name}`, kind, request, response, httpPaths };
}

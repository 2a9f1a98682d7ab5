/** Public API of the gRPC server. The caller registers methods by path and hands over accepted sockets. */

import type { Socket } from 'node:net';
import type { GrpcServerOptions } from './common/options.js';
import { Connections, type GrpcServerStats } from './connections.js';
import type { ServerStreamHandler, StreamHandler, UnaryHandler } from './grpc/api.js';
import type { HttpHandler } from './http2/http-stream.js';

export class GrpcServer {
  readonly #connections: Connections;

  /** Throws a RangeError for invalid or contradictory limits. */
  constructor(options: GrpcServerOptions = {}) {
    this.#connections = new Connections(options);
  }

  /** Registers a method. Register every method before the first accept(). */
  unary(path: string, handler: UnaryHandler): void {
    this.#connections.methods.add(path, { kind: 'unary', handler });
  }

  /**
   * Registers a method's handler for calls of another `grpc-encoding`. That handler gets the message as it was
   * sent. @internal
   */
  unaryEncoded(path: string, encoding: string, handler: UnaryHandler): void {
    this.#connections.methods.addEncoded(path, encoding, { kind: 'unary', handler });
  }

  serverStream(path: string, handler: ServerStreamHandler): void {
    this.#connections.methods.add(path, { kind: 'serverStream', handler });
  }

  /**
   * Registers a client-streaming method. The handler must send its single response with send(), and then call end().
   */
  clientStream(path: string, handler: StreamHandler): void {
    this.#connections.methods.add(path, { kind: 'stream', handler });
  }

  bidi(path: string, handler: StreamHandler): void {
    this.#connections.methods.add(path, { kind: 'stream', handler });
  }

  /**
   * Serves gRPC on a `net.Socket`, or on a `tls.TLSSocket` that has negotiated `h2`. The socket must have no `data`
   * listener. `head` holds any bytes already read from the socket. `certificateName` is the common name in the client's
   * verified certificate.
   *
   * `onHttp` serves the connection's requests that are not gRPC. Without it, they are refused as grpc-go refuses them.
   */
  accept(socket: Socket, head?: Uint8Array, certificateName?: string, onHttp?: HttpHandler): void {
    this.#connections.accept(socket, head, certificateName, onHttp);
  }

  /**
   * Shuts down gracefully: asks clients to start no new calls, and fails calls still open after `graceMs` with
   * UNAVAILABLE. Resolves when every connection is closed.
   */
  close(graceMs: number): Promise<void> {
    return this.#connections.close(graceMs);
  }

  stats(): GrpcServerStats {
    return this.#connections.stats();
  }
}

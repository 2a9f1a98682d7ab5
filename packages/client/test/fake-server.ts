/** Servers that do what a test tells them. */
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream, type ServerOptions } from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { GRPC_CODES, METHODS_BY_PATH } from '@quorate/proto';
import { frameOf, MessageReader } from '../src/transport/framing.js';

export interface FakeServer {
  readonly endpoint: string;
  readonly stop: () => Promise<void>;
}

/**
 * A server that passes every stream to `onStream`. Like etcd, it first refuses an encoding that it does not know, such
 * as a request id's.
 */
export async function fakeServer(
  onStream: (stream: ServerHttp2Stream, path: string, headers: IncomingHttpHeaders) => void,
  options: ServerOptions & { readonly takesRequestIds?: boolean } = {},
): Promise<FakeServer> {
  const server = createServer(options);
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => sockets.add(socket));
  server.on('sessionError', () => undefined);
  server.on('stream', (stream, headers) => {
    stream.on('error', () => undefined);
    if (headers['grpc-encoding'] === undefined || options.takesRequestIds) {
      onStream(stream, headers[':path'] ?? '', headers);
    } else refuse(stream.resume(), GRPC_CODES.UNIMPLEMENTED, 'grpc: Decompressor is not installed');
  });
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  const stop = (): Promise<void> => {
    for (const socket of sockets) socket.destroy();
    return new Promise((resolve) => {
      server.close(() => resolve());
    });
  };
  return { endpoint: `127.0.0.1:${(server.address() as AddressInfo).port}`, stop };
}

/** Ends a call with a status and without a response. */
export function refuse(stream: ServerHttp2Stream, status: number, message: string): void {
  stream.respond(
    { ':status': 200, 'content-type': 'application/grpc', 'grpc-status': status, 'grpc-message': message },
    { endStream: true },
  );
}

/** Ends a call with success. The default response is empty. */
export function succeed(stream: ServerHttp2Stream, frame: Uint8Array = Buffer.alloc(5)): void {
  begin(stream);
  stream.end(frame);
}

function begin(stream: ServerHttp2Stream): void {
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
}

/** The answer that ends a call with an error. */
export class Refusal {
  readonly status: number;
  readonly message: string;
  constructor(status: number, message: string) {
    this.status = status;
    this.message = message;
  }
}

/** Returns whether a request is the one with which a client tries a new connection. */
export function isProbe(path: string): boolean {
  return path.endsWith('/Status');
}

/** Returns the response, or a promise of it, for a request to a method such as `Range`. Undefined means no response. */
export type Answer = (method: string, request: unknown) => unknown;

/** Starts a gRPC server that decodes each request, passes it to the `answer` callback, and sends back the result. */
export async function answeringServer(answer: Answer, options: ServerOptions = {}): Promise<FakeServer> {
  return await fakeServer((stream, path) => {
    const method = METHODS_BY_PATH.get(path);
    if (method === undefined) throw new Error(`there is no method ${path}`);
    const messages = new MessageReader(2 ** 30, {
      message: (message) => {
        void Promise.resolve(answer(method.name, method.request.decode(message))).then((response) => {
          if (response === undefined || stream.destroyed) return;
          if (response instanceof Refusal) return refuse(stream, response.status, response.message);
          if (!stream.headersSent) begin(stream);
          stream.write(frameOf(method.response, response as Record<string, never>));
          if (method.kind === 'unary') stream.end();
        });
      },
    });
    stream.on('data', (chunk: Buffer) => messages.push(chunk, 0, chunk.length));
    stream.on('end', () => stream.end());
  }, options);
}

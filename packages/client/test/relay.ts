/** A proxy for unary calls, which can lose the response to a write after the server has sent it. */
import { once } from 'node:events';
import { connect, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { GRPC_CODES } from '@quorate/proto';
import { REQUEST_ID_PATHS } from '@quorate/proto/request-ids';

interface Response {
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly trailers: IncomingHttpHeaders | undefined;
}

/** Each call has its own connection, so that the server may restart between two calls. */
async function ask(target: string, request: IncomingHttpHeaders, message: Buffer): Promise<Response> {
  const session = connect(`http://${target}`).on('error', () => undefined);
  try {
    const stream = session.request(request).end(message);
    let trailers: IncomingHttpHeaders | undefined;
    stream.on('trailers', (given: IncomingHttpHeaders) => (trailers = given));
    const [[headers], body] = await Promise.all([once(stream, 'response'), buffer(stream)]);
    return { headers: headers as IncomingHttpHeaders, body, trailers };
  } finally {
    session.destroy();
  }
}

export class Relay {
  endpoint = '';
  /** The number of writes that the server has seen, without those whose encoding it has refused. */
  writes = 0;
  readonly #target: string;
  #meanwhile: (() => unknown) | undefined;

  private constructor(target: string) {
    this.#target = target;
  }

  /** Starts a relay that ends with the test. */
  static async to(t: TestContext, target: string): Promise<Relay> {
    const relay = new Relay(target);
    const server = createServer();
    server.on('connection', (socket: Socket) => t.after(() => socket.destroy()));
    server.on(
      'stream',
      (stream, headers) =>
        void relay.#pass(
          stream.on('error', () => undefined),
          headers,
        ),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => void server.close());
    relay.endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    return relay;
  }

  /** Breaks the connection in place of the next write's response, once `meanwhile` has ended. Resets `writes`. */
  loseNext(meanwhile: () => unknown = () => undefined): void {
    this.writes = 0;
    this.#meanwhile = meanwhile;
  }

  async #pass(stream: ServerHttp2Stream, request: IncomingHttpHeaders): Promise<void> {
    const chunks: Buffer[] = [];
    // An async iterator would destroy the stream at the request's end.
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    await once(stream, 'end');
    const response = await ask(this.#target, request, Buffer.concat(chunks)).catch(() => undefined);
    // A client that waits asks for the status, perhaps while the server restarts.
    if (response === undefined) return stream.close();
    const { headers, body, trailers } = response;
    if (REQUEST_ID_PATHS.has(request[':path'] ?? '') && Number(headers['grpc-status']) !== GRPC_CODES.UNIMPLEMENTED) {
      this.writes += 1;
      const meanwhile = this.#meanwhile;
      this.#meanwhile = undefined;
      if (meanwhile !== undefined) {
        await meanwhile();
        stream.session?.destroy();
      }
    }
    if (stream.destroyed) return;
    stream.respond(headers, { endStream: trailers === undefined, waitForTrailers: trailers !== undefined });
    if (trailers !== undefined) stream.on('wantTrailers', () => stream.sendTrailers(trailers)).end(body);
  }
}

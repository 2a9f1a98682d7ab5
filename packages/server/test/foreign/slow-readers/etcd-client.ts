/** A client like etcd's Node.js clients: `@grpc/grpc-js` with default settings, on a dedicated connection. */
import { Client, type ClientDuplexStream, credentials, Metadata, status } from '@grpc/grpc-js';
import type { Codec, MessageInit, Method } from '@quorate/proto';

const TIMEOUT_MS = 120_000;
const OPTIONS = {
  // Without this option all clients of a process share a connection.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.max_receive_message_length': -1,
};

export class EtcdClient {
  readonly #client: Client;

  constructor(endpoint: string) {
    this.#client = new Client(endpoint, credentials.createInsecure(), OPTIONS);
  }

  close(): void {
    this.#client.close();
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: MessageInit<Request>,
    timeoutMs: number = TIMEOUT_MS,
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        method.path,
        encoding(method.request),
        (bytes: Buffer) => method.response.decode(bytes),
        request,
        new Metadata(),
        { deadline: Date.now() + timeoutMs },
        (error, response) => (response === undefined ? reject(error ?? new Error('no response')) : resolve(response)),
      );
    });
  }

  stream<Request, Response>(
    method: Method<Request, Response, 'duplex'>,
  ): ClientDuplexStream<MessageInit<Request>, Response> {
    return this.#client.makeBidiStreamRequest(
      method.path,
      encoding(method.request),
      (bytes: Buffer) => method.response.decode(bytes),
      new Metadata(),
    );
  }
}

export function isTimeout(error: unknown): boolean {
  return (error as { readonly code?: number }).code === status.DEADLINE_EXCEEDED;
}

function encoding<T>(codec: Codec<T>): (message: MessageInit<T>) => Buffer {
  return (message) => Buffer.from(codec.encode(message));
}

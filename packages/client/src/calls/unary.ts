/** One attempt at a call with one request and one response. */
import { messageOf } from '@quorate/common/message-of';
import { type Codec, GRPC_CODES } from '@quorate/proto';
import type { CallFailure } from '../common/errors.js';
import type { Connection } from '../transport/connection.js';
import type { CallDependencies, GrpcCall, GrpcRequest } from '../transport/grpc-call.js';

/** The failure of one attempt to send a call. */
export class UnaryAttemptFailure extends Error {
  readonly failure: CallFailure;
  readonly connection: Connection | undefined;
  constructor(failure: CallFailure, connection: Connection | undefined) {
    super(failure.message);
    this.failure = failure;
    this.connection = connection;
  }
}

/** Sends `frame` on an open connection, and resolves with the decoded response. Rejects with an UnaryAttemptFailure. */
export function sendUnary<Response>(
  connection: Connection,
  request: GrpcRequest,
  frame: Uint8Array,
  codec: Codec<Response>,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const { call } = new UnaryAttempt(connection, request, codec, resolve, reject);
    call.send(frame);
    call.halfClose();
    request.limits.interruptWith(call);
    connection.flushIfMany();
  });
}

class UnaryAttempt<Response> implements CallDependencies {
  readonly call: GrpcCall;
  readonly #connection: Connection;
  readonly #codec: Codec<Response>;
  readonly #resolve: (response: Response) => void;
  readonly #reject: (failure: UnaryAttemptFailure) => void;
  #response: Uint8Array | undefined;

  constructor(
    connection: Connection,
    request: GrpcRequest,
    codec: Codec<Response>,
    resolve: (response: Response) => void,
    reject: (failure: UnaryAttemptFailure) => void,
  ) {
    this.#connection = connection;
    this.#codec = codec;
    this.#resolve = resolve;
    this.#reject = reject;
    this.call = connection.start(request, this);
  }

  message(bytes: Uint8Array): void {
    if (this.#response === undefined) this.#response = bytes;
    else this.call.cancel(GRPC_CODES.INTERNAL, 'the response has more than one message');
  }

  end(failure: CallFailure | undefined): void {
    if (failure !== undefined) return this.#reject(new UnaryAttemptFailure(failure, this.#connection));
    if (this.#response === undefined) {
      return this.end(badResponseFailure('the server completed the call without sending a response message'));
    }
    try {
      this.#resolve(this.#codec.decode(this.#response));
    } catch (error) {
      this.end(badResponseFailure(`the response is malformed: ${messageOf(error)}`, error));
    }
  }
}

function badResponseFailure(message: string, cause?: unknown): CallFailure {
  return { grpcCode: GRPC_CODES.INTERNAL, message, stage: 'sent', cause };
}

/**
 * A small gRPC client on node:http2. It shows a server's responses exactly, and can send requests that no other client
 * would.
 */
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import { GRPC_PREFIX_BYTES, type MessageInit, type Method } from '@quorate/proto';

const CALL_TIMEOUT_MS = 30_000;
/**
 * Memory limit of the HTTP/2 session. It is generous, because Node.js drops responses once the limit is exceeded. The
 * unsent data of refused calls also counts toward the limit.
 */
const SESSION_MEGABYTES = 4_096;
/** Default flow-control window, large enough that it never delays a test. */
const WINDOW_BYTES = 64 * 1024 * 1024;

/** Result of a call: `code` 0 and a reply, or an error code and its message. */
export interface Outcome<Reply> {
  readonly code: number;
  readonly message: string;
  readonly reply: Reply | undefined;
}

function framed(message: Uint8Array): Buffer {
  const bytes = Buffer.alloc(GRPC_PREFIX_BYTES + message.length);
  bytes.writeUInt32BE(message.length, 1);
  bytes.set(message, GRPC_PREFIX_BYTES);
  return bytes;
}

/**
 * Splits incoming bytes into messages. One message may span thousands of chunks, so the chunks are not joined until it
 * is complete.
 */
class Unframer {
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** Number of bytes needed to read the next length prefix or complete message. */
  #wanted = GRPC_PREFIX_BYTES;

  *take(chunk: Buffer): Generator<Buffer> {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    while (this.#bytes >= this.#wanted) {
      const bytes = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks);
      const end = GRPC_PREFIX_BYTES + bytes.readUInt32BE(1);
      const isWhole = bytes.length >= end;
      const rest = isWhole ? bytes.subarray(end) : bytes;
      this.#chunks = [rest];
      this.#bytes = rest.length;
      this.#wanted = isWhole ? GRPC_PREFIX_BYTES : end;
      if (isWhole) yield bytes.subarray(GRPC_PREFIX_BYTES, end);
    }
  }
}

export interface Status {
  readonly code: number;
  readonly message: string;
}

/** Calls `tell` with the stream's gRPC status, taken from the trailers or from a trailers-only response. */
function onStatus(stream: ClientHttp2Stream, tell: (status: Status) => void, lost: (error: Error) => void): void {
  let status: Status | undefined;
  const look = (headers: Readonly<Record<string, unknown>>): void => {
    if (headers['grpc-status'] === undefined) return;
    const text = headers['grpc-message'];
    status = {
      code: Number(headers['grpc-status']),
      message: typeof text === 'string' ? decodeURIComponent(text) : '',
    };
  };
  stream.on('response', look);
  stream.on('trailers', look);
  stream.on('error', lost);
  stream.on('close', () => {
    if (status === undefined) lost(new Error('the stream closed without a status'));
    else tell(status);
  });
}

/** A stream of messages in both directions, or only from the server. */
export class GrpcStream<Request, Reply> {
  readonly status: Promise<Status>;
  readonly #stream: ClientHttp2Stream;
  readonly #method: Method<Request, Reply>;

  constructor(stream: ClientHttp2Stream, method: Method<Request, Reply>, receive: (reply: Reply) => void) {
    this.#stream = stream;
    this.#method = method;
    const unframer = new Unframer();
    stream.on('data', (chunk: Buffer) => {
      for (const message of unframer.take(chunk)) receive(method.response.decode(Buffer.from(message)));
    });
    this.status = new Promise((resolve, reject) => {
      onStatus(stream, resolve, reject);
    });
    // Prevents an unhandled rejection if the caller never awaits the stream's status.
    this.status.catch(() => {});
  }

  send(request: MessageInit<Request>): void {
    this.#stream.write(framed(this.#method.request.encode(request)));
  }

  halfClose(): void {
    this.#stream.end();
  }

  /** Stops reading, so that flow control blocks the server. */
  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  cancel(): void {
    this.#stream.close(constants.NGHTTP2_CANCEL);
  }
}

export class GrpcClient {
  readonly #session: ClientHttp2Session;

  /** `windowBytes` is the flow-control window of each stream. The connection's window is twice as large. */
  constructor(endpoint: string, windowBytes: number = WINDOW_BYTES) {
    this.#session = connect(`http://${endpoint}`, {
      settings: { initialWindowSize: windowBytes },
      maxSessionMemory: SESSION_MEGABYTES,
    });
    this.#session.on('error', () => {});
    this.#session.on('connect', () => this.#session.setLocalWindowSize(2 * windowBytes));
  }

  close(): void {
    this.#session.destroy();
  }

  async call<Request, Reply>(method: Method<Request, Reply>, request: MessageInit<Request>): Promise<Outcome<Reply>> {
    const { bytes, ...status } = await this.callBytes(method.path, method.request.encode(request));
    return { ...status, reply: bytes && method.response.decode(bytes) };
  }

  /** Sends raw bytes, which need not be a valid message. */
  callBytes(path: string, message: Uint8Array): Promise<Status & { readonly bytes: Buffer | undefined }> {
    return new Promise((resolve, reject) => {
      const stream = this.#open(path);
      const timer = setTimeout(() => stream.destroy(new Error(`${path}: no response`)), CALL_TIMEOUT_MS);
      const unframer = new Unframer();
      let bytes: Buffer | undefined;
      stream.on('data', (chunk: Buffer) => {
        for (const reply of unframer.take(chunk)) bytes = Buffer.from(reply);
      });
      onStatus(
        stream,
        (status) => {
          clearTimeout(timer);
          resolve({ ...status, bytes });
        },
        (error) => {
          clearTimeout(timer);
          reject(error);
        },
      );
      stream.end(framed(message));
    });
  }

  stream<Request, Reply>(
    method: Method<Request, Reply>,
    receive: (reply: Reply) => void,
    metadata: Readonly<Record<string, string>> = {},
  ): GrpcStream<Request, Reply> {
    return new GrpcStream(this.#open(method.path, metadata), method, receive);
  }

  #open(path: string, metadata: Readonly<Record<string, string>> = {}): ClientHttp2Stream {
    return this.#session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...metadata,
    });
  }
}

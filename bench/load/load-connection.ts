/**
 * One HTTP/2 connection of the load generator. The generator competes with the measured servers for CPU time, so it
 * does as little as possible. It encodes each method's headers only once, and counts any response message as success.
 *
 * This class implements only the parts of HTTP/2 that Quorate and etcd use.
 */
import { connect, type Socket } from 'node:net';
import { connect as connectSecurely } from 'node:tls';

const FRAME_HEADER_BYTES = 9;
const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const PING = 6;
const NO_ERROR = 0;
const GOAWAY = 7;
const WINDOW_UPDATE = 8;
const END_STREAM = 0x1;
const ACK = 0x1;
const END_HEADERS = 0x4;
const PADDED = 0x8;
const SETTINGS_INITIAL_WINDOW_SIZE = 4;
const WINDOW_BYTES_MAX = 2 ** 31 - 1;
const WINDOW_BYTES_DEFAULT = 65_535;
/** The connection's receive window is refilled each time this many bytes have arrived. */
const WINDOW_REFILL_BYTES = 2 ** 26;

/** Encoded request headers, shared by all calls to one method. */
export type HeaderBlock = Buffer;

/**
 * Encodes a method's request headers once for all calls. The headers are unindexed HPACK literals (RFC 7541 6.2.2),
 * which do not depend on connection state. `origin` may carry an auth token: see SystemMember.origin.
 */
export function headerBlock(origin: string, rpc: string): HeaderBlock {
  const { host, username } = new URL(origin);
  const token = username === '' ? [] : [Buffer.from([0x00]), text('token'), text(decodeURIComponent(username))];
  return Buffer.concat([
    Buffer.from([0x83, 0x86, 0x04]),
    text(rpc),
    Buffer.from([0x01]),
    text(host),
    Buffer.from([0x0f, 0x10]),
    text('application/grpc'),
    Buffer.from([0x00]),
    text('te'),
    text('trailers'),
    ...token,
  ]);
}

function text(value: string): Buffer {
  const bytes = Buffer.from(value, 'latin1');
  // Encode the length as an HPACK integer with a 7-bit prefix (RFC 7541 5.1). This code handles lengths up to 254.
  const length = bytes.length < 0x7f ? [bytes.length] : [0x7f, bytes.length - 0x7f];
  return Buffer.concat([Buffer.from(length), bytes]);
}

interface Stream {
  /** Called for the bytes of DATA frames. */
  readonly data: ((bytes: Buffer) => void) | undefined;
  readonly end: ((answered: boolean) => void) | undefined;
  answered: boolean;
}

export class LoadConnection {
  readonly #socket: Socket;
  readonly #streams = new Map<number, Stream>();
  #nextStream = 1;
  #received: Buffer = Buffer.alloc(0);
  #out: Buffer[] = [];
  #flushing = false;
  #sendWindow = WINDOW_BYTES_DEFAULT;
  #blocked: { frame: Buffer; bytes: number }[] = [];
  #unacknowledged = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => this.#take(chunk));
    socket.on('close', () => {
      for (const stream of this.#streams.values()) stream.end?.(false);
      this.#streams.clear();
    });
    socket.on('error', () => {});
    const settings = Buffer.alloc(6);
    settings.writeUInt16BE(SETTINGS_INITIAL_WINDOW_SIZE, 0);
    settings.writeUInt32BE(WINDOW_BYTES_MAX, 2);
    this.#send(Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1'));
    this.#send(frame(SETTINGS, 0, 0, settings));
    this.#grow(WINDOW_BYTES_MAX - WINDOW_BYTES_DEFAULT);
  }

  static async open(origin: string): Promise<LoadConnection> {
    const { protocol, hostname: host, port } = new URL(origin);
    const isSecure = protocol === 'https:';
    // Like h2load, this tool does not check certificates.
    const socket = isSecure
      ? connectSecurely({ host, port: Number(port), ALPNProtocols: ['h2'], rejectUnauthorized: false })
      : connect({ host, port: Number(port) });
    socket.setNoDelay(true);
    await new Promise<void>((resolve, reject) => {
      socket.once(isSecure ? 'secureConnect' : 'connect', resolve);
      socket.once('error', reject);
    });
    return new LoadConnection(socket);
  }

  /** Makes one unary call. `framedMessage` must include the gRPC length prefix. */
  call(block: HeaderBlock, framedMessage: Uint8Array, end: (answered: boolean) => void): void {
    const id = this.#begin(block, { data: undefined, end, answered: false });
    this.#sendData(id, framedMessage, END_STREAM);
  }

  /**
   * Like call(), but passes the response bytes, including the gRPC prefix, to `done`. Passes undefined if there is no
   * response.
   */
  callForReply(block: HeaderBlock, framedMessage: Uint8Array, done: (bytes: Buffer | undefined) => void): void {
    const chunks: Buffer[] = [];
    const data = (bytes: Buffer): void => {
      chunks.push(Buffer.from(bytes));
    };
    const end = (answered: boolean): void => done(answered ? Buffer.concat(chunks) : undefined);
    const id = this.#begin(block, { data, end, answered: false });
    this.#sendData(id, framedMessage, END_STREAM);
  }

  /** Opens a stream, and returns the function that sends messages on it. */
  stream(block: HeaderBlock, data: (bytes: Buffer) => void): (framedMessage: Uint8Array) => void {
    const id = this.#begin(block, { data, end: undefined, answered: false });
    return (framedMessage) => this.#sendData(id, framedMessage, 0);
  }

  close(): void {
    this.#socket.destroy();
  }

  #begin(block: HeaderBlock, stream: Stream): number {
    const id = this.#nextStream;
    this.#nextStream += 2;
    // A closed socket has no further `close` event that would end the stream.
    if (this.#socket.destroyed) setImmediate(() => stream.end?.(false));
    else this.#streams.set(id, stream);
    this.#send(frame(HEADERS, END_HEADERS, id, block));
    return id;
  }

  /**
   * Sends a DATA frame, or queues it if the connection's flow-control window is too small. The stream's own window is
   * not checked, because the benchmark's messages always fit in it.
   */
  #sendData(id: number, message: Uint8Array, flags: number): void {
    const data = frame(DATA, flags, id, message);
    if (this.#blocked.length > 0 || this.#sendWindow < message.length) {
      this.#blocked.push({ frame: data, bytes: message.length });
      return;
    }
    this.#sendWindow -= message.length;
    this.#send(data);
  }

  #unblock(): void {
    for (
      let first = this.#blocked[0];
      first !== undefined && first.bytes <= this.#sendWindow;
      first = this.#blocked[0]
    ) {
      this.#blocked.shift();
      this.#sendWindow -= first.bytes;
      this.#send(first.frame);
    }
  }

  #send(bytes: Buffer): void {
    this.#out.push(bytes);
    if (this.#flushing) return;
    this.#flushing = true;
    setImmediate(() => {
      this.#flushing = false;
      const { length } = this.#out;
      this.#socket.write(length === 1 ? (this.#out[0] as Buffer) : Buffer.concat(this.#out));
      this.#out = [];
    });
  }

  #grow(bytes: number): void {
    const increment = Buffer.alloc(4);
    increment.writeUInt32BE(bytes, 0);
    this.#send(frame(WINDOW_UPDATE, 0, 0, increment));
  }

  #take(chunk: Buffer): void {
    const bytes = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    let offset = 0;
    while (bytes.length - offset >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(offset, 3);
      const end = offset + FRAME_HEADER_BYTES + length;
      if (end > bytes.length) break;
      const payload = bytes.subarray(offset + FRAME_HEADER_BYTES, end);
      this.#frame(bytes[offset + 3] as number, bytes[offset + 4] as number, bytes.readUInt32BE(offset + 5), payload);
      offset = end;
    }
    this.#received = bytes.subarray(offset);
  }

  #frame(type: number, flags: number, id: number, payload: Buffer): void {
    switch (type) {
      case DATA:
        this.#data(flags, id, payload);
        break;
      case HEADERS:
        if ((flags & END_STREAM) !== 0) this.#end(id);
        break;
      case RST_STREAM:
        this.#end(id);
        break;
      case SETTINGS:
        if ((flags & ACK) === 0) this.#send(frame(SETTINGS, ACK, 0, Buffer.alloc(0)));
        break;
      case PING:
        if ((flags & ACK) === 0) this.#send(frame(PING, ACK, 0, Buffer.from(payload)));
        break;

      case WINDOW_UPDATE:
        if (id !== 0) break;
        this.#sendWindow += payload.readUInt32BE(0);
        this.#unblock();
        break;

      case GOAWAY:
        // A GOAWAY without an error means a graceful shutdown. The server will still answer the calls in progress.
        if (payload.readUInt32BE(4) === NO_ERROR) break;
        console.error(`the server sent GOAWAY: ${payload.subarray(8).toString('latin1')}`);
        this.close();
        break;

      default:
        break;
    }
  }

  #data(flags: number, id: number, payload: Buffer): void {
    if ((flags & PADDED) !== 0) throw new Error('padded DATA');
    this.#unacknowledged += payload.length;
    if (this.#unacknowledged > WINDOW_REFILL_BYTES) {
      this.#grow(this.#unacknowledged);
      this.#unacknowledged = 0;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (payload.length > 0) stream.answered = true;
    stream.data?.(payload);
    if ((flags & END_STREAM) !== 0) this.#end(id);
  }

  #end(id: number): void {
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    stream?.end?.(stream.answered);
  }
}

function frame(type: number, flags: number, id: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes[3] = type;
  bytes[4] = flags;
  bytes.writeUInt32BE(id, 5);
  bytes.set(payload, FRAME_HEADER_BYTES);
  return bytes;
}

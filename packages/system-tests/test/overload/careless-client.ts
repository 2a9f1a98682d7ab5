/**
 * A client that sends too much, leaves it unfinished, and reads no response. Its targets come from the server's own
 * tables.
 */
import { once } from 'node:events';
import { type ClientHttp2Session, connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { connect as connectSecurely } from 'node:tls';
import { type Method, SERVICES } from '@quorate/proto';
import { ROUTES } from '@quorate/server/internal';
import { BODY_BYTES_MAX, CALLS } from '@quorate/server/page';

const KIB = 1024;
const MIB = 1024 * KIB;
/** The prefix of large values. */
export const LARGE = 'large/';

export interface Target {
  readonly method: string;
  readonly path: string;
  readonly isGrpc: boolean;
  /** The largest input that is allowed, without its last byte. */
  readonly unfinished: Buffer;
  /** A whole input near the limit on a write. */
  readonly large: Buffer;
  /** A small input that asks for a large response, where the call has one. */
  readonly greedy: Buffer;
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
/** A request for any method, since each ignores the fields that it does not know. */
const requestOf = (range: object): object => ({ ...range, create_request: { ...range, start_revision: '1' } });
const GREEDY = requestOf({ key: base64(LARGE), range_end: base64('large0') });
const LONG_KEY = { key: base64('k'.repeat(1.4 * MIB)) };
const OPEN_JSON = Buffer.from('{"key":"'.padEnd(4 * MIB, 'A'));
const OPEN_FRAME = framed(Buffer.alloc(2 * MIB)).subarray(0, -1);
const LARGE_JSON = json(LONG_KEY);
const LARGE_WATCH = json({ create_request: LONG_KEY });

function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function httpTarget(method: string, path: string, bytesMax: number): Target {
  const large = path === '/v3/watch' ? LARGE_WATCH : bytesMax >= LARGE_JSON.length ? LARGE_JSON : undefined;
  return {
    method,
    path,
    isGrpc: false,
    unfinished: OPEN_JSON.subarray(0, bytesMax - 1),
    large: large ?? json({ prefix: 'k'.repeat(bytesMax - 100) }),
    greedy: json(path.startsWith('/v3/') ? GREEDY : { prefix: LARGE }),
  };
}

function grpcTarget({ path, request, name }: Method<unknown, unknown>): Target {
  const encoded = (value: object): Buffer => framed(request.encode(request.fromJson(value)));
  const large = encoded(name === 'Watch' ? { create_request: LONG_KEY } : LONG_KEY);
  return { method: 'POST', path, isGrpc: true, unfinished: OPEN_FRAME, large, greedy: encoded(GREEDY) };
}

export function allTargets(): readonly Target[] {
  const methods = Object.values(SERVICES).flatMap((service) => Object.values(service) as Method<unknown, unknown>[]);
  return [
    ...ROUTES.map(([method, path]) => httpTarget(method, path.replace(/\{\w+\}/, 'large%2F0'), 1.5 * MIB)),
    ...methods.flatMap(({ httpPaths }) => httpPaths.slice(0, 1).map((path) => httpTarget('POST', path, 4 * MIB))),
    ...[...CALLS].map(([name, { kind }]) => httpTarget('POST', `/ui/api/1/${name}`, BODY_BYTES_MAX[kind])),
    ...methods.map(grpcTarget),
  ];
}

export class CarelessClient {
  /** Bytes of the unfinished requests that the member has neither answered nor closed. */
  heldBytes = 0;
  /** The text of each refusal for overload, with its count. */
  readonly refusals: Map<string, number> = new Map();
  readonly #port: number;
  readonly #ca: string;
  readonly #token: string | undefined;
  readonly #sockets = new Set<Socket>();
  #session: ClientHttp2Session | undefined;

  constructor(port: number, ca: string, token: string | undefined) {
    this.#port = port;
    this.#ca = ca;
    this.#token = token;
  }

  /** Resolves when the request is sent, or the member has ended it. */
  send(target: Target, input: 'unfinished' | 'large' | 'greedy', isHttp2: boolean): Promise<void> {
    const body = target[input];
    const isWhole = input !== 'unfinished';
    let bytes = isWhole ? 0 : body.length;
    this.heldBytes += bytes;
    const answered = (): void => {
      this.heldBytes -= bytes;
      bytes = 0;
    };
    return isHttp2
      ? this.#overHttp2(target, body, isWhole, answered)
      : this.#overHttp1(target, body, isWhole, answered);
  }

  /** Leaves the open streams of the HTTP/2 connection as they are, and uses a new one from now on. */
  reconnect(): void {
    this.#session = undefined;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #headersOf({ isGrpc }: Target): Record<string, string> {
    return {
      'content-type': isGrpc ? 'application/grpc' : 'application/json',
      'quorate-ui': '1',
      ...(this.#token !== undefined && { authorization: `Bearer ${this.#token}` }),
    };
  }

  #keep<Kept extends Socket>(socket: Kept): Kept {
    this.#sockets.add(socket);
    return socket.on('error', () => {}).once('close', () => this.#sockets.delete(socket));
  }

  #refused(text: string): void {
    this.refusals.set(text, (this.refusals.get(text) ?? 0) + 1);
  }

  #overHttp1(target: Target, body: Buffer, isWhole: boolean, answered: () => void): Promise<void> {
    const socket = this.#keep(connect(this.#port, '127.0.0.1'));
    const headers = {
      ...this.#headersOf(target),
      host: 'localhost',
      'content-length': body.length + (isWhole ? 0 : 1),
    };
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    socket.write(`${target.method} ${target.path} HTTP/1.1\r\n${lines.join('')}\r\n`);
    socket.once('close', answered).once('data', (chunk: Buffer) => {
      answered();
      const [head = '', text = ''] = chunk.toString('latin1', 0, KIB).split('\r\n\r\n');
      if (/^HTTP\/1\.1 (?:429|503) /.test(head) && text !== '') this.#refused(text.trim());
      // Only a success is worth leaving unread. The other connections would just use up the test's file handles.
      if (head.startsWith('HTTP/1.1 200 ') && isWhole) socket.pause();
      else socket.destroy();
    });
    return new Promise((resolve) => socket.once('close', resolve).write(body, () => resolve()));
  }

  async #overHttp2(target: Target, body: Buffer, isWhole: boolean, answered: () => void): Promise<void> {
    const createConnection = (): Socket =>
      this.#keep(connectSecurely({ host: '127.0.0.1', port: this.#port, ca: this.#ca, ALPNProtocols: ['h2'] }));
    // A window of one kibibyte lets a refusal through, and no large response.
    const options = { createConnection, maxSessionMemory: 1000, settings: { initialWindowSize: KIB } };
    this.#session ??= connectHttp2('https://localhost', options)
      .on('error', () => {})
      .once('connect', (session) => session.setLocalWindowSize(64 * MIB));
    const head = { ...this.#headersOf(target), ':method': target.method, ':path': target.path };
    const stream = this.#session.request(head, { endStream: false }).on('error', () => {});
    const note = (headers: IncomingHttpHeaders): void => {
      answered();
      if (['8', '14'].includes(String(headers['grpc-status']))) this.#refused(String(headers['grpc-message']));
      if (!['429', '503'].includes(String(headers[':status']))) return;
      let text = '';
      stream.on('data', (chunk) => {
        text += chunk;
        if (/[\n}]$/.test(text)) this.#refused(text.trim());
      });
    };
    stream.on('response', note).on('trailers', note).once('close', answered);
    const sent = new Promise((resolve) => stream.write(body, resolve));
    if (isWhole) stream.end();
    await Promise.race([sent, once(stream, 'response'), once(stream, 'close')]).catch(() => {});
  }
}

/**
 * A server that reads and writes single HTTP/2 frames, so that a test can be as odd or as broken as a real server or
 * proxy.
 */
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import {
  CLIENT_PREFACE,
  Flag,
  FRAME_BYTES_DEFAULT,
  FRAME_HEADER_BYTES,
  FrameReader,
  FrameType,
  pushString,
  settingsPayload,
  writeFrameHeader,
} from '@quorate/grpc/wire';
import { waitUntil } from '@quorate/testkit';
import { Client, type ClientOptions } from '../src/index.js';
import { withoutRequestIds } from './without-request-ids.js';

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

export type Settings = Parameters<typeof settingsPayload>[0];

export function frame(type: number, flags: number, id: number, ...parts: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(FRAME_HEADER_BYTES), ...parts]);
  writeFrameHeader(bytes, 0, bytes.length - FRAME_HEADER_BYTES, type, flags, id);
  return bytes;
}

export function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Encodes a header block of literals. */
export function block(fields: Readonly<Record<string, string>>): Buffer {
  const bytes: number[] = [];
  for (const [name, value] of Object.entries(fields)) {
    bytes.push(0);
    pushString(bytes, name);
    pushString(bytes, value);
  }
  return Buffer.from(bytes);
}

export const GRPC_HEAD: Buffer = block({ ':status': '200', 'content-type': 'application/grpc' });
export const EMPTY_MESSAGE: Buffer = Buffer.alloc(5);

export function head(id: number): Buffer {
  return frame(FrameType.headers, Flag.endHeaders, id, GRPC_HEAD);
}

export function lastHeaders(id: number, fields: Readonly<Record<string, string>> = { 'grpc-status': '0' }): Buffer {
  return frame(FrameType.headers, Flag.endHeaders | Flag.endStream, id, block(fields));
}

export function data(id: number, bytes: Uint8Array): Buffer {
  return frame(FrameType.data, Flag.none, id, bytes);
}

/** Returns a whole successful response. */
export function success(id: number): Buffer {
  return Buffer.concat([head(id), data(id, EMPTY_MESSAGE), lastHeaders(id)]);
}

/** The server's side of one connection. */
export class Peer {
  readonly socket: Socket;
  readonly frames: Frame[] = [];

  constructor(socket: Socket, settings: Settings, onRequest: (peer: Peer, id: number) => void) {
    this.socket = socket;
    const reader = new FrameReader(
      {
        frame: (type, flags, id, bytes, start, end) => {
          this.frames.push({ type, flags, id, payload: bytes.subarray(start, end) });
          if (type === FrameType.data && flags === Flag.endStream) onRequest(this, id);
        },
      },
      FRAME_BYTES_DEFAULT,
    );
    let prefaceBytes = CLIENT_PREFACE.length;
    socket.setNoDelay(true);
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => {
      reader.push(chunk.subarray(prefaceBytes));
      prefaceBytes = Math.max(0, prefaceBytes - chunk.length);
    });
    this.write(frame(FrameType.settings, Flag.none, 0, settingsPayload(settings)));
  }

  write(...frames: readonly Uint8Array[]): void {
    this.socket.write(Buffer.concat(frames));
  }

  received(type: number): readonly Frame[] {
    return this.frames.filter((one) => one.type === type);
  }

  /** Returns the number of DATA bytes that the client has sent. */
  get dataBytes(): number {
    return this.received(FrameType.data).reduce((sum, { payload }) => sum + payload.length, 0);
  }

  /** Resolves when the client has handled all frames so far, and all that the client could send has arrived. */
  async settle(): Promise<void> {
    // The client answers a ping before it sends the data that became ready in the same turn, so one round trip is not
    // enough.
    for (let round = 0; round < 2; round += 1) {
      const before = this.received(FrameType.ping).length;
      this.write(frame(FrameType.ping, Flag.none, 0, Buffer.alloc(8)));
      await waitUntil(() => this.received(FrameType.ping).length > before, 'the client answers a ping');
    }
  }
}

export interface Scene {
  readonly client: Client;
  readonly endpoint: string;
  readonly peers: readonly Peer[];
  /** Resolves with the first connection, once the client has opened `streams` streams on it. */
  readonly opened: (streams: number) => Promise<Peer>;
}

export interface SceneOptions extends Omit<ClientOptions, 'endpoints'> {
  readonly settings?: Settings;
  /** Called for each complete request. */
  readonly onRequest?: (peer: Peer, id: number) => void;
}

/** Starts a server and makes a client for it. Both end with the test. */
export async function scene(t: TestContext, options: SceneOptions = {}): Promise<Scene> {
  const { settings = [], onRequest = () => undefined, ...clientOptions } = options;
  const peers: Peer[] = [];
  const server = createServer((socket) => peers.push(new Peer(socket, settings, onRequest)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new Client({ endpoints: [endpoint], backoffMs: 1, ...clientOptions });
  withoutRequestIds(t, client);
  t.after(async () => {
    await client.close();
    for (const { socket } of peers) socket.destroy();
    server.close();
  });
  const opened = async (streams: number): Promise<Peer> => {
    await waitUntil(
      () => (peers[0]?.received(FrameType.headers).length ?? 0) >= streams,
      `${streams} streams are open`,
    );
    return peers[0] as Peer;
  };
  return { client, endpoint, peers, opened };
}

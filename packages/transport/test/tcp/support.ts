/** Members on real sockets for tests, and clients that misbehave. */
import assert from 'node:assert/strict';
import { connect, createServer, type Server, type Socket } from 'node:net';
import type { PeerAddress, PeerChannel } from '@quorate/io';
import { systemRandom } from '@quorate/io/node';
import { frameBatch } from '../../src/tcp/framing.js';
import { encodeHandshakeResponse, encodeHello, type Hello } from '../../src/tcp/handshake.js';
import type { TcpLimits } from '../../src/tcp/limits.js';
import { TcpNetwork, type TcpNetworkOptions } from '../../src/tcp/network.js';
import { VERSIONS } from '../../src/wire/versions.js';
import { platform } from '../wire/platform.js';

export const CLUSTER_ID = 77;

export interface Refusal {
  readonly peer: number;
  readonly reason: string;
  readonly why?: string | undefined;
}

/** A TcpNetwork that records everything it reports. */
export class TestMember implements PeerAddress {
  readonly id: number;
  readonly address: string;
  readonly port: number;
  readonly network: TcpNetwork;
  readonly log: MemberLog;

  private constructor(id: number, address: string, port: number, network: TcpNetwork, log: MemberLog) {
    this.id = id;
    this.address = address;
    this.port = port;
    this.network = network;
    this.log = log;
  }

  static async start(id: number, options: Partial<TcpNetworkOptions> = {}): Promise<TestMember> {
    const log = new MemberLog();
    const network = new TcpNetwork({
      listenHost: '127.0.0.1',
      listenPort: 0,
      clusterId: CLUSTER_ID,
      memberId: id,
      isRemoved: () => false,
      platform,
      random: systemRandom,
      trace: { event: (name, data) => log.events.push({ name, ...data }) },
      ...options,
    });
    const { address, port } = await network.start({
      frame: (from, channel, frame) => {
        log.received.push({ from, channel, text: Buffer.from(frame).toString('latin1') });
        log.onFrame?.(from, channel, frame);
      },
      unreachable: (peer) => log.unreachable.push(peer),
      gone: (peer) => log.gone.push(peer),
      introduced: ({ peer, version }) => {
        log.introduced.push(peer);
        log.versions.push(version);
      },
      refused: (peer, reason, why) => log.refused.push({ peer, reason, ...(why === undefined ? {} : { why }) }),
    });
    return new TestMember(id, address, port, network, log);
  }

  send(to: number, channel: PeerChannel, text: string): void {
    this.network.send(to, channel, [Buffer.from(text, 'latin1')]);
  }

  texts(channel: PeerChannel): readonly string[] {
    return this.log.received.filter((frame) => frame.channel === channel).map(({ text }) => text);
  }
}

export class MemberLog {
  readonly received: { readonly from: number; readonly channel: PeerChannel; readonly text: string }[] = [];
  readonly unreachable: number[] = [];
  readonly gone: number[] = [];
  readonly introduced: PeerAddress[] = [];
  /** The highest protocol version that each peer in `introduced` supports, in the same order as `introduced`. */
  readonly versions: number[] = [];
  readonly refused: Refusal[] = [];
  readonly events: Readonly<Record<string, unknown>>[] = [];
  onFrame: ((from: number, channel: PeerChannel, frame: Uint8Array) => void) | undefined;
}

/** A plain connection to a member's port, which can send any bytes. */
export async function knock(port: number): Promise<{ socket: Socket; bytes: () => Buffer; closed: () => boolean }> {
  const socket = connect({ host: '127.0.0.1', port });
  const chunks: Buffer[] = [];
  let closed = false;
  socket.on('data', (chunk) => chunks.push(chunk));
  socket.on('error', () => {});
  socket.on('close', () => {
    closed = true;
  });
  await new Promise((resolve) => {
    socket.once('connect', resolve);
  });
  return { socket, bytes: () => Buffer.concat(chunks), closed: () => closed };
}

export function helloBytes(fields: Partial<Hello> & { to: number }): Uint8Array {
  return encodeHello(platform, {
    speaks: VERSIONS,
    clusterId: CLUSTER_ID,
    from: 50,
    channel: 'control',
    address: 'elsewhere:1',
    ...fields,
  });
}

export function frameOf(text: string): Buffer {
  const payload = Buffer.from(text);
  return Buffer.concat(frameBatch(platform, [{ chunks: [payload], bytes: payload.length }]));
}

/** A member that reads nothing after the handshake, like a stopped process. */
export async function stalledMember(id: number): Promise<{ server: Server; address: string; sockets: Socket[] }> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on('error', () => {});
    socket.once('data', () => {
      socket.write(encodeHandshakeResponse(platform, { speaks: VERSIONS, from: id, refusal: undefined }));
      socket.pause();
    });
  });
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  const bound = server.address();
  assert.ok(bound !== null && typeof bound !== 'string');
  return { server, address: `127.0.0.1:${bound.port}`, sockets };
}

/**
 * Short timeouts, so that a silent peer is detected after a tenth of a second. They count sweeps, so a stall cannot use
 * them up.
 */
export const QUICK: Partial<TcpLimits> = {
  keepaliveMs: 20,
  silenceMs: 100,
  snapshotIdleMs: 60,
};

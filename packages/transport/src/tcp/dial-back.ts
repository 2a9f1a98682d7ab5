/**
 * A link's second way to its peer: the IP address from which that peer has dialled in. A restarted pod has a new address, and dials the
 * other members long before their DNS caches learn it.
 *
 * The IP address replaces only the lookup. The port, the name that the certificate must have, and the handshake stay the same.
 *
 * Behind a NAT or a proxy, the IP address is not the peer's. So the name goes first, and its dials never wait for a dial back to connect.
 */
import type { Socket } from 'node:net';
import { forget, later } from '@quorate/io/node';

/** Milliseconds in which a dial by name must connect before a dial back begins beside it. */
const HEAD_START_MS = 250;

export interface DialBackOptions {
  /** Returns the IP address of the peer's newest open connection to this member, if the peer is known by a name. */
  readonly callerIp: () => string | undefined;
  readonly dial: (ip: string) => Socket;
  readonly timeoutMs: number;
  /** Takes over a socket that has just connected. */
  readonly onConnected: (socket: Socket, ip: string) => void;
}

export class DialBack {
  /** An IP address at which somebody other than the peer has responded. It is not dialled. */
  wrongIp: string | undefined;
  readonly #options: DialBackOptions;
  #socket: Socket | undefined;
  /** The IP address that the socket dials. */
  #ip: string | undefined;
  #headStart: NodeJS.Timeout | undefined;

  constructor(options: DialBackOptions) {
    this.#options = options;
  }

  /** Dials back unless `byName` connects within HEAD_START_MS. */
  race(byName: Socket): void {
    forget(this.#headStart);
    this.#headStart = later(() => {
      if (byName.connecting) this.start();
    }, HEAD_START_MS).unref();
  }

  start(): void {
    const { callerIp, dial, timeoutMs, onConnected } = this.#options;
    const ip = callerIp();
    if (ip === undefined || ip === this.wrongIp) return;
    if (ip === this.#ip && this.#socket?.destroyed === false) return;
    this.#socket?.destroy();
    this.#ip = ip;
    const socket = dial(ip);
    this.#socket = socket;
    const timer = later(() => socket.destroy(), timeoutMs).unref();
    // The link reports the failure of its dial by name, which is the one that an operator can mend.
    socket.on('error', () => {});
    socket.once('close', () => forget(timer));
    socket.once('connect', () => {
      if (socket.destroyed) return;
      forget(timer);
      this.#socket = undefined;
      onConnected(socket, ip);
    });
  }

  cancel(): void {
    forget(this.#headStart);
    this.#socket?.destroy();
  }
}

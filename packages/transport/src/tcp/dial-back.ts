/**
 * Dial-back: a fallback for stale DNS. A link also dials the IP address from which its peer has connected. A restarted
 * pod has a new address, and dials the other members long before their DNS caches learn it. The member keeps these
 * addresses across its own restart, because two pods that restart one after the other both have stale names.
 *
 * The IP address replaces only the DNS lookup. The port, the name that the certificate must have, and the handshake
 * stay the same.
 *
 * Behind a NAT or a proxy, the IP address is not the peer's. So the host name is dialled first, and never waits for a
 * dial-back.
 */
import type { Socket } from 'node:net';
import { clearTimer, realSetTimeout } from '@quorate/io/node';

/** Milliseconds that a dial by host name gets to connect before the peer's source IP is dialled in parallel. */
const HEAD_START_MS = 250;

export interface DialBackOptions {
  /** Returns the IP address of the peer's open connection, or else of an earlier run's, if the peer has a host name. */
  readonly peerSourceIp: () => string | undefined;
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

  /** Dials the peer's source IP too, unless the socket `byName` connects within HEAD_START_MS. */
  race(byName: Socket): void {
    clearTimer(this.#headStart);
    this.#headStart = realSetTimeout(() => {
      if (byName.connecting) this.start();
    }, HEAD_START_MS).unref();
  }

  start(): void {
    const { peerSourceIp, dial, timeoutMs, onConnected } = this.#options;
    const ip = peerSourceIp();
    if (ip === undefined || ip === this.wrongIp) return;
    if (ip === this.#ip && this.#socket?.destroyed === false) return;

    this.#socket?.destroy();
    this.#ip = ip;
    const socket = dial(ip);
    this.#socket = socket;

    const timer = realSetTimeout(() => socket.destroy(), timeoutMs).unref();
    // Ignore errors. The link reports the failure of its dial by host name, which is the one that an operator can fix.
    socket.on('error', () => {});
    socket.once('close', () => clearTimer(timer));
    socket.once('connect', () => {
      if (socket.destroyed) return;
      clearTimer(timer);
      this.#socket = undefined;
      onConnected(socket, ip);
    });
  }

  cancel(): void {
    clearTimer(this.#headStart);
    this.#socket?.destroy();
  }
}

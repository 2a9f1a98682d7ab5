/** Tracks open connections, accepted or dialled, and ends those whose certificate is revoked later. */
import type { TLSSocket } from 'node:tls';
import { isRevoked, type Trust } from './rules.js';

export class RevocableConnections {
  readonly #open = new Map<TLSSocket, readonly string[]>();
  readonly #unsubscribers: readonly (() => void)[];

  /** `end` must destroy the socket. */
  constructor(trust: Trust, end: (socket: TLSSocket) => void) {
    const changed = (): void => {
      for (const [socket, revocationIds] of this.#open) if (isRevoked(revocationIds, trust)) end(socket);
    };
    this.#unsubscribers = [trust.credentials, trust.members].flatMap((one) => one?.listen({ changed }) ?? []);
  }

  add(socket: TLSSocket, revocationIds: readonly string[]): void {
    if (revocationIds.length === 0) return;
    this.#open.set(socket, revocationIds);
    socket.once('close', () => this.#open.delete(socket));
  }

  close(): void {
    for (const stop of this.#unsubscribers) stop();
  }
}

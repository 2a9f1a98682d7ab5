/**
 * Tracks the other Socket.IO servers by their heartbeats. A server is one peer for all its namespaces.
 *
 * A clock cannot tell a dead peer from an unreachable store. So a silent peer is dropped only after several of this
 * server's own heartbeats have passed through the store, without a message from the peer between them.
 */
import { MessageType } from 'socket.io-adapter';
import { MAIN, NO_PEER, type ServerMessage } from './messages.js';

export const HEARTBEAT_MS = 5_000;
const SILENT_MS = HEARTBEAT_MS + 500;
const MISSES_MAX = 5;

interface Peer {
  readonly heardAtMs: number;
  /** Number of this server's heartbeats that have returned since the peer became silent. */
  misses: number;
}

export class PeerServers {
  readonly #peers = new Map<string, Peer>();
  readonly #onGone: (id: string) => void;

  constructor(onGone: (id: string) => void) {
    this.#onGone = onGone;
  }

  get ids(): readonly string[] {
    return [...this.#peers.keys()];
  }

  get hasSilent(): boolean {
    return [...this.#peers.values()].some(isSilent);
  }

  /** Only a heartbeat adds a peer, because a closed server or namespace may still send a user's goodbye. */
  heard({ type, nsp, uid, server: id }: ServerMessage): void {
    if (id === undefined) return;
    const isHeartbeat = type === MessageType.HEARTBEAT || type === MessageType.INITIAL_HEARTBEAT;
    const concernsPeer = uid !== NO_PEER && nsp === MAIN;

    if (type === MessageType.ADAPTER_CLOSE && concernsPeer) this.#drop(id);
    else if ((isHeartbeat && concernsPeer) || this.#peers.has(id)) {
      this.#peers.set(id, { heardAtMs: performance.now(), misses: 0 });
    }
  }

  heardOwnHeartbeat(): void {
    for (const [id, peer] of this.#peers) if (isSilent(peer) && ++peer.misses >= MISSES_MAX) this.#drop(id);
  }

  #drop(id: string): void {
    this.#peers.delete(id);
    this.#onGone(id);
  }
}

function isSilent({ heardAtMs }: Peer): boolean {
  return performance.now() - heardAtMs > SILENT_MS;
}

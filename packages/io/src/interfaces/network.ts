/**
 * The interface of the network that carries frames between members. A frame arrives intact or not at all.
 *
 * Sending never blocks and never fails. A frame may be lost, delayed, repeated (by a reconnect) or overtaken by a frame
 * on another channel. Frames of one channel to one member arrive in order within a connection. Each channel is a
 * connection of its own, so that heartbeats never wait for a large transfer:
 *
 * - `control`: heartbeats, votes, responses, read indexes, forwarded commands and their responses;
 * - `append`: log entries;
 * - `snapshot`: chunks of snapshots.
 */
export type PeerChannel = 'control' | 'append' | 'snapshot';

export const CHANNELS: readonly PeerChannel[] = ['control', 'append', 'snapshot'];

export interface PeerAddress {
  readonly id: number;
  /** host:port of the member's Raft transport. */
  readonly address: string;
}

/** A peer's description of itself at the start of a connection. */
export interface PeerHandshake {
  readonly peer: PeerAddress;
  /** The peer's highest protocol version (transport/src/wire/versions.ts). */
  readonly version: number;
  /** The short id of the peer's data directory, if it has sent one (replica/src/members/directory-ids.ts). */
  readonly mark: number | undefined;
}

export interface Network {
  /**
   * Replaces the set of members to keep connections to. Frames queued for a member that is no longer in the set are
   * dropped.
   */
  setPeers(peers: readonly PeerAddress[]): void;
  /**
   * Queues one frame, given as chunks that must not change afterwards. A full queue drops its oldest frames. Frames
   * addressed to an unknown member are dropped too.
   */
  send(to: number, channel: PeerChannel, chunks: readonly Uint8Array[]): void;
  /** Sends the queued frames immediately. Otherwise they are sent when the current turn of the member's loop ends. */
  flush(): void;
}

/** Callbacks through which the network notifies a member of frames and connection events. */
export interface NetworkInput {
  /**
   * `frame` is only valid during the call: copy whatever must outlive it. Throws a WireError if the frame is malformed.
   */
  frame(from: number, channel: PeerChannel, frame: Uint8Array): void;
  /** Called when a connection to the peer is lost or cannot be made. Frames queued for that peer may be lost. */
  unreachable(peer: number): void;
  /** Called when the peer has accepted a connection from this member. */
  reached?(peer: number): void;
  /**
   * Called when the peer's process seems to be gone: no connection from it is left, and its address refuses a new one.
   * This hint may be repeated, and a firewall can cause a false one.
   */
  gone?(peer: number): void;
  /** Called after a peer's handshake. The peer may not be a known member yet. */
  introduced(handshake: PeerHandshake): void;
  /**
   * Called when a peer has permanently rejected this member. The last argument is a human-readable explanation.
   */
  refused(peer: number, reason: PeerRefusal, why?: string): void;
}

/**
 * `removed`: this member was removed from the cluster. `other-directory`: the peer knows this member's id with another
 * data directory. `duplicate`: another process with this member's id stays connected to the peer.
 */
export type PeerRefusal = 'removed' | 'other-cluster' | 'other-directory' | 'version' | 'duplicate';

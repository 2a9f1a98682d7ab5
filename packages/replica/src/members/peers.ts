/**
 * Tracks this member's peers, their addresses and their reachability.
 *
 * Addresses come from the replicated member list, but a newer address from a peer's handshake takes precedence. While
 * the log is empty, the addresses in the join response are used.
 */

import type { Clock, Network, PeerAddress, PeerHandshake } from '@quorate/io';
import { type ConfigState, configMembers, type MemberId } from '@quorate/raft';
import type { MemberList } from './member-list.js';

class PeerState {
  /** The address in the member list as of the last update, kept to detect address changes. */
  listedAddress: string | undefined;
  /** The address from the peer's handshake, or from another member. */
  reportedAddress: string | undefined;
  /**
   * Addresses that the member list has replaced. A handshake cannot set them until the peer has announced the new one.
   */
  readonly formerAddresses = new Set<string>();
  /** The highest protocol version that the peer supports, from its latest handshake. */
  version: number | undefined;
  directoryId: number | undefined;
  /** The tick of the peer's last handshake or message. Undefined if the connection has broken since. */
  heardTick: number | undefined;
  /** The time of the first contact, in either direction, since the connection last broke. */
  connectedSinceMs: number | undefined;
  /** True if the connection broke, and the peer has sent nothing since. */
  isUnreachable = false;
  /** True if the connection broke, and the peer has not acknowledged this member as its leader since. */
  isCutOff = false;
  ackCount = 0;
  lastAckTick = 0;
  /** The tick at which to disconnect a removed member. */
  disconnectTick: number | undefined;
}

export class Peers {
  readonly #self: MemberId;
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #initial: readonly PeerAddress[];
  readonly #graceTicks: number;
  readonly #peers = new Map<MemberId, PeerState>();
  // These two are not in PeerState, because the stop conditions read them as sets at every tick.
  readonly #handshaken = new Set<MemberId>();
  readonly #removalReporters = new Set<MemberId>();
  #hasSeenMemberList = false;
  #nowTick = 0;
  #connected: readonly PeerAddress[] = [];

  /**
   * `graceTicks` is how long a removed member stays connected, so that it can learn of its removal and receive
   * outstanding replies.
   */
  constructor(
    self: MemberId,
    io: { network: Network; clock: Clock },
    initial: readonly PeerAddress[],
    graceTicks: number,
  ) {
    this.#self = self;
    this.#network = io.network;
    this.#clock = io.clock;
    this.#initial = initial;
    this.#graceTicks = graceTicks;
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
  }

  /** Records a peer's handshake. Returns true if the handshake reports a new address. */
  introduced({ peer, version, mark }: PeerHandshake): boolean {
    const state = this.#stateOf(peer.id);
    state.directoryId = mark;
    state.version = version;
    this.#handshaken.add(peer.id);
    this.#recordContact(state);
    if (peer.address === '') return false;
    if (peer.address === state.listedAddress) state.formerAddresses.clear();
    // Ignore an address that the member list has since replaced. A peer whose address was changed keeps reporting the
    // old, unreachable address until the peer applies that change.
    if (state.formerAddresses.has(peer.address)) return false;
    if (state.reportedAddress === peer.address) return false;
    this.#setReportedAddress(peer.id, peer.address);
    return true;
  }

  /**
   * Records a peer's address that was learned from another member. Returns true if the recorded address has changed.
   *
   * The peer's own handshake takes precedence, so the address is ignored while the peer is connected.
   */
  learnAddress({ id, address }: PeerAddress): boolean {
    const present = this.#connected.find((peer) => peer.id === id);
    if (id === this.#self || present?.address === address) return false;
    if (present !== undefined && this.#hasConnection(id)) return false;
    this.#setReportedAddress(id, address);
    return true;
  }

  /**
   * True if this member has not heard from a leader for `ticks` ticks. One possible cause is that the peers' addresses
   * have changed. Always false in a single-member cluster.
   */
  hasLostLeader(leader: MemberId, ticks: number): boolean {
    if (leader === this.#self || this.isHeardAfter(leader, this.#nowTick - ticks)) return false;
    return this.#connected.length > 0 || !this.#hasSeenMemberList;
  }

  /** The members that the network keeps connections to. */
  get connected(): readonly PeerAddress[] {
    return this.#connected;
  }

  /** Addresses of this member and its connected peers. */
  reachedAt(ownAddress: string): Readonly<Record<MemberId, string>> {
    const reached = this.#connected.filter(({ id }) => this.#hasConnection(id));
    return Object.fromEntries([[this.#self, ownAddress], ...reached.map(({ id, address }) => [id, address])]);
  }

  onDisconnected(id: MemberId): void {
    const state = this.#stateOf(id);
    state.isUnreachable = true;
    state.isCutOff = true;
    state.heardTick = undefined;
    state.connectedSinceMs = undefined;
  }

  /**
   * Records that the peer has accepted a connection. Followers send each other nothing, so after a reset this is their
   * only contact until one of them leads.
   */
  onReached(id: MemberId): void {
    this.#stateOf(id).connectedSinceMs ??= this.#clock.nowMs();
  }

  heardFrom(id: MemberId): void {
    const state = this.#stateOf(id);
    state.isUnreachable = false;
    this.#removalReporters.delete(id);
    this.#recordContact(state);
  }

  /**
   * Records a response to this leader's heartbeat or append. Only such a response shows that a member is up: one that
   * the leader cannot reach still dials in, and asks for votes.
   */
  acknowledgedBy(id: MemberId): void {
    const state = this.#stateOf(id);
    state.isCutOff = false;
    state.ackCount += 1;
    state.lastAckTick = this.#nowTick;
  }

  /** The member has acknowledged this leader after `tick`, and its connection has held since. */
  hasAcknowledgedAfter(id: MemberId, tick: number): boolean {
    return !this.isCutOff(id) && (this.#peers.get(id)?.lastAckTick ?? 0) > tick;
  }

  /**
   * The leader's form of isUnreachable(): the connection to the member broke, and the member has acknowledged nothing
   * since.
   */
  isCutOff(id: MemberId): boolean {
    return this.#peers.get(id)?.isCutOff === true;
  }

  /** The number of acknowledgements from each peer. */
  get acknowledgements(): Readonly<Record<MemberId, number>> {
    return Object.fromEntries(this.#connected.map(({ id }) => [id, this.#peers.get(id)?.ackCount ?? 0]));
  }

  /** The id of each peer's data directory (directory-ids.ts), from its latest handshake. */
  get directoryIds(): ReadonlyMap<MemberId, number | undefined> {
    return new Map([...this.#handshaken].map((id) => [id, this.#peers.get(id)?.directoryId]));
  }

  #stateOf(id: MemberId): PeerState {
    let state = this.#peers.get(id);
    if (state === undefined) {
      state = new PeerState();
      this.#peers.set(id, state);
    }
    return state;
  }

  #hasConnection(id: MemberId): boolean {
    return this.#peers.get(id)?.heardTick !== undefined;
  }

  #setReportedAddress(id: MemberId, address: string): void {
    const state = this.#stateOf(id);
    // The network gets unlisted peers in the order in which their addresses became known, so a first address moves the
    // peer to the end.
    if (state.reportedAddress === undefined) this.#peers.delete(id);
    this.#peers.set(id, state);
    state.reportedAddress = address;
  }

  #recordContact(state: PeerState): void {
    state.heardTick = this.#nowTick;
    state.connectedSinceMs ??= this.#clock.nowMs();
  }

  /** The highest protocol version that a member supports; undefined if the member is not connected. */
  versionOf(id: MemberId): number | undefined {
    return this.#hasConnection(id) ? this.#peers.get(id)?.version : undefined;
  }

  /** Milliseconds since the member connected. The clock measures them, because a busy member skips ticks. */
  connectedMs(id: MemberId): number {
    const sinceMs = this.#peers.get(id)?.connectedSinceMs;
    return sinceMs === undefined ? 0 : this.#clock.nowMs() - sinceMs;
  }

  /** The member is connected and has sent something after `tick`. */
  isHeardAfter(id: MemberId, tick: number): boolean {
    return (this.#peers.get(id)?.heardTick ?? 0) > tick;
  }

  /** Records a peer's report that this member was removed. Returns false for a repeated report. */
  removalReportedBy(id: MemberId): boolean {
    if (this.#removalReporters.has(id)) return false;
    this.#removalReporters.add(id);
    return true;
  }

  /** Peers that reported this member's removal and have sent nothing since. */
  get removalReporters(): ReadonlySet<MemberId> {
    return this.#removalReporters;
  }

  /** True if the connection to the member broke and the member has sent nothing since. */
  isUnreachable(id: MemberId): boolean {
    return this.#peers.get(id)?.isUnreachable === true;
  }

  /**
   * Peers that have completed a handshake since this member started. A handshake proves that the peer has run and has
   * created its log.
   */
  get handshaken(): ReadonlySet<MemberId> {
    return this.#handshaken;
  }

  /** True if it is time to disconnect a removed member. The caller must then call update(). */
  isUpdateDue(nowTick: number): boolean {
    for (const { disconnectTick } of this.#peers.values()) {
      if (disconnectTick !== undefined && disconnectTick <= nowTick) return true;
    }
    return false;
  }

  /** Updates the network's peer list from the current membership. */
  update(memberList: MemberList, config: ConfigState, nowTick: number): void {
    const peers = this.#members(memberList, config);
    for (const peer of this.#connected) {
      if (!memberList.isRemoved(peer.id)) continue;
      const state = this.#stateOf(peer.id);
      state.disconnectTick ??= nowTick + this.#graceTicks;
      if (nowTick < state.disconnectTick) peers.push(peer);
      else state.disconnectTick = undefined;
    }
    this.#connected = peers;
    this.#network.setPeers(peers);
  }

  #onAddressChanged(state: PeerState, from: string, to: string): void {
    // The member list has a new address for the peer. Forget the address from the peer's handshake if it is the old
    // address, because it would override the list. Keep any other handshake address: it may be newer than the list's.
    if (state.reportedAddress === from) state.reportedAddress = undefined;
    if (state.reportedAddress !== to) state.formerAddresses.add(from);
    state.formerAddresses.delete(to);
  }

  #members(memberList: MemberList, config: ConfigState): PeerAddress[] {
    const addresses = new Map<MemberId, string>();
    for (const peer of this.#initial) addresses.set(peer.id, peer.address);

    const members = memberList.list();
    for (const { id, peerAddress } of members) {
      addresses.set(id, peerAddress);
      const state = this.#stateOf(id);
      const before = state.listedAddress;
      if (before !== undefined && before !== peerAddress) this.#onAddressChanged(state, before, peerAddress);
      state.listedAddress = peerAddress;
      this.#hasSeenMemberList = true;
    }

    for (const [id, { reportedAddress }] of this.#peers) {
      if (reportedAddress !== undefined) addresses.set(id, reportedAddress);
    }

    const known = new Set(configMembers(config));
    const peers: PeerAddress[] = [];
    for (const [id, address] of addresses) {
      if (id === this.#self || memberList.isRemoved(id)) continue;
      // Also include peers known only from a handshake. Such a peer may have been added by a log entry that this member
      // has not received yet.
      if (known.has(id) || this.#peers.get(id)?.reportedAddress !== undefined || members.length === 0) {
        peers.push({ id, address });
      }
    }
    return peers;
  }
}

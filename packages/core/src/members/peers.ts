/**
 * Tracks this member's peers, their addresses and their reachability.
 *
 * Addresses come from the replicated directory, but a newer address from a peer's handshake takes precedence. While the log is empty, the
 * addresses in the join response are used.
 */

import type { Clock, Network, PeerAddress, PeerHandshake } from '@quorate/io';
import { type ConfigState, configMembers, type MemberId } from '@quorate/raft';
import type { Directory } from './directory.js';

export class Peers {
  readonly #self: MemberId;
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #initial: readonly PeerAddress[];
  readonly #introduced = new Map<MemberId, string>();
  readonly #met = new Set<MemberId>();
  /** Each member's address in the directory as of the last update, kept to detect address changes. */
  readonly #listed = new Map<MemberId, string>();
  readonly #unreachable = new Set<MemberId>();
  /** Peers whose connection broke, and that have not acknowledged this member as their leader since. */
  readonly #cutOff = new Set<MemberId>();
  /** For each peer, the number of its acknowledgements and the tick of the latest. */
  readonly #acknowledgements = new Map<MemberId, { count: number; tick: number }>();
  /** For each connected peer, the time at which it connected and the tick at which it last sent a message. */
  readonly #contacts = new Map<MemberId, { readonly sinceMs: number; heardTick: number }>();
  #nowTick = 0;
  /** The highest protocol version that each member supports, from its latest handshake. */
  readonly #versions = new Map<MemberId, number>();
  /** The mark of each peer's data directory (directory-marks.ts), from its latest handshake. */
  readonly marks: Map<MemberId, number | undefined> = new Map();
  /** Peers that report that this member was removed. */
  readonly #removalReporters = new Set<MemberId>();
  /** Each member's previous addresses. An address in a handshake is ignored if it is one of these. */
  readonly #outdated = new Map<MemberId, Set<string>>();
  readonly #graceTicks: number;
  /** Removed members that are still connected, and the tick at which to disconnect each. */
  readonly #departing = new Map<MemberId, number>();
  #connected: readonly PeerAddress[] = [];

  /** `graceTicks` is how long a removed member stays connected, so that it can learn of its removal and receive outstanding replies. */
  constructor(
    self: MemberId,
    seams: { network: Network; clock: Clock },
    initial: readonly PeerAddress[],
    graceTicks: number,
  ) {
    this.#self = self;
    this.#network = seams.network;
    this.#clock = seams.clock;
    this.#initial = initial;
    this.#graceTicks = graceTicks;
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
  }

  /** Records a peer's handshake. Returns true if the handshake reports a new address. */
  introduced({ peer, version, mark }: PeerHandshake): boolean {
    this.marks.set(peer.id, mark);
    this.#met.add(peer.id);
    this.#versions.set(peer.id, version);
    this.#contact(peer.id);
    if (peer.address === '') return false;
    // Ignore an address that the member directory has since replaced. A peer whose address was changed keeps reporting the old, unreachable
    // address until the peer applies that change.
    if (this.#outdated.get(peer.id)?.has(peer.address) === true) return false;
    if (this.#introduced.get(peer.id) === peer.address) return false;
    this.#introduced.set(peer.id, peer.address);
    return true;
  }

  /**
   * Records a peer's address that was learned from another member. Returns true if the recorded address has changed.
   *
   * The peer's own handshake takes precedence, so the address is ignored while the peer is connected.
   */
  located({ id, address }: PeerAddress): boolean {
    const present = this.#connected.find((peer) => peer.id === id);
    if (id === this.#self || present?.address === address) return false;
    if (present !== undefined && this.#contacts.has(id)) return false;
    this.#introduced.set(id, address);
    return true;
  }

  /**
   * True if this member has not heard from a leader for `ticks` ticks. One possible cause is that the peers' addresses have changed. Always
   * false in a single-member cluster.
   */
  isLost(leader: MemberId, ticks: number): boolean {
    if (leader === this.#self || this.isHeardAfter(leader, this.#nowTick - ticks)) return false;
    return this.#connected.length > 0 || this.#listed.size === 0;
  }

  /** The members that the network keeps connections to. */
  get connected(): readonly PeerAddress[] {
    return this.#connected;
  }

  /** Addresses of this member and its connected peers. */
  reachedAt(ownAddress: string): Readonly<Record<MemberId, string>> {
    const reached = this.#connected.filter(({ id }) => this.#contacts.has(id));
    return Object.fromEntries([[this.#self, ownAddress], ...reached.map(({ id, address }) => [id, address])]);
  }

  lost(id: MemberId): void {
    this.#unreachable.add(id);
    this.#cutOff.add(id);
    this.#contacts.delete(id);
  }

  heardFrom(id: MemberId): void {
    this.#unreachable.delete(id);
    this.#removalReporters.delete(id);
    this.#contact(id);
  }

  /**
   * Records a response to this leader's heartbeat or append. Only such a response shows that a member is up: one that the leader cannot
   * reach still dials in, and asks for votes.
   */
  acknowledgedBy(id: MemberId): void {
    this.#cutOff.delete(id);
    const known = this.#acknowledgements.get(id);
    if (known === undefined) this.#acknowledgements.set(id, { count: 1, tick: this.#nowTick });
    else {
      known.count += 1;
      known.tick = this.#nowTick;
    }
  }

  /** The member has acknowledged this leader after `tick`, and its connection has held since. */
  hasAcknowledgedAfter(id: MemberId, tick: number): boolean {
    return !this.#cutOff.has(id) && (this.#acknowledgements.get(id)?.tick ?? 0) > tick;
  }

  /** The leader's form of isUnreachable(): the connection to the member broke, and the member has acknowledged nothing since. */
  isCutOff(id: MemberId): boolean {
    return this.#cutOff.has(id);
  }

  /** The number of acknowledgements from each peer. */
  get acknowledgements(): Readonly<Record<MemberId, number>> {
    return Object.fromEntries(this.#connected.map(({ id }) => [id, this.#acknowledgements.get(id)?.count ?? 0]));
  }

  #contact(id: MemberId): void {
    const contact = this.#contacts.get(id);
    if (contact === undefined) this.#contacts.set(id, { sinceMs: this.#clock.nowMs(), heardTick: this.#nowTick });
    else contact.heardTick = this.#nowTick;
  }

  /** The highest protocol version that a member supports; undefined if the member is not connected. */
  versionOf(id: MemberId): number | undefined {
    return this.#contacts.has(id) ? this.#versions.get(id) : undefined;
  }

  /** Milliseconds since the member connected. The clock measures them, because a busy member skips ticks. */
  connectedMs(id: MemberId): number {
    const contact = this.#contacts.get(id);
    return contact === undefined ? 0 : this.#clock.nowMs() - contact.sinceMs;
  }

  /** The member is connected and has sent something after `tick`. */
  isHeardAfter(id: MemberId, tick: number): boolean {
    return (this.#contacts.get(id)?.heardTick ?? 0) > tick;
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
    return this.#unreachable.has(id);
  }

  /** Peers that have completed a handshake since this member started. A handshake proves that the peer has run and has created its log. */
  get met(): ReadonlySet<MemberId> {
    return this.#met;
  }

  /** True if it is time to disconnect a removed member. The caller must then call update(). */
  isUpdateDue(nowTick: number): boolean {
    for (const untilTick of this.#departing.values()) if (untilTick <= nowTick) return true;
    return false;
  }

  /** Updates the network's peer list from the current membership. */
  update(directory: Directory, config: ConfigState, nowTick: number): void {
    const peers = this.#members(directory, config);
    for (const peer of this.#connected) {
      if (!directory.isRemoved(peer.id)) continue;
      const untilTick = this.#departing.get(peer.id) ?? nowTick + this.#graceTicks;
      this.#departing.set(peer.id, untilTick);
      if (nowTick < untilTick) peers.push(peer);
      else this.#departing.delete(peer.id);
    }
    this.#connected = peers;
    this.#network.setPeers(peers);
  }

  #moved(id: MemberId, from: string, to: string): void {
    // The member directory has a new address for the peer. Forget the address from the peer's handshake if it is the old address, because
    // it would override the directory. Keep any other handshake address: it may be newer than the directory's.
    if (this.#introduced.get(id) === from) this.#introduced.delete(id);
    const outdated = this.#outdated.get(id) ?? new Set();
    outdated.add(from);
    outdated.delete(to);
    this.#outdated.set(id, outdated);
  }

  #members(directory: Directory, config: ConfigState): PeerAddress[] {
    const addresses = new Map<MemberId, string>();
    for (const peer of this.#initial) addresses.set(peer.id, peer.address);
    const members = directory.list();
    for (const { id, peerAddress } of members) {
      addresses.set(id, peerAddress);
      const before = this.#listed.get(id);
      if (before !== undefined && before !== peerAddress) this.#moved(id, before, peerAddress);
      this.#listed.set(id, peerAddress);
    }
    for (const [id, address] of this.#introduced) addresses.set(id, address);
    const known = new Set(configMembers(config));
    const peers: PeerAddress[] = [];
    for (const [id, address] of addresses) {
      if (id === this.#self || directory.isRemoved(id)) continue;
      // Also include peers known only from a handshake. Such a peer may have been added by a log entry that this member has not received
      // yet.
      if (known.has(id) || this.#introduced.has(id) || members.length === 0) peers.push({ id, address });
    }
    return peers;
  }
}

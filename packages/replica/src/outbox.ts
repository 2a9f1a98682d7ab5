/**
 * Encodes and sends a member's messages.
 *
 * Two kinds of message are delayed briefly, because they usually become redundant:
 * - Under load or in a series of writes, an append that carries only a commit index (timing/commit-notices.ts).
 * - A heartbeat that confirms a read, if the other followers will probably form a quorum without it
 *   (timing/spare-heartbeats.ts).
 */
import type { AppendMessage, HeartbeatMessage, MemberId, Message, Ready } from '@quorate/raft';
import { PeerEncoder, type PeerMessage } from '@quorate/transport/wire';
import type { ReplicaIo } from './dependencies.js';
import { channelOf } from './requests/channels.js';
import { CommitNotices } from './timing/commit-notices.js';
import { type HeartbeatRounds, SpareHeartbeats } from './timing/spare-heartbeats.js';
import type { TurnMeter } from './turn-meter.js';

export interface OutboxDependencies extends Pick<ReplicaIo, 'network' | 'platform'> {
  readonly rounds: HeartbeatRounds;
  readonly turns: TurnMeter;
  readonly isEncrypted: boolean;
  sendSnapshot(message: Extract<Message, { readonly type: 'install-snapshot' }>): void;
  /** Schedules a delayed call to sendPostponed(). */
  requestPostponed(): void;
}

export class Outbox {
  readonly notices: CommitNotices;
  readonly spares: SpareHeartbeats;
  readonly #deps: OutboxDependencies;
  readonly #encoder: PeerEncoder;

  constructor(deps: OutboxDependencies) {
    this.#deps = deps;
    this.#encoder = new PeerEncoder(deps.platform);
    const send = (message: AppendMessage | HeartbeatMessage): void =>
      this.sendPeer(message.to, { kind: 'raft', message });
    this.notices = new CommitNotices(send);
    this.spares = new SpareHeartbeats(deps.rounds, send);
  }

  /**
   * Handles the messages in a batch of Raft's output (a Ready): sends each one now or postpones it. Messages that must
   * wait for the log write are not handled here. Returns whether a lone write's notices are due once it is applied.
   */
  sendReady({ messages, committedEntries }: Ready, nowTick: number): boolean {
    if (messages.length === 0) return false;

    // Notify followers at once when a configuration change is committed. Any delay would hold up the next configuration
    // change, which waits until all members have seen the previous one.
    const commitsWrites = committedEntries.length > 0 && committedEntries.every(({ type }) => type === 'normal');
    const { isQuiet, startedMs } = this.#deps.turns;
    const areNoticesDue = commitsWrites && isQuiet && !this.notices.continueSeries(startedMs);
    const asksAll = isQuiet && !this.#deps.isEncrypted;

    let hasSent = false;
    let needsTimer = false;
    for (const message of messages) {
      if (commitsWrites && message.type === 'append' && message.entries.length === 0) {
        this.notices.postpone(message);
        needsTimer ||= !areNoticesDue;
      } else if (message.type === 'heartbeat' && this.spares.postpone(message, nowTick, asksAll)) {
        needsTimer = true;
      } else {
        this.send(message);
        hasSent = true;
      }
    }

    // Send the queued frames now, so that peers can work while this member writes its log or responds to clients.
    if (hasSent) this.#deps.network.flush();
    if (needsTimer) this.#deps.requestPostponed();
    return areNoticesDue;
  }

  sendPostponed(): void {
    const hasSpares = this.spares.sendOld();
    if (this.notices.sendOld() || hasSpares) this.#deps.requestPostponed();
  }

  leadershipLost(): void {
    this.notices.sendAll();
    this.spares.reset();
  }

  send(message: Message): void {
    const { type, to } = message;
    if (type === 'append' || type === 'install-snapshot') this.notices.supersede(to);
    else if (type === 'read-index-response') this.notices.sendTo(to);
    if (message.type === 'install-snapshot') this.#deps.sendSnapshot(message);
    else this.sendPeer(to, { kind: 'raft', message });
  }

  sendPeer(to: MemberId, message: PeerMessage): void {
    // Before replying to a forwarded request, send any postponed commit index to the forwarding member. That member
    // cannot respond to its client until it has learned the commit index and applied the entry.
    if (message.kind === 'forward-reply') this.notices.sendTo(to);
    this.#deps.turns.messagesSent += 1;
    this.#deps.network.send(to, channelOf(message), this.#encoder.encode(message));
  }
}

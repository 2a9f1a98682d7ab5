/**
 * Sends snapshots to followers that need entries which this member no longer has.
 *
 * A transfer streams a frozen state in chunks over the snapshot channel. A window of unacknowledged chunks and a limit on bytes per second
 * keep the transfer from delaying heartbeats and appends. The follower acknowledges what its disk has confirmed. Unacknowledged chunks are
 * kept, so that a transfer continues after a lost connection. A follower that restarts loses the chunks received so far and rejects the
 * transfer, and Raft then starts a new transfer.
 */
import type { MemberId } from '@quorate/raft';
import type { Tracer } from '../../seams/index.js';
import type { PeerMessage, SnapshotAck } from '../../wire/messages.js';
import { SNAPSHOT_CHUNKS_PER_TURN_MAX, SNAPSHOT_WINDOW_CHUNKS } from '../common/limits.js';
import type { FrozenState, StateChunks } from '../state/state-machine.js';

export interface SnapshotSenderOptions {
  /** Bandwidth limit shared by all transfers. */
  readonly bytesPerTickMax: number;
  readonly chunkBytes: number;
  /** The first transfer id. Randomised at startup, so that receivers cannot confuse new transfers with those from before a restart. */
  readonly firstTransferId: number;
  /** If no acknowledgement arrives for this many ticks, the outstanding chunks are sent again. */
  readonly resendTicks: number;
  /** If no acknowledgement arrives for this many ticks, the transfer fails. */
  readonly giveUpTicks: number;
  /** The bytes that the log has taken so far, and those that it keeps in memory for a follower that catches up. */
  readonly window: { readonly appendedBytes: number; readonly bytesMax: number };
  readonly trace: Tracer;
  send(to: MemberId, message: PeerMessage): void;
  finished(to: MemberId, outcome: 'finished' | 'failed'): void;
}

interface Chunk {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly last: boolean;
}

interface Transfer {
  readonly id: number;
  readonly term: number;
  /** True if the store may not abort this transfer. */
  readonly isSpared: boolean;
  readonly state: FrozenState;
  /** The window's `appendedBytes` at which this transfer fails. */
  readonly logBytesMax: number;
  readonly source: StateChunks;
  /** The next chunk, read ahead to detect the end of the stream. Empty if the source has no data ready yet. */
  ahead: Uint8Array | undefined;
  /** Number of snapshot bytes read from `source` so far. */
  produced: number;
  /** Chunks that were sent and not acknowledged, in order. */
  unacknowledged: Chunk[];
  /** Position in `unacknowledged` of the next chunk to send. Resetting the position to 0 resends all unacknowledged chunks. */
  sent: number;
  /** True if a chunk has been sent since the follower's last acknowledgement. */
  isAsked: boolean;
  lastHeardTick: number;
  lastSentTick: number;
}

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #transfers = new Map<MemberId, Transfer>();
  /** Followers whose transfer the store has aborted, and that have not installed a snapshot since. */
  readonly #aborted = new Set<MemberId>();
  #nextId: number;
  #budgetBytes: number;
  #nowTick = 0;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
    this.#nextId = options.firstTransferId;
    this.#budgetBytes = options.bytesPerTickMax;
  }

  /**
   * The lowest log index among the snapshots being sent. Entries after this index must be kept, because the receiver will need them next.
   */
  get floorIndex(): number {
    let floor = Number.POSITIVE_INFINITY;
    for (const transfer of this.#transfers.values()) floor = Math.min(floor, transfer.state.metadata.index);
    return floor;
  }

  get active(): number {
    return this.#transfers.size;
  }

  /** True if pump() has a chunk to send. The caller must then schedule another iteration of the replica's main loop. */
  get hasChunk(): boolean {
    if (this.#transfers.size === 0 || this.#budgetBytes <= 0) return false;
    return [...this.#transfers.values()].some(hasChunk);
  }

  /** Starts a transfer, cancelling any earlier transfer to the same member. The frozen `state` is released when the new transfer ends. */
  start(to: MemberId, term: number, state: FrozenState): void {
    this.#drop(to);
    // The writes that aborted a transfer would abort every later one too, and the follower would never catch up. Sparing one transfer at a
    // time costs at most one copy of the store.
    const isSpared = this.#aborted.has(to) && ![...this.#transfers.values()].some((other) => other.isSpared);
    if (!isSpared) state.allowAbort(() => this.#abort(to));
    const source = state.chunks();
    const { window } = this.#options;
    this.#transfers.set(to, {
      id: this.#nextId++,
      term,
      isSpared,
      state,
      // The log after the snapshot stays in memory, and a follower whose disk crawls or hangs still responds. Once that log is larger than
      // the state, a new snapshot is also the shorter way.
      logBytesMax: window.appendedBytes + Math.max(window.bytesMax, state.bytesEstimate),
      source,
      ahead: source.next(this.#options.chunkBytes),
      produced: 0,
      unacknowledged: [],
      sent: 0,
      isAsked: false,
      lastHeardTick: this.#nowTick,
      lastSentTick: this.#nowTick,
    });
    this.#options.trace.event('snapshot-send', { to, index: state.metadata.index, term });
    this.#begin(to);
  }

  acknowledge(from: MemberId, ack: SnapshotAck): void {
    const transfer = this.#transfers.get(from);
    if (transfer === undefined || transfer.id !== ack.transferId) return;
    if (ack.status !== 'receiving') {
      this.#end(from, ack.status === 'installed' ? 'finished' : 'failed');
      return;
    }
    transfer.lastHeardTick = this.#nowTick;
    transfer.isAsked = false;
    while (transfer.unacknowledged.length > 0) {
      const [first] = transfer.unacknowledged;
      if (first === undefined || first.offset + first.bytes.length > ack.offset) break;
      transfer.unacknowledged.shift();
      transfer.sent = Math.max(0, transfer.sent - 1);
    }
  }

  tick(): void {
    this.#nowTick += 1;
    const { bytesPerTickMax, resendTicks, giveUpTicks, window } = this.#options;
    this.#budgetBytes = Math.min(this.#budgetBytes + bytesPerTickMax, 2 * bytesPerTickMax);
    for (const [to, transfer] of this.#transfers) {
      // Do not time out the follower while this transfer is only waiting for the rate limit.
      if (!transfer.isAsked && this.#budgetBytes <= 0) transfer.lastHeardTick = this.#nowTick;
      if (this.#nowTick - transfer.lastHeardTick >= giveUpTicks || window.appendedBytes > transfer.logBytesMax) {
        this.#end(to, 'failed');
      } else if (this.#nowTick - Math.max(transfer.lastHeardTick, transfer.lastSentTick) >= resendTicks) {
        if (transfer.unacknowledged[0]?.offset === 0 || transfer.produced === 0) this.#begin(to);
        transfer.sent = 0;
      }
    }
  }

  /** Cancels transfers to removed members, so that no bandwidth is wasted on them. */
  dropAllBut(members: ReadonlySet<MemberId>): void {
    for (const to of this.#transfers.keys()) if (!members.has(to)) this.#drop(to);
  }

  /** Ends all transfers as failed, so that Raft asks for them again. */
  failAll(): void {
    for (const to of this.#transfers.keys()) this.#end(to, 'failed');
  }

  /** Cancels all transfers, for example when leadership is lost. */
  stop(): void {
    for (const to of this.#transfers.keys()) this.#drop(to);
  }

  /**
   * Sends the next few chunks, round-robin across transfers, as far as their send windows and the rate limit allow. Returns the number of
   * bytes sent.
   */
  pump(): number {
    let bytes = 0;
    let chunks = 0;
    for (const [to, transfer] of this.#transfers) {
      if (this.#budgetBytes <= 0 || chunks === SNAPSHOT_CHUNKS_PER_TURN_MAX) break;
      if (!hasChunk(transfer)) continue;
      chunks += 1;
      // Round-robin: move this transfer to the end of the map, so that the other transfers are served before it.
      this.#transfers.delete(to);
      this.#transfers.set(to, transfer);
      const chunk = transfer.unacknowledged[transfer.sent] ?? this.#produce(transfer);
      if (chunk === undefined) continue;
      transfer.sent += 1;
      transfer.isAsked = true;
      transfer.lastSentTick = this.#nowTick;
      this.#budgetBytes -= chunk.bytes.length;
      bytes += chunk.bytes.length;
      this.#options.send(to, { kind: 'snapshot-chunk', transferId: transfer.id, ...chunk });
    }
    return bytes;
  }

  #begin(to: MemberId): void {
    const transfer = this.#transfers.get(to);
    if (transfer === undefined) return;
    transfer.lastSentTick = this.#nowTick;
    this.#options.send(to, {
      kind: 'snapshot-begin',
      transferId: transfer.id,
      metadata: transfer.state.metadata,
      term: transfer.term,
      totalBytesEstimate: transfer.state.bytesEstimate,
    });
  }

  #produce(transfer: Transfer): Chunk | undefined {
    const bytes = transfer.ahead;
    if (bytes === undefined) return undefined;
    transfer.ahead = transfer.source.next(this.#options.chunkBytes);
    if (bytes.length === 0) return undefined;
    const chunk: Chunk = { offset: transfer.produced, bytes, last: transfer.ahead === undefined };
    transfer.produced += bytes.length;
    transfer.unacknowledged.push(chunk);
    return chunk;
  }

  #abort(to: MemberId): void {
    this.#aborted.add(to);
    this.#end(to, 'failed');
  }

  #end(to: MemberId, outcome: 'finished' | 'failed'): void {
    if (outcome === 'finished') this.#aborted.delete(to);
    this.#options.trace.event('snapshot-sent', { to, outcome });
    this.#drop(to);
    this.#options.finished(to, outcome);
  }

  #drop(to: MemberId): void {
    this.#transfers.get(to)?.state.release();
    this.#transfers.delete(to);
  }
}

/** True if the transfer can send a chunk now: either a retransmission, or new data that fits in the send window. */
function hasChunk({ unacknowledged, sent, ahead }: Transfer): boolean {
  return sent < unacknowledged.length || (ahead !== undefined && unacknowledged.length < SNAPSHOT_WINDOW_CHUNKS);
}

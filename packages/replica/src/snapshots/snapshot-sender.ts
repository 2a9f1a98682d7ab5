/**
 * Sends snapshots to followers that need entries which this member no longer has.
 *
 * A transfer streams a frozen state in chunks over the snapshot channel. A window of unacknowledged chunks and a limit
 * on bytes per second keep the transfer from delaying heartbeats and appends. The follower acknowledges what its disk
 * has confirmed. Unacknowledged chunks are kept, so that a transfer continues after a lost connection. A follower that
 * restarts loses the chunks received so far and rejects the transfer, and Raft then starts a new transfer.
 *
 * A timeout cannot distinguish a lost chunk from one on a slow link. So a transfer that waits sends a probe: an empty
 * chunk with an unused transfer id, which the follower rejects by that id. The channel keeps its order, so a chunk is
 * lost if a later probe has come back and the chunk is still not acknowledged. Only then is it sent again [N6].
 */

import type { Tracer } from '@quorate/io';
import type { MemberId } from '@quorate/raft';
import type { PeerMessage, SnapshotAck } from '@quorate/transport/wire';
import { SNAPSHOT_CHUNKS_PER_TURN_MAX, SNAPSHOT_WINDOW_CHUNKS } from '../common/limits.js';
import type { FrozenState, StateChunks } from '../state/replicated-state.js';

const NO_BYTES: Uint8Array = new Uint8Array(0);

export interface SnapshotSenderOptions {
  /** Bandwidth limit shared by all transfers. */
  readonly bytesPerTickMax: number;
  readonly chunkBytes: number;
  /**
   * The first transfer id. Randomised at startup, so that receivers cannot confuse new transfers with those from before
   * a restart.
   */
  readonly firstTransferId: number;
  /**
   * A transfer that has sent nothing for this many ticks repeats its lost chunks, or sends a probe to detect losses.
   */
  readonly resendTicks: number;
  /** If no acknowledgement arrives for this many ticks, the transfer fails unless the follower is active. */
  readonly giveUpTicks: number;
  /** Total bytes appended to the log, and the maximum that the log keeps in memory for a follower that catches up. */
  readonly window: { readonly appendedBytes: number; readonly bytesMax: number };
  readonly trace: Tracer;
  /** Whether the follower responds to heartbeats. */
  isActive(to: MemberId): boolean;
  send(to: MemberId, message: PeerMessage): void;
  finished(to: MemberId, outcome: 'finished' | 'failed'): void;
}

interface Chunk {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly last: boolean;
  /** The lowest id that a loss probe sent after this chunk can have. */
  nextProbeId: number;
}

interface Transfer {
  readonly id: number;
  readonly term: number;
  /** True if the store may not abort this transfer. */
  readonly isAbortExempt: boolean;
  readonly state: FrozenState;
  /** The transfer fails once the log's total appended bytes exceed this value. */
  readonly logBytesMax: number;
  readonly source: StateChunks;
  /** The next chunk, read ahead to detect the end of the stream. Empty if the source has no data ready yet. */
  nextChunk: Uint8Array | undefined;
  /** Number of snapshot bytes read from `source` so far. */
  producedBytes: number;
  /** Chunks that were sent and not acknowledged, in order. */
  unacknowledged: Chunk[];
  /**
   * Position in `unacknowledged` of the next chunk to send. Resetting the position to 0 resends all unacknowledged
   * chunks.
   */
  sent: number;
  /** Id of the latest loss probe that the follower has responded to; 0 if none. */
  returnedProbeId: number;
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
   * The lowest log index among the snapshots being sent. Entries after this index must be kept, because the receiver
   * will need them next.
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

  /**
   * Starts a transfer, cancelling any earlier transfer to the same member. The frozen `state` is released when the new
   * transfer ends.
   */
  start(to: MemberId, term: number, state: FrozenState): void {
    this.#drop(to);

    // The writes that aborted a transfer would abort every later one too, and the follower would never catch up.
    // Sparing one transfer at a time costs at most one copy of the store.
    const isSpared = this.#aborted.has(to) && ![...this.#transfers.values()].some((other) => other.isAbortExempt);
    if (!isSpared) state.allowAbort(() => this.#abort(to));

    const source = state.chunks();
    const { window } = this.#options;
    const id = this.#nextId++;
    this.#transfers.set(to, {
      id,
      term,
      isAbortExempt: isSpared,
      state,
      // Limit the log's growth. The log after the snapshot stays in memory, and a follower whose disk crawls or hangs
      // still responds. Once that log is larger than the state, a new snapshot is also cheaper.
      logBytesMax: window.appendedBytes + Math.max(window.bytesMax, state.bytesEstimate),
      source,
      nextChunk: source.next(this.#options.chunkBytes),
      producedBytes: 0,
      unacknowledged: [],
      sent: 0,
      returnedProbeId: 0,
      lastHeardTick: this.#nowTick,
      lastSentTick: this.#nowTick,
    });

    this.#options.trace.event('snapshot-send', { to, index: state.metadata.index, term });
    const { metadata, bytesEstimate: totalBytesEstimate } = state;
    this.#options.send(to, { kind: 'snapshot-begin', transferId: id, metadata, term, totalBytesEstimate });
  }

  acknowledge(from: MemberId, ack: SnapshotAck): void {
    const transfer = this.#transfers.get(from);
    if (transfer === undefined) return;

    if (transfer.id !== ack.transferId) {
      // A higher id stems from before this member's restart.
      if (ack.transferId < this.#nextId) transfer.returnedProbeId = Math.max(transfer.returnedProbeId, ack.transferId);
      return;
    }

    if (ack.status !== 'receiving') {
      this.#end(from, ack.status === 'installed' ? 'finished' : 'failed');
      return;
    }

    transfer.lastHeardTick = this.#nowTick;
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
      const isDead = this.#nowTick - transfer.lastHeardTick >= giveUpTicks && !this.#options.isActive(to);
      if (isDead || window.appendedBytes > transfer.logBytesMax) this.#end(to, 'failed');
      else if (this.#nowTick - transfer.lastSentTick < resendTicks) continue;
      else if (hasLostChunk(transfer)) transfer.sent = 0;
      else this.#sendProbe(to, transfer);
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
   * Sends the next few chunks, round-robin across transfers, as far as their send windows and the rate limit allow.
   * Returns the number of bytes sent.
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
      chunk.nextProbeId = this.#nextId;
      transfer.lastSentTick = this.#nowTick;
      this.#budgetBytes -= chunk.bytes.length;
      bytes += chunk.bytes.length;

      const { offset, last } = chunk;
      this.#options.send(to, { kind: 'snapshot-chunk', transferId: transfer.id, offset, bytes: chunk.bytes, last });
    }
    return bytes;
  }

  #sendProbe(to: MemberId, transfer: Transfer): void {
    transfer.lastSentTick = this.#nowTick;
    // The follower may have restarted, or its acknowledgement may be lost. A chunk at an offset that cannot fit makes
    // it report its state.
    const empty = { kind: 'snapshot-chunk', offset: transfer.producedBytes + 1, bytes: NO_BYTES, last: false } as const;
    this.#options.send(to, { ...empty, transferId: transfer.id });
    this.#options.send(to, { ...empty, transferId: this.#nextId++ });
  }

  #produce(transfer: Transfer): Chunk | undefined {
    const bytes = transfer.nextChunk;
    if (bytes === undefined) return undefined;
    transfer.nextChunk = transfer.source.next(this.#options.chunkBytes);
    if (bytes.length === 0) return undefined;
    const chunk: Chunk = {
      offset: transfer.producedBytes,
      bytes,
      last: transfer.nextChunk === undefined,
      nextProbeId: 0,
    };
    transfer.producedBytes += bytes.length;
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
function hasChunk({ unacknowledged, sent, nextChunk: ahead }: Transfer): boolean {
  return sent < unacknowledged.length || (ahead !== undefined && unacknowledged.length < SNAPSHOT_WINDOW_CHUNKS);
}

function hasLostChunk({ unacknowledged: [oldest], sent, returnedProbeId: returnedMarker }: Transfer): boolean {
  return oldest !== undefined && sent > 0 && oldest.nextProbeId <= returnedMarker;
}

/**
 * Receives a snapshot from the leader. The data is written to a file and loaded into a new state machine at the same
 * time.
 *
 * The snapshot is valid only when all data has arrived, the checksums match, and the file is durable under its final
 * name. If Raft then accepts the snapshot, the new state replaces the old one [B36] [B53] [B66].
 *
 * A start would load the file under its final name, so the member compares the new state with its own first [V7].
 *
 * The temporary file is removed when a transfer is dropped, or at the next start after a crash.
 */

import type { Clock, Disk, DiskError, Platform, Tracer } from '@quorate/io';
import type { MemberId, Raft, SnapshotMetadata } from '@quorate/raft';
import { StoreVersionError } from '@quorate/state-machine';
import type { PeerMessage, SnapshotAck, SnapshotBegin, SnapshotChunk } from '@quorate/transport/wire';
import { type ClusterAndMemberIds, type SnapshotFile, SnapshotWriter } from '@quorate/wal';
import { ReplicatedState, type StateMachineLoader } from '../state/replicated-state.js';
import type { WorkListener } from '../state/work-meter.js';

/**
 * Bytes of memory that the snapshot loader may preallocate per byte received. The total is capped at the sender's
 * estimate of the snapshot's size.
 *
 * Preallocating saves garbage collections (Slabs.expect()). It is done gradually, because allocating everything at once
 * would stall the member.
 */
const PREALLOCATION_FACTOR = 64;

export interface SnapshotReceiverOptions {
  readonly disk: Disk;
  readonly platform: Platform;
  readonly ids: ClusterAndMemberIds;
  /** Ticks to wait before dropping a transfer from a member that this member does not consider the leader. */
  readonly giveUpTicks: number;
  readonly trace: Tracer;
  readonly clock: Clock;
  readonly took: WorkListener['took'];
  send(to: MemberId, message: PeerMessage): void;
  /**
   * Prepares for replacing the member's state with `state`. Each step runs in one turn of the main loop; a step that
   * waits requests the next turn itself.
   */
  prepareToReplaceState(state: ReplicatedState, from: MemberId): Iterator<void, void>;
  /** Called with a complete, durable snapshot. The callee reports the outcome to the sender through `snapshot.done`. */
  arrived(snapshot: ArrivedSnapshot): void;
  failed(error: DiskError): void;
  requestTurn(): void;
}

export interface ArrivedSnapshot {
  readonly from: MemberId;
  readonly term: number;
  readonly metadata: SnapshotMetadata;
  readonly state: ReplicatedState;
  readonly file: SnapshotFile;
  /** Reports the outcome to the sender. */
  done(status: 'installed' | 'rejected'): void;
}

interface Transfer {
  readonly from: MemberId;
  readonly begin: SnapshotBegin;
  readonly loader: StateMachineLoader;
  readonly writer: SnapshotWriter;
  /** Bytes received. */
  receivedBytes: number;
  /** Bytes that have been written to disk. */
  writtenBytes: number;
  /** Bytes of memory that the snapshot loader has been asked to preallocate. */
  expectedBytes: number;
  /** The last chunk has arrived. */
  isComplete: boolean;
  /** Ticks since the snapshot's sender was last known to be the leader. */
  leaderlessTicks: number;
  readonly startedMs: number;
  /** Pool of free chunk buffers. Allocating a buffer per chunk would trigger garbage collections. */
  readonly buffers: Uint8Array[];
}

/** A snapshot that is fully written, but not yet passed to Raft. */
interface FinishingTransfer {
  readonly transfer: Transfer;
  readonly steps: Iterator<void, void>;
}

export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #transfer: Transfer | undefined;
  #finishing: FinishingTransfer | undefined;
  /**
   * The latest transfer that has arrived in full. Its status is `receiving` until the snapshot is durably installed, or
   * rejected.
   */
  #lastCompleteTransfer: { readonly transferId: number; status: SnapshotAck['status'] } | undefined;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  get active(): boolean {
    return this.#transfer !== undefined || this.#finishing !== undefined;
  }

  /** Performs the next step of loading a fully received snapshot. */
  turn(): void {
    if (this.#finishing?.steps.next().done === true) this.#finishing = undefined;
  }

  /**
   * Drops an incomplete transfer that can no longer succeed, for example because the sender died. While a transfer is
   * open, this member cannot take snapshots of its own.
   */
  tick({ term, commit, leader }: Pick<Raft, 'term' | 'commit' | 'leader'>): void {
    const transfer = this.#transfer;
    if (transfer === undefined || transfer.isComplete) return;
    const { from, begin } = transfer;
    transfer.leaderlessTicks = leader === from ? 0 : transfer.leaderlessTicks + 1;
    // Raft would reject the snapshot if this member has already committed the snapshot's index, or if the sender's term
    // is stale.
    const isRefused = commit >= begin.metadata.index || term > begin.term;
    // Keep a transfer that Raft could still accept, unless its sender has not been the leader for `giveUpTicks`. Do not
    // time out on gaps between chunks: the sender is rate-limited, so long gaps are normal.
    if (!isRefused && transfer.leaderlessTicks < this.#options.giveUpTicks) return;
    this.#options.trace.event('snapshot-dropped', { from, index: begin.metadata.index, term: begin.term });
    // Any further chunks of the aborted transfer will be rejected.
    this.abort();
  }

  begin(from: MemberId, begin: SnapshotBegin): void {
    // Ignore a new transfer while the previous snapshot is still loading. The sender is rejected afterwards, and starts
    // again.
    if (this.#finishing !== undefined) return;

    const present = this.#transfer;
    if (present !== undefined) {
      if (present.from === from && present.begin.transferId === begin.transferId) {
        this.#acknowledge(present);
        return;
      }
      if (present.begin.term > begin.term) return;
      this.abort();
    }

    const { disk, platform, ids, trace, clock } = this.#options;
    trace.event('snapshot-receive', { from, index: begin.metadata.index, term: begin.metadata.term });
    this.#transfer = {
      from,
      begin,
      loader: ReplicatedState.loader(platform),
      writer: new SnapshotWriter(disk, platform, ids, begin.metadata),
      receivedBytes: 0,
      writtenBytes: 0,
      expectedBytes: 0,
      isComplete: false,
      leaderlessTicks: 0,
      startedMs: clock.nowMs(),
      buffers: [],
    };
  }

  /** `chunk.bytes` may be a view that is only valid during the call. */
  chunk(from: MemberId, chunk: SnapshotChunk): void {
    const transfer = this.#transfer;
    if (transfer === undefined || transfer.from !== from || transfer.begin.transferId !== chunk.transferId) {
      this.#replyToInactiveTransfer(from, chunk.transferId);
      return;
    }

    if (chunk.offset !== transfer.receivedBytes) {
      // Chunks were lost or repeated. Acknowledge the current offset again, so that the sender continues from there.
      this.#acknowledge(transfer);
      return;
    }

    const { length } = chunk.bytes;
    const free = transfer.buffers.pop();
    const buffer = free !== undefined && free.length >= length ? free : this.#options.platform.allocate(length);
    const bytes = buffer.subarray(0, length);
    bytes.set(chunk.bytes);
    transfer.receivedBytes += bytes.length;
    transfer.isComplete = chunk.last;

    try {
      const expectedBytes = Math.min(transfer.begin.totalBytesEstimate, PREALLOCATION_FACTOR * transfer.receivedBytes);
      transfer.loader.expect(expectedBytes - transfer.expectedBytes);
      transfer.expectedBytes = expectedBytes;
      transfer.loader.push(bytes);
      // Check that the snapshot is complete before finalising its file. The next start would load a finalised file even
      // if it were truncated.
      if (chunk.last) transfer.loader.checkComplete();
    } catch (error) {
      // Halt on an unsupported snapshot format. Retrying cannot help until this member is upgraded.
      if (error instanceof StoreVersionError) throw error;
      this.#refuse(transfer, error);
      return;
    }

    transfer.writer.write(bytes, (error) => {
      if (this.#transfer !== transfer) return;
      if (error !== undefined) {
        this.#options.failed(error);
        return;
      }

      transfer.writtenBytes += length;
      transfer.buffers.push(buffer);
      if (!chunk.last) return this.#acknowledge(transfer);

      this.#transfer = undefined;
      this.#lastCompleteTransfer = { transferId: transfer.begin.transferId, status: 'receiving' };
      this.#finishing = { transfer, steps: this.#finish(transfer) };
      this.#options.requestTurn();
    });
  }

  /**
   * Responds to a loss probe (snapshot-sender.ts), or to a chunk of a transfer that is complete, dropped, or from
   * before a restart.
   */
  #replyToInactiveTransfer(from: MemberId, transferId: number): void {
    const [transfer, whole] = [this.#transfer, this.#lastCompleteTransfer];
    const isWriting = transfer !== undefined && transfer.writtenBytes < transfer.receivedBytes;
    if (whole?.transferId === transferId) this.#reply(from, transferId, whole.status, 0);
    // Stay silent while an acknowledgement is pending: a rejection would make the sender repeat chunks that have
    // arrived.
    else if (!isWriting && whole?.status !== 'receiving') this.#reply(from, transferId, 'rejected', 0);
  }

  abort(): void {
    this.#transfer?.writer.abort();
    this.#transfer = undefined;
    // Leave a completed snapshot file on disk. The next start loads it, as it would after a crash
    // (docs/internals/disk-format.md, case 14).
    this.#finishing?.transfer.writer.abort();
    this.#finishing = undefined;
  }

  *#finish(transfer: Transfer): Generator<void, void> {
    const { clock, took } = this.#options;
    const { from, begin, loader, writer } = transfer;
    const done = (status: 'installed' | 'rejected'): void => {
      if (this.#lastCompleteTransfer?.transferId === begin.transferId) this.#lastCompleteTransfer.status = status;
      this.#reply(from, begin.transferId, status, transfer.writtenBytes);
    };

    while (loader.prepare()) yield this.#options.requestTurn();
    let state: ReplicatedState;
    try {
      state = loader.finish(begin.metadata);
    } catch (loadError) {
      this.#options.trace.event('snapshot-refused', { from, reason: String(loadError) });
      writer.abort();
      done('rejected');
      return;
    }

    const preparation = this.#options.prepareToReplaceState(state, from);
    while (preparation.next().done !== true) yield;

    const writtenMs = clock.nowMs();
    const durable: { file?: SnapshotFile | undefined } = {};
    writer.finish((error, file) => {
      if (this.#finishing?.transfer !== transfer) return;
      if (error !== undefined) return this.#options.failed(error);
      const nowMs = clock.nowMs();
      took('received-synced', nowMs - writtenMs);
      took('snapshot-received', nowMs - transfer.startedMs);
      durable.file = file;
      this.#options.requestTurn();
    });

    while (durable.file === undefined) yield;
    this.#options.arrived({ from, term: begin.term, metadata: begin.metadata, state, file: durable.file, done });
  }

  #refuse(transfer: Transfer, error: unknown): void {
    this.#options.trace.event('snapshot-refused', { from: transfer.from, reason: String(error) });
    this.abort();
    this.#reply(transfer.from, transfer.begin.transferId, 'rejected', 0);
  }

  #acknowledge(transfer: Transfer): void {
    this.#reply(transfer.from, transfer.begin.transferId, 'receiving', transfer.writtenBytes);
  }

  #reply(to: MemberId, transferId: number, status: 'receiving' | 'installed' | 'rejected', offset: number): void {
    this.#options.send(to, { kind: 'snapshot-ack', transferId, offset, status });
  }
}

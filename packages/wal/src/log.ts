/**
 * The write-ahead log: appends entries and hard state to segment files, and reports them when they are durable.
 *
 * Appends that arrive during a write are queued, and go into the next write together: one write and one sync (group
 * commit). Only one write runs at a time. A crash can therefore damage the last write, but not an earlier one. The
 * exception is a write that just updates the commit index: such writes are not synced, so a crash can damage several.
 *
 * The term and vote are stored in the same files as the entries, so one write makes all of them durable [B2] [B3]
 * [B68]. Each batch is written in this order: a new term or vote (still with the old commit index), then the entries,
 * then a new commit index. The log thus stays consistent wherever a crash cuts it off: the commit index never refers to
 * a missing entry, and no entry has a higher term than the hard state.
 *
 * docs/internals/disk-format.md describes the format, the assumptions about disks, and each case of a crash.
 */

import { assert } from '@quorate/common/assert';
import type { Clock, Disk, DiskDone, DiskError, Platform } from '@quorate/io';
import type { HardState } from '@quorate/raft';
import type { LogPosition } from '@quorate/raft/internal';
import { BatchValidator, type PendingBatch, type WalBatch } from './batch-validator.js';
import { FRAME_HEADER_BYTES } from './format/frame.js';
import { FrameWriter } from './format/frame-writer.js';
import { ENTRY_DATA_BYTES_MAX, ENTRY_OVERHEAD_BYTES, HARD_STATE_BYTES, RESET_BYTES } from './format/record.js';
import { fileBytesMax } from './format/sectors.js';
import { encodeSegmentHeader, SEGMENT_BYTES_MAX, SEGMENT_HEADER_BYTES, WAL_DIRECTORY } from './format/segment.js';
import type { NewestMarker } from './newest-marker.js';
import { type PreparedSegment, SegmentPreparer } from './preparer.js';
import { type SegmentInfo, segmentInfo, type WrittenSegment, writtenSegmentsOf } from './segment-info.js';
import { SegmentRemover } from './segment-remover.js';
import type { LogSizeEstimator } from './size-estimator.js';
import { SNAPSHOT_DIRECTORY } from './snapshot-file.js';
import { type DiskStep, inOrder } from './steps.js';

export const SEGMENT_BYTES_MIN = 1024;
export const SEGMENT_BYTES_DEFAULT: number = 64 * 1024 * 1024;
/** Size of the first segment. It is small, so that a new member does not have to zero-fill 64 MiB. */
export const FIRST_SEGMENT_BYTES: number = 4 * 1024 * 1024;
/**
 * Each segment is larger than the previous one by this factor, until `segmentBytes` is reached. The factor is small
 * because every segment is filled with zeros before use, and a new member should not have to write many zeros.
 */
const SEGMENT_GROWTH = 1.25;
/** Queued batches are combined into one write until the write reaches this size. */
export const GROUP_COMMIT_BYTES: number = 4 * 1024 * 1024;
/**
 * Maximum number of written log bytes that may remain unsynced. A write may skip its sync only if it changes nothing
 * but the commit index and stays within this limit.
 */
export const UNSYNCED_BYTES_MAX: number = 64 * 1024;

assert(
  FIRST_SEGMENT_BYTES >= SEGMENT_BYTES_MIN && SEGMENT_BYTES_DEFAULT <= SEGMENT_BYTES_MAX,
  'the segment size limits must be consistent',
);
assert(
  SEGMENT_HEADER_BYTES + FRAME_HEADER_BYTES < SEGMENT_BYTES_MIN,
  'the smallest segment must have room for a frame',
);
// The frame header stores the payload length and the unsynced byte count in 32-bit fields.
assert(
  ENTRY_DATA_BYTES_MAX + GROUP_COMMIT_BYTES + UNSYNCED_BYTES_MAX < 2 ** 31,
  'the size of one write must fit into 32 bits',
);

export interface WalOptions {
  /** Size of a segment file, the unit in which the log grows and shrinks. Normally SEGMENT_BYTES_DEFAULT. */
  readonly segmentBytes: number;
  readonly clusterId: number;
  readonly memberId: number;
  /** Called with the duration of each sync, measured by `clock`. */
  readonly onSync?: ((durationMs: number) => void) | undefined;
  /** Called with the duration of each write, including its sync. */
  readonly onWrite?: ((durationMs: number) => void) | undefined;
  readonly clock?: Clock | undefined;
  /**
   * If true, a missing log is an error [B35] [B66]. Set this when the identity file shows that the member had a log
   * before.
   */
  readonly mustExist?: boolean | undefined;
}

/** The result of recovery, from which the log continues. */
export interface WalState {
  /** The log's segments in ascending order. The list is empty for a new directory. */
  readonly segments: SegmentInfo[];
  /** Offset of the next frame in the last segment. */
  readonly offset: number;
  /** File size of the last segment. */
  readonly capacityBytes: number;
  readonly chain: number;
  readonly last: LogPosition;
  readonly hardState: HardState;
  readonly sizeEstimator: LogSizeEstimator;
  /**
   * A write that repairs the last segment at startup. The write has two parts:
   * - the end of the log, unchanged, because those bytes may never have been synced
   * - zeros that overwrite the remains of any torn write
   */
  readonly rewrite: { readonly offset: number; readonly bytes: Uint8Array };
  /** Path of a segment that was created but never used. */
  readonly unusedSegment: string | undefined;
  readonly marker: NewestMarker;
  /**
   * The snapshot's position, at which the log must restart. Set only if the log ends before the snapshot or contradicts
   * it.
   */
  readonly reset: LogPosition | undefined;
  /** Whether the state was loaded from a snapshot file. */
  readonly hasSnapshot: boolean;
}

const EMPTY_BATCH: WalBatch = { hardState: undefined, entries: [], reset: undefined, mustSync: true };

export class Wal {
  readonly #disk: Disk;
  readonly #platform: Platform;
  readonly #options: WalOptions;
  readonly #writer: FrameWriter;
  readonly #preparer: SegmentPreparer;
  readonly #validator: BatchValidator;
  readonly #remover: SegmentRemover;
  readonly #marker: NewestMarker;
  readonly #sizeEstimator: LogSizeEstimator;
  readonly #segments: SegmentInfo[];
  #recoveredState: WalState | undefined;
  /** Callbacks waiting for startup to finish. Undefined afterwards. */
  #startWaiters: DiskDone[] | undefined = [];

  // The next three fields describe the last segment: where the next frame goes, how many bytes are durable, and how
  // large the file is.
  #offset: number;
  #syncedBytes: number;
  #capacityBytes: number;
  #chain: number;
  /** Preparation of the next segment starts when writes reach this offset. */
  #prepareAtBytes: number;

  /** The last log position and the hard state, counting only the batches that have been encoded for writing. */
  #last: LogPosition;
  #hardState: HardState;

  #queue: PendingBatch[] = [];
  /** True while a write is in flight, and until startup has finished. */
  #busy = true;
  #failure: DiskError | undefined;
  #onClosed: DiskDone | undefined;
  #closed = false;
  /** True if the next write must go into a new segment. */
  #mustRotate = false;
  /** True while the log syncs the current segment in order to move to the prepared one. */
  #isRotating = false;
  #bytesWritten = 0;
  #pendingBytes = 0;

  /** Only recoverWal() may call this. */
  constructor(disk: Disk, platform: Platform, options: WalOptions, state: WalState) {
    const { segmentBytes } = options;
    assert(
      segmentBytes >= SEGMENT_BYTES_MIN && segmentBytes <= SEGMENT_BYTES_MAX,
      `invalid segment size: ${segmentBytes} bytes`,
    );

    this.#disk = disk;
    this.#platform = platform;
    this.#options = options;
    this.#writer = new FrameWriter(platform);
    this.#preparer = new SegmentPreparer(disk, (error) => {
      this.#failure ??= error;
    });

    this.#marker = state.marker;
    this.#sizeEstimator = state.sizeEstimator;
    this.#segments = state.segments;
    this.#recoveredState = state;
    this.#offset = state.offset;
    this.#syncedBytes = state.offset;
    this.#capacityBytes = state.capacityBytes;
    this.#chain = state.chain;
    this.#prepareAtBytes = state.capacityBytes / 4;
    this.#last = state.last;
    this.#hardState = state.hardState;

    this.#validator = new BatchValidator(state.reset ?? state.last, state.hardState);
    this.#remover = new SegmentRemover(disk, state.segments, {
      isLastDurable: () => this.#startWaiters === undefined && this.#hasDurableFrame(),
      released: () => this.#pump(),
    });
  }

  /** Bytes written since startup, excluding the zero fill of new segments. */
  get bytesWritten(): number {
    return this.#bytesWritten;
  }

  /** Bytes appended but not yet acknowledged. Callers should use this for backpressure. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Number of segment files, including the current one. */
  get segmentCount(): number {
    return this.#segments.length;
  }

  /** The completely written part of each segment, oldest first. */
  get writtenSegments(): readonly WrittenSegment[] {
    return writtenSegmentsOf(this.#segments, { endBytes: this.#offset, chain: this.#chain });
  }

  /** The preallocated file that will become the next segment. */
  get preparedSegment(): PreparedSegment | undefined {
    return this.#preparer.ready;
  }

  /** Recreates the preallocated segment file, unless the log is switching to it right now. */
  prepareAgain(): void {
    if (this.#preparer.state === 'ready' && !this.#isRotating) this.#prepare();
  }

  /** True while segments are being removed. */
  get isReleasing(): boolean {
    return this.#remover.isReleasing;
  }

  /** Whether a restart would read this segment. */
  needsSegment(sequence: number): boolean {
    return sequence >= (this.#segments[0] as SegmentInfo).sequence;
  }

  /** Whether the segment still ends at `endBytes`, with no later write finished or in flight. */
  endsWith({ sequence, endBytes }: WrittenSegment): boolean {
    const { end } = this.#segments.find((segment) => segment.sequence === sequence) ?? {};
    return end === undefined ? !this.#busy && this.#offset === endBytes : end.endBytes === endBytes;
  }

  /**
   * Rotates to a new segment, so that release() can remove segment `sequence` before it is full. Call it until it
   * returns true, which means that a later segment is durable.
   */
  rotatePast(sequence: number): boolean {
    if (this.#segment().sequence > sequence) return this.#hasDurableFrame();
    if (this.#onClosed !== undefined || this.#closed || this.#offset <= SEGMENT_HEADER_BYTES) return false;
    this.#mustRotate = true;
    if (this.#preparer.state === 'none') this.#prepare();
    // An idle log has no write that could begin the next segment, so append an empty batch. It writes only the hard
    // state, with which each segment starts.
    if (this.#preparer.state === 'ready' && !this.#busy) this.append(EMPTY_BATCH, () => {});
    return false;
  }

  /**
   * Calls `done` once all recovered data is durable and crash leftovers are removed, possibly immediately. Appends are
   * queued until then.
   *
   * The member must not send messages before `done` is called. Recovery may have read unsynced bytes, which another
   * crash could still lose [B37].
   */
  whenStarted(done: DiskDone): void {
    if (this.#startWaiters !== undefined) this.#startWaiters.push(done);
    else done(this.#failure);
  }

  /** Called exactly once, by recoverWal(). */
  start(): void {
    const state = this.#recoveredState;
    assert(state !== undefined, 'a log can only be started once');
    this.#recoveredState = undefined;

    const logSteps = state.segments.length === 0 ? this.#firstSegmentSteps(state) : this.#repairSteps(state);
    const steps = state.hasSnapshot ? [this.#syncSnapshots, ...logSteps] : logSteps;
    if (state.reset !== undefined) {
      const batch: WalBatch = { hardState: state.hardState, entries: [], reset: state.reset, mustSync: true };
      const done: DiskDone = (error) => this.#finishStart(error);
      const recordBytes = RESET_BYTES + 3 * HARD_STATE_BYTES;
      this.#pendingBytes += recordBytes;
      this.#queue.push({ batch, recordBytes, mustSync: true, done });
    }

    inOrder(steps, (error) => {
      this.#busy = false;
      if (error !== undefined) this.#failure = error;
      if (error !== undefined || state.reset === undefined) this.#finishStart(error);
      this.#pump();
    });
  }

  /**
   * Appends the data of one Raft Ready batch. `done` callbacks run asynchronously, in append order.
   *
   * After a disk error, the member must stop. Every later append then calls `done` synchronously with the same error.
   */
  append(batch: WalBatch, done: DiskDone): void {
    assert(this.#onClosed === undefined && !this.#closed, 'cannot append to a closed log');
    if (this.#failure !== undefined) {
      done(this.#failure);
      return;
    }
    const pending = this.#validator.accept(batch, done);
    this.#pendingBytes += pending.recordBytes;
    this.#queue.push(pending);
    this.#pump();
  }

  /** Returns how many bytes of log a restart would replay after a snapshot at `index`, accurate to 64 KiB. */
  bytesAfter(index: number): number {
    return this.#sizeEstimator.bytesAfter(index);
  }

  /**
   * Removes the segments that contain no entries after `index`. Call this when a snapshot at `index` or later is
   * durable. After an error the log is still usable, and the segments remain.
   */
  release(index: number, done: DiskDone): void {
    this.#sizeEstimator.release(index);
    this.#remover.release(index, done);
  }

  /** Writes all queued batches, syncs, and stops using the disk. */
  close(done: DiskDone): void {
    assert(this.#onClosed === undefined && !this.#closed, 'a log can only be closed once');
    this.#onClosed = done;
    this.#pump();
  }

  #finishStart(error: DiskError | undefined): void {
    const waiting = this.#startWaiters ?? [];
    this.#startWaiters = undefined;
    for (const done of waiting) done(error);
  }

  /** Starts the next write if none is running and something is queued. */
  #pump(): void {
    if (this.#busy) return;
    if (this.#failure !== undefined) this.#rejectBatches(this.#queue.splice(0), this.#failure);
    if (this.#queue.length === 0) {
      if (this.#onClosed !== undefined) this.#finishClose(this.#onClosed);
      return;
    }

    this.#busy = true;
    const batches = this.#queue;
    let count = 0;
    let recordBytes = 0;
    while (count < batches.length && recordBytes < GROUP_COMMIT_BYTES) {
      recordBytes += (batches[count] as PendingBatch).recordBytes;
      count += 1;
    }
    this.#queue = batches.splice(count);

    const fits = this.#offset + fileBytesMax(recordBytes + FRAME_HEADER_BYTES) <= this.#capacityBytes;
    if ((fits && !this.#mustRotate) || this.#preparer.state !== 'ready' || this.#offset <= SEGMENT_HEADER_BYTES) {
      this.#write(batches, recordBytes);
    } else {
      this.#rotate(batches, () => this.#write(batches, recordBytes));
    }
  }

  /** Switches to the prepared segment, because the queued batches do not fit into the current one. */
  #rotate(batches: readonly PendingBatch[], then: () => void): void {
    this.#isRotating = true;
    // Sync the old segment first: a new segment's header implies that everything before it is durable.
    this.#syncUnsynced((error) => {
      if (error !== undefined) {
        this.#fail(batches, error);
        return;
      }

      this.#isRotating = false;
      this.#capacityBytes = this.#preparer.take();
      this.#prepareAtBytes = this.#capacityBytes / 4;
      this.#mustRotate = false;

      this.#segment().end = { endBytes: this.#offset, chain: this.#chain };
      this.#segments.push(segmentInfo(this.#segment().sequence + 1, this.#last.index));
      this.#offset = 0;
      this.#syncedBytes = 0;
      then();
    });
  }

  /** Whether the current segment has a durable frame, and so a copy of the hard state. */
  #hasDurableFrame(): boolean {
    return this.#syncedBytes > SEGMENT_HEADER_BYTES;
  }

  /** The current segment. */
  #segment(): SegmentInfo {
    return this.#segments[this.#segments.length - 1] as SegmentInfo;
  }

  #write(batches: readonly PendingBatch[], recordBytes: number): void {
    const { path, sequence } = this.#segment();
    const offset = this.#offset;
    const at = { sequence, offset, syncedBytes: this.#syncedBytes, chain: this.#chain };
    this.#writer.begin(at, recordBytes);
    if (offset === 0) this.#writer.segmentHeader(this.#segmentHeader());

    // Start each segment with a copy of the hard state, because earlier segments will be deleted. Do this also if a
    // crash left the segment with only its header.
    //
    // If the batch starts with a reset record, #encode() writes the hard state after that record instead. Before the
    // reset, the hard state's commit index would refer to entries that the log lacks.
    const isReset = batches[0]?.batch.reset !== undefined;
    if (offset <= SEGMENT_HEADER_BYTES && sequence > 1 && !isReset) this.#writer.hardState(this.#hardState);
    for (const { batch } of batches) this.#encode(batch);
    const { bytes, end, chain } = this.#writer.finish();

    // Always sync a segment's first write, which contains the segment header. If a crash lost the header after the next
    // segment file had been created, recovery would refuse the log.
    const unsyncedBytes = end - this.#syncedBytes;
    const mustSync = offset === 0 || unsyncedBytes > UNSYNCED_BYTES_MAX || batches.some((one) => one.mustSync);

    const { clock, onSync, onWrite } = this.#options;
    const startedMs = clock?.nowMs() ?? 0;
    const written: DiskDone = (error) => {
      if (clock !== undefined) {
        const durationMs = clock.nowMs() - startedMs;
        onWrite?.(durationMs);
        if (mustSync) onSync?.(durationMs);
      }

      if (error !== undefined) {
        this.#fail(batches, error);
        return;
      }

      this.#offset = end;
      if (mustSync) this.#syncedBytes = end;
      this.#chain = chain;
      this.#bytesWritten += bytes.length;
      this.#sizeEstimator.add(this.#last.index, bytes.length);
      if (offset === 0) this.#markNewest(batches);
      else this.#succeed(batches);
    };

    if (mustSync) this.#disk.writeSynced(path, offset, [bytes], written);
    else this.#disk.write(path, offset, [bytes], written);
  }

  /** Ends a segment's first write. The log stays busy meanwhile, so close() waits for the marker too. */
  #markNewest(batches: readonly PendingBatch[]): void {
    this.#marker.advance(this.#segment().sequence, (error) => {
      if (error === undefined) this.#succeed(batches);
      else this.#fail(batches, error);
    });
  }

  #encode(batch: WalBatch): void {
    const { hardState, entries, reset } = batch;
    const before = this.#hardState;
    const { term, vote } = hardState ?? before;
    if (term !== before.term || vote !== before.vote) this.#writer.hardState({ term, vote, commit: before.commit });

    const segment = this.#segment();
    if (reset !== undefined) {
      this.#writer.reset(reset.index, reset.term, RESET_BYTES);
      this.#last = reset;
      if (reset.index > segment.maxIndex) segment.maxIndex = reset.index;
      // Write the hard state right after the reset record. Once the older segments are deleted, the log may hold no
      // other copy of the current term.
      this.#hardState = { term, vote, commit: reset.index };
      this.#writer.hardState(this.#hardState);
    }

    for (const entry of entries) this.#writer.entry(entry, ENTRY_OVERHEAD_BYTES + entry.data.length);
    const last = entries.at(-1);
    if (last !== undefined) {
      this.#last = { index: last.index, term: last.term };
      if (last.index > segment.maxIndex) segment.maxIndex = last.index;
    }

    if (hardState === undefined) return;
    if (hardState.commit !== this.#hardState.commit) this.#writer.hardState(hardState);
    this.#hardState = hardState;
  }

  #segmentHeader(): Uint8Array {
    const { clusterId, memberId } = this.#options;
    const { index: beginIndex, term: beginTerm } = this.#last;
    return encodeSegmentHeader(this.#platform, {
      clusterId,
      memberId,
      sequence: this.#segment().sequence,
      capacityBytes: this.#capacityBytes,
      beginIndex,
      beginTerm,
      chain: this.#chain,
    });
  }

  /**
   * Syncs the snapshot directory. The newest snapshot file got its name by a rename, which may not be durable yet after
   * a crash or a failed sync.
   *
   * Run this step before resetting the log to that snapshot, and before removing an older snapshot.
   */
  readonly #syncSnapshots: DiskStep = (next) =>
    this.#disk.syncDirectory(SNAPSHOT_DIRECTORY, (error) => next(error?.code === 'not-found' ? undefined : error));

  #syncUnsynced(done: DiskDone): void {
    if (this.#syncedBytes === this.#offset) {
      done(undefined);
      return;
    }
    const { clock, onSync } = this.#options;
    const startedMs = clock?.nowMs() ?? 0;
    this.#disk.sync(this.#segment().path, (error) => {
      if (clock !== undefined) onSync?.(clock.nowMs() - startedMs);
      if (error === undefined) this.#syncedBytes = this.#offset;
      done(error);
    });
  }

  #succeed(batches: readonly PendingBatch[]): void {
    this.#prepareNext();
    // These callbacks may append new batches. Because #busy is still set, the new batches are combined into the next
    // write.
    for (const { done, recordBytes } of batches) {
      this.#pendingBytes -= recordBytes;
      done(undefined);
    }
    this.#busy = false;
    this.#pump();
  }

  /**
   * Fails the log permanently. After a failed write or sync the file's content is unknown, even if a later sync
   * succeeds.
   */
  #fail(batches: readonly PendingBatch[], error: DiskError): void {
    this.#failure ??= error;
    this.#rejectBatches(batches, error);
    this.#busy = false;
    this.#pump();
  }

  #rejectBatches(batches: readonly PendingBatch[], error: DiskError): void {
    for (const { done, recordBytes } of batches) {
      this.#pendingBytes -= recordBytes;
      done(error);
    }
  }

  #prepareNext(): void {
    if (this.#preparer.state !== 'none' || this.#offset < this.#prepareAtBytes || this.#onClosed !== undefined) return;
    const step = Math.max(this.#capacityBytes / 4, 1);
    this.#prepareAtBytes = this.#offset + step;
    this.#prepare();
  }

  #prepare(): void {
    const sizeBytes = Math.min(this.#options.segmentBytes, Math.ceil(SEGMENT_GROWTH * this.#capacityBytes));
    this.#preparer.prepare(this.#segment().sequence + 1, sizeBytes);
  }

  #firstSegmentSteps(state: WalState): readonly DiskStep[] {
    const first = segmentInfo(1, 0);
    const { path } = first;
    this.#segments.push(first);
    this.#capacityBytes = Math.min(this.#options.segmentBytes, FIRST_SEGMENT_BYTES);
    this.#prepareAtBytes = this.#capacityBytes / 4;
    this.#offset = SEGMENT_HEADER_BYTES;
    this.#syncedBytes = SEGMENT_HEADER_BYTES;

    const { unusedSegment } = state;
    return [
      (next) => this.#disk.makeDirectory(WAL_DIRECTORY, next),
      (next) => this.#disk.syncDirectory('', next),
      ...(unusedSegment === undefined ? [] : [(next: DiskDone): void => this.#disk.remove(unusedSegment, next)]),
      (next) => this.#disk.create(path, this.#capacityBytes, next),
      (next) => this.#disk.sync(path, next),
      (next) => this.#disk.write(path, 0, [this.#segmentHeader()], next),
      (next) => this.#disk.sync(path, next),
      (next) => this.#disk.syncDirectory(WAL_DIRECTORY, next),
    ];
  }

  #repairSteps(state: WalState): readonly DiskStep[] {
    const { path, sequence } = this.#segment();
    const { rewrite, unusedSegment } = state;
    return [
      // Write the end of the log again before syncing. After a failed sync, the OS may treat the cached pages as
      // already written, and another sync would skip them. Rewriting the pages marks them dirty again.
      (next) => this.#disk.write(path, rewrite.offset, [rewrite.bytes], next),
      (next) => this.#disk.sync(path, next),
      ...(unusedSegment === undefined ? [] : [(next: DiskDone): void => this.#disk.remove(unusedSegment, next)]),
      (next) => this.#marker.advance(sequence, next),
      (next) => this.#disk.syncDirectory(WAL_DIRECTORY, next),
      (next) => this.#disk.syncDirectory('', next),
    ];
  }

  #finishClose(done: DiskDone): void {
    if (this.#remover.isReleasing) return;
    this.#onClosed = undefined;
    this.#closed = true;
    this.#preparer.whenIdle(() => {
      if (this.#failure === undefined) this.#syncUnsynced(done);
      else done(this.#failure);
    });
  }
}

/**
 * Takes snapshots of this member's own state, for its own restart.
 *
 * A snapshot is due when the log written since the last snapshot is larger than that snapshot, or larger than the
 * current state. The work of its entries (packages/state-machine/src/write/cost.ts) counts as log. This rule bounds two
 * costs:
 * - A restart replays at most about one snapshot's worth of log.
 * - Snapshots write no more bytes to disk than that log has, or up to twice as many while the state is growing.
 *
 * An early snapshot does not wait for the log's minimum size. It must halve the bytes that a restart reads
 * (snapshots.ts).
 *
 * The state is frozen in O(1) and written in slices, with a byte limit per tick, while the member keeps serving writes.
 * The file is finalised only when the local log is durable up to the snapshot's index. Otherwise a crash could leave a
 * snapshot ahead of its log. The entries that the snapshot covers are deleted only after the file is durable [B36]
 * [B41] [B65].
 */
import type { Clock, Disk, DiskError, Platform, Tracer } from '@quorate/io';
import { type ClusterAndMemberIds, type SnapshotFile, SnapshotWriter } from '@quorate/wal';
import { SNAPSHOT_BYTES_PER_TICK_MAX } from '../common/limits.js';
import type { FrozenState, StateChunks } from '../state/replicated-state.js';
import type { WorkListener } from '../state/work-meter.js';

export interface SnapshotTakerOptions {
  readonly disk: Disk;
  readonly platform: Platform;
  readonly ids: ClusterAndMemberIds;
  readonly trace: Tracer;
  readonly clock: Clock;
  readonly took: WorkListener['took'];
  /** Bytes to serialise per iteration of the replica's main loop. */
  readonly sliceBytes: number;
  /** Called once the snapshot is durable. */
  taken(snapshot: SnapshotFile): void;
  failed(error: DiskError): void;
  requestTurn(): void;
}

interface RunningSnapshot {
  readonly state: FrozenState;
  readonly source: StateChunks;
  readonly writer: SnapshotWriter;
  writing: boolean;
  /** All bytes are written; the file only needs its final name. */
  exhausted: boolean;
  isUrgent: boolean;
  readonly startedMs: number;
  /** Milliseconds spent serialising this snapshot. */
  encodingMs: number;
}

export class SnapshotTaker {
  readonly #options: SnapshotTakerOptions;
  /** The buffer that all slices share. Allocating a buffer per slice would trigger garbage collections. */
  #slice: Uint8Array | undefined;
  #running: RunningSnapshot | undefined;
  #budgetBytes = SNAPSHOT_BYTES_PER_TICK_MAX;

  constructor(options: SnapshotTakerOptions) {
    this.#options = options;
  }

  get active(): boolean {
    return this.#running !== undefined;
  }

  /** Whether the next call of step() may make progress on the snapshot. */
  get hasSlice(): boolean {
    return this.#running?.writing === false && this.#budgetBytes > 0;
  }

  start(state: FrozenState): void {
    const { disk, platform, ids, trace, clock } = this.#options;
    trace.event('snapshot-begin', { index: state.metadata.index, bytes: state.bytesEstimate });
    this.#running = {
      state,
      source: state.chunks(),
      writer: new SnapshotWriter(disk, platform, ids, state.metadata),
      writing: false,
      exhausted: false,
      isUrgent: false,
      startedMs: clock.nowMs(),
      encodingMs: 0,
    };
  }

  /**
   * Resets the per-tick byte budget. A snapshot that holds too much memory loses its rate limit, because it must not be
   * aborted.
   */
  tick(): void {
    const isUnlimited = this.#running !== undefined && (this.#running.isUrgent || this.#running.state.isOverLimit);
    this.#budgetBytes = isUnlimited ? Number.POSITIVE_INFINITY : SNAPSHOT_BYTES_PER_TICK_MAX;
  }

  /** Lifts the rate limit of the running snapshot from the next tick on. */
  liftRateLimit(): void {
    if (this.#running !== undefined) this.#running.isUrgent = true;
  }

  /**
   * Writes the next slice of the snapshot, if the disk is ready and this tick's byte budget allows. Returns the number
   * of bytes written.
   */
  step(persistedIndex: number): number {
    const running = this.#running;
    if (running === undefined || !this.hasSlice) return 0;

    if (running.exhausted) {
      if (persistedIndex >= running.state.metadata.index) this.#finish(running);
      return 0;
    }

    const { sliceBytes, platform, clock } = this.#options;
    this.#slice ??= platform.allocate(sliceBytes);
    const startedMs = clock.nowMs();
    const slice = running.source.next(sliceBytes, this.#slice);
    running.encodingMs += clock.nowMs() - startedMs;

    if (slice === undefined) {
      running.exhausted = true;
      running.state.release();
      return this.step(persistedIndex);
    }
    if (slice.length === 0) {
      this.#options.requestTurn();
      return 0;
    }

    this.#budgetBytes -= slice.length;
    running.writing = true;
    running.writer.write(slice, (error) => {
      running.writing = false;
      if (this.#running !== running) return;
      if (error === undefined) this.#options.requestTurn();
      else this.#fail(error);
    });
    return slice.length;
  }

  abort(): void {
    this.#running?.writer.abort();
    this.#cleanUp();
  }

  #finish(running: RunningSnapshot): void {
    running.writing = true;
    const { index } = running.state.metadata;
    const { clock, took } = this.#options;
    const writtenMs = clock.nowMs();

    running.writer.finish((error, file) => {
      if (this.#running !== running) return;
      if (error !== undefined || file === undefined) {
        if (error !== undefined) this.#fail(error);
        return;
      }

      this.#running = undefined;
      const nowMs = clock.nowMs();
      took('snapshot-encoded', running.encodingMs);
      took('snapshot-synced', nowMs - writtenMs);
      took('snapshot-taken', nowMs - running.startedMs);
      this.#options.trace.event('snapshot-end', { index, bytes: running.writer.bytesWritten });
      this.#options.taken(file);
    });
  }

  #fail(error: DiskError): void {
    this.abort();
    this.#options.failed(error);
  }

  /**
   * Cleans up after a finished or aborted snapshot. If a write is still in flight, its buffer is dropped rather than
   * reused.
   */
  #cleanUp(): void {
    if (this.#running?.writing === true) this.#slice = undefined;
    this.#running?.state.release();
    this.#running = undefined;
  }
}

/**
 * Reads a member's data directory at its start: the newest snapshot, then the log after it.
 *
 * Committed entries are final, so they are applied as the log is read, which bounds memory use. Raft is initialised
 * with the uncommitted entries, plus the most recently applied entries for followers that lag slightly.
 */

import type { Disk, Platform, Tracer } from '@quorate/io';
import type { Entry } from '@quorate/raft';
import type { LogPosition, StoredRaft } from '@quorate/raft/internal';
import type { StateMachine } from '@quorate/state-machine';
import {
  type EntryRun,
  listSnapshots,
  logBytes,
  readSnapshot,
  recoverWal,
  removeSnapshots,
  type SnapshotFile,
  type Wal,
  type WalOptions,
} from '@quorate/wal';
import { ENTRY_BYTES_MIN, LOG_MEMORY_BYTES, REPLICA_LIMITS, SWEEP_KEYS_PER_TICK } from '../common/limits.js';
import { ReplicatedState } from '../state/replicated-state.js';

/** Limits how much memory is preallocated for replaying the log, relative to the size of the snapshot. */
const LOG_BYTES_PER_SNAPSHOT_BYTE = 2;

/** The contents of the data directory. */
export interface RecoveredState {
  readonly state: ReplicatedState;
  readonly initial: StoredRaft;
  readonly wal: Wal;
  /** The newest durable snapshot. */
  readonly snapshot: SnapshotFile | undefined;
}

/** The progress of a recovery, which loads the snapshot and then applies the log. */
export interface RecoveryProgress {
  snapshotPercent: number;
  appliedIndex: number;
}

export interface RecoveryIo {
  readonly disk: Disk;
  readonly platform: Platform;
  readonly trace: Tracer;
}

/**
 * Recovers the state from the data directory, yielding so that other work can run. Throws a WalError if acknowledged
 * data is missing. `written` is the state of a snapshot that this process has just written: loading that file would
 * need the state's memory twice.
 */
export function* recover(
  io: RecoveryIo,
  options: WalOptions,
  written?: ReplicatedState,
  progress: RecoveryProgress = { snapshotPercent: 0, appliedIndex: 0 },
): Generator<void, RecoveredState> {
  const [snapshot] = listSnapshots(io.disk);
  const state = written ?? (yield* loadSnapshot(io, options, snapshot, progress));
  progress.snapshotPercent = 100;
  if (snapshot !== undefined) state.restoreOrigin(options.memberId);

  const { index, term } = state.position;
  const recent = new RecentEntries({ index, term });
  const reader = recoverWal(io.disk, io.platform, options, { index, term });
  const garbage = new ReplaySweeper(state.store);

  let step = reader.next();
  while (step.done !== true) {
    let at = 0;
    do {
      at = state.replay(step.value, at, REPLICA_LIMITS.committedBytesPerTurnMax);
      progress.appliedIndex = state.appliedIndex;
      yield;
      yield* garbage.sweepIfDue();
    } while (at < step.value.length);
    recent.push(step.value);
    step = reader.next(recent.before.index);
  }

  state.store.releasePreallocated();
  const recovered = step.value;
  if (recovered.tornTail !== undefined) io.trace.event('log-torn-tail', { ...recovered.tornTail });

  const entries = recent.followedBy(recovered.entries);
  const { hardState } = recovered;
  const initial: StoredRaft = {
    hardState: { ...hardState, commit: Math.max(hardState.commit, state.appliedIndex) },
    applied: state.position,
    compacted: recent.before,
    entries,
  };

  // Before deleting older snapshots, wait until the directory entry of the newest one is durable.
  recovered.wal.whenStarted((error) => {
    if (error === undefined) removeSnapshots(io.disk, snapshot);
  });

  const lastIndex = recent.before.index + entries.length;
  io.trace.event('recovered', { snapshotIndex: snapshot?.index ?? 0, appliedIndex: state.appliedIndex, lastIndex });
  return { state, initial, wal: recovered.wal, snapshot };
}

function* loadSnapshot(
  io: RecoveryIo,
  options: WalOptions,
  snapshot: SnapshotFile | undefined,
  progress: RecoveryProgress,
): Generator<void, ReplicatedState> {
  if (snapshot === undefined) return new ReplicatedState(io.platform);

  const loader = ReplicatedState.loader(io.platform);
  // Preallocate for the log too, while the heap is still small. Snapshots are taken when the log reaches about the size
  // of the state.
  loader.expect(snapshot.bytes, Math.min(logBytes(io.disk), LOG_BYTES_PER_SNAPSHOT_BYTE * snapshot.bytes));

  const reader = readSnapshot(io.disk, io.platform, options, snapshot);
  for (let bytes = 0; ; ) {
    const step = reader.next();
    if (step.done === true) {
      while (loader.prepare()) yield;
      return loader.finish(step.value);
    }

    loader.push(step.value.bytes, step.value.checksum);
    bytes += step.value.bytes.length;
    progress.snapshotPercent = Math.round((100 * bytes) / snapshot.bytes);
    yield;
  }
}

/**
 * While the log is replayed, compacted history is freed each time the store's memory has grown by this factor. The
 * growth must also exceed SWEEP_GROWTH_BYTES_MIN.
 */
const SWEEP_GROWTH = 1.25;
const SWEEP_GROWTH_BYTES_MIN = 2 * 1024 * 1024;

/**
 * Frees compacted history while the log is replayed at startup. Otherwise every key and value in the log would stay in
 * memory, and the restart could need far more memory than the running member did. (A running member frees compacted
 * history at each tick.)
 *
 * A cleanup pass may scan all versions, so passes run less often as the store grows.
 */
export class ReplaySweeper {
  readonly #store: StateMachine;
  /** The store's estimated memory use after compacted history was last freed. */
  #bytes: number;
  #heapBytes: number;

  constructor(store: StateMachine) {
    this.#store = store;
    this.#bytes = store.bytes;
    this.#heapBytes = store.heapBytes;
  }

  *sweepIfDue(): Generator<void, void> {
    const store = this.#store;
    if (!hasGrown(this.#bytes, store.bytes) && !hasGrown(this.#heapBytes, store.heapBytes)) return;
    while (store.sweep(SWEEP_KEYS_PER_TICK)) yield;
    this.#bytes = store.bytes;
    this.#heapBytes = store.heapBytes;
  }
}

function hasGrown(beforeBytes: number, nowBytes: number): boolean {
  return nowBytes > Math.max(SWEEP_GROWTH * beforeBytes, beforeBytes + SWEEP_GROWTH_BYTES_MIN);
}

/** Buffers the most recently applied entries. Keeps at least LOG_MEMORY_BYTES of them and drops older ones. */
class RecentEntries {
  /** Non-empty batches of consecutive entries, oldest first. */
  readonly #runs: { readonly run: EntryRun; readonly bytes: number }[] = [];
  #bytes = 0;
  #before: LogPosition;

  constructor(before: LogPosition) {
    this.#before = before;
  }

  /**
   * Returns the buffered entries and `rest`, and makes an entry's object only on demand. The objects of a full buffer
   * of tiny entries would take 11 MiB of the heap, which the running member did not need.
   */
  followedBy(rest: readonly Entry[]): StoredRaft['entries'] {
    const lists = [...this.#runs.map(({ run }) => run), rest];
    const length = lists.reduce((sum, list) => sum + list.length, 0);
    return {
      length,
      at(position: number): Entry | undefined {
        let offset = position < 0 ? length + position : position;
        for (const list of lists) {
          if (offset >= 0 && offset < list.length) return list.at(offset);
          offset -= list.length;
        }
        return undefined;
      },
      *[Symbol.iterator](): Generator<Entry, void> {
        for (const list of lists) yield* list;
      },
    };
  }

  /** The log position just before the oldest buffered entry. */
  get before(): LogPosition {
    return this.#before;
  }

  push(run: EntryRun): void {
    if (run.length === 0) return;
    const bytes = Math.max(run.bytes, run.length * ENTRY_BYTES_MIN);
    this.#runs.push({ run, bytes });
    this.#bytes += bytes;
    for (let [oldest] = this.#runs; oldest !== undefined; [oldest] = this.#runs) {
      if (this.#bytes - oldest.bytes < LOG_MEMORY_BYTES) return;
      this.#runs.shift();
      this.#bytes -= oldest.bytes;
      const last = oldest.run.length - 1;
      this.#before = { index: oldest.run.firstIndex + last, term: oldest.run.term(last) };
    }
  }
}

/**
 * Recovers the log at startup, reading a bounded amount at a time.
 *
 * Segments are read oldest first, frame by frame, and their records are passed to Replay. Reading a frame has four
 * possible outcomes:
 *
 * - The frame continues the checksum chain: its records are replayed.
 * - Part of the frame was never written (see sectors.ts): the log ends here, either cleanly or with a torn write.
 * - The frame was fully written but is corrupt: startup fails.
 * - The segment ends, but its end does not match the next segment's header: startup fails.
 *
 * Recovery then scans the rest of the last segment. If a frame there shows that bytes past the log's end had been
 * synced, the disk has lost acknowledged data and startup fails. Otherwise the remaining bytes were never acknowledged.
 *
 * Recovery thus either restores all acknowledged data or fails. docs/internals/disk-format.md proves this case by case.
 */

import type { Disk, Platform } from '@quorate/io';
import type { Entry, HardState } from '@quorate/raft';
import type { LogPosition } from '@quorate/raft/internal';
import { EntryRun } from './entry-run.js';
import { WalError } from './format/errors.js';
import { decodeRecords, type RecordVisitor } from './format/record.js';
import { SECTOR_BYTES } from './format/sectors.js';
import {
  decodeSegmentHeader,
  isHeaderIntact,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  segmentPath,
  segmentSequence,
  WAL_DIRECTORY,
} from './format/segment.js';
import { firstNonZero } from './format/zeros.js';
import { Wal, type WalOptions, type WalState } from './log.js';
import { NewestMarker } from './newest-marker.js';
import { PayloadMemory } from './payload-memory.js';
import { READ_WINDOW_BYTES } from './read-window.js';
import { Replay, type ReplayRefusal } from './replay.js';
import { type SegmentInfo, segmentInfo } from './segment-info.js';
import { type SearchResult, SegmentReader } from './segment-reader.js';
import { LogSizeEstimator } from './size-estimator.js';

/** Committed entries, contiguous across batches. An empty batch gives the caller a chance to do other work. */
export type RecoveredBatch = EntryRun;

/**
 * The value that the caller passes to the recovery generator's next(). It is the index up to which the caller has
 * finished with the entries, so that their memory can be reused. Undefined releases none of the yielded entries.
 */
export type ReleasedIndex = number | undefined;

const NO_ENTRIES = new EntryRun();

/** Bytes of an unfinished write at the end of the log, which were never acknowledged. */
export interface TornTail {
  readonly file: string;
  readonly offset: number;
  readonly bytes: number;
}

export interface RecoveredWal {
  /** The recovered hard state. Its commit index is at least the snapshot's index. */
  readonly hardState: HardState;
  /** Entries after the recorded commit index. These entries may be uncommitted. */
  readonly entries: readonly Entry[];
  /** Index and term of the last entry, or of the snapshot if no entry follows the snapshot. */
  readonly last: LogPosition;
  readonly lastIndex: number;
  /** The log, open for appends. The member must not send messages until Wal.whenStarted() has called back. */
  readonly wal: Wal;
  readonly tornTail: TornTail | undefined;
  /** True if no log existed before this startup. */
  readonly fresh: boolean;
}

/**
 * Reads the log and opens it for writing (see Wal.whenStarted()). Yields the entries after the snapshot as soon as they
 * are known to be committed, in batches of up to about 1 MiB. If the log is damaged or incomplete, throws a WalError
 * without changing anything.
 */
export function* recoverWal(
  disk: Disk,
  platform: Platform,
  options: WalOptions,
  snapshot: LogPosition,
): Generator<RecoveredBatch, RecoveredWal, ReleasedIndex> {
  return yield* new Recovery(disk, platform, options, snapshot).run();
}

/** Total size of the log's files, including their unwritten parts. */
export function logBytes(disk: Disk): number {
  return segmentSequences(disk).reduce((bytes, sequence) => bytes + disk.size(segmentPath(sequence)), 0);
}

/** Sequence numbers of the log's files, oldest first. */
function segmentSequences(disk: Disk): readonly number[] {
  return disk
    .list(WAL_DIRECTORY)
    .map(segmentSequence)
    .filter((sequence) => sequence !== undefined);
}

class Recovery {
  readonly #disk: Disk;
  readonly #platform: Platform;
  readonly #options: WalOptions;
  readonly #replay: Replay;
  readonly #snapshot: LogPosition;
  readonly #memory: PayloadMemory;
  readonly #sizeEstimator = new LogSizeEstimator();
  readonly #segments: SegmentInfo[] = [];
  readonly #visitor: RecordVisitor;
  /** The segment that is being read. */
  #path = '';
  #unusedSegment: string | undefined;
  #chain = 0;
  /** Two offsets in the last segment: where the next frame starts, and up to where the data is known to be synced. */
  #offset = 0;
  #syncedBytes = 0;
  #tornTail: TornTail | undefined;
  #rewrite: WalState['rewrite'] = { offset: 0, bytes: new Uint8Array(0) };
  #capacityBytes = 0;

  constructor(disk: Disk, platform: Platform, options: WalOptions, snapshot: LogPosition) {
    this.#disk = disk;
    this.#platform = platform;
    this.#options = options;
    this.#snapshot = snapshot;
    this.#replay = new Replay(snapshot);
    this.#memory = new PayloadMemory(platform);
    this.#visitor = this.#recordVisitor();
  }

  *run(): Generator<RecoveredBatch, RecoveredWal, ReleasedIndex> {
    const marker = new NewestMarker(this.#disk);
    const headers = yield* this.#readHeaders();
    marker.check(headers.at(-1)?.sequence ?? 0);

    for (const [position, header] of headers.entries()) yield* this.#readSegment(header, headers[position + 1]);
    if (!this.#replay.isHardStateKnown) {
      throw new WalError(
        'corrupt',
        this.#path,
        this.#offset,
        'none of the remaining segments contains the term and vote',
      );
    }

    const { hardState, reset } = this.#replay.finish();
    const fresh = headers.length === 0;
    const state: WalState = {
      segments: this.#segments,
      offset: this.#offset,
      capacityBytes: this.#capacityBytes,
      chain: this.#chain,
      last: this.#replay.last,
      hardState,
      sizeEstimator: this.#sizeEstimator,
      rewrite: this.#rewrite,
      unusedSegment: this.#unusedSegment,
      marker,
      reset: fresh ? undefined : reset,
      hasSnapshot: this.#snapshot.index > 0,
    };

    const wal = new Wal(this.#disk, this.#platform, this.#options, state);
    wal.start();
    const { entries, last } = this.#replay;
    return { hardState, entries: [...entries], last, lastIndex: last.index, wal, tornTail: this.#tornTail, fresh };
  }

  /** The headers of all segments that were used, oldest first. */
  *#readHeaders(): Generator<RecoveredBatch, readonly SegmentHeader[], ReleasedIndex> {
    const sequences = segmentSequences(this.#disk);
    const headers: SegmentHeader[] = [];
    for (const [position, sequence] of sequences.entries()) {
      const path = segmentPath(sequence);
      const before = sequences[position - 1];
      if (before !== undefined && sequence !== before + 1) {
        throw new WalError('missing', segmentPath(before + 1), 0, 'this segment is missing');
      }

      const header = this.#readHeader(path, sequence);
      if (header !== undefined) headers.push(header);
      else if (position === sequences.length - 1) {
        yield* this.#checkNeverUsed(path, sequence);
        this.#unusedSegment = path;
      } else throw new WalError('corrupt', path, 0, 'the segment header is missing, although a later segment exists');
    }

    this.#checkLogExists(headers);
    return headers;
  }

  /**
   * Reads a segment's header. Returns undefined if the segment was never used, or if its first write failed or was lost
   * in a crash.
   */
  #readHeader(path: string, sequence: number): SegmentHeader | undefined {
    const first = this.#disk.read(path, 0, SECTOR_BYTES);
    if (firstNonZero(first, 0, first.length) === first.length) return undefined;
    if (first.length < SEGMENT_HEADER_BYTES) throw new WalError('corrupt', path, 0, 'the segment header is truncated');
    if (!isHeaderIntact(this.#platform, first) && this.#isZeroFrom(path, SEGMENT_HEADER_BYTES)) return undefined;
    const expected = { clusterId: this.#options.clusterId, memberId: this.#options.memberId, sequence };
    return decodeSegmentHeader(this.#platform, first.subarray(0, SEGMENT_HEADER_BYTES), path, expected);
  }

  /**
   * Checks that a segment without a header was never used. Throws if any frame in the segment shows that earlier bytes
   * had been synced. The missing header was then once durable, so the disk has lost acknowledged data.
   */
  *#checkNeverUsed(path: string, sequence: number): Generator<RecoveredBatch, void, ReleasedIndex> {
    const reader = new SegmentReader(this.#disk, this.#platform, path, sequence, this.#memory);
    const { proof } = yield* this.#search(reader, 0);
    if (proof !== undefined) throw dataLossError(path, 0, proof);
  }

  /**
   * Scans the rest of a segment for signs of data loss (see SegmentReader.searchAfter()). Yields empty batches during
   * the scan, so that the caller can do other work.
   */
  *#search(reader: SegmentReader, from: number): Generator<RecoveredBatch, SearchResult, ReleasedIndex> {
    const search = reader.searchAfter(from);
    for (let step = search.next(); ; step = search.next()) {
      if (step.done === true) return step.value;
      yield NO_ENTRIES;
    }
  }

  /**
   * Returns true if the file contains only zeros from `offset` to its end.
   *
   * Recovery calls this when a segment's header is incomplete. If only zeros follow the header, the segment has no
   * complete frame, because every frame ends with a nonzero byte. In that case the segment's first write failed, and
   * nothing in the segment was acknowledged.
   */
  #isZeroFrom(path: string, offset: number): boolean {
    const sizeBytes = this.#disk.size(path);
    for (let at = offset; at < sizeBytes; at += READ_WINDOW_BYTES) {
      const bytes = this.#disk.read(path, at, Math.min(READ_WINDOW_BYTES, sizeBytes - at));
      if (firstNonZero(bytes, 0, bytes.length) < bytes.length) return false;
    }
    return true;
  }

  #checkLogExists(headers: readonly SegmentHeader[]): void {
    if (headers.length > 0) return;
    const path = this.#unusedSegment ?? segmentPath(1);
    if (path !== segmentPath(1)) throw new WalError('missing', path, 0, 'the segments before this one are missing');
    if (this.#options.mustExist === true || this.#snapshot.index > 0) {
      throw new WalError('missing', path, 0, 'the log is missing, but this member has had one');
    }
  }

  *#readSegment(
    header: SegmentHeader,
    next: SegmentHeader | undefined,
  ): Generator<RecoveredBatch, void, ReleasedIndex> {
    const path = segmentPath(header.sequence);
    if (this.#segments.length === 0) {
      this.#chain = header.chain;
      const before = { index: header.beginIndex, term: header.beginTerm };
      this.#refuseIf(this.#replay.begin(before, header.sequence === 1), path, 40);
    } else if (header.beginIndex !== this.#replay.last.index || header.beginTerm !== this.#replay.last.term) {
      throw new WalError(
        'corrupt',
        path,
        40,
        `this segment begins after index ${header.beginIndex}, which does not match the end of the previous segment`,
      );
    }

    this.#segments.push(segmentInfo(header.sequence, header.beginIndex));
    const reader = new SegmentReader(this.#disk, this.#platform, path, header.sequence, this.#memory);
    if (reader.sizeBytes < header.capacityBytes) {
      throw new WalError(
        'corrupt',
        path,
        reader.sizeBytes,
        `the file is truncated: expected ${header.capacityBytes} bytes`,
      );
    }

    this.#capacityBytes = reader.sizeBytes;
    this.#offset = SEGMENT_HEADER_BYTES;
    this.#syncedBytes = 0;
    yield* this.#readFrames(reader);

    if (next === undefined) yield* this.#finishLast(reader);
    else if (next.chain === this.#chain) {
      (this.#segments.at(-1) as SegmentInfo).end = { endBytes: this.#offset, chain: this.#chain };
    } else {
      throw new WalError('corrupt', path, this.#offset, 'the log breaks off here, but the next segment continues it');
    }
  }

  *#readFrames(reader: SegmentReader): Generator<RecoveredBatch, void, ReleasedIndex> {
    let lastYieldOffset = this.#offset;
    for (;;) {
      const reading = reader.readFrame(this.#offset, this.#chain);
      if (reading.kind === 'unwritten') return;
      if (reading.kind === 'damaged') throw new WalError('corrupt', reader.path, this.#offset, reading.detail);

      this.#replayRecords(reader.path, reading.payload);
      this.#syncedBytes = Math.max(this.#syncedBytes, this.#offset - reading.header.unsyncedBytes);
      this.#sizeEstimator.add(this.#replay.lastIndex, reading.end - this.#offset);
      this.#offset = reading.end;
      this.#chain = reading.header.chain;

      for (;;) {
        const entries = this.#replay.takeCommitted(READ_WINDOW_BYTES);
        if (entries.length === 0) break;
        lastYieldOffset = this.#offset;
        this.#release(yield entries);
      }

      if (this.#offset - lastYieldOffset >= READ_WINDOW_BYTES) {
        lastYieldOffset = this.#offset;
        this.#release(yield NO_ENTRIES);
      }
    }
  }

  /**
   * Frees the memory of the entries up to `index`, which the consumer of the recovered entries no longer needs. Later
   * entries are kept, including those not yet yielded.
   */
  #release(index: ReleasedIndex): void {
    // Entries covered by the snapshot are never yielded, so their memory can always be released.
    this.#memory.release(Math.max(this.#snapshot.index, index ?? 0));
  }

  #replayRecords(path: string, payload: Uint8Array): void {
    this.#path = path;
    const isWhole = decodeRecords(payload, payload.length, this.#visitor);
    this.#memory.setLastIndex(this.#replay.lastIndex);
    if (!isWhole) throw new WalError('corrupt', path, this.#offset, 'frame contains an incomplete or malformed record');
  }

  /** Creates one visitor that is reused for every record, because recovery may read millions of records. */
  #recordVisitor(): RecordVisitor {
    const replay = this.#replay;
    const afterRecord = (refusal: ReplayRefusal | undefined): void => {
      this.#refuseIf(refusal, this.#path, this.#offset);
      const segment = this.#segments.at(-1) as SegmentInfo;
      if (replay.lastIndex > segment.maxIndex) segment.maxIndex = replay.lastIndex;
    };
    return {
      hardState: (state) => afterRecord(replay.replayHardState(state)),
      entry: (index, term, type, payload, start, end) =>
        afterRecord(replay.replayEntry(index, term, type, payload, start, end)),
      reset: (index, term) => afterRecord(replay.replayReset({ index, term })),
    };
  }

  /**
   * Scans the bytes that follow the end of the log in the last segment. Throws if a frame there proves that synced data
   * has been lost. Otherwise those bytes come from a torn write, and will be overwritten with zeros.
   */
  *#finishLast(reader: SegmentReader): Generator<RecoveredBatch, void, ReleasedIndex> {
    const { proof, dirtyEnd } = yield* this.#search(reader, this.#offset);
    if (proof !== undefined) throw dataLossError(reader.path, this.#offset, proof);
    if (dirtyEnd > this.#offset) {
      this.#tornTail = { file: reader.path, offset: this.#offset, bytes: dirtyEnd - this.#offset };
    }
    // Schedule a rewrite of the end of the log, which may not be durable yet. A frame is known to be synced only if a
    // later frame's header says so, and the last frame has no later frame.
    const bytes = new Uint8Array(dirtyEnd - this.#syncedBytes);
    bytes.set(reader.bytes(this.#syncedBytes, this.#offset - this.#syncedBytes));
    this.#rewrite = { offset: this.#syncedBytes, bytes };
  }

  #refuseIf(refusal: ReplayRefusal | undefined, path: string, offset: number): void {
    if (refusal !== undefined) throw new WalError(refusal.code, path, offset, refusal.detail);
  }
}

function dataLossError(path: string, offset: number, proof: number): WalError {
  const detail = `data is missing here, although the frame at byte ${proof} shows that the data had been synced to disk`;
  return new WalError('corrupt', path, offset, detail);
}

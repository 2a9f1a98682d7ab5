/** In-memory metadata of the log's segment files. */
import { segmentPath } from './format/segment.js';

export interface SegmentInfo {
  readonly sequence: number;
  /** The segment file's path. It is cached here because every write needs it. */
  readonly path: string;
  /** Highest entry index ever written to the segment. Initially the index of the entry that precedes the segment. */
  maxIndex: number;
  /** Set once the log has moved on to the next segment. */
  end: SegmentEnd | undefined;
}

interface SegmentEnd {
  /** Offset after the last frame. */
  readonly endBytes: number;
  /** The chained checksum of the last frame. */
  readonly chain: number;
}

/** The part of a segment file that no later write changes. */
export interface WrittenSegment extends SegmentEnd, Pick<SegmentInfo, 'sequence' | 'path'> {}

export function segmentInfo(sequence: number, maxIndex: number): SegmentInfo {
  return { sequence, path: segmentPath(sequence), maxIndex, end: undefined };
}

/**
 * Returns the written part of each segment. `currentEnd` is the end of the last one, which is omitted until its first
 * write has finished.
 */
export function writtenSegmentsOf(segments: readonly SegmentInfo[], currentEnd: SegmentEnd): readonly WrittenSegment[] {
  const all = segments.map(({ sequence, path, end = currentEnd }) => ({ sequence, path, ...end }));
  return all.filter(({ endBytes }) => endBytes > 0);
}

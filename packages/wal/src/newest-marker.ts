/**
 * Records the number of the log's newest segment in the name of an empty file. Without that marker, a log that has lost
 * its newest files would look like a complete, older log.
 *
 * The marker moves only after the segment's header is durable, and is never synced itself. A crash, or a release that
 * does not know the marker, can thus leave it behind the log, which is harmless, but never ahead of the log.
 */
import type { Disk, DiskDone } from '@quorate/io';
import { WalError } from './format/errors.js';
import { segmentPath, WAL_DIRECTORY } from './format/segment.js';

/**
 * The name sorts before the segments, so a copy in alphabetical order takes the marker first. It is not hidden, so a
 * script that empties or replaces the log with `rm wal/*` leaves no marker behind.
 */
const NAME = /^0-begun-(\d{1,15})$/;

function markerPath(sequence: number): string {
  return `${WAL_DIRECTORY}/0-begun-${sequence}`;
}

export class NewestMarker {
  readonly #disk: Disk;
  /** The segment that the marker names, or 0 without a marker. */
  #sequence: number;

  constructor(disk: Disk) {
    this.#disk = disk;
    this.#sequence = Math.max(0, ...disk.list(WAL_DIRECTORY).map((name) => Number(NAME.exec(name)?.[1] ?? 0)));
  }

  /** Throws if the log, whose last segment is `newest`, once had a later segment. */
  check(newest: number): void {
    if (newest >= this.#sequence) return;
    const problem = `this segment is missing or empty, although ${markerPath(this.#sequence)} shows that it was written`;
    const remedy = 'put the file back, or delete that marker to accept the loss of the newest writes';
    throw new WalError('missing', segmentPath(this.#sequence), 0, `${problem} (${remedy})`);
  }

  /** Moves the marker to a segment whose header is durable. The first segment needs none: the identity implies it. */
  advance(sequence: number, done: DiskDone): void {
    const before = this.#sequence;
    if (sequence <= Math.max(before, 1)) {
      done(undefined);
      return;
    }

    const moved: DiskDone = (error) => {
      if (error === undefined) this.#sequence = sequence;
      else if (error.code === 'not-found') this.#sequence = 0;
      // The log works without the marker, so a full disk or a deleted marker must not stop the member.
      done(error?.code === 'full' || error?.code === 'not-found' ? undefined : error);
    };
    if (before === 0) this.#disk.create(markerPath(sequence), 0, moved);
    else this.#disk.rename(markerPath(before), markerPath(sequence), moved);
  }
}

/** Removes the segments that a snapshot has made unnecessary, one request at a time. */
import type { Disk, DiskDone } from '@quorate/io';
import { WAL_DIRECTORY } from './format/segment.js';
import type { SegmentInfo } from './segment-info.js';
import { type DiskStep, inOrder } from './steps.js';

export interface RemoverDependencies {
  /** Whether the last segment's header and hard state are durable. */
  isLastDurable(): boolean;
  /** Called after each release() request has ended. */
  released(): void;
}

export class SegmentRemover {
  readonly #disk: Disk;
  /** The log's own list. The log appends to it, and this class removes from its front. */
  readonly #segments: SegmentInfo[];
  readonly #deps: RemoverDependencies;
  readonly #releases: DiskStep[] = [];
  #releasing = false;

  constructor(disk: Disk, segments: SegmentInfo[], deps: RemoverDependencies) {
    this.#disk = disk;
    this.#segments = segments;
    this.#deps = deps;
  }

  get isReleasing(): boolean {
    return this.#releasing;
  }

  /** Removes the segments that contain no entries after `index`. */
  release(index: number, done: DiskDone): void {
    this.#releases.push((next) =>
      this.#removeBefore(index, (error) => {
        done(error);
        next(undefined);
      }),
    );
    this.#nextRelease();
  }

  #nextRelease(): void {
    if (this.#releasing) return;
    const release = this.#releases.shift();
    if (release === undefined) return;
    this.#releasing = true;
    release(() => {
      this.#releasing = false;
      this.#nextRelease();
      this.#deps.released();
    });
  }

  /**
   * Removes segments oldest first, making each removal durable before the next, so that a crash leaves no gap in the
   * log.
   */
  #removeBefore(index: number, done: DiskDone): void {
    const oldest = this.#segments[0] as SegmentInfo;
    // Keep the second-to-last segment until the last segment's header and hard state are durable. Until then, the
    // second-to-last segment holds the only durable copy of the term and vote.
    const removable = this.#segments.length - (this.#deps.isLastDurable() ? 1 : 2);
    if (removable < 1 || oldest.maxIndex > index) {
      done(undefined);
      return;
    }

    inOrder(
      [
        // Ignore 'not-found': an earlier attempt may have removed the file and then failed to sync the directory.
        (next) => this.#disk.remove(oldest.path, (error) => next(error?.code === 'not-found' ? undefined : error)),
        (next) => this.#disk.syncDirectory(WAL_DIRECTORY, next),
      ],
      (error) => {
        if (error !== undefined) {
          done(error);
          return;
        }
        this.#segments.shift();
        this.#removeBefore(index, done);
      },
    );
  }
}

/**
 * Creates the next segment file in advance, so that no write has to wait for a new file. Before the log uses the file, the preparer fills
 * it with zeros and syncs both the file and its directory.
 */
import type { Disk, DiskError } from '../seams/index.js';
import { segmentPath, WAL_DIRECTORY } from './format/segment.js';
import { inOrder } from './steps.js';

export class SegmentPreparer {
  readonly #disk: Disk;
  readonly #failed: (error: DiskError) => void;
  #state: 'none' | 'preparing' | 'ready' = 'none';
  #sizeBytes = 0;
  #idle: (() => void) | undefined;

  /** `failed` is called for every disk error except a full disk. */
  constructor(disk: Disk, failed: (error: DiskError) => void) {
    this.#disk = disk;
    this.#failed = failed;
  }

  get state(): 'none' | 'preparing' | 'ready' {
    return this.#state;
  }

  prepare(sequence: number, sizeBytes: number): void {
    const path = segmentPath(sequence);
    this.#state = 'preparing';
    this.#sizeBytes = sizeBytes;
    inOrder(
      [
        (next) => this.#disk.create(path, sizeBytes, next),
        (next) => this.#disk.sync(path, next),
        (next) => this.#disk.syncDirectory(WAL_DIRECTORY, next),
      ],
      (error) => {
        if (error === undefined) this.#end('ready');
        else if (error.code === 'full') this.#giveBack(path);
        else {
          this.#failed(error);
          this.#end('none');
        }
      },
    );
  }

  /** Transfers ownership of the prepared segment file to the caller, and returns the file's size in bytes. */
  take(): number {
    this.#state = 'none';
    return this.#sizeBytes;
  }

  /** Calls `done` as soon as no segment is being prepared. */
  whenIdle(done: () => void): void {
    if (this.#state === 'preparing') this.#idle = done;
    else done();
  }

  /** Removes the partly prepared next segment when the disk is full. The current segment can then grow into the freed space. */
  #giveBack(path: string): void {
    this.#disk.remove(path, (error) => {
      if (error !== undefined && error.code !== 'not-found') this.#failed(error);
      this.#end('none');
    });
  }

  #end(state: 'none' | 'ready'): void {
    this.#state = state;
    const idle = this.#idle;
    this.#idle = undefined;
    idle?.();
  }
}

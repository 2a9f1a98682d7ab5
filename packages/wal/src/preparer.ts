/**
 * Creates the next segment file in advance, so that no write has to wait for a new file. Before the log uses the file,
 * the preparer fills it with zeros and syncs both the file and its directory.
 */
import type { Disk, DiskError } from '@quorate/io';
import { segmentPath, WAL_DIRECTORY } from './format/segment.js';
import { inOrder } from './steps.js';

export interface PreparedSegment {
  readonly path: string;
  readonly sizeBytes: number;
}

export class SegmentPreparer {
  readonly #disk: Disk;
  readonly #onError: (error: DiskError) => void;
  #state: 'none' | 'preparing' | 'ready' = 'none';
  #file: PreparedSegment = { path: '', sizeBytes: 0 };
  #onIdle: (() => void) | undefined;

  /** `failed` is called for every disk error except a full disk and a missing directory. */
  constructor(disk: Disk, failed: (error: DiskError) => void) {
    this.#disk = disk;
    this.#onError = failed;
  }

  get state(): 'none' | 'preparing' | 'ready' {
    return this.#state;
  }

  /** The prepared file, while the state is `ready`. */
  get ready(): PreparedSegment | undefined {
    return this.#state === 'ready' ? this.#file : undefined;
  }

  prepare(sequence: number, sizeBytes: number): void {
    const path = segmentPath(sequence);
    this.#state = 'preparing';
    this.#file = { path, sizeBytes };

    inOrder(
      [
        (next) => this.#disk.create(path, sizeBytes, next),
        (next) => this.#disk.sync(path, next),
        (next) => this.#disk.syncDirectory(WAL_DIRECTORY, next),
      ],
      (error) => {
        if (error === undefined) this.#end('ready');
        else if (error.code === 'full' || error.code === 'not-found') this.#discard(path);
        else {
          this.#onError(error);
          this.#end('none');
        }
      },
    );
  }

  /** Transfers ownership of the prepared segment file to the caller, and returns the file's size in bytes. */
  take(): number {
    this.#state = 'none';
    return this.#file.sizeBytes;
  }

  /** Calls `done` as soon as no segment is being prepared. */
  whenIdle(done: () => void): void {
    if (this.#state === 'preparing') this.#onIdle = done;
    else done();
  }

  /**
   * Removes the partly prepared next segment, and lets the current segment grow instead. On a full disk, it can use the
   * freed space. If another program has removed the log's directory, the member must stay up to write its files again.
   */
  #discard(path: string): void {
    this.#disk.remove(path, (error) => {
      if (error !== undefined && error.code !== 'not-found') this.#onError(error);
      this.#end('none');
    });
  }

  #end(state: 'none' | 'ready'): void {
    this.#state = state;
    const idle = this.#onIdle;
    this.#onIdle = undefined;
    idle?.();
  }
}

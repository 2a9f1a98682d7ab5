/**
 * Shows a data directory as it was at one moment, although its member may be running. It takes no lock, and never
 * starts a write.
 *
 * A running member fills its last log file while recovery reads it. Recovery would see zeros and then newer records,
 * which is how lost data looks. So this disk notes where the log ends, and shows zeros from there on.
 */
import { type Disk, DiskError } from '@quorate/io';
import { FileDisk } from '@quorate/io/node';
import { SNAPSHOT_DIRECTORY, segmentSequence, WAL_DIRECTORY } from '@quorate/wal';

const ZEROS = Buffer.alloc(64 * 1024);

function never(): void {}

export class ReadOnlyDisk implements Disk {
  readonly #files: FileDisk;
  readonly #names = new Map<string, readonly string[]>();
  /** The size of each file, and the offset from which it shows zeros. */
  readonly #extents = new Map<string, { readonly size: number; readonly end: number }>();
  bytesRead = 0;

  // The interface allows a write that never ends, as on a disk that hangs.
  readonly makeDirectory: Disk['makeDirectory'] = never;
  readonly create: Disk['create'] = never;
  readonly write: Disk['write'] = never;
  readonly sync: Disk['sync'] = never;
  readonly writeSynced: Disk['writeSynced'] = never;
  readonly truncate: Disk['truncate'] = never;
  readonly rename: Disk['rename'] = never;
  readonly remove: Disk['remove'] = never;
  readonly syncDirectory: Disk['syncDirectory'] = never;

  constructor(dir: string) {
    this.#files = new FileDisk(dir);
    for (const folder of ['', SNAPSHOT_DIRECTORY, WAL_DIRECTORY]) this.#names.set(folder, this.#files.list(folder));

    // The newest log file comes first: once a file has data, the member writes no more to the older ones.
    let isComplete = false;
    for (const path of this.#paths(WAL_DIRECTORY).toReversed()) {
      const size = this.#files.size(path);
      const end: number = isComplete ? size : this.#endOf(path, size);
      this.#extents.set(path, { size, end });
      isComplete ||= end > 0;
    }
  }

  /** A text that changes whenever the member writes. */
  get version(): string {
    return JSON.stringify([...this.#names, ...this.#extents]);
  }

  /** The size of the log and the snapshots. */
  get bytes(): number {
    const paths = [SNAPSHOT_DIRECTORY, WAL_DIRECTORY].flatMap((folder) => this.#paths(folder));
    return paths.reduce((sum, path) => sum + this.size(path), 0);
  }

  list(directory: string): readonly string[] {
    return this.#names.get(directory) ?? [];
  }

  size(path: string): number {
    return this.#extents.get(path)?.size ?? this.#files.size(path);
  }

  read(path: string, offset: number, length: number, into?: Uint8Array): Uint8Array {
    const { size = Infinity, end = Infinity } = this.#extents.get(path) ?? {};
    const wanted = Math.max(0, Math.min(length, size - offset));
    const bytes = this.#files.read(path, offset, wanted, into);
    // A member shrinks a file that it has deleted, and this read may have opened the file just before.
    if (size !== Infinity && bytes.length < wanted) {
      throw new DiskError('not-found', 'read', path, 'the file has shrunk');
    }

    this.bytesRead += bytes.length;
    return bytes.fill(0, Math.max(0, end - offset));
  }

  #paths(folder: string): string[] {
    // A log on a file system of its own has `lost+found` beside it.
    const names = this.list(folder).filter((name) => folder !== WAL_DIRECTORY || segmentSequence(name) !== undefined);
    return names.map((name) => `${folder}/${name}`);
  }

  /** Returns the offset after the last byte that is not zero. The log is appended, so all before it is written. */
  #endOf(path: string, size: number): number {
    const scratch = new Uint8Array(ZEROS.length);
    for (let end = size; end > 0; end -= ZEROS.length) {
      const start = Math.max(0, end - ZEROS.length);
      const bytes = this.#files.read(path, start, end - start, scratch);
      if (!ZEROS.subarray(0, bytes.length).equals(bytes)) return start + bytes.findLastIndex((byte) => byte !== 0) + 1;
    }
    return 0;
  }
}

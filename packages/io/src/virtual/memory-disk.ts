/**
 * The simulated Disk: files in memory. The caller provides a scheduler and random numbers, so a seed determines every
 * delay and loss. It simulates the faults that the Disk interface allows:
 * - crash: any unsynced sector may be lost (memory-file.ts). A file's creation, rename or removal may be lost too,
 *   unless syncDirectory() followed it
 * - failed write: only part of the data is written
 * - failed sync: some data is lost for good, even if a later sync succeeds
 * - full disk: a write stores what fits, and fails
 * - latency: operations on different paths may finish out of order
 * - hang: no operation ends before resume()
 * flipBit(), loseSector() and loseFile() go beyond these faults: they damage data that was already durable. The disk
 * throws if the caller modifies a chunk before `done` is called.
 */
import { PerPathQueue } from '../disk/per-path-queue.js';
import { type Disk, type DiskDone, DiskError, type DiskErrorCode } from '../interfaces/disk.js';
import type { RandomStream } from '../interfaces/random.js';
import { type Allocate, chunksEqual, join } from './chunks.js';
import { MEMORY_SECTOR_BYTES, MemoryFile } from './memory-file.js';

export type DiskOperation =
  | 'make directory'
  | 'create'
  | 'write'
  | 'sync'
  | 'truncate'
  | 'rename'
  | 'remove'
  | 'sync directory';

export interface MemoryDiskOptions {
  /** Calls `run` once after `delayMs` of simulated time, never synchronously. */
  readonly schedule: (delayMs: number, run: () => void) => void;
  /** Random numbers that decide which data survives a crash, and how much of a failed operation takes effect. */
  readonly random: RandomStream;
  /** Returns the duration of an operation in milliseconds. By default, operations take no time. */
  readonly latencyMs?: ((operation: DiskOperation, path: string, bytes: number) => number) | undefined;
  /** Allocates memory for file contents and read results (see Arena). Default: the heap. */
  readonly allocate?: Allocate;
}

/** A directory change that is not durable yet. A rename counts as a single change. */
interface FolderChange {
  readonly folder: string;
  readonly apply: (view: FileSystemView) => void;
}

/** One view of the file system: either the durable state or the state visible to reads. */
interface FileSystemView {
  readonly files: Map<string, MemoryFile>;
  readonly folders: Set<string>;
}

interface Fault {
  readonly operation: DiskOperation;
  readonly code: DiskErrorCode;
  readonly matches: (path: string) => boolean;
}

export class MemoryDisk implements Disk {
  readonly #options: MemoryDiskOptions;
  readonly #queue = new PerPathQueue();
  readonly #durable: FileSystemView;
  readonly #visible: FileSystemView;
  #changes: FolderChange[] = [];
  #faults: Fault[] = [];
  #capacityBytes = Number.POSITIVE_INFINITY;
  #hanging = false;
  #suspended: (() => void)[] = [];
  #isStopped = false;

  constructor(options: MemoryDiskOptions) {
    this.#options = options;
    this.#durable = { files: new Map(), folders: new Set(['']) };
    this.#visible = { files: new Map(), folders: new Set(['']) };
  }

  /**
   * Simulates a power loss: stops this disk and returns a new disk with the surviving data. In a torn crash, each file
   * keeps a random prefix of its unsynced bytes (MemoryFile.tear()).
   */
  crash(isTorn: boolean = false): MemoryDisk {
    const { random } = this.#options;
    for (const change of this.#changes) if (random.integer(2) === 0) change.apply(this.#durable);

    const next = this.#successor();
    for (const folder of this.#durable.folders) {
      if (isReachable(folder, this.#durable.folders)) next.#addDurableFolder(folder);
    }

    const files = new Set<MemoryFile>();
    for (const [path, file] of this.#durable.files) {
      if (!next.#durable.folders.has(folderOf(path))) continue;
      if (!files.has(file)) {
        if (isTorn) file.tear(random);
        else file.crash(random);
      }
      files.add(file);
      next.#durable.files.set(path, file);
      next.#visible.files.set(path, file);
    }
    return next;
  }

  /**
   * Simulates a killed process. The returned disk keeps all data, synced or not; operations in flight may or may not
   * have taken effect.
   */
  kill(): MemoryDisk {
    const next = this.#successor();
    for (const folder of this.#durable.folders) next.#durable.folders.add(folder);
    for (const folder of this.#visible.folders) next.#visible.folders.add(folder);
    for (const [path, file] of this.#durable.files) next.#durable.files.set(path, file);
    for (const [path, file] of this.#visible.files) next.#visible.files.set(path, file);
    next.#changes = this.#changes;
    return next;
  }

  /** Returns an independent, fully durable copy of all files, for use by another process. This disk keeps working. */
  copy(): MemoryDisk {
    const next = new MemoryDisk(this.#options);
    for (const folder of this.#visible.folders) next.#addDurableFolder(folder);
    for (const [path, file] of this.#visible.files) {
      const copy = file.copy(this.#options.allocate);
      next.#durable.files.set(path, copy);
      next.#visible.files.set(path, copy);
    }
    return next;
  }

  /** Makes the next operation of this kind on a matching path fail. A failed write stores part of its data. */
  failNext(
    operation: DiskOperation,
    code: DiskErrorCode = 'io',
    matches: (path: string) => boolean = () => true,
  ): void {
    this.#faults.push({ operation, code, matches });
  }

  /** Limits the size of all files together; default Infinity. */
  limitTo(capacityBytes: number): void {
    this.#capacityBytes = capacityBytes;
  }

  /** Suspends all operations until resume(). */
  hang(): void {
    this.#hanging = true;
  }

  /** Resumes the operations suspended by hang(). */
  resume(): void {
    this.#hanging = false;
    for (const run of this.#suspended.splice(0)) run();
  }

  flipBit(path: string, offset: number, bit: number): void {
    this.#file('flip', path).alter(offset, (byte) => byte ^ (1 << bit));
  }

  /** Overwrites a sector with zeros, to simulate a device that acknowledged a write but lost the data. */
  loseSector(path: string, offset: number): void {
    const file = this.#file('lose', path);
    const begin = offset - (offset % MEMORY_SECTOR_BYTES);
    for (let i = 0; i < MEMORY_SECTOR_BYTES; i += 1) file.alter(begin + i, () => 0);
  }

  /** Removes a file immediately and durably. */
  loseFile(path: string): void {
    this.#file('lose', path);
    for (const { files } of [this.#durable, this.#visible]) files.delete(path);
  }

  get usedBytes(): number {
    return [...new Set(this.#visible.files.values())].reduce((sum, file) => sum + file.sizeBytes, 0);
  }

  list(directory: string): readonly string[] {
    const prefix = directory === '' ? '' : `${directory}/`;
    const names = [...this.#visible.files.keys(), ...this.#visible.folders]
      .filter((path) => path !== '' && path.startsWith(prefix) && !path.slice(prefix.length).includes('/'))
      .map((path) => path.slice(prefix.length));
    return names.toSorted();
  }

  size(path: string): number {
    return this.#file('size', path).sizeBytes;
  }

  read(path: string, offset: number, length: number): Uint8Array {
    return this.#file('read', path).read(offset, length);
  }

  makeDirectory(directory: string, done: DiskDone): void {
    this.#run('make directory', [directory], 0, done, () => {
      const parts = directory.split('/');
      for (let depth = 1; depth <= parts.length; depth += 1) {
        const folder = parts.slice(0, depth).join('/');
        if (!this.#visible.folders.has(folder)) this.#change(folderOf(folder), (view) => view.folders.add(folder));
      }
      return undefined;
    });
  }

  create(path: string, sizeBytes: number, done: DiskDone): void {
    this.#run('create', [path], sizeBytes, done, () => {
      if (!this.#visible.folders.has(folderOf(path))) return this.#error('not-found', 'create', path);
      const file = new MemoryFile(this.#options.allocate);
      this.#change(folderOf(path), (view) => view.files.set(path, file));
      return this.#grow(file, sizeBytes, 'create', path);
    });
  }

  write(path: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void {
    const bytes = join(chunks, this.#options.allocate);
    const { length } = bytes;
    const checked: DiskDone = (error) => {
      if (!chunksEqual(chunks, bytes)) {
        throw new Error(`assertion failed: a chunk for ${path} was changed while it was being written`);
      }
      done(error);
    };

    this.#run(
      'write',
      [path],
      length,
      checked,
      () => {
        const file = this.#visible.files.get(path);
        if (file === undefined) return this.#error('not-found', 'write', path);
        const capacity = this.#capacity(file.sizeBytes - offset);
        if (length > 0) file.write(offset, bytes.subarray(0, Math.min(length, capacity)));
        return capacity < length ? this.#error('full', 'write', path) : undefined;
      },
      () => {
        const file = this.#visible.files.get(path);
        file?.write(offset, bytes.subarray(0, this.#options.random.integer(length + 1)));
      },
    );
  }

  writeSynced(path: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void {
    this.write(path, offset, chunks, (error) => {
      if (error === undefined) this.sync(path, done);
      else done(error);
    });
  }

  sync(path: string, done: DiskDone): void {
    this.#run(
      'sync',
      [path],
      0,
      done,
      () => {
        const file = this.#visible.files.get(path);
        file?.sync();
        return file === undefined ? this.#error('not-found', 'sync', path) : undefined;
      },
      () => this.#visible.files.get(path)?.failSync(this.#options.random),
    );
  }

  truncate(path: string, sizeBytes: number, done: DiskDone): void {
    this.#run('truncate', [path], 0, done, () => {
      const file = this.#visible.files.get(path);
      if (file === undefined) return this.#error('not-found', 'truncate', path);
      if (sizeBytes > file.sizeBytes) return this.#grow(file, sizeBytes, 'truncate', path);
      file.resize(sizeBytes);
      return undefined;
    });
  }

  rename(from: string, to: string, done: DiskDone): void {
    this.#run('rename', [from, to], 0, done, () => {
      const file = this.#visible.files.get(from);
      if (file === undefined) return this.#error('not-found', 'rename', from);
      this.#change(folderOf(to), (view) => {
        if (view.files.get(from) === file) view.files.delete(from);
        view.files.set(to, file);
      });
      return undefined;
    });
  }

  remove(path: string, done: DiskDone): void {
    this.#run('remove', [path], 0, done, () => {
      const file = this.#visible.files.get(path);
      if (file === undefined) return this.#error('not-found', 'remove', path);
      this.#change(folderOf(path), (view) => {
        if (view.files.get(path) === file) view.files.delete(path);
      });
      return undefined;
    });
  }

  syncDirectory(directory: string, done: DiskDone): void {
    this.#run('sync directory', [directory], 0, done, () => {
      if (!this.#visible.folders.has(directory)) return this.#error('not-found', 'sync directory', directory);
      for (const change of this.#changes) if (change.folder === directory) change.apply(this.#durable);
      this.#changes = this.#changes.filter((change) => change.folder !== directory);
      return undefined;
    });
  }

  /**
   * Delays both an operation's effect and its completion callback. A crash can therefore come before the effect,
   * between the effect and the callback, or after the callback.
   */
  #run(
    operation: DiskOperation,
    paths: readonly string[],
    bytes: number,
    done: DiskDone,
    act: () => DiskError | undefined,
    fail: () => void = () => {},
  ): void {
    const [path = ''] = paths;
    const delayMs = this.#options.latencyMs?.(operation, path, bytes) ?? 0;
    this.#queue.run(paths, (finished) => {
      let error: DiskError | undefined;
      const complete = (): void => {
        if (this.#isStoppedOrHung(complete)) return;
        finished();
        done(error);
      };

      const takeEffect = (): void => {
        if (this.#isStoppedOrHung(takeEffect)) return;
        const fault = this.#takeFault(operation, path);
        if (fault === undefined) error = act();
        else {
          fail();
          error = this.#error(fault.code, operation, path);
        }
        this.#options.schedule(delayMs / 2, complete);
      };

      this.#options.schedule(delayMs / 2, takeEffect);
    });
  }

  /**
   * Returns true if an operation cannot run now, because the disk has crashed or is hanging. A hanging disk queues
   * `run` until resume().
   */
  #isStoppedOrHung(run: () => void): boolean {
    if (this.#hanging && !this.#isStopped) this.#suspended.push(run);
    return this.#isStopped || this.#hanging;
  }

  #takeFault(operation: DiskOperation, path: string): Fault | undefined {
    if (this.#faults.length === 0) return undefined;
    const fault = this.#faults.find((one) => one.operation === operation && one.matches(path));
    if (fault !== undefined) this.#faults = this.#faults.filter((one) => one !== fault);
    return fault;
  }

  #successor(): MemoryDisk {
    this.#isStopped = true;
    const next = new MemoryDisk(this.#options);
    next.#capacityBytes = this.#capacityBytes;
    return next;
  }

  #addDurableFolder(folder: string): void {
    this.#durable.folders.add(folder);
    this.#visible.folders.add(folder);
  }

  #change(folder: string, apply: (view: FileSystemView) => void): void {
    apply(this.#visible);
    this.#changes.push({ folder, apply });
  }

  #grow(file: MemoryFile, sizeBytes: number, operation: string, path: string): DiskError | undefined {
    const capacity = this.#capacity(file.sizeBytes);
    file.resize(Math.min(sizeBytes, capacity));
    return capacity < sizeBytes ? this.#error('full', operation, path) : undefined;
  }

  /** Returns the maximum size that a file can have: its current size plus the disk's free space. */
  #capacity(beforeBytes: number): number {
    if (this.#capacityBytes === Number.POSITIVE_INFINITY) return this.#capacityBytes;
    return Math.max(0, beforeBytes + this.#capacityBytes - this.usedBytes);
  }

  #file(operation: string, path: string): MemoryFile {
    const file = this.#visible.files.get(path);
    if (file === undefined) throw this.#error('not-found', operation, path);
    return file;
  }

  #error(code: DiskErrorCode, operation: string, path: string): DiskError {
    const details: Record<DiskErrorCode, string> = {
      'not-found': 'no such file or directory',
      full: 'no space left',
      io: 'input/output error',
      denied: 'permission denied',
    };
    return new DiskError(code, operation, path, details[code]);
  }
}

function folderOf(path: string): string {
  const slash = path.lastIndexOf('/');
  return slash < 0 ? '' : path.slice(0, slash);
}

function isReachable(folder: string, folders: ReadonlySet<string>): boolean {
  for (let at = folder; at !== ''; at = folderOf(at)) if (!folders.has(at)) return false;
  return true;
}

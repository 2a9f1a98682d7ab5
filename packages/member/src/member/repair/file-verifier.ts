/**
 * Verifies the checksums of a running member's snapshot and log. The files are read in the thread pool and at a limited
 * rate, so that neither the main thread nor the writes of the log have to wait.
 */
import { open } from 'node:fs/promises';
import { nodePlatform, toDiskError } from '@quorate/io/node';
import {
  type ClusterAndMemberIds,
  decodeIdentity,
  decodeSegmentHeader,
  type FrameReadResult,
  IDENTITY_BYTES_MAX,
  IDENTITY_FILE,
  PayloadMemory,
  READ_WINDOW_BYTES,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  SegmentReader,
  type SnapshotFile,
  SnapshotUnframer,
  WalError,
  type WrittenSegment,
} from '@quorate/wal';

export interface VerifierOptions extends ClusterAndMemberIds {
  /** Absolute path of the data directory. */
  readonly dir: string;
  /** Called after each read. Waits as long as the rate limit demands. */
  readonly pace: (bytes: number) => Promise<void>;
}

/** Interrupts a synchronous reader that needs bytes which are not in memory. */
class NotLoaded extends Error {
  readonly offset: number;
  readonly length: number;

  constructor(offset: number, length: number) {
    super('not loaded');
    this.offset = offset;
    this.length = length;
  }
}

/**
 * Serves a synchronous reader from the part of a file that has been loaded. `bytes` is shorter than `length` at the end
 * of the file.
 */
class LoadedWindow {
  loaded: { readonly offset: number; readonly length: number; readonly bytes: Uint8Array } | undefined;
  readonly #sizeBytes: number;

  constructor(sizeBytes: number) {
    this.#sizeBytes = sizeBytes;
  }

  size(): number {
    return this.#sizeBytes;
  }

  read(_path: string, offset: number, length: number): Uint8Array {
    const { loaded } = this;
    if (loaded === undefined || offset < loaded.offset || offset + length > loaded.offset + loaded.length) {
      throw new NotLoaded(offset, length);
    }
    return loaded.bytes.subarray(offset - loaded.offset, offset - loaded.offset + length);
  }
}

/** The methods reject with a WalError for a damaged file, and with a DiskError for a file that cannot be read. */
export class FileVerifier {
  readonly #options: VerifierOptions;
  readonly #reads = new Set<Promise<Piece>>();
  #isClosed = false;

  constructor(options: VerifierOptions) {
    this.#options = options;
  }

  /**
   * Resolves once no file is open, because Windows cannot remove the directory before that. A check that needs more
   * reads never ends.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#reads);
  }

  async identity(instance: string): Promise<void> {
    const { bytes } = await this.#readNow(IDENTITY_FILE, 0, IDENTITY_BYTES_MAX);
    if (decodeIdentity(nodePlatform, bytes, IDENTITY_FILE).instance === instance) return;
    throw new WalError('foreign', IDENTITY_FILE, 0, 'the identity file belongs to a different data directory');
  }

  async size(path: string, expectedBytes: number): Promise<void> {
    const { sizeBytes } = await this.#readNow(path, 0, 0);
    if (sizeBytes === expectedBytes) return;
    throw new WalError('corrupt', path, 0, `the file has ${sizeBytes} bytes instead of ${expectedBytes}`);
  }

  /**
   * Checks a segment's header and size, and that a frame ends at each of the offsets. An older copy of the file has
   * zeros there, whereas a frame's last byte is never zero. Inode numbers would not do: `cp` keeps them, and some
   * network file systems change them.
   */
  async segmentEnds({ path, sequence }: WrittenSegment, ends: Iterable<number>): Promise<void> {
    this.#headerOf(path, sequence, await this.#readNow(path, 0, SEGMENT_HEADER_BYTES));
    for (const end of ends) {
      if (end <= SEGMENT_HEADER_BYTES) continue;
      const [last = 0] = (await this.#readNow(path, end - 1, 1)).bytes;
      if (last === 0) throw new WalError('corrupt', path, end, 'the file is missing writes and may be an older copy');
    }
  }

  async snapshot({ file }: SnapshotFile): Promise<void> {
    const unframer = new SnapshotUnframer(nodePlatform, file, () => {});
    let offset = 0;
    for (let isOver = false; !isOver; ) {
      const { bytes } = await this.#read(file, offset, READ_WINDOW_BYTES);
      unframer.push(bytes);
      offset += bytes.length;
      isOver = bytes.length < READ_WINDOW_BYTES;
    }
    if (unframer.finish().trailer.length > 0) {
      throw new WalError('corrupt', file, offset, 'unexpected bytes after the end of the data');
    }
  }

  /**
   * Follows the chain of checksums from the segment's header to the last frame that the member has written. `isLast`
   * returns whether that frame is still the last one.
   */
  async segment({ path, sequence, endBytes, chain: lastChain }: WrittenSegment, isLast: () => boolean): Promise<void> {
    const first = await this.#read(path, 0, SEGMENT_HEADER_BYTES);
    let { chain } = this.#headerOf(path, sequence, first);
    const window = new LoadedWindow(first.sizeBytes);
    const memory = new PayloadMemory(nodePlatform);
    const reader = new SegmentReader(window, nodePlatform, path, sequence, memory);

    for (let offset = SEGMENT_HEADER_BYTES; ; ) {
      let reading: FrameReadResult;
      try {
        reading = reader.readFrame(offset, chain);
      } catch (error) {
        if (!(error instanceof NotLoaded)) throw error;
        // The reader starts again at the frame's beginning, and may then ask for bytes from any part of the frame.
        const length = error.offset - offset + error.length;
        window.loaded = { offset, length, bytes: (await this.#read(path, offset, length)).bytes };
        continue;
      }

      const damage = reading.kind === 'damaged' ? reading.detail : undefined;
      if (offset >= endBytes) {
        if (chain !== lastChain) {
          throw new WalError('corrupt', path, offset, 'the log contents have changed since they were written');
        }
        // A start would take stray bits after the last frame for a damaged frame.
        if (damage !== undefined && isLast()) throw new WalError('corrupt', path, offset, damage);
        return;
      }

      if (reading.kind !== 'frame') throw new WalError('corrupt', path, offset, damage ?? 'a log frame is missing');
      memory.release(0);
      offset = reading.end;
      chain = reading.header.chain;
    }
  }

  #headerOf(path: string, sequence: number, { bytes, sizeBytes }: Piece): SegmentHeader {
    if (bytes.length < SEGMENT_HEADER_BYTES) throw new WalError('corrupt', path, 0, 'the segment header is truncated');
    const header = decodeSegmentHeader(nodePlatform, bytes, path, { ...this.#options, sequence });
    if (sizeBytes >= header.capacityBytes) return header;
    throw new WalError('corrupt', path, sizeBytes, `the file is truncated: expected ${header.capacityBytes} bytes`);
  }

  async #read(path: string, offset: number, length: number): Promise<Piece> {
    const piece = await this.#readNow(path, offset, length);
    await this.#options.pace(piece.bytes.length);
    return piece;
  }

  /** Opens the file for each read, because an open file would keep its space after the member has removed it. */
  async #readNow(path: string, offset: number, length: number): Promise<Piece> {
    if (this.#isClosed) await new Promise(() => {});
    const read = readPiece(`${this.#options.dir}/${path}`, offset, length);
    this.#reads.add(read);
    try {
      return await read;
    } catch (error) {
      throw toDiskError('read', path, error);
    } finally {
      this.#reads.delete(read);
    }
  }
}

interface Piece {
  readonly bytes: Uint8Array;
  /** Size of the whole file. */
  readonly sizeBytes: number;
}

async function readPiece(path: string, offset: number, length: number): Promise<Piece> {
  const file = await open(path, 'r');
  try {
    const { size: sizeBytes } = await file.stat();
    const bytes = new Uint8Array(Math.max(0, Math.min(length, sizeBytes - offset)));
    let filled = 0;
    while (filled < bytes.length) {
      const { bytesRead } = await file.read(bytes, filled, bytes.length - filled, offset + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return { bytes: bytes.subarray(0, filled), sizeBytes };
  } finally {
    await file.close();
  }
}

/**
 * Reads the buckets of a bbolt file that may be damaged. Every page is visited once at most, and the parts of a node
 * must not overlap, so the work is bounded by the file's size. Freed pages keep old data, so the reader walks the trees
 * and never scans.
 */
import {
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  EtcdFileError,
  FORMAT_VERSION,
  KEY_BYTES_MAX,
  KIND,
  MAGIC,
  META,
  metaChecksum,
  NODE_HEADER_BYTES,
} from './bolt-format.js';
import type { FileWindow } from './file-window.js';

/** Page sizes that bbolt may have taken from the operating system. */
const PAGE_SIZES = [1024, 2048, 4096, 8192, 16_384, 32_768, 65_536];
/** A tree of this depth would hold more keys than any disk. */
const DEPTH_MAX = 32;

export interface BoltMeta {
  readonly pageBytes: number;
  readonly pages: number;
  readonly root: number;
  readonly transaction: bigint;
}

/** A key, with one char for each byte, and the location of its value in the file. */
export interface BoltRow {
  readonly key: string;
  readonly position: number;
  readonly length: number;
  readonly isBucket: boolean;
}

/** The extent of a node in the file. */
interface Extent {
  readonly start: number;
  readonly end: number;
}

export class BoltReader {
  readonly meta: BoltMeta;
  readonly #file: FileWindow;
  readonly #visited: Uint8Array;
  readonly #buckets = new Map<string, BoltRow>();

  constructor(file: FileWindow) {
    this.#file = file;
    this.meta = readMeta(file);
    const usedBytes = this.meta.pages * this.meta.pageBytes;
    if (usedBytes > file.bytes) {
      throw new EtcdFileError(`the file is truncated: it has ${file.bytes} of ${usedBytes} bytes`);
    }
    this.#visited = new Uint8Array(this.meta.pages);
    for (const row of this.#tree(this.#node(this.meta.root))) if (row.isBucket) this.#buckets.set(row.key, row);
  }

  has(bucket: string): boolean {
    return this.#buckets.has(bucket);
  }

  /** Yields a bucket's rows in the order of their keys; none if it is missing. Each bucket can be read once. */
  *rows(bucket: string): Generator<BoltRow> {
    const found = this.#buckets.get(bucket);
    if (found === undefined) return;
    const { position, length } = found;
    if (length < BUCKET_HEADER_BYTES) throw corruptionError(position, `the bucket ${bucket} has no header`);
    const root = Number(this.#file.read(position, BUCKET_HEADER_BYTES).readBigUInt64LE(0));
    yield* this.#tree(
      root === 0 ? { start: position + BUCKET_HEADER_BYTES, end: position + length } : this.#node(root),
    );
  }

  /** The result is valid until the next use of this reader. */
  valueOf({ position, length }: BoltRow): Buffer {
    return this.#file.read(position, length);
  }

  *#tree(root: Extent): Generator<BoltRow> {
    let last = '';
    const path: Iterator<BoltRow | number>[] = [this.#items(root)];
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const { done, value: item } = top.next() as IteratorResult<BoltRow | number, undefined>;
      if (done === true) {
        path.pop();
      } else if (typeof item === 'number') {
        if (path.push(this.#items(this.#node(item))) > DEPTH_MAX) {
          throw corruptionError(root.start, 'the B+tree exceeds the maximum depth');
        }
      } else {
        if (item.key <= last) throw corruptionError(item.position, 'the B+tree keys are out of order');
        last = item.key;
        yield item;
      }
    }
  }

  #node(page: number): Extent {
    const { pages, pageBytes } = this.meta;
    if (page < 2 || page >= pages) {
      throw new EtcdFileError(`the file is damaged: it refers to page ${page}, but has only ${pages} pages`);
    }

    const start = page * pageBytes;
    const header = this.#file.read(start, NODE_HEADER_BYTES, pageBytes);
    const after = page + 1 + header.readUInt32LE(12);
    if (header.readBigUInt64LE(0) !== BigInt(page)) {
      throw corruptionError(start, `page ${page} has the wrong page number in its header`);
    }
    if (after > pages) throw corruptionError(start, `page ${page} extends beyond the last page`);
    if (this.#visited.subarray(page, after).includes(1)) {
      throw corruptionError(start, `its pages form a cycle or overlap at page ${page}`);
    }

    this.#visited.fill(1, page, after);
    return { start, end: after * pageBytes };
  }

  /** Yields the rows of a leaf, or the child pages of a branch. */
  *#items({ start, end }: Extent): Generator<BoltRow | number> {
    if (start + NODE_HEADER_BYTES > end) throw corruptionError(start, 'a B+tree node has no header');
    const header = this.#file.read(start, NODE_HEADER_BYTES);
    const [kind, count] = [header.readUInt16LE(8), header.readUInt16LE(10)];
    if (kind !== KIND.leaf && kind !== KIND.branch) {
      throw corruptionError(start, `unknown node type ${kind}`);
    }

    const first = start + NODE_HEADER_BYTES;
    let free = first + count * ELEMENT_BYTES;
    if (free > end) throw corruptionError(start, `a node is too short for its ${count} elements`);
    const elements = Buffer.from(this.#file.read(first, count * ELEMENT_BYTES));

    for (let at = 0; at < elements.length; at += ELEMENT_BYTES) {
      if (kind === KIND.branch) {
        yield Number(elements.readBigUInt64LE(at + 8));
        continue;
      }

      const keyStart = first + at + elements.readUInt32LE(at + 4);
      const [keyBytes, length] = [elements.readUInt32LE(at + 8), elements.readUInt32LE(at + 12)];
      const position = keyStart + keyBytes;
      if (keyStart < free || position + length > end || keyBytes > KEY_BYTES_MAX) {
        throw corruptionError(first + at, 'a leaf element is out of bounds');
      }

      free = position + length;
      const isBucket = (elements.readUInt32LE(at) & BUCKET_FLAG) !== 0;
      yield { key: this.#file.read(keyStart, keyBytes).toString('latin1'), position, length, isBucket };
    }
  }
}

export function corruptionError(position: number, what: string): EtcdFileError {
  return new EtcdFileError(`the file is damaged at byte ${position}: ${what}`);
}

/**
 * Returns the newer of the two meta pages. bbolt falls back to the other one if a checksum is wrong, and etcd then
 * replays its log. This reader cannot, so it would lose the last writes silently.
 */
function readMeta(file: FileWindow): BoltMeta {
  const first = metaAt(file, 0);
  const second = metaAt(file, first.pageBytes);
  if (second.pageBytes !== first.pageBytes) {
    throw corruptionError(first.pageBytes, 'its meta pages have different sizes');
  }
  return second.transaction > first.transaction ? second : first;
}

function metaAt(file: FileWindow, position: number): BoltMeta {
  const page = file.read(position, META.end);
  if (page.readUInt32LE(META.magic) !== MAGIC || page.readBigUInt64LE(META.checksum) !== metaChecksum(page)) {
    throw corruptionError(position, 'checksum mismatch in a meta page');
  }
  const [version, pageBytes] = [page.readUInt32LE(META.version), page.readUInt32LE(META.pageBytes)];
  if (version !== FORMAT_VERSION) {
    throw new EtcdFileError(`unsupported bbolt format version ${version}: expected ${FORMAT_VERSION}`);
  }
  if (!PAGE_SIZES.includes(pageBytes)) throw corruptionError(position, `invalid page size of ${pageBytes} bytes`);
  const [pages, root] = [Number(page.readBigUInt64LE(META.pages)), Number(page.readBigUInt64LE(META.root))];
  return { pageBytes, pages, root, transaction: page.readBigUInt64LE(META.transaction) };
}

/**
 * Writes a bbolt file as a stream, from the leaves up. The meta pages come first and name the number of pages, so the
 * writer reads all rows twice: once for their sizes, and once for their bytes. The file has no list of free pages, like
 * etcd's own.
 */
import { writeU64 } from '@quorate/common/integers';
import {
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  FORMAT_VERSION,
  KIND,
  MAGIC,
  META,
  metaChecksum,
  NODE_HEADER_BYTES,
} from './bolt-format.js';

const PAGE_BYTES = 4096;
/**
 * A leaf ends before it exceeds this size, unless it has only one row. Leaves of a single page would be half empty with
 * rows of 2 kB.
 */
const LEAF_BYTES = 8 * PAGE_BYTES;
const BRANCH_CHILDREN = 100;
/** Number of rows to measure before yielding PAUSE. */
const ROWS_PER_PAUSE = 8192;
/** The transaction id of a newly written file. Any later change by etcd raises the id. */
export const INITIAL_TRANSACTION_ID = 1n;

export const PAUSE: Uint8Array = new Uint8Array(0);

/** A key-value pair to write. It needs to stay valid only until the iterator advances. */
export interface OutputRow {
  readonly key: Uint8Array;
  readonly valueBytes: number;
  writeValue(into: Buffer, offset: number): void;
}

export interface OutputBucket {
  readonly name: string;
  /** Yields the same rows at each call, in the order of their keys. */
  readonly rows: () => Iterator<OutputRow, void>;
}

/** A tree node whose pages have been allocated. */
interface AllocatedNode {
  readonly page: number;
  readonly pages: number;
  readonly firstKey: Uint8Array;
  /** The number of a leaf's rows, or the children of a branch. */
  readonly content: number | readonly AllocatedNode[];
}

export function rowOf(key: Uint8Array, value: Uint8Array): OutputRow {
  return { key, valueBytes: value.length, writeValue: (into, offset) => into.set(value, offset) };
}

/**
 * Yields the file in chunks, and PAUSE (an empty chunk) after each batch of work without output. `buckets` must be
 * sorted by name.
 */
export function* writeBolt(buckets: readonly OutputBucket[]): Generator<Uint8Array, void> {
  const layout = new PageAllocator();
  const trees: (readonly AllocatedNode[])[] = [];
  const roots: OutputRow[] = [];
  for (const { name, rows } of buckets) {
    const tree = yield* layout.tree(rows());
    const header = Buffer.alloc(BUCKET_HEADER_BYTES);
    writeU64(header, 0, (tree.at(-1) as AllocatedNode).page);
    trees.push(tree);
    roots.push(rowOf(Buffer.from(name, 'latin1'), header));
  }
  const [root] = (yield* layout.tree(roots.values())) as [AllocatedNode];

  for (const transaction of [0n, INITIAL_TRANSACTION_ID]) yield metaPage(transaction, root.page, layout.pages);
  for (const [at, tree] of trees.entries()) {
    const rows = (buckets[at] as OutputBucket).rows();
    for (const node of tree) yield encodeNode(node, rows, 0);
  }
  yield encodeNode(root, roots.values(), BUCKET_FLAG);
}

class PageAllocator {
  pages = 2;

  /**
   * Allocates pages for the nodes of a tree, and returns them in the order of their pages. The last one is the root.
   */
  *tree(rows: Iterator<OutputRow, void>): Generator<Uint8Array, readonly AllocatedNode[]> {
    const nodes: AllocatedNode[] = [];
    let [count, bytes, firstKey] = [0, NODE_HEADER_BYTES, PAUSE];
    for (let next = rows.next(), taken = 1; next.done !== true; next = rows.next(), taken++) {
      const { key, valueBytes } = next.value;
      const rowBytes = ELEMENT_BYTES + key.length + valueBytes;
      if (count > 0 && bytes + rowBytes > LEAF_BYTES) {
        nodes.push(this.#allocate(bytes, firstKey, count));
        [count, bytes] = [0, NODE_HEADER_BYTES];
      }
      if (count++ === 0) firstKey = Uint8Array.from(key);
      bytes += rowBytes;
      if (taken % ROWS_PER_PAUSE === 0) yield PAUSE;
    }
    nodes.push(this.#allocate(bytes, firstKey, count));

    for (let [from, to] = [0, nodes.length]; to - from > 1; to = nodes.length) {
      while (from < to) {
        // bbolt panics when it rebalances below a branch with one child.
        const end = to - from <= BRANCH_CHILDREN + 1 ? to : from + BRANCH_CHILDREN;
        const children = nodes.slice(from, end);
        const size = children.reduce((sum, child) => sum + ELEMENT_BYTES + child.firstKey.length, NODE_HEADER_BYTES);
        nodes.push(this.#allocate(size, (children[0] as AllocatedNode).firstKey, children));
        from = end;
      }
      yield PAUSE;
    }
    return nodes;
  }

  #allocate(bytes: number, firstKey: Uint8Array, content: AllocatedNode['content']): AllocatedNode {
    const node = { page: this.pages, pages: Math.ceil(bytes / PAGE_BYTES), firstKey, content };
    this.pages += node.pages;
    return node;
  }
}

function encodeNode({ page, pages, content }: AllocatedNode, rows: Iterator<OutputRow, void>, flags: number): Buffer {
  const isLeaf = typeof content === 'number';
  const count = isLeaf ? content : content.length;
  const node = newPage(page, isLeaf ? KIND.leaf : KIND.branch, pages);
  node.writeUInt16LE(count, 10);

  let free = NODE_HEADER_BYTES + count * ELEMENT_BYTES;
  for (let at = 0; at < count; at++) {
    const element = NODE_HEADER_BYTES + at * ELEMENT_BYTES;
    if (isLeaf) {
      const row = rows.next().value as OutputRow;
      node.writeUInt32LE(flags, element);
      node.writeUInt32LE(free - element, element + 4);
      node.writeUInt32LE(row.key.length, element + 8);
      node.writeUInt32LE(row.valueBytes, element + 12);
      node.set(row.key, free);
      row.writeValue(node, free + row.key.length);
      free += row.key.length + row.valueBytes;
    } else {
      const child = content[at] as AllocatedNode;
      node.writeUInt32LE(free - element, element);
      node.writeUInt32LE(child.firstKey.length, element + 4);
      writeU64(node, element + 8, child.page);
      node.set(child.firstKey, free);
      free += child.firstKey.length;
    }
  }
  return node;
}

function metaPage(transaction: bigint, root: number, pages: number): Buffer {
  const page = newPage(Number(transaction), KIND.meta, 1);
  page.writeUInt32LE(MAGIC, META.magic);
  page.writeUInt32LE(FORMAT_VERSION, META.version);
  page.writeUInt32LE(PAGE_BYTES, META.pageBytes);
  writeU64(page, META.root, root);
  page.fill(0xff, META.freelist, META.pages);
  writeU64(page, META.pages, pages);
  page.writeBigUInt64LE(transaction, META.transaction);
  page.writeBigUInt64LE(metaChecksum(page), META.checksum);
  return page;
}

function newPage(page: number, kind: number, pages: number): Buffer {
  const bytes = Buffer.alloc(pages * PAGE_BYTES);
  writeU64(bytes, 0, page);
  bytes.writeUInt16LE(kind, 8);
  bytes.writeUInt32LE(pages - 1, 12);
  return bytes;
}

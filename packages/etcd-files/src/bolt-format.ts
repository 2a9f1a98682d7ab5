/**
 * The format of bbolt, the B+tree in etcd's database file (docs/internals/etcd-files.md). Numbers are little-endian.
 *
 *     node      page number u64 | kind u16 | count u16 | further pages u32 | count elements | their keys and values
 *     branch    element: offset u32 | length of the key u32 | page of the child u64
 *     leaf      element: flags u32 | offset u32 | length of the key u32 | length of the value u32
 *
 * An offset counts from the start of its own element. Pages 0 and 1 are the meta pages.
 */

export const NODE_HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;
export const KIND = { branch: 1, leaf: 2, meta: 4 } as const;
/**
 * Flag of a leaf's element whose value is a bucket: root page u64 | sequence u64 | a whole leaf, if the root page is 0.
 */
export const BUCKET_FLAG = 1;
export const BUCKET_HEADER_BYTES = 16;
export const KEY_BYTES_MAX = 32_768;

export const MAGIC = 0xed0cdaed;
export const FORMAT_VERSION = 2;
/** Offsets in a meta page. */
export const META = {
  magic: 16,
  version: 20,
  pageBytes: 24,
  root: 32,
  freelist: 48,
  pages: 56,
  transaction: 64,
  checksum: 72,
  end: 80,
} as const;

/** A file of etcd that cannot be used. The message names the cause. */
export class EtcdFileError extends Error {
  override readonly name: string = 'EtcdFileError';
}

/** Whether a file that begins with these bytes is a database of etcd. */
export function isBolt(head: Uint8Array): boolean {
  return head.length >= META.version && Buffer.from(head.subarray(0, META.version)).readUInt32LE(META.magic) === MAGIC;
}

/** FNV-1a of a meta page's fields. */
export function metaChecksum(page: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of page.subarray(META.magic, META.checksum)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}

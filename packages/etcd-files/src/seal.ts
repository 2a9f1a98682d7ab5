/** The end of a backup, as etcd's tools expect it: zeros up to a multiple of 512 bytes, and the SHA-256 of all that. */
import { createHash } from 'node:crypto';

export const DIGEST_BYTES = 32;
export const SECTOR_BYTES = 512;

export function hasDigestSize(bytes: number): boolean {
  return bytes % SECTOR_BYTES === DIGEST_BYTES;
}

/** Returns the zeros that follow a backup of this size. */
export function paddingAfter(bytes: number): Uint8Array {
  return new Uint8Array((SECTOR_BYTES - (bytes % SECTOR_BYTES)) % SECTOR_BYTES);
}

export async function* withDigestTrailer(
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const digest = createHash('sha256');
  let bytes = 0;
  for await (const piece of pieces) {
    digest.update(piece);
    bytes += piece.length;
    yield piece;
  }
  const padding = paddingAfter(bytes);
  yield Buffer.concat([padding, digest.update(padding).digest()]);
}

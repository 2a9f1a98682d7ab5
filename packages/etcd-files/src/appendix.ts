/**
 * The appendix of a snapshot that Quorate writes for etcd. It holds what etcd's buckets cannot, so that Quorate
 * restores the file without loss. It comes after the last page, where etcd does not look. etcd's own snapshots end with
 * that page, so an appendix never describes data that etcd has changed since.
 *
 *     "QUORAPP1" | for each row of the bucket `key`: the version's order, varint
 *                | a backup of the state without its keys, in pieces of: length u32 | bytes. The length 0 ends it.
 */
import { readVarint, VARINT_BYTES_MAX, varintBytes, writeVarint } from '@quorate/common/integers';
import type { OrderedVersions } from '@quorate/state-machine';
import { type BoltMeta, corruptionError } from './bolt-reader.js';
import { INITIAL_TRANSACTION_ID } from './bolt-writer.js';
import type { FileWindow } from './file-window.js';

const APPENDIX_MAGIC = 'QUORAPP1';
const ROWS_PER_CHUNK = 8192;
const LENGTH_BYTES = 4;

export function* writeAppendix(versions: OrderedVersions, backup: Iterable<Uint8Array>): Generator<Uint8Array, void> {
  yield Buffer.from(APPENDIX_MAGIC);
  for (let at = 0; at < versions.count; ) {
    const orders = Buffer.allocUnsafe(ROWS_PER_CHUNK * VARINT_BYTES_MAX);
    let end = 0;
    for (const to = Math.min(versions.count, at + ROWS_PER_CHUNK); at < to; at++) {
      versions.read(at);
      end = writeVarint(orders, end, versions.record.order);
    }
    yield orders.subarray(0, end);
  }

  for (const piece of backup) {
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32LE(piece.length);
    yield piece.length === 0 ? piece : Buffer.concat([length, piece]);
  }
  yield Buffer.alloc(LENGTH_BYTES);
}

export class AppendixReader {
  readonly #file: FileWindow;
  #position: number;

  private constructor(file: FileWindow, position: number) {
    this.#file = file;
    this.#position = position;
  }

  /** Returns undefined if etcd has written the file, or has changed it. */
  static find(file: FileWindow, { pages, pageBytes, transaction }: BoltMeta): AppendixReader | undefined {
    const position = pages * pageBytes;
    if (transaction !== INITIAL_TRANSACTION_ID || position + APPENDIX_MAGIC.length > file.bytes) return undefined;
    const hasMagic = file.read(position, APPENDIX_MAGIC.length).toString('latin1') === APPENDIX_MAGIC;
    return hasMagic ? new AppendixReader(file, position + APPENDIX_MAGIC.length) : undefined;
  }

  /** Reads the next version's order within its revision. Call this once for each row, before backup(). */
  order(): number {
    const bytes = this.#file.read(
      this.#position,
      Math.max(1, Math.min(VARINT_BYTES_MAX, this.#file.bytes - this.#position)),
    );
    const order = readVarint(bytes, 0, bytes.length);
    if (order < 0 || order >= 2 ** 32) {
      throw corruptionError(this.#position, 'the Quorate metadata at the end of the file is malformed');
    }
    this.#position += varintBytes(order);
    return order;
  }

  /** Yields the embedded backup in chunks. Each chunk is valid until the next one is read. */
  *backup(): Generator<Uint8Array, void> {
    for (;;) {
      const length = this.#file.read(this.#position, LENGTH_BYTES).readUInt32LE();
      if (length === 0) return;
      this.#position += LENGTH_BYTES + length;
      yield this.#file.read(this.#position - length, length);
    }
  }
}

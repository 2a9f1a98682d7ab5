/**
 * Parses a backup and streams the store's data to a sink. Accepts the trailing zero padding and SHA-256 digest found in
 * files from `etcdctl snapshot save`.
 */
import { createHash } from 'node:crypto';
import type { EtcdBackup } from '@quorate/backup/etcd';
import { DIGEST_BYTES, SECTOR_BYTES } from '@quorate/etcd-files/seal';
import { nodePlatform } from '@quorate/io/node';
import { type MemberList, type RecordedMember, StateStream } from '@quorate/replica';
import { StateReader, type StateSink } from '@quorate/state-machine';
import { type SnapshotHeader, SnapshotUnframer } from '@quorate/wal';

/** Checks a backup's framing and its SHA-256, and passes on the blocks of the serialised state. */
export class BackupFileReader {
  readonly #unframer: SnapshotUnframer;
  readonly #digest = createHash('sha256');
  /** The last bytes read. If the backup ends here, they may be the SHA-256 digest of everything before them. */
  #tail: Buffer = Buffer.alloc(0);
  bytes = 0;

  constructor(onBlock: (block: Uint8Array, checksum?: number) => void) {
    this.#unframer = new SnapshotUnframer(nodePlatform, 'the snapshot', onBlock);
  }

  /** The snapshot's header; undefined until it has been read. */
  get header(): SnapshotHeader | undefined {
    return this.#unframer.header;
  }

  push(chunk: Uint8Array): void {
    this.#unframer.push(chunk);
    this.bytes += chunk.length;
    const end = Math.max(0, chunk.length - DIGEST_BYTES);
    const last = Buffer.concat([this.#tail, chunk.subarray(end)]);
    const keep = Math.min(last.length, DIGEST_BYTES);
    // Hash everything except the last bytes, which may be the digest. The parts are hashed separately to avoid copying
    // the whole chunk.
    if (end > 0) this.#digest.update(this.#tail).update(chunk.subarray(0, end));
    else this.#digest.update(last.subarray(0, last.length - keep));
    this.#tail = last.subarray(last.length - keep);
  }

  /** Throws if the backup is truncated or corrupt. `hasDigest` is true if a SHA-256 digest was present and verified. */
  finish(): SnapshotHeader & { readonly hasDigest: boolean } {
    const { trailer, ...header } = this.#unframer.finish();
    const hasDigest = trailer.length > 0;
    if (hasDigest && !isPaddedDigest(trailer)) throw new Error('its trailing bytes are not a SHA-256 digest');
    if (hasDigest && !this.#digest.digest().equals(this.#tail)) throw new Error('its SHA-256 does not match');
    return { ...header, hasDigest };
  }
}

export class SavedStateReader extends BackupFileReader {
  readonly #stream: StateStream;
  readonly #store: StateReader;

  constructor(sink: StateSink) {
    super((block, checksum) => this.#stream.push(block, checksum));
    this.#store = new StateReader(nodePlatform, sink);
    this.#stream = new StateStream(this.#store);
  }

  /** The member list of a cluster that is restored from this backup. It is known once the sink has received data. */
  restored(members: readonly RecordedMember[]): MemberList {
    return this.#stream.finish().restored(members, this.header?.metadata.index ?? 0);
  }

  override finish(): ReturnType<BackupFileReader['finish']> {
    const header = super.finish();
    this.#stream.finish();
    this.#store.finish();
    return header;
  }
}

/** The facts about a snapshot of etcd that its converted state lacks. */
export type Conversion = Pick<EtcdBackup, 'header' | 'isWhole'>;

/**
 * Like SavedStateReader, for the state that this process converts from etcd's file. The converter has checked that
 * file's SHA-256.
 */
export class ConvertedStateReader {
  readonly header: SnapshotHeader;
  readonly #isWhole: boolean;
  readonly #stream: StateStream;
  readonly #store: StateReader;

  constructor(sink: StateSink, { header, isWhole }: Conversion) {
    this.header = header;
    this.#isWhole = isWhole;
    this.#store = new StateReader(nodePlatform, sink);
    this.#stream = new StateStream(this.#store);
  }

  restored(members: readonly RecordedMember[]): MemberList {
    return this.#stream.finish().restored(members, this.header.metadata.index);
  }

  push(chunk: Uint8Array): void {
    this.#stream.push(chunk);
  }

  finish(): { readonly hasDigest: boolean } {
    this.#stream.finish();
    this.#store.finish();
    return { hasDigest: this.#isWhole };
  }
}

/**
 * Returns true if the trailer is zero padding followed by a digest, as in etcdctl's files. The padding must be shorter
 * than SECTOR_BYTES.
 */
function isPaddedDigest(trailer: Uint8Array): boolean {
  const paddingBytes = trailer.length - DIGEST_BYTES;
  return (
    paddingBytes >= 0 && paddingBytes < SECTOR_BYTES && trailer.subarray(0, paddingBytes).every((byte) => byte === 0)
  );
}

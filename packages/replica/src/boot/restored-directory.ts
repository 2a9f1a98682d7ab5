/** Writes the data directory of a member of a restored cluster. */

import type { DiskDone } from '@quorate/io';
import type { SnapshotMetadata } from '@quorate/raft';
import { type Identity, SnapshotWriter } from '@quorate/wal';
import { SNAPSHOT_SLICE_BYTES } from '../common/limits.js';
import type { ReplicatedState } from '../state/replicated-state.js';
import { restoredBatch } from '../state/restore.js';
import { type DirectoryIo, initialiseDirectory } from './bootstrap.js';

/**
 * Writes a restored data directory: first the snapshot, then the log, then the identity file. The identity file comes
 * last so that no member can start from a half-written data directory.
 */
export class RestoredDirectory {
  readonly #io: DirectoryIo;
  readonly #identity: Identity;
  readonly #segmentBytes: number;
  readonly #writer: SnapshotWriter;

  /** `position` is the position of the restored snapshot in the new log, as returned by restoredPosition(). */
  constructor(io: DirectoryIo, identity: Identity, position: SnapshotMetadata, segmentBytes: number) {
    this.#io = io;
    this.#identity = identity;
    this.#segmentBytes = segmentBytes;
    this.#writer = new SnapshotWriter(io.disk, io.platform, identity, position);
  }

  /** Appends a chunk of the serialised state. The caller must not modify the chunk until `done` is called. */
  write(chunk: Uint8Array, done: DiskDone): void {
    this.#writer.write(chunk, done);
  }

  finish(done: DiskDone): void {
    this.#writer.finish((error) => {
      if (error === undefined) initialiseDirectory(this.#io, this.#identity, this.#segmentBytes, restoredBatch(), done);
      else done(error);
    });
  }
}

export function writeRestoredDirectory(
  io: DirectoryIo,
  identity: Identity,
  state: ReplicatedState,
  segmentBytes: number,
  done: DiskDone,
): void {
  const frozen = state.freeze();
  const folder = new RestoredDirectory(io, identity, frozen.metadata, segmentBytes);
  const chunks = frozen.chunks();

  const next: DiskDone = (error) => {
    const chunk = error === undefined ? chunks.next(SNAPSHOT_SLICE_BYTES) : undefined;
    if (chunk !== undefined) {
      folder.write(chunk, next);
      return;
    }

    frozen.release();
    if (error === undefined) folder.finish(done);
    else done(error);
  };
  next(undefined);
}

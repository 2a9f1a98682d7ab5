/**
 * Lists the files that a running member would need at its next start, with the ways to check and to replace each.
 *
 * The state is still in memory, so the member needs no other to repair its files: it moves on to a new segment if the
 * current one is damaged, and takes a snapshot. That snapshot replaces the old one, and lets the log drop the damaged
 * segments.
 */

import type { Disk } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import type { Replica } from '@quorate/replica';
import { IDENTITY_FILE, type Identity, WAL_DIRECTORY, type WrittenSegment, writeIdentity } from '@quorate/wal';
import { awaitDiskOperation } from '../interface/data-directory.js';
import type { FileVerifier } from './file-verifier.js';

export interface NeededFile {
  readonly file: string;
  /** Reads a few bytes, and rejects if the file was removed, emptied or replaced. */
  readonly probe: () => Promise<void>;
  /** Reads the whole file, and rejects if any byte is wrong. */
  readonly verify: () => Promise<void>;
  /** False once a start would no longer read the bytes that were checked. */
  isNeeded(): boolean;
  /** Takes a step towards making those bytes unnecessary. */
  replace(): Promise<void> | void;
}

export class NeededFiles {
  readonly #replica: Replica;
  readonly #disk: Disk;
  readonly #identity: Identity;
  readonly #verifier: FileVerifier;
  /** The newest segment that has passed a probe, with its end at that time. */
  #lastProbedSegment: WrittenSegment | undefined;
  #identityWrites = 0;

  constructor(replica: Replica, disk: Disk, identity: Identity, verifier: FileVerifier) {
    this.#replica = replica;
    this.#disk = disk;
    this.#identity = identity;
    this.#verifier = verifier;
  }

  /**
   * Lists the files in the order for replacing them. The snapshot that replaces the newest segment also replaces all
   * files after it.
   */
  list(): readonly NeededFile[] {
    const segments = this.#replica.wal.writtenSegments
      .toReversed()
      .map((segment) => this.#segment(segment, this.#lastProbedSegment));
    return [this.#identityFile(), ...this.#preparedSegment(), ...segments, ...this.#snapshot()];
  }

  #identityFile(): NeededFile {
    const writes = this.#identityWrites;
    const verify = (): Promise<void> => this.#verifier.identity(this.#identity.instance);
    return {
      file: IDENTITY_FILE,
      probe: verify,
      verify,
      isNeeded: () => this.#identityWrites === writes,
      replace: async () => {
        await awaitDiskOperation((next) => writeIdentity(this.#disk, nodePlatform, this.#identity, next));
        this.#identityWrites += 1;
      },
    };
  }

  /** The log keeps its next file open, and would write to it even after its removal. */
  #preparedSegment(): readonly NeededFile[] {
    const { wal } = this.#replica;
    const { preparedSegment: prepared } = wal;
    if (prepared === undefined) return [];
    const verify = (): Promise<void> => this.#verifier.size(prepared.path, prepared.sizeBytes);
    const isNeeded = (): boolean => wal.preparedSegment === prepared;
    return [{ file: prepared.path, probe: verify, verify, isNeeded, replace: () => wal.prepareAgain() }];
  }

  #segment(segment: WrittenSegment, probed: WrittenSegment | undefined): NeededFile {
    const { wal, snapshots } = this.#replica;
    const { path, sequence, endBytes } = segment;
    // If an older copy is written over the file, the member's next write lands in it after a gap. The earlier end lies
    // in that gap.
    const ends = new Set([probed?.sequence === sequence ? probed.endBytes : endBytes, endBytes]);

    return {
      file: path,
      probe: async () => {
        await this.#verifier.segmentEnds(segment, ends);
        if (sequence >= (this.#lastProbedSegment?.sequence ?? 0)) this.#lastProbedSegment = segment;
      },
      verify: () => this.#verifier.segment(segment, () => wal.endsWith(segment)),
      isNeeded: () => wal.needsSegment(sequence),
      replace: async () => {
        await awaitDiskOperation((next) => this.#disk.makeDirectory(WAL_DIRECTORY, next));
        if (wal.needsSegment(sequence) && wal.rotatePast(sequence) && !wal.isReleasing) snapshots.takeSoon();
      },
    };
  }

  #snapshot(): readonly NeededFile[] {
    const { snapshots } = this.#replica;
    const { newest } = snapshots;
    if (newest === undefined) return [];
    return [
      {
        file: newest.file,
        probe: () => this.#verifier.size(newest.file, newest.bytes),
        verify: () => this.#verifier.snapshot(newest),
        isNeeded: () => snapshots.newest === newest,
        replace: () => snapshots.takeSoon(),
      },
    ];
  }
}

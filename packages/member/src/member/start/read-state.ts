/** Loads the state of a data directory or a backup into memory, without changing a byte of it. */

import { DiskError, noTrace } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { ReplicatedState, recover } from '@quorate/replica';
import { VERSIONS } from '@quorate/transport/wire';
import { EntryRun, readIdentity, SEGMENT_BYTES_DEFAULT, WalError } from '@quorate/wal';
import { ReadOnlyDisk } from './read-only-disk.js';
import { BackupFileReader } from './saved-state.js';

/** A running member deletes old files after each snapshot, which can spoil several reads in a row. */
const READS_MAX = 20;

/** Is called often during a load, and may throw to end it. */
type OnProgress = (bytesRead: number, bytesTotal: number) => void;

export interface StoredState {
  readonly state: ReplicatedState;
  readonly clusterId: number;
}

export interface DirectoryState extends StoredState {
  readonly memberId: number;
}

/** Returns the state after the whole log, as a member would have it if it were forced to go on alone. */
export function readDirectoryState(dir: string, onProgress: OnProgress): DirectoryState {
  for (let reads = 1; ; reads += 1) {
    let disk: ReadOnlyDisk | undefined;
    try {
      disk = new ReadOnlyDisk(dir);
      return readFrom(disk, onProgress);
    } catch (error) {
      const isGone = error instanceof DiskError && error.code === 'not-found';
      if (reads === READS_MAX || !(isGone || (error instanceof WalError && hasChanged(dir, disk)))) throw error;
    }
  }
}

function hasChanged(dir: string, disk: ReadOnlyDisk | undefined): boolean {
  try {
    return new ReadOnlyDisk(dir).version !== disk?.version;
  } catch {
    return true;
  }
}

function readFrom(disk: ReadOnlyDisk, onProgress: OnProgress): DirectoryState {
  const { clusterId = 0, memberId = 0 } = readIdentity(disk, nodePlatform) ?? {};
  if (memberId === 0) throw new Error('its member has not joined a cluster yet, so it has no data');

  const { bytes } = disk;
  const options = { clusterId, memberId, segmentBytes: SEGMENT_BYTES_DEFAULT, mustExist: true };
  const recovery = recover({ disk, platform: nodePlatform, trace: noTrace }, options);
  let step = recovery.next();
  for (; step.done !== true; step = recovery.next()) onProgress(disk.bytesRead, bytes);

  // The log often has no record yet that its last acknowledged writes are committed.
  const { state, initial } = step.value;
  const rest = new EntryRun();
  for (const { index, term, type, data } of initial.entries) {
    if (index > state.appliedIndex) rest.push(index, term, type, data, 0, data.length);
  }
  state.replay(rest, 0, Number.POSITIVE_INFINITY);
  return { state: supported(state), clusterId, memberId };
}

/** `bytes` is the size that the backup is expected to have, or 0. */
export async function readBackupState(
  pieces: AsyncIterable<Uint8Array>,
  bytes: number,
  onPiece: () => void,
): Promise<StoredState & { readonly hasDigest: boolean }> {
  const loader = ReplicatedState.loader(nodePlatform);
  loader.expect(bytes);
  const reader = new BackupFileReader((block, checksum) => loader.push(block, checksum));
  for await (const piece of pieces) {
    reader.push(piece);
    onPiece();
  }

  const { metadata, ids, hasDigest } = reader.finish();
  return { state: supported(loader.finish(metadata)), clusterId: ids.clusterId, hasDigest };
}

/** A newer release may have logged commands that this one would skip, and so show wrong data. */
function supported(state: ReplicatedState): ReplicatedState {
  const { clusterVersion } = state.store;
  if (clusterVersion <= VERSIONS.highest) return state;
  const versions = `its cluster version is ${clusterVersion}, and this program knows ${VERSIONS.highest} at most`;
  throw new Error(`a newer release of Quorate has written it: ${versions}`);
}

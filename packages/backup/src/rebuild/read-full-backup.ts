/**
 * Parses and checks the snapshot inside a full backup. Archive checks only the integrity of the files that carry it.
 */

import { createHash } from 'node:crypto';
import { messageOf } from '@quorate/common/message-of';
import { nodePlatform } from '@quorate/io/node';
import { ReplicatedState, StateStream } from '@quorate/replica';
import { StateReader, type StateSink } from '@quorate/state-machine';
import { VERSIONS } from '@quorate/transport/wire';
import { type SnapshotHeader, SnapshotUnframer } from '@quorate/wal';
import { ArchiveError } from '../common/errors.js';
import type { Moment } from '../common/moment.js';
import type { StateCheck } from '../read/restorable.js';
import type { RestoreReader } from '../read/restore-reader.js';

/** Bytes to parse before yielding to the event loop. */
const SLICE_BYTES = 256 * 1024;

/** Parses a full backup as a restore does, but keeps nothing, because a leader has no memory for a second state. */
export function parseOnlyCheck(pause: () => Promise<void>): StateCheck {
  return async (reader) => {
    const store = new StateReader(nodePlatform, discardingSink());
    const stream = new StateStream(store);
    await readFullBackup(reader, (block) => stream.push(block), pause);
    withDamageError(reader.full.name, () => store.finish());
  };
}

function noop(): void {}

function discardingSink(): StateSink {
  let leasesLeft = 0;
  return {
    header: ({ leases }) => void (leasesLeft = leases),
    lease: () => void (leasesLeft -= 1),
    // StateReader rejects a duplicate id while it reads leases, and an unknown id afterwards. This passes both checks
    // without storing ids.
    hasLease: () => leasesLeft === 0,
    version: noop,
    plain: noop,
    flush: noop,
    end: noop,
  };
}

/** Passes the state's bytes in a full backup to `take`, and returns the full backup's header. */
export async function readFullBackup(
  reader: RestoreReader,
  take: (block: Uint8Array) => void,
  pause: () => Promise<void>,
): Promise<SnapshotHeader> {
  const { name, clusterVersion, index, timeline, stateHash } = reader.full;
  requireSupportedVersion(clusterVersion, undefined);

  const hash = createHash('sha256');
  const unframer = new SnapshotUnframer(nodePlatform, name, (block) => {
    hash.update(block);
    take(block);
  });

  for await (const part of reader.state()) {
    for (let at = 0; at < part.length; at += SLICE_BYTES) {
      withDamageError(name, () => unframer.push(part.subarray(at, at + SLICE_BYTES)));
      await pause();
    }
  }

  const header = withDamageError(name, () => unframer.finish());
  if (header.metadata.index !== index || header.ids.clusterId !== timeline.clusterId) {
    throw new ArchiveError('foreign', `the state in ${name} does not match its manifest`, { file: name });
  }
  if (hash.digest('hex') !== stateHash) {
    throw new ArchiveError('damaged', `${name} does not match its recorded hash`, { file: name });
  }
  return header;
}

export async function loadFullBackup(
  reader: RestoreReader,
  pause: () => Promise<void>,
): Promise<{ readonly state: ReplicatedState; readonly memberId: number }> {
  const { name, parts } = reader.full;
  const loader = ReplicatedState.loader(nodePlatform);
  loader.expect(parts.reduce((sum, { contentBytes }) => sum + contentBytes, 0));
  const { metadata, ids } = await readFullBackup(reader, (block) => loader.push(block), pause);
  while (withDamageError(name, () => loader.prepare())) await pause();
  return { state: withDamageError(name, () => loader.finish(metadata)), memberId: ids.memberId };
}

function withDamageError<T>(file: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new ArchiveError('damaged', `${file} cannot be loaded: ${messageOf(error)}`, { file });
  }
}

export function requireSupportedVersion(clusterVersion: number, lastGood: Moment | undefined): void {
  if (clusterVersion <= VERSIONS.highest) return;
  const problem = `the backup has cluster version ${clusterVersion}, but this release supports at most ${VERSIONS.highest}: use a newer release`;
  throw new ArchiveError('unsupported', problem, { lastGood });
}

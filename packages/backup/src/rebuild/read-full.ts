/** Parses and checks the snapshot inside a full backup. Archive checks only the integrity of the files that carry it. */

import { createHash } from 'node:crypto';
import { messageOf } from '@quorate/api/common';
import { StateMachine, StateStream } from '@quorate/core';
import { nodePlatform } from '@quorate/io/node';
import { StateReader, type StateSink } from '@quorate/store';
import { VERSIONS } from '@quorate/transport/wire';
import { type SnapshotHeader, SnapshotUnframer } from '@quorate/wal';
import { ArchiveError } from '../common/errors.js';
import type { Moment } from '../common/moment.js';
import type { Reading } from '../read/reading.js';
import type { StateCheck } from '../read/restorable.js';

/** Bytes to parse before yielding to the event loop. */
const SLICE_BYTES = 256 * 1024;

/** Parses a full backup as a restore does, but keeps nothing, because a leader has no memory for a second state. */
export function parsing(pause: () => Promise<void>): StateCheck {
  return async (reading) => {
    const store = new StateReader(nodePlatform, discarding());
    const stream = new StateStream(store);
    await readFull(reading, (block) => stream.push(block), pause);
    understood(reading.full.name, () => store.finish());
  };
}

function nothing(): void {}

function discarding(): StateSink {
  let leasesLeft = 0;
  return {
    header: ({ leases }) => void (leasesLeft = leases),
    lease: () => void (leasesLeft -= 1),
    // StateReader rejects a duplicate id while it reads leases, and an unknown id afterwards. This passes both checks without storing ids.
    hasLease: () => leasesLeft === 0,
    version: nothing,
    plain: nothing,
    flush: nothing,
    end: nothing,
  };
}

/** Passes the state's bytes in a full backup to `take`, and returns the full backup's header. */
export async function readFull(
  reading: Reading,
  take: (block: Uint8Array) => void,
  pause: () => Promise<void>,
): Promise<SnapshotHeader> {
  const { name, clusterVersion, index, timeline, stateHash } = reading.full;
  requireKnown(clusterVersion, undefined);
  const hash = createHash('sha256');
  const unframer = new SnapshotUnframer(nodePlatform, name, (block) => {
    hash.update(block);
    take(block);
  });
  for await (const part of reading.state()) {
    for (let at = 0; at < part.length; at += SLICE_BYTES) {
      understood(name, () => unframer.push(part.subarray(at, at + SLICE_BYTES)));
      await pause();
    }
  }
  const header = understood(name, () => unframer.finish());
  if (header.metadata.index !== index || header.ids.clusterId !== timeline.clusterId)
    throw new ArchiveError('foreign', `${name} holds another state than its record says`, { file: name });
  if (hash.digest('hex') !== stateHash)
    throw new ArchiveError('damaged', `${name} does not have the hash that it records`, { file: name });
  return header;
}

export async function loadFull(
  reading: Reading,
  pause: () => Promise<void>,
): Promise<{ readonly state: StateMachine; readonly memberId: number }> {
  const { name, parts } = reading.full;
  const loader = StateMachine.loader(nodePlatform);
  loader.expect(parts.reduce((sum, { contentBytes }) => sum + contentBytes, 0));
  const { metadata, ids } = await readFull(reading, (block) => loader.push(block), pause);
  while (understood(name, () => loader.prepare())) await pause();
  return { state: understood(name, () => loader.finish(metadata)), memberId: ids.memberId };
}

function understood<T>(file: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new ArchiveError('damaged', `${file} cannot be loaded: ${messageOf(error)}`, { file });
  }
}

export function requireKnown(clusterVersion: number, lastGood: Moment | undefined): void {
  if (clusterVersion <= VERSIONS.highest) return;
  const problem = `the backup has cluster version ${clusterVersion}, and this program knows ${VERSIONS.highest} at most: use a newer release`;
  throw new ArchiveError('unsupported', problem, { lastGood });
}

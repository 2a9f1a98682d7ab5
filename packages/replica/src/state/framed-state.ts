/** Streams a serialised state in the format of a snapshot file. */

import type { Platform } from '@quorate/io';
import type { SnapshotMetadata } from '@quorate/raft';
import { type ClusterAndMemberIds, SnapshotFramer } from '@quorate/wal';
import { SNAPSHOT_SLICE_BYTES } from '../common/limits.js';
import type { FrozenState, StateChunks } from './replicated-state.js';

/**
 * Serialises a state in a backup format. Each step must do a bounded amount of work, and leave earlier pieces
 * unchanged.
 */
export type StateEncoder = (ids: ClusterAndMemberIds, state: FrozenState) => Iterator<Uint8Array, void>;

/** Each step does a bounded amount of work, so a piece may be empty. */
export function* framedState(
  platform: Platform,
  ids: ClusterAndMemberIds,
  metadata: SnapshotMetadata,
  source: StateChunks,
): Generator<Uint8Array, void> {
  const framer = new SnapshotFramer(platform, ids, metadata);
  yield framer.header;

  const slice = platform.allocate(SNAPSHOT_SLICE_BYTES);
  for (let chunk = source.next(slice.length, slice); chunk !== undefined; chunk = source.next(slice.length, slice)) {
    const blocks = framer.blocks(chunk, source.lastChecksum?.());
    const piece = platform.allocate(blocks.reduce((sum, block) => sum + block.length, 0));
    let end = 0;
    for (const block of blocks) {
      piece.set(block, end);
      end += block.length;
    }
    yield piece;
  }

  yield framer.end();
}

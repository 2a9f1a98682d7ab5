/**
 * Uploads a full backup: the state at one index, in the format of a snapshot file. The state is frozen and serialised
 * in slices, while the member goes on serving.
 *
 * Unlike a backup that a client downloads, a full backup keeps the cluster's key for tokens. `backup verify` replays
 * the log from one full backup to the next and compares hashes, so a full backup must be the exact state.
 */
import { createHash } from 'node:crypto';
import { type FrozenState, SNAPSHOT_SLICE_BYTES } from '@quorate/replica';
import { SnapshotFramer } from '@quorate/wal';
import type { Moment } from '../common/moment.js';
import type { FullBackupRef } from '../format/names.js';
import type { LeadershipRecord, Manifest, PartRecord, TimelineRecord } from '../format/records.js';
import type { LeaderContext } from './context.js';
import { invariant } from './request-runner.js';

/**
 * Milliseconds to pause after serialising each slice of the state. A slice takes about 1 ms, so requests keep most of
 * the member's time.
 */
const SLICE_PAUSE_MS = 3;

/**
 * Uploads the current state, which is at `moment`. Rejects if the frozen state holds too much memory, or the member's
 * state becomes suspect. The manifest comes last, so restores ignore an unfinished backup [U4], and retention removes
 * its parts.
 */
export async function uploadFullBackup(
  context: LeaderContext,
  timeline: TimelineRecord,
  { writer, leadership }: { readonly writer: string; readonly leadership: LeadershipRecord },
  moment: Moment,
): Promise<Manifest> {
  const { replica, archive } = context;
  const { clusterVersion } = replica.state.store;
  const state = replica.freeze();
  try {
    invariant(state.metadata.index === moment.index, "[U4] a full backup's state must match its name");

    const parts = new PartUploader(
      context,
      { timeline: timeline.id, writer, index: moment.index },
      state.bytesEstimate,
    );
    const stateHash = await serialise(context, state, parts);
    if (stateHash === undefined || replica.quarantine.isStateSuspect) {
      throw new Error("a full backup was aborted: either it took too long, or this member's data may be wrong");
    }

    const { term } = state.metadata;
    const record = {
      ...moment,
      timeline,
      writer,
      leadership,
      term,
      clusterVersion,
      stateHash,
      parts: parts.uploadedParts,
    };
    await context.put(await archive.sealManifest(record));
    return record;
  } finally {
    state.release();
  }
}

/**
 * Writes the state to `parts`, and returns its hash. Returns undefined if the store has dropped the frozen state to
 * free memory.
 */
async function serialise(
  { platform, ids, requests }: LeaderContext,
  state: FrozenState,
  parts: PartUploader,
): Promise<string | undefined> {
  const view = { isAborted: false };
  state.allowAbort(() => {
    view.isAborted = true;
  });

  const framer = new SnapshotFramer(platform, ids, state.metadata);
  const hash = createHash('sha256');
  const source = state.chunks();
  const buffer = platform.allocate(SNAPSHOT_SLICE_BYTES);

  await parts.add(framer.header);
  while (!view.isAborted) {
    const slice = source.next(SNAPSHOT_SLICE_BYTES, buffer);
    if (slice === undefined) {
      state.release();
      await parts.add(framer.end());
      await parts.flush();
      return hash.digest('hex');
    }

    hash.update(slice);
    for (const block of framer.blocks(slice)) await parts.add(block);
    await requests.sleep(SLICE_PAUSE_MS);
  }
  return undefined;
}

/** Cuts a stream into parts, and uploads each part when it is filled. */
class PartUploader {
  readonly uploadedParts: PartRecord[] = [];
  readonly #context: LeaderContext;
  readonly #full: FullBackupRef;
  readonly #buffer: Uint8Array;
  #usedBytes = 0;

  constructor(context: LeaderContext, full: FullBackupRef, bytesEstimate: number) {
    this.#context = context;
    this.#full = full;
    this.#buffer = context.platform.allocate(Math.min(context.limits.partBytes, bytesEstimate + SNAPSHOT_SLICE_BYTES));
  }

  async add(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const piece = bytes.subarray(at, at + this.#buffer.length - this.#usedBytes);
      this.#buffer.set(piece, this.#usedBytes);
      this.#usedBytes += piece.length;
      at += piece.length;
      if (this.#usedBytes === this.#buffer.length) await this.flush();
    }
  }

  async flush(): Promise<void> {
    if (this.#usedBytes === 0) return;
    const content = this.#buffer.subarray(0, this.#usedBytes);
    const file = await this.#context.archive.sealPart(this.#full, this.uploadedParts.length, content);
    await this.#context.put(file);
    this.uploadedParts.push({ sha256: file.sha256, contentBytes: file.contentBytes });
    this.#usedBytes = 0;
  }
}

/**
 * Hashes a member's whole replicated state at one log index, in slices.
 *
 * The hash is the CRC-32 of the store's snapshot bytes, which are canonical
 * (packages/state-machine/src/snapshot/snapshot.ts), continued over the member list. CRC-32 detects every flipped bit,
 * and misses one arbitrary difference in four billion.
 *
 * All members of a cluster version must hash the same bytes. A release that changes them must do so only at a new
 * cluster version.
 */

import type { Platform } from '@quorate/io';
import { configMembers } from '@quorate/raft';
import type { FrozenStore } from '@quorate/state-machine';
import type { ReplicatedState } from '../state/replicated-state.js';

export class StateHash {
  readonly index: number;
  readonly revision: number;
  readonly #platform: Platform;
  readonly #members: Uint8Array;
  #work:
    | { readonly view: FrozenStore; readonly chunks: ReturnType<FrozenStore['chunks']>; slice?: Uint8Array }
    | undefined;
  /** The result. It stays undefined if the work is aborted. */
  hash: number | undefined;

  /**
   * Freezes `state` in O(1). The store aborts the work if the frozen view holds too much memory, or if a snapshot
   * replaces the store.
   */
  constructor(platform: Platform, state: ReplicatedState) {
    const view = state.store.freeze();
    this.index = state.appliedIndex;
    this.revision = view.revision;
    this.#platform = platform;
    this.#members = new TextEncoder().encode(JSON.stringify(membersOf(state)));
    this.#work = { view, chunks: view.chunks() };
    view.reader.onAbort = () => this.abort();
  }

  get isRunning(): boolean {
    return this.#work !== undefined;
  }

  /** Hashes at most `sliceBytes` more bytes. */
  step(sliceBytes: number): void {
    const work = this.#work;
    if (work === undefined) return;
    work.slice ??= this.#platform.allocate(sliceBytes);
    if (work.chunks.next(sliceBytes, work.slice) !== undefined) return;
    // The stream ends with its own CRC-32, so a CRC-32 of all its bytes would be a constant. `checksum` leaves that
    // field out.
    this.hash = this.#platform.crc32(this.#members, work.chunks.checksum);
    this.abort();
  }

  abort(): void {
    this.#work?.view.release();
    this.#work = undefined;
  }
}

/**
 * The configuration and the member list in a canonical form. MemberList.encode() would not do: the order of a record's
 * fields depends on how a member has learned them, and the stored snapshots of some members may lack
 * `firstVoters`.
 */
function membersOf({ config, memberList }: ReplicatedState): unknown {
  const ids = configMembers(config).toSorted((a, b) => a - b);
  const sets = [config.voters, config.votersOutgoing, config.learners];
  return [
    ids.map((id) => [id, ...sets.map((set) => set.includes(id))]),
    memberList
      .list()
      .map((member) => [
        member.id,
        member.name,
        member.peerAddress,
        member.clientAddress,
        member.instance,
        member.promoteWhenCaughtUp,
        member.peerUrls,
        member.clientUrls,
      ]),
    memberList.removedIds().map((id) => [id, memberList.isBarred(id)]),
    memberList.wasForced,
    memberList.timeline?.id,
  ];
}

/**
 * The members' settings of `keepMs`. The longest counts, so that a member with a shorter one deletes nothing when it happens to lead.
 * A shorter window begins once every member has it.
 */
import { type EndNote, longestKeepMs } from '@quorate/archive';
import type { MemberId } from '@quorate/raft';
import type { Replica } from '../../core/replica.js';

export class Keeps {
  readonly #replica: Pick<Replica, 'peers'>;
  readonly #ownMs: number;
  readonly #heard = new Map<MemberId, number | undefined>();

  constructor(replica: Pick<Replica, 'peers'>, ownMs: number) {
    this.#replica = replica;
    this.#ownMs = ownMs;
  }

  /** `keepMs` is undefined if the member runs release 0.6.0. */
  hear(from: MemberId, keepMs: number | undefined): void {
    this.#heard.set(from, keepMs);
  }

  /** The notes of earlier leaders stand in for a member that has not been heard. */
  longestMs(notes: readonly EndNote[]): number {
    return Math.max(this.#ownMs, ...this.#replica.peers.map(({ id }) => this.#heard.get(id) ?? longestKeepMs(notes)));
  }
}

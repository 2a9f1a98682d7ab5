/**
 * Blocks a new leader's reads and writes until it has deleted the keys whose TTL ended while there was no leader.
 * Otherwise, a program that opens a store for a moment would see such keys.
 *
 * A leader blocks nothing unless its store or its log has a key with a TTL.
 */
import type { Message, Raft } from '@quorate/raft';
import { putsWithTtl, type StateMachine } from '@quorate/state-machine';

/** Maximum number of held read requests of followers. A follower repeats a request that was dropped. */
const HELD_READS_MAX = 1_024;

export interface OverdueKeysDependencies {
  readonly raft: Raft;
  store(): StateMachine;
  /** Submits the reads and writes that have waited. */
  onUnblocked(): void;
}

export class OverdueKeys {
  readonly #deps: OverdueKeysDependencies;
  /** The latest term in which this member has led. */
  #term = 0;
  #isBlockingRequests = false;
  /** Index of the entry that reports the outage, or a later one. Undefined until that entry is proposed. */
  #syncIndex: number | undefined;
  /**
   * Keys that expired by this cluster time are overdue. It is fixed once, so that keys which expire later cannot block
   * requests for longer.
   */
  #overdueMs: number | undefined;
  #heldReads: Message[] = [];

  constructor(deps: OverdueKeysDependencies) {
    this.#deps = deps;
  }

  /** Whether the store has a key with a TTL, or may have one when the whole log is applied. */
  get mayHaveTtlKeys(): boolean {
    if (this.#deps.store().nextKeyDeadlineMs !== Number.POSITIVE_INFINITY) return true;
    const { log } = this.#deps.raft.core;
    for (let index = log.applied + 1; index <= log.lastIndex; index++) {
      const { type, data } = log.entry(index);
      if (type === 'normal' && putsWithTtl(data)) return true;
    }
    return false;
  }

  get isBlockingRequests(): boolean {
    const { role, term } = this.#deps.raft;
    if (role !== 'leader') return false;
    if (term !== this.#term) {
      this.#term = term;
      this.#isBlockingRequests = this.mayHaveTtlKeys;
      this.#syncIndex = undefined;
      this.#overdueMs = undefined;
      this.#heldReads = [];
    }
    return this.#isBlockingRequests;
  }

  /** Returns true if the message is a follower's request for a read index, and must wait. */
  holdIfRead(message: Message): boolean {
    if (message.type !== 'read-index' || !this.isBlockingRequests) return false;
    if (this.#heldReads.length < HELD_READS_MAX) this.#heldReads.push(message);
    return true;
  }

  /** Unblocks requests if no overdue key is left. Call this only after this term's DateMark has been proposed. */
  unblockIfDone(): void {
    const { raft } = this.#deps;
    const store = this.#deps.store();
    this.#syncIndex ??= raft.lastIndex;
    if (raft.core.log.applied < this.#syncIndex) return;
    this.#overdueMs ??= store.timeMs;
    // The store deletes no keys during a corruption alarm, and the request that clears the alarm must pass.
    if (store.nextKeyDeadlineMs <= this.#overdueMs && !store.alarms().some(({ alarm }) => alarm === 'corrupt')) return;
    this.#isBlockingRequests = false;
    for (const message of this.#heldReads.splice(0)) raft.step(message);
    this.#deps.onUnblocked();
  }
}

/** Queue of reads waiting for the leader to confirm its leadership. See read-index.ts for the rules. */
import type { MemberId } from '../common/types.js';

/**
 * Maximum number of pending read requests at a leader. Callers batch many reads into one request, so they stay far
 * below this limit.
 */
export const READS_WAITING_MAX = 65_536;

export interface WaitingRead {
  /** The member that requested the read. */
  readonly from: MemberId;
  readonly context: number;
}

/** A heartbeat round and the reads that are waiting for it. */
export interface ReadRound {
  readonly round: number;
  readonly index: number;
  readonly reads: readonly WaitingRead[];
}

export class ReadQueue {
  /**
   * Reads that no heartbeat round has been sent for yet. The next ready() call sends that round, provided that the
   * leader has committed an entry in its term.
   */
  waiting: WaitingRead[] = [];
  /** Heartbeat rounds in flight, with their reads, oldest first. */
  inflightRounds: ReadRound[] = [];
  inflightReadCount = 0;
  /** Number of the latest heartbeat round. Round numbers are never reused within a term. */
  round = 0;
  confirmedRound = 0;
  /** The latest heartbeat round that each member has acknowledged. */
  readonly acknowledged: Map<MemberId, number> = new Map();
  /** Send times of heartbeat rounds, used to compute the lease. At most one round is recorded per tick. */
  sentAt: { readonly round: number; readonly tick: number; readonly time: number }[] = [];
  /** Start of the lease: the Core.now() time at which the last confirmed heartbeat round was sent. */
  leaseFrom: number = Number.NEGATIVE_INFINITY;

  get full(): boolean {
    return this.waiting.length + this.inflightReadCount >= READS_WAITING_MAX;
  }

  /** Clears the queue but keeps the round counter, so that a delayed response cannot confirm a newer round. */
  reset(): void {
    this.waiting = [];
    this.inflightRounds = [];
    this.inflightReadCount = 0;
    this.confirmedRound = this.round;
    this.acknowledged.clear();
    this.sentAt = [];
    this.leaseFrom = Number.NEGATIVE_INFINITY;
  }
}

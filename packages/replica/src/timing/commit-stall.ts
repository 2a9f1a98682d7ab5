/**
 * Notices at the leader that the commit index does not advance. The result is only reported, and changes nothing in
 * Raft.
 *
 * Scenario: the leader's link drops large packets, as with a wrong MTU. Heartbeats are small and pass, so the leader
 * stays. No follower receives the first large entry, and all later writes wait for that entry.
 */
import type { Tracer } from '@quorate/io';
import { isVoter, type MemberId, type Raft } from '@quorate/raft';

const STALL_TIMEOUTS = 10;
/** Least wait before a report. The transport takes up to 7 s to close a silent connection, which reveals the cause. */
const STALL_MS_MIN = 8_000;
/** Wait before the trace event. A member that the majority needs may catch up for longer than STALL_MS_MIN. */
const EVENT_MS = 60_000;

/** An entry that the leader has been unable to commit, although a majority responds. */
interface CommitStall {
  /** Milliseconds for which the commit index has not advanced. */
  readonly waitedMs: number;
  /** Names of the voters that respond, but have not stored the entry. The leader may be one of them. */
  readonly lacking: readonly string[];
  /** True if a connection to one of those voters has failed during the wait. A slow disk or link breaks none. */
  readonly hasLostConnection: boolean;
}

export class CommitStallDetector {
  readonly #raft: Raft;
  readonly #trace: Tracer;
  readonly #tickMs: number;
  readonly #limitMs: number;
  #commit = 0;
  #waitedMs = 0;
  /** The match index of each follower at the time when a connection to it failed during this wait. */
  readonly #failedAt = new Map<MemberId, number>();

  constructor(
    raft: Raft,
    { electionTicks, tickMs }: { readonly electionTicks: number; readonly tickMs: number },
    trace: Tracer,
  ) {
    this.#raft = raft;
    this.#trace = trace;
    this.#tickMs = tickMs;
    this.#limitMs = Math.max(STALL_MS_MIN, STALL_TIMEOUTS * electionTicks * tickMs);
  }

  tick(): void {
    const { core, commit } = this.#raft;
    this.#waitedMs = this.#isWaiting ? this.#waitedMs + this.#tickMs : 0;
    this.#commit = commit;
    const isDue = this.#waitedMs >= EVENT_MS && this.#waitedMs - this.#tickMs < EVENT_MS;
    if (isDue) this.#trace.event('commit-stalled', { waitedMs: this.#waitedMs });

    // A failed connection says nothing about the link if the follower was down, or has received entries since.
    for (const [id, match] of this.#failedAt) {
      if (this.#waitedMs === 0 || !core.isResponsive(id) || core.matchOf(id) > match) this.#failedAt.delete(id);
    }
  }

  connectionFailed(peer: MemberId): void {
    if (this.#isWaiting) this.#failedAt.set(peer, this.#raft.core.matchOf(peer));
  }

  /** Returns undefined unless this member leads and has waited too long. A leader without a majority steps down. */
  stall(nameOf: (id: MemberId) => string): CommitStall | undefined {
    if (!this.#isWaiting || this.#waitedMs < this.#limitMs) return undefined;

    // A new leader commits nothing before an entry of its own term, so a voter with only older entries lacks that one.
    const { core, commit, config, term } = this.#raft;
    const lacksEntry = (match: number): boolean => match <= commit || core.log.termAt(match) !== term;
    const lacking = [core.id, ...core.peers.filter((id) => core.isResponsive(id))].filter(
      (id) => isVoter(config, id) && lacksEntry(core.matchOf(id)),
    );
    const hasLostConnection = lacking.some((id) => this.#failedAt.has(id));
    return { waitedMs: this.#waitedMs, lacking: lacking.map(nameOf), hasLostConnection };
  }

  get #isWaiting(): boolean {
    const { role, commit, lastIndex } = this.#raft;
    return role === 'leader' && commit === this.#commit && commit < lastIndex;
  }
}

/**
 * Notices at the leader that a follower responds to heartbeats, but stores no entry. The result is only reported.
 *
 * Scenario: one follower's link drops large packets, as with a wrong MTU. The others commit without it, so all seems
 * well until one of them fails. A follower that catches up from a large snapshot stores no entry for long either, so
 * only a follower whose connections keep failing counts as stuck.
 */
import type { Tracer } from '@quorate/io';
import type { MemberId, Raft } from '@quorate/raft';

/** The failures of a follower's connections since it last stored an entry. */
interface Failures {
  readonly match: number;
  readonly firstMs: number;
  lastMs: number;
}

/** Number of periods without a failure after which the link counts as repaired. */
const RECOVERY_PERIODS = 8;

export class StuckFollowerDetector {
  readonly #raft: Raft;
  readonly #trace: Tracer;
  readonly #nameOf: (id: MemberId) => string;
  readonly #tickMs: number;
  /** Least time between the first failure and the last. A follower that is down stops responding well within it. */
  readonly #periodMs: number;
  readonly #failures = new Map<MemberId, Failures>();
  /** The time in ticks, which stands still while the process is frozen. */
  #nowMs = 0;

  constructor(
    raft: Raft,
    { electionTicks, tickMs }: { readonly electionTicks: number; readonly tickMs: number },
    trace: Tracer,
    nameOf: (id: MemberId) => string,
  ) {
    this.#raft = raft;
    this.#trace = trace;
    this.#nameOf = nameOf;
    this.#tickMs = tickMs;
    this.#periodMs = Math.max(4_000, 4 * electionTicks * tickMs);
  }

  /** The names of the stuck followers. Empty unless this member leads. */
  get names(): readonly string[] {
    return [...this.#failures].filter(([, failures]) => this.#isLasting(failures)).map(([id]) => this.#nameOf(id));
  }

  tick(): void {
    this.#nowMs += this.#tickMs;
    for (const [id, { match, lastMs }] of this.#failures) {
      const isRepaired = this.#nowMs - lastMs > RECOVERY_PERIODS * this.#periodMs;
      if (isRepaired || !this.#isBehind(id) || this.#raft.core.matchOf(id) !== match) this.#failures.delete(id);
    }
  }

  connectionFailed(peer: MemberId): void {
    if (!this.#isBehind(peer)) return;
    const nowMs = this.#nowMs;
    const failures = this.#failures.get(peer) ?? {
      match: this.#raft.core.matchOf(peer),
      firstMs: nowMs,
      lastMs: nowMs,
    };
    this.#failures.set(peer, failures);

    const wasStuck = this.#isLasting(failures);
    failures.lastMs = nowMs;
    if (!wasStuck && this.#isLasting(failures)) this.#trace.event('follower-stuck', { name: this.#nameOf(peer) });
  }

  #isLasting({ firstMs, lastMs }: Failures): boolean {
    return lastMs - firstMs >= this.#periodMs;
  }

  #isBehind(id: MemberId): boolean {
    const { role, core, commit } = this.#raft;
    return role === 'leader' && core.peers.includes(id) && core.isResponsive(id) && core.matchOf(id) < commit;
  }
}

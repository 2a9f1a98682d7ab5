/**
 * Implements QUORATE_REMOVE_ABSENT_AFTER: the leader removes unresponsive members, one at a time, while the cluster is
 * above its expected size. Members that never return would otherwise still count towards the quorum size. A member that
 * is removed in this way may rejoin.
 *
 *     expected 3, members node1 to node4, node4 is silent     remove node4
 *     expected 3, members node1 to node3, node3 is silent     wait for node3
 *     the same, with node4 as a learner                       wait for node3: a learner cannot replace a voter
 */
import type { Member, MemberStatus } from '@quorate/member';
import { memberIdText } from '../common/member-id.js';
import type { Log } from './log.js';

const CHECK_INTERVAL_MS = 1000;
/**
 * Never shrink below three voters: two need the same majority as three. The expected size may be 1 in a cluster that
 * has since grown.
 */
const VOTERS_MIN = 3;

export interface AbsenceOptions {
  readonly afterMs: number;
  /** Minimum number of members, by default VOTERS_MIN. A larger number also holds for the voters. */
  readonly keep: number | undefined;
  readonly nowMs?: () => number;
}

interface LastActivity {
  /**
   * Number of the peer's acknowledgements since startup. A member that the leader cannot reach still sends other
   * messages.
   */
  readonly count: number | undefined;
  readonly atMs: number;
}

export class AbsentMemberRemover {
  readonly #member: Pick<Member, 'cluster' | 'metrics'>;
  readonly #log: Log;
  readonly #options: AbsenceOptions;
  readonly #membersMin: number;
  readonly #nowMs: () => number;
  /** Last activity of each member, by id. Empty unless this member is the leader. */
  readonly #lastActivity = new Map<number, LastActivity>();
  #lastCheckMs = -Infinity;
  #isRemoving = false;

  constructor(member: Pick<Member, 'cluster' | 'metrics'>, log: Log, options: AbsenceOptions) {
    this.#member = member;
    this.#log = log;
    this.#options = options;
    this.#membersMin = options.keep ?? VOTERS_MIN;
    this.#nowMs = options.nowMs ?? ((): number => performance.now());
  }

  /** Checks for absent members. Must be called every CHECK_INTERVAL_MS. */
  check(): void {
    const nowMs = this.#nowMs();
    const status = this.#member.cluster.status();
    // Reset the absence timers if this process was paused, since it could not hear from any member during the pause.
    const wasPaused = nowMs - this.#lastCheckMs > 3 * CHECK_INTERVAL_MS;
    this.#lastCheckMs = nowMs;
    if (status.role !== 'leader' || wasPaused) this.#lastActivity.clear();
    if (status.role !== 'leader') return;

    const { peerAcknowledgements } = this.#member.metrics();
    for (const { id } of status.members) {
      const count = peerAcknowledgements?.[id];
      const known = this.#lastActivity.get(id);
      if (known === undefined || known.count !== count) this.#lastActivity.set(id, { count, atMs: nowMs });
    }

    if (status.members.length > this.#membersMin && !this.#isRemoving) this.#removeOne(status, nowMs);
  }

  #removeOne({ id: own, members }: MemberStatus, nowMs: number): void {
    const { afterMs } = this.#options;
    const hasSpareVoter = members.filter(({ voter }) => voter).length > Math.max(this.#membersMin, VOTERS_MIN);
    const spare = members.filter(({ id, voter }) => id !== own && (hasSpareVoter || !voter));
    const absent = spare.find(({ id }) => nowMs - (this.#lastActivity.get(id)?.atMs ?? nowMs) >= afterMs);
    if (absent === undefined) return;

    const about = { name: absent.name, id: memberIdText(absent.id), afterMs };
    this.#isRemoving = true;
    this.#member.cluster
      .remove(absent.id, { mayRejoin: true })
      .then(
        () => this.#log.warn(about, 'removed a member that was absent for too long (QUORATE_REMOVE_ABSENT_AFTER)'),
        (error: unknown) =>
          this.#log.warn({ ...about, reason: String(error) }, 'an absent member could not be removed'),
      )
      .finally(() => {
        this.#isRemoving = false;
        // Reset the member's timer, so that the removal is retried only after another `afterMs`.
        this.#lastActivity.delete(absent.id);
      });
  }
}

/** Periodically removes absent members until this member stops. */
export function removeAbsentMembers(member: Member, log: Log, options: AbsenceOptions): void {
  const absent = new AbsentMemberRemover(member, log, options);
  const timer = setInterval(() => absent.check(), CHECK_INTERVAL_MS).unref();
  void member.stopped.finally(() => clearInterval(timer));
}

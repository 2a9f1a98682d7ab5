/**
 * Keeps the state of a member that differs from the majority away from clients, other members and backups [V4].
 *
 *     reads and writes   are refused. Checks and alarms pass, because the operator needs them to end the quarantine
 *     watches            get no further event, and the listeners end the streams of remote clients
 *     snapshots          none begins, and those under way fail
 *     leadership         is handed over, declined, and sought only after the other voters have had time to campaign
 *
 * The member keeps voting and storing entries, because the quorum may need it. The member that the verdict names as
 * stopped also halts, now and after every start, until a repair has given it a new id.
 *
 * Requests fail with `no-leader`, also reads that were already waiting. Streams end with `server stopped`, which makes
 * etcd's clients resume at another member. An embedded store refuses new watches, and its open ones go on without a gap
 * after the repair. A client's backup is refused, also halfway, except during CORRUPT. No full backup is uploaded, as
 * at any member that the latest check calls `different`.
 *
 * The member still campaigns, four election timeouts late, because it may have the only complete log.
 */

import type { Platform } from '@quorate/io';
import { type MemberId, type Message, NO_MEMBER } from '@quorate/raft';
import type { Raft } from '@quorate/raft/internal';
import { tryDecodeCommand, type WatchHub } from '@quorate/state-machine';
import { type Failure, quarantined, stateDiverged } from '../common/failure.js';
import type { ReplicaOptions } from '../common/options.js';
import type { ReplicatedState } from '../state/replicated-state.js';

/** Election timeouts for which a stopped leader tries to hand over before it halts. */
const HAND_OVER_ELECTIONS = 2;
/**
 * Election timeouts by which the member delays its campaign. It cannot abstain for ever, because it may have the only
 * complete log.
 */
const CAMPAIGN_DELAY_ELECTIONS = 4;

export interface QuarantineDependencies {
  readonly raft: Raft;
  readonly platform: Platform;
  readonly watches: WatchHub;
  state(): ReplicatedState;
  /** The other active voters whose state has not diverged, the best next leader first. */
  successors(): readonly MemberId[];
  failTransfers(): void;
  faulted(error: unknown): void;
}

export class Quarantine {
  /** The reason why this member refuses its clients, if it does. */
  refusal: Failure | undefined;
  readonly #options: ReplicaOptions;
  readonly #deps: QuarantineDependencies;
  readonly #listeners = new Set<() => void>();
  /** Ticks for which this member has been the leader while quarantined. */
  #leadingTicks = 0;

  constructor(options: ReplicaOptions, deps: QuarantineDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.refresh();
  }

  get isActive(): boolean {
    return this.refusal !== undefined;
  }

  /**
   * True if the state may be corrupt, even if no majority says so. Clearing the alarm by hand does not make the
   * members' states equal.
   */
  get isStateSuspect(): boolean {
    const state = this.#deps.state();
    return this.isActive || state.isAlarmed || state.memberList.isContradicted(this.#options.memberId);
  }

  get reasonToStop(): Failure | undefined {
    const { memberId, electionTicks } = this.#options;
    const { check } = this.#deps.state().memberList;
    if (check?.stopped !== memberId) return undefined;
    if (this.#deps.raft.role === 'leader' && this.#leadingTicks < HAND_OVER_ELECTIONS * electionTicks) return undefined;
    return stateDiverged(`check at index ${check.index}`);
  }

  /** Call this whenever the verdict may have changed: after a check result, a change of members, and a snapshot. */
  refresh(): void {
    const { raft, watches } = this.#deps;
    const isOn = this.#deps.state().memberList.differs(this.#options.memberId);
    if (isOn === this.isActive) return;
    this.refusal = isOn ? quarantined : undefined;
    raft.core.campaignDelayTicks = isOn ? CAMPAIGN_DELAY_ELECTIONS * this.#options.electionTicks : 0;
    watches.setSuspended(isOn);
    if (!isOn) return;
    this.#deps.failTransfers();
    const listeners = [...this.#listeners];
    this.#listeners.clear();
    for (const listener of listeners) this.#notify(listener);
  }

  /**
   * Calls the listener once, when the quarantine begins or at once if it is on. Returns a function that removes the
   * listener.
   */
  onBegin(listener: () => void): () => void {
    if (this.isActive) listener();
    else this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the reason to refuse a client's encoded command, if any. */
  refusalOf(data: Uint8Array): Failure | undefined {
    const isPassed =
      this.refusal === undefined || tryDecodeCommand(this.#deps.platform, data)?.operation.kind === 'alarm';
    return isPassed ? undefined : this.refusal;
  }

  /**
   * Whether to ignore a leadership transfer to this quarantined member. The leader may have chosen it just
   * before the result of the check.
   */
  ignores({ type }: Message): boolean {
    return this.refusal !== undefined && type === 'timeout-now';
  }

  tick(): void {
    const { raft } = this.#deps;
    this.#leadingTicks = this.isActive && raft.role === 'leader' ? this.#leadingTicks + 1 : 0;
    if (this.#leadingTicks === 0 || raft.transferee !== NO_MEMBER) return;
    const [best] = this.#deps.successors();
    if (best !== undefined) raft.transferLeadership(best);
  }

  #notify(listener: () => void): void {
    try {
      listener();
    } catch (error) {
      this.#deps.faulted(error);
    }
  }
}

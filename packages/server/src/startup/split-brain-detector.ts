/**
 * Detects a second cluster (split brain) while a member runs: asks the join addresses for their status, and notes when
 * another cluster dials the peer port. secondCluster() of @quorate/member evaluates the evidence.
 */

import type { TraceEventName } from '@quorate/io';
import type { Member } from '@quorate/member';
import { servedExecutor } from '@quorate/member/serving';
import { type SecondCluster, secondCluster } from '@quorate/replica';
import type { HealthChecks } from '../http-api/health.js';
import type { MemberCredentials } from '../http-api/member-status.js';
import type { Log } from './log.js';
import { statusesAt } from './moved-members.js';
import { SplitBrainMarker } from './split-brain-marker.js';
import type { TraceSink } from './trace-log.js';

export interface SplitBrainDetectorOptions {
  readonly member: Member;
  /** The member's data directory, if it has one. */
  readonly dir: string | undefined;
  /** The join addresses. */
  readonly addresses: readonly string[];
  readonly callers: ForeignClusterTracker;
  readonly access: MemberCredentials;
  /** Returns true while the other members would refuse a status request, because this member has no credentials. */
  readonly isShutOut: () => boolean;
  readonly log: Log;
  readonly health: Pick<HealthChecks, 'misplaced'>;
}

/**
 * Milliseconds between checks. A member that is alone is the likeliest to be a second cluster, so it checks more often.
 */
const FAST_CHECK_INTERVAL_MS = 2000;
const CHECK_INTERVAL_MS = 10_000;
/**
 * Milliseconds until a conflict is checked again. A change of leader or members can look like a conflict for a moment.
 */
const CONFIRM_MS = 500;

/**
 * How long a connection attempt from another cluster counts as evidence. A refused member reconnects about once a
 * second.
 */
const FOREIGN_CONNECTION_TTL_MS = 5000;
const FOREIGN_CONNECTION_EVENT: TraceEventName = 'network.other-cluster';

const REFUSING_ADVICE =
  'This member is not ready, and refuses reads and writes. Decide which cluster to keep, save the data of the other ' +
  '(quorate snapshot save FILE --stale --endpoint ADDRESS), stop all its members, and start them with empty data directories and the kept members in --join. ' +
  'If the other cluster is unrelated, remove its address from that list (docs/operating/emergencies/second-cluster.md)';
const SERVING_ADVICE =
  'This member stays ready. Stop the members of the other cluster (docs/operating/emergencies/second-cluster.md)';

/** Learns from the member's trace whether another cluster dials this member's peer address. */
export class ForeignClusterTracker implements TraceSink {
  #clusterId = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  event(name: string, data: Readonly<Record<string, unknown>>): void {
    if (name !== FOREIGN_CONNECTION_EVENT) return;
    this.#clusterId = Number(data['clusterId']);
    this.#lastMs = performance.now();
  }

  /** Id of the cluster that has recently dialled this member, if any. */
  get clusterId(): number | undefined {
    return performance.now() - this.#lastMs > FOREIGN_CONNECTION_TTL_MS ? undefined : this.#clusterId;
  }
}

export class SplitBrainDetector {
  readonly clusterId: number;
  readonly #options: SplitBrainDetectorOptions;
  readonly #marker: SplitBrainMarker;
  #timer: NodeJS.Timeout | undefined;
  #reported: SecondCluster | undefined;
  /** True if the last round found a conflict. */
  #isSuspected = false;
  /** True if the last check found that this member must refuse clients. */
  #hadToRefuseClients: boolean;
  /** True once a conflict has been reported. It may return, so the member keeps checking often. */
  #hasSeenConflict: boolean;
  #isClosed = false;

  constructor(options: SplitBrainDetectorOptions) {
    this.#options = options;
    this.clusterId = options.member.cluster.status().clusterId;
    this.#marker = new SplitBrainMarker(options.dir, options.log);
    this.#hadToRefuseClients = this.#marker.otherCluster !== undefined;
    this.#hasSeenConflict = this.#hadToRefuseClients;
    this.#report(this.#marker.otherCluster);
  }

  get meetsSecondCluster(): boolean {
    return this.#reported !== undefined;
  }

  /** Checks now, and then periodically until close(). */
  watch(): void {
    if (this.#isClosed) return;
    void this.#check().then((pauseMs) => {
      if (!this.#isClosed) this.#timer = setTimeout(() => this.watch(), pauseMs).unref();
    });
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  /** Resolves with the milliseconds until the next round. */
  async #check(): Promise<number> {
    const { member, addresses, callers, access, isShutOut } = this.#options;
    const isAlone = member.cluster.status().members.length <= 1;
    // Refused requests would only fill the other members' audit logs.
    const statuses = await statusesAt(isAlone || !isShutOut() ? addresses : [], access);
    if (this.#isClosed) return 0;

    const own = member.cluster.status();
    const others = statuses.filter((status) => status !== undefined);
    const second = secondCluster(own, others, callers.clusterId, this.#marker.otherCluster?.clusterId);
    const isNew = second !== undefined && !this.#isSuspected;
    this.#isSuspected = second !== undefined;
    const mustYield = second?.mustYield === true;
    // Serving clients again also needs two checks in a row, because the other cluster may only be restarting a member.
    const isPause = this.#hadToRefuseClients && !mustYield && this.#reported?.mustYield === true;
    this.#hadToRefuseClients = mustYield;

    if (isNew) return CONFIRM_MS;
    if (!isPause) {
      this.#report(second);
      // A joining member may underestimate its own cluster, so its decision to refuse clients is not persisted. A
      // restarted voter's is: that member counts as behind for as long as it serves no read.
      const isVoter = own.members.some(({ id, voter }) => id === own.id && voter);
      if (!mustYield) this.#marker.record(undefined);
      else if (isVoter || servedExecutor(member.executor).behind === undefined) this.#marker.record(second);
    }

    this.#hasSeenConflict ||= second !== undefined;
    return isAlone || this.#hasSeenConflict || own.leaderId === 0 ? FAST_CHECK_INTERVAL_MS : CHECK_INTERVAL_MS;
  }

  #report(second: SecondCluster | undefined): void {
    const { member, log, health } = this.#options;
    if (second?.reason === this.#reported?.reason && second?.mustYield === this.#reported?.mustYield) return;
    this.#reported = second;
    health.misplaced = second?.mustYield === true ? second.reason : undefined;
    if (second === undefined) log.info('this member no longer meets a second cluster');
    else {
      const { keys, revision } = member.cluster.status();
      log.error({ keys, revision }, `${second.reason}. ${second.mustYield ? REFUSING_ADVICE : SERVING_ADVICE}`);
    }
  }
}

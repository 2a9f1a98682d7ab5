/**
 * Detects a second cluster (split brain) while a member runs: asks the join addresses for their status, and notes when another cluster
 * dials the peer port. secondCluster() of @quorate/replica evaluates the evidence.
 */

import { type SecondCluster, secondCluster } from '@quorate/core';
import type { TraceEventName } from '@quorate/io';
import type { Member, ServedDoor } from '@quorate/replica';
import type { HealthChecks } from '../http-api/health.js';
import type { MemberAccess } from '../http-api/member-status.js';
import { GivingWay } from './giving-way.js';
import type { Log } from './log.js';
import { statusesAt } from './moved-members.js';
import type { TraceSink } from './trace-log.js';

export interface SecondClusterWatchOptions {
  readonly member: Member;
  /** The member's data directory, if it has one. */
  readonly dir: string | undefined;
  /** The join addresses. */
  readonly addresses: readonly string[];
  readonly callers: ForeignCallers;
  readonly access: MemberAccess;
  /** Returns true while the other members would refuse a status request, because this member has no credentials. */
  readonly isShutOut: () => boolean;
  readonly log: Log;
  readonly health: Pick<HealthChecks, 'misplaced'>;
}

/** Milliseconds between checks. A member that is alone is the likeliest to be a second cluster, so it checks more often. */
const ROUND_ALONE_MS = 2000;
const ROUND_MS = 10_000;
/** Milliseconds until a conflict is checked again. A change of leader or members can look like a conflict for a moment. */
const CONFIRM_MS = 500;

/** How long a connection attempt from another cluster counts as evidence. A refused member reconnects about once a second. */
const CALL_COUNTS_MS = 5000;
const FOREIGN_CALL: TraceEventName = 'network.other-cluster';

const YIELDING =
  'This member is not ready, and refuses reads and writes. Decide which cluster to keep, save the data of the other ' +
  '(quorate snapshot save FILE --stale --endpoint ADDRESS), stop all its members, and start them with empty data directories and the kept members in --join. ' +
  'If the other cluster is unrelated, remove its address from that list (docs/operating/emergencies/second-cluster.md)';
const STAYING =
  'This member stays ready. Stop the members of the other cluster (docs/operating/emergencies/second-cluster.md)';

/** Learns from the member's trace whether another cluster dials this member's peer address. */
export class ForeignCallers implements TraceSink {
  #clusterId = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  event(name: string, data: Readonly<Record<string, unknown>>): void {
    if (name !== FOREIGN_CALL) return;
    this.#clusterId = Number(data['clusterId']);
    this.#lastMs = performance.now();
  }

  /** Id of the cluster that has recently dialled this member, if any. */
  get clusterId(): number | undefined {
    return performance.now() - this.#lastMs > CALL_COUNTS_MS ? undefined : this.#clusterId;
  }
}

export class SecondClusterWatch {
  readonly clusterId: number;
  readonly #options: SecondClusterWatchOptions;
  readonly #givingWay: GivingWay;
  #timer: NodeJS.Timeout | undefined;
  #reported: SecondCluster | undefined;
  /** True if the last round found a conflict. */
  #isSuspected = false;
  /** True if the last check found that this member must refuse clients. */
  #hadToYield: boolean;
  /** True once a conflict has been reported. It may return, so the member keeps checking often. */
  #hasMet: boolean;
  #isOver = false;

  constructor(options: SecondClusterWatchOptions) {
    this.#options = options;
    this.clusterId = options.member.cluster.status().clusterId;
    this.#givingWay = new GivingWay(options.dir, options.log);
    this.#hadToYield = this.#givingWay.to !== undefined;
    this.#hasMet = this.#hadToYield;
    this.#report(this.#givingWay.to);
  }

  get meetsSecondCluster(): boolean {
    return this.#reported !== undefined;
  }

  /** Checks now, and then periodically until close(). */
  watch(): void {
    if (this.#isOver) return;
    void this.#look().then((pauseMs) => {
      if (!this.#isOver) this.#timer = setTimeout(() => this.watch(), pauseMs).unref();
    });
  }

  close(): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
  }

  /** Resolves with the milliseconds until the next round. */
  async #look(): Promise<number> {
    const { member, addresses, callers, access, isShutOut } = this.#options;
    const isAlone = member.cluster.status().members.length <= 1;
    // Refused requests would only fill the other members' audit logs.
    const statuses = await statusesAt(isAlone || !isShutOut() ? addresses : [], access);
    if (this.#isOver) return 0;
    const own = member.cluster.status();
    const others = statuses.filter((status) => status !== undefined);
    const second = secondCluster(own, others, callers.clusterId, this.#givingWay.to?.clusterId);
    const isNew = second !== undefined && !this.#isSuspected;
    this.#isSuspected = second !== undefined;
    const mustYield = second?.mustYield === true;
    // Serving clients again also needs two checks in a row, because the other cluster may only be restarting a member.
    const isPause = this.#hadToYield && !mustYield && this.#reported?.mustYield === true;
    this.#hadToYield = mustYield;
    if (isNew) return CONFIRM_MS;
    if (!isPause) {
      this.#report(second);
      // A member that has not caught up may underestimate its own cluster, so its decision to refuse clients is not persisted.
      if (!mustYield) this.#givingWay.record(undefined);
      else if ((member.door as ServedDoor).behind === undefined) this.#givingWay.record(second);
    }
    this.#hasMet ||= second !== undefined;
    return isAlone || this.#hasMet || own.leaderId === 0 ? ROUND_ALONE_MS : ROUND_MS;
  }

  #report(second: SecondCluster | undefined): void {
    const { member, log, health } = this.#options;
    if (second?.reason === this.#reported?.reason && second?.mustYield === this.#reported?.mustYield) return;
    this.#reported = second;
    health.misplaced = second?.mustYield === true ? second.reason : undefined;
    if (second === undefined) log.info('this member no longer meets a second cluster');
    else {
      const { keys, revision } = member.cluster.status();
      log.error({ keys, revision }, `${second.reason}. ${second.mustYield ? YIELDING : STAYING}`);
    }
  }
}

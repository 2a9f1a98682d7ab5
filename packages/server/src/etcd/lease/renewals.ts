/**
 * Renews leases, avoiding a Raft log entry where possible. A renewal through the log grants the TTL plus some extra
 * time, called slack (see the store's control.ts). Further renewals can skip the log as long as a full TTL remains.
 *
 * Before skipping the log, a member must check that the lease has not been revoked:
 * - The leader can check locally, because no member acknowledges a revocation before the leader has applied it. One gap
 *   remains: a leader that was just deposed may miss a revocation.
 * - A follower does a linearizable read first, and so does a leader with unapplied entries.
 *
 * A renewal always goes through the log if the lease was revoked and granted again, if the caller has lost its
 * permission, or if checking the permission would take long. The store caches the result of that check when it applies
 * that renewal.
 *
 * Clock skew between members does not matter, because this member measures the slack on its own clock. The measurement
 * starts when the member submits the renewal, which is always before the leader timestamps the log entry.
 */

import type { Result } from '@quorate/replica';
import type { LeaseId, Response } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import type { EtcdDependencies } from '../common/dependencies.js';
import { type ClockReadings, LoggedRenewals } from '../common/logged-renewals.js';

type ResultCallback = (result: Result<Response>) => void;

function now(): ClockReadings {
  return { monotonicMs: performance.now(), wallMs: Date.now() };
}

type RenewalsDependencies = Pick<EtcdDependencies, 'executor' | 'cluster' | 'checkPermission' | 'loggedRenewals'>;

export class Renewals {
  readonly #deps: RenewalsDependencies;
  readonly #logged: LoggedRenewals;
  readonly #now: () => ClockReadings;
  /** Whether the cluster has reached SINCE.renewalSlack. */
  #isVersionReached = false;

  constructor(deps: RenewalsDependencies, clock: () => ClockReadings = now) {
    this.#deps = deps;
    this.#now = clock;
    this.#logged = deps.loggedRenewals ?? new LoggedRenewals();
  }

  renew(lease: LeaseId, done: ResultCallback): void {
    const requestedAt = this.#now();
    const ttlSeconds = this.#logged.ttlWithinSlack(lease, requestedAt);
    if (ttlSeconds === undefined) {
      this.#renewThroughLog(lease, requestedAt, done);
      return;
    }

    const { executor } = this.#deps;
    if (executor.isCurrentLeader()) this.#renewLocally(lease, ttlSeconds, requestedAt, done);
    else {
      executor.read('linearizable', (result) => {
        if (result.ok) this.#renewLocally(lease, ttlSeconds, requestedAt, done);
        else this.#renewThroughLog(lease, requestedAt, done);
      });
    }
  }

  #renewLocally(lease: LeaseId, ttlSeconds: number, requestedAt: ClockReadings, done: ResultCallback): void {
    const { executor } = this.#deps;
    if (!this.#hasSlackLeft(lease, ttlSeconds)) {
      this.#renewThroughLog(lease, requestedAt, done);
      return;
    }
    executor.countRenewal();
    done({ ok: true, value: { kind: 'lease', revision: executor.header.revision, lease, ttlSeconds } });
  }

  /**
   * Whether a renewal may skip the Raft log. The lease must have more than a full TTL left, and the caller must have
   * permission to renew it. Returns false for a lease that was revoked and granted again.
   */
  #hasSlackLeft(lease: LeaseId, ttlSeconds: number): boolean {
    const { executor, checkPermission: refusalOf } = this.#deps;
    const info = executor.store().lease(lease);
    if (info?.ttlSeconds !== ttlSeconds || info.deadlineMs - executor.timeMs() <= 1000 * ttlSeconds) return false;
    return refusalOf?.({ kind: 'lease-renew', lease, timeMs: 0 }, undefined, 'denied') === undefined;
  }

  #renewThroughLog(lease: LeaseId, requestedAt: ClockReadings, done: ResultCallback): void {
    // Leave `timeMs` at 0. The leader fills in the time when it proposes the command.
    const operation = { kind: 'lease-renew', lease, timeMs: 0 } as const;
    // Check before proposing the renewal whether the cluster version grants extra time (slack). If it does now, it
    // still will when the renewal is applied, because the version never decreases.
    const hasSlack = this.#clusterSupportsSlack();
    this.#deps.executor.execute({ operation, limits: undefined }, (result) => {
      if (hasSlack && result.ok && result.value.kind === 'lease') {
        this.#logged.add(lease, requestedAt, result.value.ttlSeconds);
      }
      done(result);
    });
  }

  #clusterSupportsSlack(): boolean {
    this.#isVersionReached ||= (this.#deps.cluster.status().clusterVersion ?? 0) >= SINCE.renewalSlack;
    return this.#isVersionReached;
  }
}

/**
 * Renews leases, avoiding a Raft log entry where possible. A renewal through the log grants the TTL plus some extra time, called slack (see
 * the store's control.ts). Further renewals can skip the log as long as a full TTL remains.
 *
 * Before skipping the log, a member must check that the lease has not been revoked:
 * - The leader can check locally, because no member acknowledges a revocation before the leader has applied it. One gap remains: a leader
 *   that was just deposed may miss a revocation.
 * - A follower does a linearizable read first, and so does a leader with unapplied entries.
 *
 * A renewal always goes through the log if the lease was revoked and granted again, if the caller has lost its permission, or if checking
 * the permission would take long. The store caches the result of that check when it applies that renewal.
 *
 * Clock skew between members does not matter, because this member measures the slack on its own clock. The measurement starts when the
 * member submits the renewal, which is always before the leader timestamps the log entry.
 */

import type { Result } from '@quorate/core';
import type { LeaseId, Response } from '@quorate/store';
import { SINCE } from '@quorate/store/model/features';
import { type ClockReadings, LoggedRenewals } from '../common/logged-renewals.js';
import type { EtcdOwner } from '../common/owner.js';

type Done = (result: Result<Response>) => void;

function now(): ClockReadings {
  return { monotonicMs: performance.now(), wallMs: Date.now() };
}

type RenewalsOwner = Pick<EtcdOwner, 'door' | 'cluster' | 'refusalOf' | 'loggedRenewals'>;

export class Renewals {
  readonly #owner: RenewalsOwner;
  readonly #logged: LoggedRenewals;
  readonly #now: () => ClockReadings;
  /** Whether the cluster has reached SINCE.renewalSlack. */
  #isVersionReached = false;

  constructor(owner: RenewalsOwner, clock: () => ClockReadings = now) {
    this.#owner = owner;
    this.#now = clock;
    this.#logged = owner.loggedRenewals ?? new LoggedRenewals();
  }

  renew(lease: LeaseId, done: Done): void {
    const askedAt = this.#now();
    const ttlSeconds = this.#logged.ttlWithinSlack(lease, askedAt);
    if (ttlSeconds === undefined) {
      this.#log(lease, askedAt, done);
      return;
    }
    const { door } = this.#owner;
    if (door.isCurrentLeader()) this.#answer(lease, ttlSeconds, askedAt, done);
    else
      door.read('linearizable', (result) => {
        if (result.ok) this.#answer(lease, ttlSeconds, askedAt, done);
        else this.#log(lease, askedAt, done);
      });
  }

  #answer(lease: LeaseId, ttlSeconds: number, askedAt: ClockReadings, done: Done): void {
    const { door } = this.#owner;
    if (!this.#hasSlackLeft(lease, ttlSeconds)) {
      this.#log(lease, askedAt, done);
      return;
    }
    door.countRenewal();
    done({ ok: true, value: { kind: 'lease', revision: door.header.revision, lease, ttlSeconds } });
  }

  /**
   * Whether a renewal may skip the Raft log. The lease must have more than a full TTL left, and the caller must have permission to renew
   * it. Returns false for a lease that was revoked and granted again.
   */
  #hasSlackLeft(lease: LeaseId, ttlSeconds: number): boolean {
    const { door, refusalOf } = this.#owner;
    const info = door.store().lease(lease);
    if (info?.ttlSeconds !== ttlSeconds || info.deadlineMs - door.timeMs() <= 1000 * ttlSeconds) return false;
    return refusalOf?.({ kind: 'lease-renew', lease, timeMs: 0 }, undefined, 'denied') === undefined;
  }

  #log(lease: LeaseId, askedAt: ClockReadings, done: Done): void {
    // Leave `timeMs` at 0. The leader fills in the time when it proposes the command.
    const operation = { kind: 'lease-renew', lease, timeMs: 0 } as const;
    // Check before proposing the renewal whether the cluster version grants extra time (slack). If it does now, it still will when the
    // renewal is applied, because the version never decreases.
    const hasSlack = this.#hasSlack();
    this.#owner.door.execute({ operation, limits: undefined }, (result) => {
      if (hasSlack && result.ok && result.value.kind === 'lease')
        this.#logged.add(lease, askedAt, result.value.ttlSeconds);
      done(result);
    });
  }

  #hasSlack(): boolean {
    this.#isVersionReached ||= (this.#owner.cluster.status().clusterVersion ?? 0) >= SINCE.renewalSlack;
    return this.#isVersionReached;
  }
}

/**
 * The store's non-key state: cluster time, leases, alarms, the wall-clock times of revisions and the clients' sessions.
 *
 * Cluster time is a replicated, monotonic clock in milliseconds. It advances only through the timestamps of commands
 * (even rejected ones), so it stops while the whole cluster is down. The leader stamps commands with its estimate of
 * the current time (stampTime).
 *
 * Key time is cluster time plus the outages that leaders have reported (DateMark). It measures the leases that puts
 * with a TTL create, so a key's TTL also runs while the cluster is down. Granted leases never depend on the wall clock.
 * Callers see all deadlines in cluster time.
 *
 * A lease's deadline is the time of its last grant or renewal plus its TTL. The lease expires only when a
 * `lease-expire` command for it is applied after the deadline, or when it is abandoned (a key TTL's lease without
 * keys). A slow or deposed leader therefore cannot expire a lease that has since been renewed.
 *
 * A renewal grants a little more than the TTL; the extra time is called slack. For example, a 10 s lease gets 11 s.
 * During the first second it still has a full TTL left, so the server responds to further renewals without proposing a
 * command. Clients that renew in quick succession therefore do not fill the log.
 */
import type { Authors } from '../auth/authors.js';
import type { AuthStore } from '../auth/permissions.js';
import { unreachable } from '../bytes/bytes.js';
import { type ControlOperation, SKIPPED_MS_MAX } from '../codec/control.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { FrozenLeases } from '../keyspace/lease-rows.js';
import { compareByDeadline, LEASE_TTL_SECONDS_MAX, LEASES_MAX, type LeaseTable } from '../keyspace/leases.js';
import { type AuthChange, type AuthErrorCode, type Author, type AuthState, SYSTEM } from '../model/auth-types.js';
import { SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import {
  type Alarm,
  type AlarmKind,
  type AlarmOperation,
  type Command,
  type DateMark,
  type LeaseGrantOperation,
  type LeaseId,
  type LeaseInfo,
  NO_LEASE,
  type Operation,
  type StoreErrorCode,
  usesReserve,
} from '../model/types.js';
import { type DateColumns, RevisionDates } from './revision-dates.js';
import { Sessions } from './sessions.js';

/** Maximum number of active alarms. Additional alarms are ignored. */
export const ALARMS_MAX = 1024;

/** A renewal extends a lease by slightly more than its TTL. This is the maximum extra time, in milliseconds. */
export const RENEWAL_SLACK_MS_MAX = 1_000;

/** The initial value, before the store has applied any DateMark. */
export const NO_WALL_CLOCK_SYNC: DateMark = { epochMs: 0, skippedMs: 0 };

/** Extra milliseconds that a renewal grants on top of the TTL: 10% of the TTL, capped at RENEWAL_SLACK_MS_MAX. */
export function renewalSlackMs(ttlSeconds: number): number {
  return Math.min(RENEWAL_SLACK_MS_MAX, Math.floor(100 * ttlSeconds));
}

/** The control state that is saved in a snapshot. */
export interface ControlState {
  /** Highest command version allowed in the log (see StateMachine.clusterVersion). */
  readonly clusterVersion: number;
  readonly timeMs: number;
  /** The latest offset of wall-clock time from cluster time, and the total time for which cluster time was stopped. */
  readonly date: DateMark;
  /** Sorted by member, then by kind. */
  readonly alarms: readonly Alarm[];
  /** Leases in the order in which they were granted. */
  readonly leases: FrozenLeases;
  readonly auth: AuthState;
  /** The record of which user wrote each revision (auth/authors.ts). */
  readonly authors: ReturnType<Authors['blocks']>;
  readonly revisionDates: DateColumns;
  /** The result of Sessions.encode(). */
  readonly sessions: Uint8Array;
}

export class Control {
  readonly leases: LeaseTable;
  clusterVersion: number;
  /** The cluster version from which SINCE.sharedKeyLeases applies. StoreOptions.sharesKeyLeases lowers it. */
  sharedKeyLeasesSince: number = SINCE.sharedKeyLeases;
  /** Cluster time, in milliseconds. */
  timeMs: number;
  /** See ControlState.date. */
  date: DateMark;
  /** The active alarms. The array is replaced rather than modified, because read-only views of the store share it. */
  alarms: readonly Alarm[];
  readonly authStore: AuthStore;
  readonly revisionDates: RevisionDates;
  readonly sessions: Sessions;
  readonly #platform: Platform;

  constructor(
    platform: Platform,
    leases: LeaseTable,
    {
      clusterVersion,
      timeMs,
      date,
      alarms,
      revisionDates,
      sessions,
    }: Omit<ControlState, 'leases' | 'auth' | 'authors'>,
    authStore: AuthStore,
  ) {
    this.leases = leases;
    this.clusterVersion = clusterVersion;
    this.timeMs = timeMs;
    this.date = date;
    this.alarms = alarms;
    this.authStore = authStore;
    this.revisionDates = new RevisionDates(revisionDates);
    this.sessions = Sessions.decode(platform, sessions);
    this.#platform = platform;
  }

  get state(): ControlState {
    const { clusterVersion, timeMs, date, alarms, authStore } = this;
    const { state: auth, authors } = authStore;
    const [leases, revisionDates] = [this.leases.freeze(), this.revisionDates.entries];
    const sessions = this.sessions.encode(this.#platform);
    return { clusterVersion, timeMs, date, alarms, auth, authors: authors.blocks(), leases, revisionDates, sessions };
  }

  /** Advances cluster time. Call this before applying any command or operation that may carry a timestamp. */
  advanceTime(timed: ControlOperation | Command): void {
    if ('timeMs' in timed && timed.timeMs !== undefined) this.timeMs = Math.max(this.timeMs, timed.timeMs);
  }

  /** Applies a change of users and roles. Returns an error code if the change is rejected. */
  applyAuthChange(change: AuthChange, revision: number): AuthErrorCode | undefined {
    const { isEnabled } = this.authStore.state;
    const denied = this.authStore.change(change, revision);
    // Sessions are per user. After auth is turned on or off, a retry would arrive under another name, and would not be
    // recognised.
    if (this.authStore.state.isEnabled !== isEnabled) this.sessions.clear();
    // A later user of the same name must not get this user's results.
    if (denied === undefined && change.change === 'delete-user') this.sessions.endAllOf(change.user);
    return denied;
  }

  /** Does nothing below cluster version 5, whose snapshots cannot store the wall-clock time. */
  syncWallClock({ epochMs, skippedMs }: DateMark): void {
    if (this.clusterVersion < SINCE.dateMarks) return;
    this.date = { epochMs, skippedMs: Math.min(SKIPPED_MS_MAX, this.date.skippedMs + skippedMs) };
  }

  get keyTimeMs(): number {
    return this.timeMs + this.date.skippedMs;
  }

  /** The present time on the clock that measures this lease. */
  #timeOf({ ttlMs }: LeaseInfo): number {
    return ttlMs === undefined ? this.timeMs : this.keyTimeMs;
  }

  /** Milliseconds until the lease's deadline. */
  leftMs(info: LeaseInfo): number {
    return info.deadlineMs - this.#timeOf(info);
  }

  /** Returns the lease with its deadline in cluster time. */
  inClusterTime(info: LeaseInfo): LeaseInfo {
    const aheadMs = this.#timeOf(info) - this.timeMs;
    return aheadMs === 0 ? info : { ...info, deadlineMs: info.deadlineMs - aheadMs };
  }

  /**
   * Returns the leases of key TTLs that expired by `timeMs`, and granted leases that expired by `grantedMs`, in cluster
   * time.
   */
  expiredLeases(timeMs: number, grantedMs: number, max: number): LeaseId[] {
    const due = this.leases
      .findExpired(grantedMs, timeMs + this.date.skippedMs, max)
      .map((info) => this.inClusterTime(info));
    return due.toSorted(compareByDeadline).map(({ lease }) => lease);
  }

  /**
   * Grants a lease, validating in the same order as etcd. The TTL is at least one second; the API enforces a higher
   * minimum [E27].
   */
  grant(operation: LeaseGrantOperation, author: Author | undefined): LeaseInfo | StoreErrorCode {
    const { lease } = operation;
    if (lease === NO_LEASE) return 'lease-not-found';
    if (operation.ttlSeconds > LEASE_TTL_SECONDS_MAX) return 'lease-ttl-too-large';
    if (this.leases.has(lease)) return 'lease-exists';
    if (this.leases.countForLimit(this.clusterVersion) >= LEASES_MAX) return 'no-space';
    const ttlSeconds = Math.max(1, operation.ttlSeconds);
    const info = { lease, ttlSeconds, deadlineMs: this.timeMs + 1000 * ttlSeconds };
    const isNamed = author !== undefined && author !== SYSTEM && this.clusterVersion >= SINCE.leaseUsers;
    this.leases.grant(isNamed ? { ...info, user: author.user } : info);
    return info;
  }

  renew(lease: LeaseId): LeaseInfo | StoreErrorCode {
    const before = this.leases.get(lease);
    if (before === undefined) return 'lease-not-found';
    const slackMs = this.clusterVersion < SINCE.renewalSlack ? 0 : renewalSlackMs(before.ttlSeconds);
    const info = { ...before, deadlineMs: this.#timeOf(before) + (before.ttlMs ?? 1000 * before.ttlSeconds) + slackMs };
    this.leases.renew(info);
    return info;
  }

  /**
   * Returns up to `max` leases of key TTLs that a range deletion has emptied. They may be expired before their
   * deadline.
   */
  abandoned(max: number): LeaseId[] {
    return this.clusterVersion < SINCE.abandonedLeases ? [] : this.leases.abandoned(max);
  }

  /** Whether the lease exists, and either its deadline has passed or it is abandoned. */
  hasExpired(lease: LeaseId, keyspace: Pick<Keyspace, 'holdsLiveKey'>): boolean {
    const info = this.leases.get(lease);
    if (info === undefined) return false;
    if (info.deadlineMs <= this.#timeOf(info)) return true;
    const mayBeAbandoned = info.ttlMs !== undefined && this.clusterVersion >= SINCE.abandonedLeases;
    return mayBeAbandoned && !keyspace.holdsLiveKey(lease);
  }

  /**
   * Raises or clears an alarm, and returns a list that contains just that alarm. The list is empty if there was nothing
   * to clear, or if the maximum number of alarms is already active.
   */
  setAlarm({ action, alarm, member }: AlarmOperation): readonly Alarm[] {
    const others = this.alarms.filter((raised) => raised.alarm !== alarm || raised.member !== member);
    const wasRaised = others.length < this.alarms.length;
    const subject: Alarm = { member, alarm };

    switch (action) {
      case 'activate':
        if (!wasRaised && others.length >= ALARMS_MAX) return [];
        this.alarms = [...others, subject].toSorted(compareAlarms);
        return [subject];
      case 'deactivate':
        this.alarms = others;
        return wasRaised ? [subject] : [];
      default:
        return unreachable(action);
    }
  }

  /** The alarm that forbids the write, if any [E38]. */
  blockingAlarm(operation: Exclude<Operation, { kind: 'range' }>): StoreErrorCode | undefined {
    if (this.alarms.length === 0) return undefined;
    if (this.hasAlarm('corrupt')) return 'corrupt';
    return this.hasAlarm('no-space') && mayPut(operation) && !usesReserve(operation) ? 'no-space' : undefined;
  }

  hasAlarm(kind: AlarmKind): boolean {
    return this.alarms.some(({ alarm }) => alarm === kind);
  }
}

/** The order in which alarms are kept: by member, then by kind. */
export function compareAlarms(left: Alarm, right: Alarm): number {
  if (left.member !== right.member) return left.member - right.member;
  return left.alarm === right.alarm ? 0 : left.alarm === 'no-space' ? -1 : 1;
}

/**
 * Returns true if any branch of the operation contains a put. Such an operation is rejected during a no-space alarm.
 * Puts in nested transactions count too, which differs from etcd.
 */
export function mayPut(operation: Operation): boolean {
  switch (operation.kind) {
    case 'put':
      return true;
    case 'txn':
      return operation.success.some(mayPut) || operation.failure.some(mayPut);
    case 'delete':
    case 'range':
      return false;
    default:
      return unreachable(operation);
  }
}

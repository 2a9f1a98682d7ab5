/**
 * The store's background tasks that the leader proposes: lease expiry, compactions, alarms and cluster version
 * upgrades. Only one proposal of each kind is in progress at a time.
 *
 * Every member, leader or not, also samples the size of its history and reports to the leader which revisions its
 * watchers need.
 */

import type { Clock, Platform, Tracer, WallClock } from '@quorate/io';
import { type MemberId, NO_MEMBER, type Raft } from '@quorate/raft';
import { type Command, encodeCommand, putsWithTtl, type StateMachine, SYSTEM } from '@quorate/state-machine';
import type { PeerMessage } from '@quorate/transport/wire';
import { Quota } from './admission/quota.js';
import { WriteAdmission } from './admission/write-admission.js';
import { type Failure } from './common/failure.js';
import { type HistoryOptions, type QuotaOptions, type StoreLimits } from './common/options.js';
import { CompactionPolicy, type HistoryRoom } from './compaction/history.js';
import { SweepScheduler } from './compaction/sweep-scheduler.js';
import type { AdminOperation } from './requests/admin.js';
import { type NeededRevisions } from './requests/admin.js';
import type { Requests } from './requests/requests.js';
import type { WorkMeter } from './state/work-meter.js';
import type { ClusterTime } from './time/cluster-time.js';
import { DateEntries } from './time/date-entries.js';
import { Lessor, type LessorOptions } from './time/lease-expiry.js';
import { OutageTracker } from './time/outage-tracker.js';
import { OverdueKeys } from './time/overdue-keys.js';
import { ClusterVersion, type ClusterVersionOptions } from './versions/cluster-version.js';

export interface StoreTasksOptions extends ClusterVersionOptions, HistoryOptions, LessorOptions, QuotaOptions {
  readonly requestTimeoutTicks: number;
}

export interface StoreTasksDependencies {
  readonly raft: Raft;
  readonly requests: Requests;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly time: ClusterTime;
  readonly platform: Platform;
  readonly trace: Tracer;
  readonly work: WorkMeter;
  store(): StateMachine;
  /** Term of the last entry applied here. */
  appliedTerm(): number;
  /** Revisions that this member's watchers need. */
  neededRevisions(): NeededRevisions;
  /** Sends a membership request to the leader. */
  administer(operation: AdminOperation, done: () => void): void;
  /** The highest version that a member supports; undefined if it is not connected. */
  versionOf(member: MemberId): number | undefined;
  /** False for a member that was listed or added, but has never run. */
  hasStarted(member: MemberId): boolean;
  nameOf(member: MemberId): string;
  send(to: MemberId, message: PeerMessage): void;
  /** Submits the writes that wait to be proposed. */
  submitWaiting(): void;
  requestTurn(): void;
}

interface RevisionsReport extends NeededRevisions {
  readonly untilTick: number;
}

/** Members report which revisions their watchers need. A report expires after this many reporting intervals. */
const REPORT_INTERVALS = 4;

export class StoreTasks {
  /** The sweep, which every member runs. */
  readonly sweeper: SweepScheduler;
  readonly admission: WriteAdmission;
  readonly outages: OutageTracker;
  readonly dateEntries: DateEntries;
  readonly overdue: OverdueKeys;
  readonly #options: StoreTasksOptions;
  readonly #deps: StoreTasksDependencies;
  readonly #history: CompactionPolicy;
  readonly #lessor: Lessor;
  readonly #quota: Quota;
  readonly #version: ClusterVersion;
  /** Each peer's latest report of the revisions that its watchers need. */
  readonly #reports = new Map<MemberId, RevisionsReport>();
  #nowTick = 0;
  #leaderTerm: number | undefined;
  #leaderSinceTick = 0;
  #proposalsInFlight = 0;
  #clockSyncsInFlight = 0;
  #isCompacting = false;
  #isAlarmInFlight = false;
  #isReporting = false;
  #nextReportTick = 0;

  constructor(options: StoreTasksOptions, deps: StoreTasksDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#history = new CompactionPolicy(options);
    this.#quota = new Quota(options, deps.store());
    this.sweeper = new SweepScheduler(options, { ...deps, quotaBytes: () => this.quotaBytes });
    this.#version = new ClusterVersion(options, deps);

    this.admission = new WriteAdmission(options, {
      ...deps,
      quota: this.#quota,
      version: this.#version,
      isCurrent: (data) => this.#isCurrent(data),
      raiseNoSpaceAlarm: () => this.#changeAlarm(deps.store(), 'activate', options.memberId),
    });

    this.#lessor = new Lessor(options, {
      clock: deps.clock,
      time: deps.time,
      store: () => deps.store(),
      leaderTerm: () => this.#establishedLeaderTerm(),
      isBlockingRequests: () => this.overdue.isBlockingRequests,
      hasPeers: () => this.#hasPeers,
      propose: (leases, onSettled) => {
        const timeMs = deps.time.nowMs;
        return this.#propose({ kind: 'lease-expire', leases, timeMs }, onSettled);
      },
    });

    this.outages = new OutageTracker({
      ...deps,
      self: options.memberId,
      config: () => deps.raft.config,
      propose: (date) => {
        const onSettled = (): void => {
          this.#clockSyncsInFlight--;
        };
        const isProposed = this.#propose(
          { kind: 'lease-expire', leases: [], timeMs: deps.time.nowMs, date },
          onSettled,
        );
        if (isProposed) this.#clockSyncsInFlight++;
        return isProposed;
      },
    });

    this.dateEntries = new DateEntries(deps);
    this.overdue = new OverdueKeys({
      ...deps,
      onUnblocked: () => {
        deps.submitWaiting();
        deps.requestTurn();
      },
    });
  }

  configure(limits: StoreLimits): void {
    this.#quota.configure(limits, this.#deps.store());
    this.#history.limitTo(limits.historyBytesMax);
    this.admission.configure(limits);
  }

  historyRoomOf(revision: number): HistoryRoom {
    const store = this.#deps.store();
    const headroom = this.#history.headroomOf(store, revision);
    // Deletions from a full store use up the reserve above the quota, and the leader then compacts all history.
    return this.quotaBytes >= 0 && store.bytes > this.quotaBytes ? { ...headroom, bytes: 0 } : headroom;
  }

  /** Call this before the messages of the new role are sent. */
  roleChanged(): void {
    if (this.#deps.raft.role !== 'candidate') return;
    this.outages.forgetClocks();
    if (this.overdue.mayHaveTtlKeys) this.outages.queryClocks();
  }

  /** Lets a new leader delete overdue keys without waiting for its ticks. Call this at the end of each turn. */
  deleteOverdue(): void {
    if (!this.overdue.isBlockingRequests) return;
    const term = this.#establishedLeaderTerm();
    if (term === undefined || !this.outages.syncIfDue(term)) return;
    this.#lessor.tick();
    this.overdue.unblockIfDone();
  }

  /** Returns the timestamp for a command, or undefined if the command must wait. */
  stampMs(data: Uint8Array): number | undefined {
    const term = this.#establishedLeaderTerm();
    if (term === undefined) return undefined;
    const needsClockSync = putsWithTtl(data) || this.#hasKeysWithTtl;
    return needsClockSync && !this.outages.syncIfDue(term) ? undefined : this.#deps.time.nowMs;
  }

  get #hasKeysWithTtl(): boolean {
    return this.#deps.store().nextKeyDeadlineMs !== Number.POSITIVE_INFINITY;
  }

  /** Runs the periodic store maintenance. Every member must call this at each tick. */
  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    const term = this.#establishedLeaderTerm();
    const isNew = term !== undefined && term !== this.#leaderTerm;
    if (isNew) this.#leaderSinceTick = nowTick;
    this.#leaderTerm = term;

    const store = this.#deps.store();
    this.#history.sample(store, this.#deps.clock.nowMs());
    this.dateEntries.checkClock();
    if (term !== undefined && this.#hasKeysWithTtl) {
      this.outages.queryClocks();
      this.outages.syncIfDue(term);
    }

    this.#lessor.tick();
    this.deleteOverdue();

    if (term === undefined) {
      this.#reportNeededRevisions();
      return;
    }

    if (this.#version.raise(term)) {
      this.dateEntries.versionProposed();
      this.#deps.requestTurn();
    }
    // A restore and a revision bump leave no record of wall-clock times, so start one.
    if (store.dates.latestMs === undefined) this.dateEntries.propose();

    this.#compact(store);
    this.#reviewAlarms(store, isNew);
  }

  /** Frees space without waiting for a tick. Returns true while a task runs, or the sweep may still end an alarm. */
  catchUp(): boolean {
    const term = this.#establishedLeaderTerm();
    if (term === undefined) return false;

    const store = this.#deps.store();
    this.#history.sample(store, this.#deps.clock.nowMs());
    this.#lessor.tick();
    this.#lessor.recordStop();
    this.#compact(store);
    this.#reviewAlarms(store, term !== this.#leaderTerm);
    return this.#proposalsInFlight > 0 || (store.alarms().length > 0 && !store.isSwept);
  }

  /** True if the command needs a cluster version that may be reached in a moment. */
  awaitsClusterVersion(data: Uint8Array): boolean {
    return this.#version.awaitsClusterVersion(data);
  }

  /** True if all members that must support a new cluster version are connected. */
  get knowsAllVersions(): boolean {
    return this.#version.knowsAllVersions;
  }

  /** Returns a reason to stop if this release does not support the cluster's version. */
  get reasonToStop(): Failure | undefined {
    return this.#version.reasonToStop;
  }

  /** The current quota in bytes, or a negative number if there is no quota. */
  get quotaBytes(): number {
    return this.#quota.bytesMax;
  }

  /**
   * Whether the store has applied every committed write, such as a rate limit's reset, and every correction of its time
   * after an outage.
   */
  #isCurrent(data: Uint8Array): boolean {
    const { commit, core } = this.#deps.raft;
    return this.stampMs(data) !== undefined && core.log.applied >= commit && this.#clockSyncsInFlight === 0;
  }

  /** Leader only. Records which revisions the watchers on `member` need. */
  keepRevisions(member: MemberId, { revision, pausedRevision }: NeededRevisions): void {
    const untilTick = this.#nowTick + REPORT_INTERVALS * this.#reportTicks;
    this.#reports.set(member, { revision, pausedRevision, untilTick });
  }

  /**
   * Returns the current term if this member leads and has applied an entry of that term. All earlier entries are then
   * applied too. Otherwise returns undefined.
   */
  #establishedLeaderTerm(): number | undefined {
    const { raft } = this.#deps;
    return raft.role === 'leader' && this.#deps.appliedTerm() === raft.term ? raft.term : undefined;
  }

  get #hasPeers(): boolean {
    const { voters, votersOutgoing, learners } = this.#deps.raft.config;
    return voters.length + votersOutgoing.length + learners.length > 1;
  }

  get #reportTicks(): number {
    return this.#options.electionTicks;
  }

  #reportNeededRevisions(): void {
    if (this.#isReporting || this.#nowTick < this.#nextReportTick || this.#deps.raft.leader === NO_MEMBER) return;
    const needed = this.#deps.neededRevisions();
    if (needed.revision === undefined && needed.pausedRevision === undefined) return;
    this.#nextReportTick = this.#nowTick + this.#reportTicks;
    this.#isReporting = true;
    this.#deps.administer({ kind: 'hold', member: this.#options.memberId, ...needed }, () => {
      this.#isReporting = false;
    });
  }

  /** The oldest revisions that are still needed by any watcher in the cluster. */
  #neededRevisions(): NeededRevisions {
    // A new leader keeps all revisions until the other members have had time to report what their watchers need.
    if (this.#nowTick - this.#leaderSinceTick < 2 * this.#reportTicks) return { revision: 0 };
    let { revision, pausedRevision } = this.#deps.neededRevisions();
    for (const [member, report] of this.#reports) {
      if (report.untilTick < this.#nowTick) this.#reports.delete(member);
      else {
        revision = lowest(revision, report.revision);
        pausedRevision = lowest(pausedRevision, report.pausedRevision);
      }
    }
    return { revision, pausedRevision };
  }

  #compact(store: StateMachine): void {
    if (this.#isCompacting) return;

    // A compaction keeps the keys that its own revision deleted [B76]. If these keys fill the store, no put can create
    // the later revision that a compaction needs to free them, so the leader skips a revision.
    const mustSkip = store.compactRevision === store.revision && store.isSwept && this.#quota.isFullOfHistory(store);
    const revision = mustSkip
      ? store.revision
      : this.#history.revisionToCompact(
          store,
          this.#deps.clock.nowMs(),
          () => this.#neededRevisions(),
          this.quotaBytes,
          this.#quota.isReserveLow(store),
        );
    if (revision === undefined) return;

    this.#quota.onCompactionProposed();
    const onSettled = (): void => {
      this.#isCompacting = false;
    };
    this.#isCompacting = this.#propose({ kind: mustSkip ? 'raise-revision' : 'compact', revision }, onSettled);
    if (!this.#isCompacting) return;
    this.#deps.trace.event('history-compacted', { revision: mustSkip ? revision + 1 : revision });
  }

  #reviewAlarms(store: StateMachine, isNew: boolean): void {
    const cleared = this.#quota.review(store, isNew);
    if (cleared !== undefined) this.#changeAlarm(store, 'deactivate', cleared.member);
  }

  #changeAlarm(store: StateMachine, action: 'activate' | 'deactivate', member: MemberId): void {
    if (this.#isAlarmInFlight) return;
    this.#isAlarmInFlight = this.#propose({ kind: 'alarm', action, alarm: 'no-space', member }, () => {
      this.#isAlarmInFlight = false;
      if (action === 'activate') this.#quota.onAlarmRaised(member);
    });
    if (!this.#isAlarmInFlight) return;

    const { bytes, heapBytes } = store;
    const { bytesMax, heapBytesMax } = this.#quota;
    this.#deps.trace.event('no-space', {
      action,
      bytes,
      quotaBytes: bytesMax,
      heapBytes,
      heapQuotaBytes: heapBytesMax,
    });
  }

  #propose(operation: Command['operation'], onSettled: () => void): boolean {
    const author = this.#deps.store().auth.isEnabled ? SYSTEM : undefined;
    const data = encodeCommand(this.#deps.platform, { operation, limits: undefined, author });
    if (this.admission.refusalOf(data) !== undefined) return false;

    const mayDelete = operation.kind === 'lease-expire' && operation.leases.length > 0;
    const result = (mayDelete ? this.dateEntries.propose() : undefined) ?? this.#deps.raft.propose(data);
    if (!result.accepted) return false;

    this.#proposalsInFlight++;
    const settle = (): void => {
      this.#proposalsInFlight--;
      onSettled();
    };
    const deadlineTick = this.#nowTick + this.#options.requestTimeoutTicks;
    this.#deps.requests.propose(result.index, {
      term: result.term,
      deadlineTick,
      applied: settle,
      overwritten: settle,
      fail: settle,
    });
    this.#deps.requestTurn();
    return true;
  }
}

function lowest(one: number | undefined, other: number | undefined): number | undefined {
  if (one === undefined) return other;
  return other === undefined ? one : Math.min(one, other);
}

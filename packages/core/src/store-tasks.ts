/**
 * The store's background tasks that the leader proposes: lease expiry, compactions, alarms and cluster version upgrades. Only one proposal
 * of each kind is in progress at a time.
 *
 * Every member, leader or not, also samples the size of its history and reports to the leader which revisions its watchers need.
 */

import type { Calendar, Clock, Platform, Tracer } from '@quorate/io';
import { type MemberId, NO_MEMBER, type Raft } from '@quorate/raft';
import { type Command, encodeCommand, putsWithTtl, type Store, SYSTEM } from '@quorate/store';
import type { PeerMessage } from '@quorate/transport/wire';
import { Quota } from './admission/quota.js';
import { WriteAdmission } from './admission/write-admission.js';
import { type Failure } from './common/failure.js';
import { type HistoryOptions, type QuotaOptions, type StoreLimits } from './common/options.js';
import { HistoryKeeper, type HistoryRoom } from './compaction/history.js';
import { MaintenanceTasks } from './compaction/sweep-scheduler.js';
import type { AdminOperation } from './requests/admin.js';
import { type NeededRevisions } from './requests/admin.js';
import type { Requests } from './requests/requests.js';
import type { WorkMeter } from './state/work-meter.js';
import type { ClusterTime } from './time/cluster-time.js';
import { DateEntries } from './time/date-entries.js';
import { Lessor, type LessorOptions } from './time/lease-expiry.js';
import { DateMarks } from './time/outage-tracker.js';
import { OverdueKeys } from './time/overdue-keys.js';
import { ClusterVersion, type ClusterVersionOptions } from './versions/cluster-version.js';

export interface StoreDutiesOptions extends ClusterVersionOptions, HistoryOptions, LessorOptions, QuotaOptions {
  readonly requestTimeoutTicks: number;
}

export interface StoreDutiesOwner {
  readonly raft: Raft;
  readonly requests: Requests;
  readonly clock: Clock;
  readonly calendar: Calendar;
  readonly time: ClusterTime;
  readonly platform: Platform;
  readonly trace: Tracer;
  readonly work: WorkMeter;
  store(): Store;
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

interface Report extends NeededRevisions {
  readonly untilTick: number;
}

/** Members report which revisions their watchers need. A report expires after this many reporting intervals. */
const REPORT_INTERVALS = 4;

export class StoreDuties {
  /** The sweep, which every member runs. */
  readonly maintenance: MaintenanceTasks;
  readonly admission: WriteAdmission;
  readonly dates: DateMarks;
  readonly dateEntries: DateEntries;
  readonly overdue: OverdueKeys;
  readonly #options: StoreDutiesOptions;
  readonly #owner: StoreDutiesOwner;
  readonly #history: HistoryKeeper;
  readonly #lessor: Lessor;
  readonly #quota: Quota;
  readonly #version: ClusterVersion;
  /** Each peer's latest report of the revisions that its watchers need. */
  readonly #reports = new Map<MemberId, Report>();
  #nowTick = 0;
  #leaderTerm: number | undefined;
  #leaderSinceTick = 0;
  #marksUnderWay = 0;
  #isCompacting = false;
  #isAlarming = false;
  #isReporting = false;
  #nextReportTick = 0;

  constructor(options: StoreDutiesOptions, owner: StoreDutiesOwner) {
    this.#options = options;
    this.#owner = owner;
    this.#history = new HistoryKeeper(options);
    this.#quota = new Quota(options, owner.store());
    this.maintenance = new MaintenanceTasks(options, { ...owner, quotaBytes: () => this.quotaBytes });
    this.#version = new ClusterVersion(options, owner);
    this.admission = new WriteAdmission(options, {
      ...owner,
      quota: this.#quota,
      version: this.#version,
      isCurrent: (data) => this.#isCurrent(data),
      raiseNoSpaceAlarm: () => this.#changeAlarm(owner.store(), 'activate', options.memberId),
    });
    this.#lessor = new Lessor(options, {
      clock: owner.clock,
      time: owner.time,
      store: () => owner.store(),
      leaderTerm: () => this.#term(),
      isHolding: () => this.overdue.isHolding,
      hasPeers: () => this.#hasPeers,
      propose: (leases, over) => {
        const timeMs = owner.time.nowMs;
        return this.#propose({ kind: 'lease-expire', leases, timeMs }, over);
      },
    });
    this.dates = new DateMarks({
      ...owner,
      self: options.memberId,
      config: () => owner.raft.config,
      propose: (date) => {
        const over = (): void => {
          this.#marksUnderWay--;
        };
        const isProposed = this.#propose({ kind: 'lease-expire', leases: [], timeMs: owner.time.nowMs, date }, over);
        if (isProposed) this.#marksUnderWay++;
        return isProposed;
      },
    });
    this.dateEntries = new DateEntries(owner);
    this.overdue = new OverdueKeys({
      ...owner,
      released: () => {
        owner.submitWaiting();
        owner.requestTurn();
      },
    });
  }

  configure(limits: StoreLimits): void {
    this.#quota.configure(limits, this.#owner.store());
    this.#history.limitTo(limits.historyBytesMax);
    this.admission.configure(limits);
  }

  historyRoomOf(revision: number): HistoryRoom {
    const store = this.#owner.store();
    const room = this.#history.roomOf(store, revision);
    // Deletions from a full store use up the reserve above the quota, and the leader then compacts all history.
    return this.quotaBytes >= 0 && store.bytes > this.quotaBytes ? { ...room, bytes: 0 } : room;
  }

  /** Call this before the messages of the new role are sent. */
  roleChanged(): void {
    if (this.#owner.raft.role !== 'candidate') return;
    this.dates.forget();
    if (this.overdue.mayExist) this.dates.ask();
  }

  /** Lets a new leader delete overdue keys without waiting for its ticks. Call this at the end of each turn. */
  deleteOverdue(): void {
    if (!this.overdue.isHolding) return;
    const term = this.#term();
    if (term === undefined || !this.dates.mark(term)) return;
    this.#lessor.tick();
    this.overdue.review();
  }

  /** Returns the timestamp for a command, or undefined if the command must wait. */
  stampMs(data: Uint8Array): number | undefined {
    const term = this.#term();
    if (term === undefined) return undefined;
    const needsMark = putsWithTtl(data) || this.#hasKeysWithTtl;
    return needsMark && !this.dates.mark(term) ? undefined : this.#owner.time.nowMs;
  }

  get #hasKeysWithTtl(): boolean {
    return this.#owner.store().nextKeyDeadlineMs !== Number.POSITIVE_INFINITY;
  }

  /** Runs the periodic store maintenance. Every member must call this at each tick. */
  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    const term = this.#term();
    const isNew = term !== undefined && term !== this.#leaderTerm;
    if (isNew) this.#leaderSinceTick = nowTick;
    this.#leaderTerm = term;
    const store = this.#owner.store();
    this.#history.sample(store, this.#owner.clock.nowMs());
    this.dateEntries.checkClock();
    if (term !== undefined && this.#hasKeysWithTtl) {
      this.dates.ask();
      this.dates.mark(term);
    }
    this.#lessor.tick();
    this.deleteOverdue();
    if (term === undefined) {
      this.#report();
      return;
    }
    if (this.#version.raise(term)) {
      this.dateEntries.versionProposed();
      this.#owner.requestTurn();
    }
    // A restore and a revision bump leave no record of wall-clock times, so start one.
    if (store.dates.latestMs === undefined) this.dateEntries.propose();
    this.#compact(store);
    this.#reviewAlarms(store, isNew);
  }

  /** True if the command needs a cluster version that may be reached in a moment. */
  isEarly(data: Uint8Array): boolean {
    return this.#version.isEarly(data);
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
   * Whether the store has applied every committed write, such as a rate limit's reset, and every correction of its time after an outage.
   */
  #isCurrent(data: Uint8Array): boolean {
    const { commit, core } = this.#owner.raft;
    return this.stampMs(data) !== undefined && core.log.applied >= commit && this.#marksUnderWay === 0;
  }

  /** Leader only. Records which revisions the watchers on `member` need. */
  keepRevisions(member: MemberId, { revision, pausedRevision }: NeededRevisions): void {
    const untilTick = this.#nowTick + REPORT_INTERVALS * this.#reportTicks;
    this.#reports.set(member, { revision, pausedRevision, untilTick });
  }

  /**
   * Returns the current term if this member leads and has applied an entry of that term. All earlier entries are then applied too.
   * Otherwise returns undefined.
   */
  #term(): number | undefined {
    const { raft } = this.#owner;
    return raft.role === 'leader' && this.#owner.appliedTerm() === raft.term ? raft.term : undefined;
  }

  get #hasPeers(): boolean {
    const { voters, votersOutgoing, learners } = this.#owner.raft.config;
    return voters.length + votersOutgoing.length + learners.length > 1;
  }

  get #reportTicks(): number {
    return this.#options.electionTicks;
  }

  #report(): void {
    if (this.#isReporting || this.#nowTick < this.#nextReportTick || this.#owner.raft.leader === NO_MEMBER) return;
    const needed = this.#owner.neededRevisions();
    if (needed.revision === undefined && needed.pausedRevision === undefined) return;
    this.#nextReportTick = this.#nowTick + this.#reportTicks;
    this.#isReporting = true;
    this.#owner.administer({ kind: 'hold', member: this.#options.memberId, ...needed }, () => {
      this.#isReporting = false;
    });
  }

  /** The oldest revisions that are still needed by any watcher in the cluster. */
  #needed(): NeededRevisions {
    // A new leader keeps all revisions until the other members have had time to report what their watchers need.
    if (this.#nowTick - this.#leaderSinceTick < 2 * this.#reportTicks) return { revision: 0 };
    let { revision, pausedRevision } = this.#owner.neededRevisions();
    for (const [member, report] of this.#reports) {
      if (report.untilTick < this.#nowTick) this.#reports.delete(member);
      else {
        revision = lowest(revision, report.revision);
        pausedRevision = lowest(pausedRevision, report.pausedRevision);
      }
    }
    return { revision, pausedRevision };
  }

  #compact(store: Store): void {
    if (this.#isCompacting) return;
    // A compaction keeps the keys that its own revision deleted [B76]. If these keys fill the store, no put can create the later revision
    // that a compaction needs to free them, so the leader skips a revision.
    const mustSkip = store.compactRevision === store.revision && store.isSwept && this.#quota.isFullOfHistory(store);
    const revision = mustSkip
      ? store.revision
      : this.#history.due(
          store,
          this.#owner.clock.nowMs(),
          () => this.#needed(),
          this.quotaBytes,
          this.#quota.isReserveLow(store),
        );
    if (revision === undefined) return;
    this.#quota.compacted();
    const over = (): void => {
      this.#isCompacting = false;
    };
    this.#isCompacting = this.#propose({ kind: mustSkip ? 'raise-revision' : 'compact', revision }, over);
    if (!this.#isCompacting) return;
    this.#owner.trace.event('history-compacted', { revision: mustSkip ? revision + 1 : revision });
  }

  #reviewAlarms(store: Store, isNew: boolean): void {
    const cleared = this.#quota.review(store, isNew);
    if (cleared !== undefined) this.#changeAlarm(store, 'deactivate', cleared.member);
  }

  #changeAlarm(store: Store, action: 'activate' | 'deactivate', member: MemberId): void {
    if (this.#isAlarming) return;
    this.#isAlarming = this.#propose({ kind: 'alarm', action, alarm: 'no-space', member }, () => {
      this.#isAlarming = false;
      if (action === 'activate') this.#quota.raised(member);
    });
    if (!this.#isAlarming) return;
    const { bytes, heapBytes } = store;
    const { bytesMax, heapBytesMax } = this.#quota;
    this.#owner.trace.event('no-space', {
      action,
      bytes,
      quotaBytes: bytesMax,
      heapBytes,
      heapQuotaBytes: heapBytesMax,
    });
  }

  #propose(operation: Command['operation'], over: () => void): boolean {
    const author = this.#owner.store().auth.isEnabled ? SYSTEM : undefined;
    const data = encodeCommand(this.#owner.platform, { operation, limits: undefined, author });
    if (this.admission.refusalOf(data) !== undefined) return false;
    const mayDelete = operation.kind === 'lease-expire' && operation.leases.length > 0;
    const result = (mayDelete ? this.dateEntries.propose() : undefined) ?? this.#owner.raft.propose(data);
    if (!result.accepted) return false;
    const deadlineTick = this.#nowTick + this.#options.requestTimeoutTicks;
    this.#owner.requests.propose(result.index, {
      term: result.term,
      deadlineTick,
      applied: over,
      overwritten: over,
      fail: over,
    });
    this.#owner.requestTurn();
    return true;
  }
}

function lowest(one: number | undefined, other: number | undefined): number | undefined {
  if (one === undefined) return other;
  return other === undefined ? one : Math.min(one, other);
}

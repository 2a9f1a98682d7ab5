/** Builds the components of a member that have many dependencies, and passes each only the interface that it needs. */

import type { DiskError } from '@quorate/io';
import type { MemberId } from '@quorate/raft';
import type { Raft } from '@quorate/raft/internal';
import type { WatchHub } from '@quorate/store';
import type { SnapshotFile, Wal } from '@quorate/wal';
import { MemberChecks } from './checks/checks.js';
import { Quarantine } from './checks/quarantine.js';
import type { Failure, Result } from './common/failure.js';
import { LEARNERS_MAX } from './common/limits.js';
import type { ReplicaOptions } from './common/options.js';
import type { LogWindow } from './compaction/log-window.js';
import { Departure } from './members/departure.js';
import type { DirectoryMarks } from './members/directory-marks.js';
import { provesStart } from './members/peer-view.js';
import type { Peers } from './members/peers.js';
import { Priorities } from './members/priorities.js';
import type { Outbox } from './outbox.js';
import type { ReplicaOwner, ReplicaSeams } from './owner.js';
import type { AdminAnswer, AdminOperation } from './requests/admin.js';
import { LeaderDuties } from './requests/admin-handler.js';
import type { ReadDone } from './requests/reads.js';
import { RequestRouter } from './requests/request-router.js';
import type { Requests } from './requests/requests.js';
import { Snapshots } from './snapshots/snapshots.js';
import type { StateMachine } from './state/state-machine.js';
import type { WorkMeter } from './state/work-meter.js';
import { StoreDuties } from './store-tasks.js';
import type { ClusterTime } from './time/cluster-time.js';

/** The components that exist already, and the functions of the main loop. */
export interface Parts {
  readonly options: ReplicaOptions;
  readonly seams: ReplicaSeams;
  readonly owner: ReplicaOwner;
  readonly raft: Raft;
  readonly wal: Wal;
  readonly window: LogWindow;
  readonly requests: Requests;
  readonly peers: Peers;
  readonly outbox: Outbox;
  readonly time: ClusterTime;
  readonly work: WorkMeter;
  readonly watches: WatchHub;
  readonly directories: DirectoryMarks;
  /** A snapshot from the leader replaces the state, so the result must not be kept. */
  readonly state: () => StateMachine;
  readonly priorities: () => Priorities;
  readonly checks: () => MemberChecks;
  readonly nowTick: () => number;
  readonly deadlineTick: () => number;
  readonly refusal: () => Failure | undefined;
  readonly read: (done: ReadDone) => void;
  readonly administer: (operation: AdminOperation, done: (result: Result<AdminAnswer>) => void) => void;
  readonly halt: (reason: Failure | DiskError) => void;
}

export function makeSnapshots(parts: Parts, newest: SnapshotFile | undefined): Snapshots {
  const { options, seams, owner, raft, wal, state, directories, outbox } = parts;
  return new Snapshots(options, newest, {
    ...seams,
    took: (work, milliseconds) => owner.work?.took(work, milliseconds),
    raft,
    wal,
    window: parts.window,
    state,
    isOtherHistory: (other) => directories.contradicts(other),
    mayCopyTo: (to) => parts.checks().mayCopyTo(to),
    sendPeer: (to, message) => outbox.sendPeer(to, message),
    failed: parts.halt,
    requestTurn: () => owner.requestTurn(),
  });
}

/** Builds the components that transfer the leadership. */
export function makeSuccession(parts: Parts): { readonly priorities: Priorities; readonly departure: Departure } {
  const { options, seams, raft, peers, outbox, state } = parts;
  const differs = (member: MemberId): boolean => state().directory.differs(member);
  const priorities: Priorities = new Priorities(options, {
    raft,
    trace: seams.trace,
    state,
    isStopping: () => departure.hasBegun || differs(options.memberId),
    differs,
    send: (to, message) => outbox.sendPeer(to, message),
  });
  const departure = new Departure({
    ...options,
    raft,
    isUnreachable: (member) => peers.isCutOff(member),
    send: (message) => outbox.send(message),
    successors: () => priorities.successors(),
  });
  return { priorities, departure };
}

export function makeChecks(parts: Parts, storeDuties: StoreDuties): MemberChecks {
  const { options, seams, owner, raft, peers, state, outbox, read } = parts;
  return new MemberChecks(options, {
    ...seams,
    raft,
    peers,
    state,
    read,
    send: (to, message) => outbox.sendPeer(to, message),
    versionRefusal: (data) => ({ refusal: storeDuties.admission.refusalOf(data), isEarly: storeDuties.isEarly(data) }),
    requestTurn: () => owner.requestTurn(),
  });
}

export function makeQuarantine(parts: Parts, snapshots: Snapshots): Quarantine {
  const { options, seams, owner, raft, watches, state } = parts;
  return new Quarantine(options, {
    raft,
    platform: seams.platform,
    watches,
    state,
    successors: () => parts.priorities().successors(),
    failTransfers: () => snapshots.failTransfers(),
    faulted: (error) => owner.faulted(error),
  });
}

/** The components that a request passes. They call each other, so they are built together. */
export interface RequestPath {
  readonly storeDuties: StoreDuties;
  readonly duties: LeaderDuties;
  readonly router: RequestRouter;
}

export function makeRequestPath(parts: Parts): RequestPath {
  const { options, seams, owner, raft, requests, peers, outbox, state } = parts;
  const requestTurn = (): void => owner.requestTurn();
  const storeDuties: StoreDuties = new StoreDuties(options, {
    ...seams,
    raft,
    requests,
    time: parts.time,
    work: parts.work,
    store: () => state().store,
    appliedTerm: () => state().appliedTerm,
    send: (to, message) => outbox.sendPeer(to, message),
    submitWaiting: () => router.submitWaiting(),
    neededRevisions: () => parts.watches.neededRevisions,
    administer: parts.administer,
    versionOf: (member) => peers.versionOf(member),
    hasStarted: (member) => peers.met.has(member) || provesStart(state().directory.get(member) ?? {}),
    nameOf: (member) => state().directory.get(member)?.name ?? String(member),
    requestTurn,
  });
  const duties: LeaderDuties = new LeaderDuties(
    { ...options, learnersMax: options.learnersMax ?? LEARNERS_MAX },
    {
      raft,
      state,
      requests,
      peers,
      priorities: parts.priorities(),
      identifiers: seams.random.stream('member-ids'),
      trace: seams.trace,
      keepRevisions: (member, needed) => storeDuties.keepRevisions(member, needed),
      resubmit: (request) => router.submit(request),
      requestTurn,
    },
  );
  const router: RequestRouter = new RequestRouter({
    raft,
    requests,
    peers,
    platform: seams.platform,
    electionTicks: options.electionTicks,
    refusal: parts.refusal,
    isRemoved: (member) => state().directory.isRemoved(member),
    appliedIndex: () => state().appliedIndex,
    nowTick: parts.nowTick,
    deadlineTick: parts.deadlineTick,
    send: (to, message) => outbox.sendPeer(to, message),
    sendCommitNotice: (to) => outbox.notices.sendTo(to),
    perform: (request) => duties.perform(request),
    proposeDate: () => storeDuties.dateEntries.propose(),
    stampMs: (data) => storeDuties.stampMs(data),
    isHolding: () => storeDuties.overdue.isHolding,
    checkQuota: (data) => storeDuties.admission.checkQuota(data),
    read: parts.read,
    requestTurn,
    faulted: (error) => owner.faulted(error),
  });
  return { storeDuties, duties, router };
}

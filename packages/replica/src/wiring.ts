/** Builds the components of a member that have many dependencies, and passes each only the interface that it needs. */

import type { DiskError } from '@quorate/io';
import type { MemberId } from '@quorate/raft';
import type { Raft } from '@quorate/raft/internal';
import type { WatchHub } from '@quorate/state-machine';
import type { SnapshotFile, Wal } from '@quorate/wal';
import { MemberChecks } from './checks/checks.js';
import { Quarantine } from './checks/quarantine.js';
import type { Failure, Result } from './common/failure.js';
import { LEARNERS_MAX } from './common/limits.js';
import type { ReplicaOptions } from './common/options.js';
import type { LogWindow } from './compaction/log-window.js';
import type { ReplicaDependencies, ReplicaIo } from './dependencies.js';
import type { DirectoryIdTracker } from './members/directory-ids.js';
import { GracefulStop } from './members/graceful-stop.js';
import { provesStart } from './members/peer-view.js';
import type { Peers } from './members/peers.js';
import { Priorities } from './members/priorities.js';
import type { Outbox } from './outbox.js';
import type { AdminOperation, AdminResponse } from './requests/admin.js';
import { AdminHandler } from './requests/admin-handler.js';
import type { ReadDone } from './requests/reads.js';
import { RequestRouter } from './requests/request-router.js';
import type { Requests } from './requests/requests.js';
import { Snapshots } from './snapshots/snapshots.js';
import type { ReplicatedState } from './state/replicated-state.js';
import type { WorkMeter } from './state/work-meter.js';
import { StoreTasks } from './store-tasks.js';
import type { ClusterTime } from './time/cluster-time.js';

/** The components that exist already, and the functions of the main loop. */
export interface ReplicaComponents {
  readonly options: ReplicaOptions;
  readonly io: ReplicaIo;
  readonly deps: ReplicaDependencies;
  readonly raft: Raft;
  readonly wal: Wal;
  readonly window: LogWindow;
  readonly requests: Requests;
  readonly peers: Peers;
  readonly outbox: Outbox;
  readonly time: ClusterTime;
  readonly work: WorkMeter;
  readonly watches: WatchHub;
  readonly directoryIds: DirectoryIdTracker;
  /** A snapshot from the leader replaces the state, so the result must not be kept. */
  readonly state: () => ReplicatedState;
  readonly priorities: () => Priorities;
  readonly checks: () => MemberChecks;
  readonly quarantine: () => Quarantine;
  readonly nowTick: () => number;
  readonly deadlineTick: () => number;
  readonly refusal: () => Failure | undefined;
  readonly read: (done: ReadDone) => void;
  readonly administer: (operation: AdminOperation, done: (result: Result<AdminResponse>) => void) => void;
  readonly halt: (reason: Failure | DiskError) => void;
}

export function makeSnapshots(parts: ReplicaComponents, newest: SnapshotFile | undefined): Snapshots {
  const { options, io, deps, raft, wal, state, directoryIds: directories, outbox } = parts;
  return new Snapshots(options, newest, {
    ...io,
    took: (work, milliseconds) => deps.work?.took(work, milliseconds),
    raft,
    wal,
    window: parts.window,
    state,
    isOtherHistory: (other) => directories.contradicts(other),
    isStateSuspect: () => parts.quarantine().isStateSuspect,
    maySendSnapshotTo: (to) => parts.checks().maySendSnapshotTo(to),
    sendPeer: (to, message) => outbox.sendPeer(to, message),
    failed: parts.halt,
    requestTurn: () => deps.requestTurn(),
  });
}

/** Builds the components that transfer the leadership. */
export function makeLeadershipTransfer(parts: ReplicaComponents): {
  readonly priorities: Priorities;
  readonly departure: GracefulStop;
} {
  const { options, io, raft, peers, outbox, state } = parts;
  const differs = (member: MemberId): boolean => state().memberList.differs(member);

  const priorities: Priorities = new Priorities(options, {
    raft,
    trace: io.trace,
    state,
    isStopping: () => departure.hasBegun || differs(options.memberId),
    differs,
    send: (to, message) => outbox.sendPeer(to, message),
  });

  const departure = new GracefulStop({
    ...options,
    raft,
    isUnreachable: (member) => peers.isCutOff(member),
    send: (message) => outbox.send(message),
    successors: () => priorities.successors(),
  });
  return { priorities, departure };
}

export function makeChecks(parts: ReplicaComponents, storeTasks: StoreTasks): MemberChecks {
  const { options, io, deps, raft, peers, state, outbox, read } = parts;
  return new MemberChecks(options, {
    ...io,
    raft,
    peers,
    state,
    read,
    send: (to, message) => outbox.sendPeer(to, message),
    versionRefusal: (data) => ({
      refusal: storeTasks.admission.refusalOf(data),
      awaitsClusterVersion: storeTasks.awaitsClusterVersion(data),
    }),
    requestTurn: () => deps.requestTurn(),
  });
}

export function makeQuarantine(parts: ReplicaComponents, snapshots: Snapshots): Quarantine {
  const { options, io, deps, raft, watches, state } = parts;
  return new Quarantine(options, {
    raft,
    platform: io.platform,
    watches,
    state,
    successors: () => parts.priorities().successors(),
    failTransfers: () => snapshots.failTransfers(),
    faulted: (error) => deps.faulted(error),
  });
}

/** The components that a request passes. They call each other, so they are built together. */
export interface RequestPath {
  readonly storeTasks: StoreTasks;
  readonly adminHandler: AdminHandler;
  readonly router: RequestRouter;
}

export function makeRequestPath(parts: ReplicaComponents): RequestPath {
  const { options, io, deps, raft, requests, peers, outbox, state } = parts;
  const requestTurn = (): void => deps.requestTurn();

  const storeTasks: StoreTasks = new StoreTasks(options, {
    ...io,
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
    hasStarted: (member) => peers.handshaken.has(member) || provesStart(state().memberList.get(member) ?? {}),
    nameOf: (member) => state().memberList.get(member)?.name ?? String(member),
    requestTurn,
  });

  const adminHandler: AdminHandler = new AdminHandler(
    { ...options, learnersMax: options.learnersMax ?? LEARNERS_MAX },
    {
      raft,
      state,
      requests,
      peers,
      priorities: parts.priorities(),
      identifiers: io.random.stream('member-ids'),
      trace: io.trace,
      keepRevisions: (member, needed) => storeTasks.keepRevisions(member, needed),
      resubmit: (request) => router.submit(request),
      requestTurn,
    },
  );

  const router: RequestRouter = new RequestRouter({
    raft,
    requests,
    peers,
    platform: io.platform,
    electionTicks: options.electionTicks,
    refusal: parts.refusal,
    isRemoved: (member) => state().memberList.isRemoved(member),
    appliedIndex: () => state().appliedIndex,
    nowTick: parts.nowTick,
    deadlineTick: parts.deadlineTick,
    send: (to, message) => outbox.sendPeer(to, message),
    sendCommitNotice: (to) => outbox.notices.sendTo(to),
    perform: (request) => adminHandler.perform(request),
    proposeDate: () => storeTasks.dateEntries.propose(),
    stampMs: (data) => storeTasks.stampMs(data),
    isBlockingRequests: () => storeTasks.overdue.isBlockingRequests,
    checkQuota: (data) => storeTasks.admission.checkQuota(data),
    read: parts.read,
    requestTurn,
    faulted: (error) => deps.faulted(error),
  });

  return { storeTasks, adminHandler, router };
}

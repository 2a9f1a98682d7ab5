/** Turns one round of reports into the overview that every user may see. It shows no more than `/cluster/status` and `/metrics` do. */
import type { MemberReport } from '@quorate/replica/serving';
import type { MemberFigures, MemberView, Overview } from '@quorate/ui/protocol/cluster';
import { memberIdText } from '../../common/member-id.js';
import { lagOf } from '../../common/problems.js';
import { judge } from './health.js';
import { leaderOf, leadershipsOf } from './leaderships.js';
import { backupViewOf, checkViewOf } from './operations.js';
import type { Asked, Round } from './rounds.js';

/** Returns a function that names a member. A member that has yet to start, or was removed, goes by its id. */
export function namesIn({ status }: Round): (id: number) => string {
  return (id) => status.members.find((member) => member.id === id)?.name || memberIdText(id);
}

export function overviewOf(round: Round): Overview {
  const { status } = round;
  const leaderId = leaderOf(round);
  const members = round.members
    .map((member) => viewOf(member, round, leaderId))
    .toSorted((left, right) => left.name.localeCompare(right.name, 'en', { numeric: true }));
  const leaderships = leadershipsOf(round, leaderId);
  return {
    clockMs: Math.round(round.nowMs),
    selfId: memberIdText(status.id),
    revision: status.revision,
    clusterId: memberIdText(status.clusterId),
    clusterVersion: status.clusterVersion,
    keys: undefined,
    leases: status.leases,
    ...judge(round, { members, leaderships }, namesIn(round)),
    leaderId: leaderId === undefined ? undefined : memberIdText(leaderId),
    members,
    leaderships,
    check: status.check && checkViewOf(status.check),
  };
}

function viewOf(member: Asked, round: Round, leaderId: number | undefined): MemberView {
  const { info, contact, version, report } = member;
  return {
    id: memberIdText(info.id),
    name: namesIn(round)(info.id),
    peerAddress: info.peerAddress,
    clientAddress: info.clientAddress,
    isVoter: info.voter,
    promoteWhenCaughtUp: info.promoteWhenCaughtUp,
    role: info.id === leaderId ? 'leader' : roleOf(member),
    contact,
    lastSeenAgoMs: contact === 'silent' || contact === 'unreachable' ? lastSeenAgoMs(member, round) : undefined,
    protocolVersion: version,
    lag: memberLag(member, round, leaderId),
    figures: report && figuresOf(report),
  };
}

function roleOf({ info, report }: Asked): MemberView['role'] {
  if (!info.voter) return 'learner';
  return report?.status.role.endsWith('candidate') === true ? 'candidate' : 'follower';
}

function lastSeenAgoMs({ info, contact, reportAgoMs }: Asked, { events, status, nowMs }: Round): number | undefined {
  const loss = events.findLast(
    ({ memberId, name, data }) => memberId === status.id && name === 'network.disconnected' && data['peer'] === info.id,
  );
  const agoMs = contact === 'unreachable' && loss !== undefined ? nowMs - loss.atMs : reportAgoMs;
  return agoMs === undefined ? undefined : Math.round(agoMs);
}

/** Returns a member's lag in log entries. A stale report would count newer writes as lag, so the leader's match index is used instead. */
function memberLag(
  { info, report, isCurrent }: Asked,
  { members }: Round,
  leaderId: number | undefined,
): number | undefined {
  if (report !== undefined && isCurrent) {
    return lagOf(
      report.status.appliedIndex,
      members.flatMap((other) => other.report?.status ?? []),
    );
  }
  const leader = members.find((other) => other.info.id === leaderId)?.report?.status;
  const stored = leader?.matchIndex[info.id];
  // A new leader has match index 0 for a member that it has not heard from.
  return leader === undefined || !stored ? undefined : lagOf(stored, [leader]);
}

function figuresOf(report: MemberReport): MemberFigures {
  const { status } = report;
  return {
    run: report.run,
    uptimeMs: report.uptimeMs,
    release: report.server?.release,
    term: status.term,
    commitIndex: status.commitIndex,
    appliedIndex: status.appliedIndex,
    firstIndex: status.firstIndex,
    lastIndex: status.lastIndex,
    snapshotIndex: status.snapshotIndex,
    logBytes: status.logBytes,
    isReceivingSnapshot: report.isReceivingSnapshot,
    revision: status.revision,
    compactRevision: status.compactRevision,
    storeBytes: status.storeBytes,
    historyBytes: status.historyBytes,
    quotaBytes: status.quotaBytes < 0 ? undefined : status.quotaBytes,
    processBytes: report.processBytes,
    watchers: report.watchers,
    slowWatchers: report.slowWatchers,
    reads: report.reads,
    readSeconds: report.readSeconds,
    writeSeconds: report.writeSeconds,
    syncSeconds: report.syncSeconds,
    roundTripMs: Object.fromEntries(
      Object.entries(report.roundTripMs).map(([id, ms]) => [memberIdText(Number(id)), ms]),
    ),
    backup: status.backup && backupViewOf(status.backup),
    files: report.files,
  };
}

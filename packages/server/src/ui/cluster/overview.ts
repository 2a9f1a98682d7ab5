/**
 * Turns one round of reports into the overview that every user may see. It shows no more than `/cluster/status` and
 * `/metrics` do.
 */
import type { MemberReport } from '@quorate/member/serving';
import type { MemberStats, MemberView, Overview } from '@quorate/ui/protocol/cluster';
import { memberIdText } from '../../common/member-id.js';
import { lagOf } from '../../common/problems.js';
import { LAG_MAX } from '../../common/verdict.js';
import { assessHealth } from './health.js';
import { leaderOf, leadershipsOf } from './leaderships.js';
import { backupViewOf, checkViewOf } from './operations.js';
import type { PolledMember, PollRound } from './report-poller.js';

/** Returns a function that names a member. Only events name a removed member. Without a name, it returns the id. */
export function memberNameLookup({ status, events }: PollRound): (id: number) => string {
  return (id) => {
    const name =
      status.members.find((member) => member.id === id)?.name ??
      events.findLast(({ data }) => data['id'] === id && data['name'])?.data['name'];
    return typeof name === 'string' && name !== '' ? name : memberIdText(id);
  };
}

export function overviewOf(round: PollRound): Overview {
  const { status } = round;
  const leaderId = leaderOf(round);
  const members = round.members
    .map((member) => viewOf(member, round, leaderId))
    .toSorted((left, right) => left.name.localeCompare(right.name, 'en', { numeric: true }));
  const leaderships = leadershipsOf(round, leaderId, memberNameLookup(round));

  return {
    clockMs: Math.round(round.nowMs),
    selfId: memberIdText(status.id),
    revision: status.revision,
    clusterId: memberIdText(status.clusterId),
    clusterVersion: status.clusterVersion,
    keys: undefined,
    leases: status.leases,
    ...assessHealth(round, { members, leaderships }, memberNameLookup(round)),
    leaderId: leaderId === undefined ? undefined : memberIdText(leaderId),
    members,
    leaderships,
    check: status.check && checkViewOf(status.check),
  };
}

function viewOf(member: PolledMember, round: PollRound, leaderId: number | undefined): MemberView {
  const { info, contact, version, report } = member;
  const lag = memberLag(member, round, leaderId);
  return {
    id: memberIdText(info.id),
    name: memberNameLookup(round)(info.id),
    peerAddress: info.peerAddress,
    clientAddress: info.clientAddress,
    isVoter: info.voter,
    promoteWhenCaughtUp: info.promoteWhenCaughtUp,
    role: info.id === leaderId ? 'leader' : roleOf(member),
    contact,
    isStuck:
      report?.diskHang !== undefined ||
      round.members.some((other) => other.report?.status.stuckFollowers?.includes(info.name)),
    lastSeenAgoMs: contact === 'silent' || contact === 'unreachable' ? lastSeenAgoMs(member, round) : undefined,
    protocolVersion: version,
    lag,
    isBehind: (lag ?? 0) >= LAG_MAX,
    figures: report && statsOf(report),
  };
}

function roleOf({ info, report }: PolledMember): MemberView['role'] {
  if (!info.voter) return 'learner';
  return report?.status.role.endsWith('candidate') === true ? 'candidate' : 'follower';
}

function lastSeenAgoMs(
  { info, contact, reportAgoMs }: PolledMember,
  { events, status, nowMs }: PollRound,
): number | undefined {
  const loss = events.findLast(
    ({ memberId, name, data }) => memberId === status.id && name === 'network.disconnected' && data['peer'] === info.id,
  );
  const agoMs = contact === 'unreachable' && loss !== undefined ? nowMs - loss.atMs : reportAgoMs;
  return agoMs === undefined ? undefined : Math.round(agoMs);
}

/**
 * Returns a member's lag in log entries. A stale report would count newer writes as lag, so the leader's match index is
 * used instead.
 */
function memberLag(
  { info, report, isCurrent }: PolledMember,
  { members }: PollRound,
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

function statsOf(report: MemberReport): MemberStats {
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
    hasBackupEnded: status.hasBackupEnded,
    files: report.files,
  };
}

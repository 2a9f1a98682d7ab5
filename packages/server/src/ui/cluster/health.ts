/** Assesses the cluster's health from one round of reports, and names a remedy for each problem. */
import type { Health, MemberView, Overview, Problem } from '@quorate/ui/protocol/cluster';
import { memberIdText } from '../../common/member-id.js';
import {
  alarmProblems,
  bestSurvivor,
  certificateProblems,
  commitProblems,
  LOST_MAJORITY_REMEDY,
  NO_LEADER,
  QUOTA_REMEDY,
  quorumOf,
  splitBrainProblems,
  survivorAdvice,
} from '../../common/problems.js';
import { advisories, dataProblems } from './operations.js';
import type { PollRound } from './report-poller.js';

/** A member that lags by at least this many log entries causes a warning. */
const LAG_WARNING = 10_000;
/**
 * Fraction of the quota at which live data causes a warning. History does not count, because the leader compacts it.
 */
const QUOTA_WARNING = 0.8;
/** Milliseconds without a leader after which the cluster is reported as unhealthy. */
const LEADERLESS_WARNING_MS = 10_000;
const LIST_FORMAT = new Intl.ListFormat('en-GB');

export interface HealthVerdict {
  readonly health: Health;
  readonly problems: readonly Problem[];
}

export function assessHealth(
  round: PollRound,
  { members, leaderships }: Pick<Overview, 'members' | 'leaderships'>,
  nameOf: (id: number) => string,
): HealthVerdict {
  const voters = members.filter(({ isVoter }) => isVoter);
  const counts = {
    voters: voters.length,
    quorum: quorumOf(voters.length),
    reachable: voters.filter(isReachable).length,
  };
  const verdict = (level: Health['level'], state: Health['state'], problems: readonly Problem[]): HealthVerdict => ({
    health: { level, state, ...counts },
    problems,
  });

  const views = round.members.flatMap(({ report }) =>
    report ? { ...report.status, givesWay: report.server?.givesWay } : [],
  );
  const refusals = [...splitBrainProblems(views), ...alarmProblems(views, nameOf)].map((one) => ({
    ...one,
    level: 'bad' as const,
  }));
  const certificates = (isUrgent: boolean): readonly Problem[] =>
    certificateProblems(views, isUrgent).map((one) => ({ ...one, level: 'warn' }));
  const warnings = [
    ...unreachableProblems(members, round.status.name),
    ...members.flatMap((member) => memberProblem(member) ?? []),
    ...dataProblems(round),
    ...quotaProblems(round),
    ...certificates(true),
  ];
  const problems = [...refusals, ...warnings, ...certificates(false), ...advisories(round)];

  // A stall proves a leader and a majority, even if the link that causes it also drops the members' reports.
  const [stall] = commitProblems(views);
  if (stall !== undefined) return verdict('bad', 'stalled', [{ ...stall, level: 'bad' }, ...problems]);

  const leader = members.find(({ role }) => role === 'leader');
  // A leader without a quorum steps down, so another member that reports being the leader reaches voters that this
  // member does not.
  const isLedElsewhere = leader?.contact === 'answering' && leader.id !== memberIdText(round.status.id);
  if (counts.reachable < counts.quorum && !isLedElsewhere) {
    return verdict('bad', 'no-quorum', [lostQuorum(round), ...problems]);
  }

  if (leader === undefined) {
    const isLong = (leaderships.at(-1)?.toAgoMs ?? 0) >= LEADERLESS_WARNING_MS;
    return isLong
      ? verdict('bad', 'electing', [{ ...NO_LEADER, level: 'bad' }, ...problems])
      : verdict('warn', 'electing', problems);
  }

  if (refusals.length > 0) return verdict('bad', 'refusing', problems);
  return warnings.length > 0 ? verdict('warn', 'degraded', problems) : verdict('ok', 'healthy', problems);
}

function isReachable({ contact }: MemberView): boolean {
  return contact !== 'unreachable' && contact !== 'silent';
}

function lostQuorum({ members }: PollRound): Problem {
  const running = members.find(({ contact }) => contact !== 'answering' && contact !== 'unreachable');
  const best = bestSurvivor(members.flatMap(({ report }) => report?.status ?? []));
  return {
    level: 'bad',
    title: 'writes and linearizable reads will fail until a majority of members is reachable',
    remedy: `check that the other members are running, and that the network reaches them\n${LOST_MAJORITY_REMEDY}\n${survivorAdvice(best, running?.info.name)}`,
  };
}

function warning(title: string, remedy: string): Problem {
  return { level: 'warn', title, remedy };
}

function unreachableProblems(members: readonly MemberView[], self: string): readonly Problem[] {
  const unreachable = members.filter(({ contact }) => contact === 'unreachable');
  if (unreachable.length === 0) return [];
  const [names, addresses] = [
    LIST_FORMAT.format(unreachable.map(({ name }) => name)),
    LIST_FORMAT.format(unreachable.map((one) => one.peerAddress)),
  ];
  return [
    warning(
      `${names} cannot be reached from ${self}`,
      `check that ${unreachable.length === 1 ? 'it is' : 'they are'} running, and check the network path to ${addresses}. If a machine is permanently lost, replace its member (docs/operating/membership.md)`,
    ),
  ];
}

function memberProblem({ name, contact, lag = 0, figures }: MemberView): Problem | undefined {
  if (contact === 'silent') {
    return warning(
      `${name} is connected, but does not respond`,
      'the member is paused or overloaded, or the network is dropping packets. Check its machine and its log, and restart it if it is stuck',
    );
  }
  if (lag < LAG_WARNING || contact === 'unreachable') return undefined;
  return warning(
    `${name} is ${lag.toLocaleString('en-US')} entries behind`,
    figures?.isReceivingSnapshot === true
      ? 'the member is receiving a snapshot, and will then catch up automatically'
      : 'a member that has just started catches up by itself. If the lag grows, check its disk, its CPU and its network',
  );
}

function quotaProblems({ status: { storeBytes, historyBytes, quotaBytes, alarms } }: PollRound): readonly Problem[] {
  const share = (storeBytes - historyBytes) / quotaBytes;
  if (quotaBytes <= 0 || share < QUOTA_WARNING || alarms.length > 0) return [];
  const title = `keys and values use ${Math.floor(100 * share)} % of the quota`;
  return [warning(title, `a full store refuses writes: ${QUOTA_REMEDY}`)];
}

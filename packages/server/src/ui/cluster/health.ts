/** Assesses the cluster's health from one round of reports, and names a remedy for each problem. */

import type { Health, MemberView, Overview, Problem } from '@quorate/ui/protocol/cluster';
import { isFirstStart } from '../../common/backup-problems.js';
import { memberIdText } from '../../common/member-id.js';
import { bestSurvivor, LOST_MAJORITY_REMEDY, NO_LEADER, quorumOf, survivorAdvice } from '../../common/problems.js';
import { problemsOf } from '../../common/verdict.js';
import { slowRequestProblems } from './operations.js';
import type { PollRound } from './report-poller.js';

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

  const { status } = round;
  const views = round.members.flatMap(({ report, isCurrent }) =>
    report ? { ...report.status, isOld: !isCurrent, givesWay: report.server?.givesWay, diskHang: report.diskHang } : [],
  );
  // A lone member has nothing to compare with, and one that is joining has no data yet.
  const isComparable =
    (status.check?.members.length ?? 0) > 1 &&
    status.members.length > 1 &&
    !members.some((one) => one.promoteWhenCaughtUp);
  const check = isComparable || status.check?.result !== 'not-checked' ? status.check : undefined;
  const { stalls, refusals, faults, advisories } = problemsOf(views, check, nameOf);
  const warnings = [...unreachableProblems(members, status.name), ...members.flatMap(silenceProblems), ...faults];
  const notes = advisories.map((one) => (isFirstStart(one) ? { ...one, title: 'the cluster has started empty' } : one));
  const problems = [...refusals, ...warnings, ...notes, ...slowRequestProblems(round)];

  // A stall proves a leader and a majority, even if the link that causes it also drops the members' reports.
  if (stalls[0] !== undefined) return verdict('bad', 'stalled', [stalls[0], ...problems]);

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

function silenceProblems({ name, contact }: MemberView): readonly Problem[] {
  const remedy =
    'the member is paused or overloaded, or the network is dropping packets. Check its machine and its log, and restart it if it is stuck';
  return contact === 'silent' ? [warning(`${name} is connected, but does not respond`, remedy)] : [];
}

/** Judges the cluster's health from one round of reports, and names a remedy for each problem. */
import type { Health, MemberView, Problem } from '@quorate/ui/protocol/cluster';
import {
  alarmProblems,
  bestSurvivor,
  givingWayProblems,
  NO_LEADER,
  QUOTA_REMEDY,
  quorumOf,
  survivorRemark,
} from '../../common/problems.js';
import type { Round } from './rounds.js';

/** Number of entries from which a member's lag is a problem. A healthy member under full load stays well below. */
export const LAG_WARNING = 10_000;
/** The share of the quota from which live data is a problem. History does not count, because the leader compacts it. */
const QUOTA_WARNING = 0.8;

export interface Verdict {
  readonly health: Health;
  readonly problems: readonly Problem[];
}

export function judge(round: Round, members: readonly MemberView[], nameOf: (id: number) => string): Verdict {
  const voters = members.filter(({ isVoter }) => isVoter);
  const counts = {
    voters: voters.length,
    quorum: quorumOf(voters.length),
    reachable: voters.filter(isReachable).length,
  };
  const reports = round.members.flatMap(({ report }) => report ?? []);
  const views = reports.map(({ status, server }) => ({ ...status, givesWay: server?.givesWay }));
  const refusals = [...givingWayProblems(views), ...alarmProblems(views, nameOf)];
  const warnings = [
    ...members.flatMap((member) => memberProblem(member, round.status.name) ?? []),
    ...quotaProblems(round),
  ];
  const leader = members.find(({ role }) => role === 'leader');
  // A leader that this member cannot reach may still have a quorum elsewhere, for as long as the others follow it.
  const hasQuorum =
    counts.reachable >= counts.quorum ||
    (leader !== undefined && leader.contact === 'answering' && leader.name !== round.status.name);
  const problems = [
    ...[...(hasQuorum ? [] : [lostQuorum(round)]), ...refusals].map((one) => ({ ...one, level: 'bad' as const })),
    ...warnings,
  ];
  const verdict = (level: Health['level'], state: Health['state']): Verdict => ({
    health: { level, state, ...counts },
    problems,
  });
  if (!hasQuorum) return verdict('bad', 'no-quorum');
  if (leader === undefined) return verdict('warn', 'electing');
  if (refusals.length > 0) return verdict('bad', 'refusing');
  return warnings.length > 0 ? verdict('warn', 'degraded') : verdict('ok', 'healthy');
}

function isReachable({ contact }: MemberView): boolean {
  return contact !== 'unreachable' && contact !== 'silent';
}

function lostQuorum({ members }: Round): Omit<Problem, 'level'> {
  const running = members.find(({ contact }) => contact !== 'answering' && contact !== 'unreachable');
  const best = bestSurvivor(members.flatMap(({ report }) => report?.status ?? []));
  return {
    title: 'the majority is missing',
    remedy: `${NO_LEADER.remedy}\n${survivorRemark(best, running?.info.name)}`,
  };
}

function problem(title: string, remedy: string): Problem {
  return { level: 'warn', title, remedy };
}

function memberProblem(
  { name, contact, peerAddress, lag = 0, figures }: MemberView,
  self: string,
): Problem | undefined {
  if (contact === 'unreachable') {
    return problem(
      `${name} cannot be reached from ${self}`,
      `start ${name}, or check the network to ${peerAddress}. If its machine is lost for good, replace the member (docs/operating/membership.md)`,
    );
  }
  if (contact === 'silent') {
    return problem(
      `${name} is connected, but does not answer`,
      'its process is paused or overloaded, or the network drops packets. Look at its machine and its log, and restart it if it hangs',
    );
  }
  if (lag < LAG_WARNING) return undefined;
  return problem(
    `${name} is ${lag.toLocaleString('en-US')} entries behind`,
    figures?.isReceivingSnapshot === true
      ? 'it is receiving a snapshot, and will then catch up by itself'
      : 'a member that has just started catches up by itself. If the lag grows, check its disk, its CPU and its network',
  );
}

function quotaProblems({ status: { storeBytes, historyBytes, quotaBytes, alarms } }: Round): readonly Problem[] {
  const share = (storeBytes - historyBytes) / quotaBytes;
  if (quotaBytes <= 0 || share < QUOTA_WARNING || alarms.length > 0) return [];
  const title = `keys and values take ${Math.floor(100 * share)} % of the quota`;
  return [{ level: 'warn', title, remedy: `a full store refuses writes: ${QUOTA_REMEDY}` }];
}

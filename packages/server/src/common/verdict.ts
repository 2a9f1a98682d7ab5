/**
 * Sorts the problems that members' statuses reveal by their weight, for the web page and `quorate status`. Each of the
 * two adds which members it cannot reach.
 */
import type { CheckStatus, MemberStatus } from '@quorate/member';
import type { MemberReport } from '@quorate/member/serving';
import { backupProblems, isFirstStart } from './backup-problems.js';
import { checkProblems } from './check-problems.js';
import {
  alarmProblems,
  certificateProblems,
  commitProblems,
  fileProblems,
  lagOf,
  type Problem,
  QUOTA_REMEDY,
  slowDiskProblems,
  splitBrainProblems,
  stuckMemberProblems,
} from './problems.js';

/** A member that lags by at least this many log entries makes the cluster unhealthy. */
export const LAG_MAX = 10_000;
/** Live data above this share of the quota makes the cluster unhealthy. The leader compacts the history instead. */
const QUOTA_SHARE_MAX = 0.8;
/** Two days, so that a daily `quorate backup verify` may fail once without a warning. */
const UNVERIFIED_MS_MAX = 48 * 3_600_000;

export interface JudgedStatus extends Omit<MemberStatus, 'members'>, Pick<MemberReport, 'diskHang'> {
  /** Why the member has stopped serving in favour of a second cluster, if it has. */
  readonly givesWay?: string | undefined;
  /** Whether the status is from an earlier poll than the others, so that it shows no lag. */
  readonly isOld?: boolean;
  readonly lacksJoinAddress?: boolean | undefined;
}

export interface RatedProblem extends Problem {
  readonly level: 'neutral' | 'warn' | 'bad';
  /** The web page that has the details. */
  readonly page?: 'backups' | 'checks';
}

/** Only the advisories leave the cluster healthy. */
export type Findings = Readonly<Record<'stalls' | 'refusals' | 'faults' | 'advisories', readonly RatedProblem[]>>;

function rated(
  level: RatedProblem['level'],
  problems: readonly Problem[],
  page?: RatedProblem['page'],
): RatedProblem[] {
  return problems.map((one) => ({ ...one, level, ...(page && { page }) }));
}

function lagProblems(views: readonly JudgedStatus[]): readonly Problem[] {
  const remedy =
    'a member that has just started, or receives a snapshot, catches up by itself. If the lag grows, check its disk, its CPU and its network';
  return views.flatMap(({ name, appliedIndex, isOld }) => {
    const lag = lagOf(appliedIndex, views);
    return isOld || lag < LAG_MAX ? [] : { title: `${name} is ${lag.toLocaleString('en-US')} entries behind`, remedy };
  });
}

function quotaProblems({ storeBytes, historyBytes, quotaBytes, alarms }: JudgedStatus): readonly Problem[] {
  const share = (storeBytes - historyBytes) / quotaBytes;
  if (!(quotaBytes > 0 && share >= QUOTA_SHARE_MAX) || alarms.length > 0) return [];
  const title = `keys and values use ${Math.floor(100 * share)} % of the quota`;
  return [{ title, remedy: `a full store refuses writes: ${QUOTA_REMEDY}` }];
}

function verifyProblems({ backup }: JudgedStatus): readonly Problem[] {
  const dateMs = Date.now();
  if (dateMs - (backup?.verifiedMs ?? backup?.earliestMs ?? dateMs) <= UNVERIFIED_MS_MAX) return [];
  return [
    { title: 'no test restore has succeeded in the last two days', remedy: 'run `quorate backup verify` each day' },
  ];
}

function joinProblems({ name, lacksJoinAddress }: JudgedStatus): readonly Problem[] {
  if (lacksJoinAddress !== true) return [];
  const title = `${name} has no join address, so it cannot rejoin if it loses its disk`;
  return [{ title, remedy: 'list all members in its QUORATE_JOIN' }];
}

/** `check` is the latest comparison of the members. */
export function problemsOf(
  views: readonly JudgedStatus[],
  check: CheckStatus | undefined,
  nameOf: (id: number) => string,
): Findings {
  // Only the leader's quota applies, and only the leader uploads.
  const leader = views.filter(({ role }) => role === 'leader');
  const deciding = (leader.length > 0 ? leader : views)
    .toSorted((one, other) => other.term - one.term || other.appliedIndex - one.appliedIndex)
    .slice(0, 1);
  const [backups, differences] = [backupProblems(views), check === undefined ? [] : checkProblems(check)];
  const isUnchecked = check?.result === 'not-checked';
  const damaged = (isReplaced: boolean): RatedProblem[] =>
    rated('warn', fileProblems(views.filter(({ fileDamage }) => fileDamage?.isReplaced === isReplaced)), 'checks');

  return {
    stalls: rated('bad', commitProblems(views)),
    refusals: rated('bad', [...splitBrainProblems(views), ...alarmProblems(views, nameOf)]),
    faults: [
      ...rated('bad', stuckMemberProblems(views)),
      ...rated('bad', isUnchecked ? [] : differences, 'checks'),
      ...rated(
        'warn',
        backups.filter((one) => !isFirstStart(one)),
        'backups',
      ),
      ...damaged(false),
      ...rated('warn', [
        ...lagProblems(views),
        ...deciding.flatMap(quotaProblems),
        ...certificateProblems(views, true),
      ]),
    ],
    advisories: [
      ...rated('warn', [
        ...(views.length > 1 ? views.flatMap(joinProblems) : []),
        ...certificateProblems(views, false),
        ...slowDiskProblems(views),
      ]),
      ...rated('warn', isUnchecked ? differences : [], 'checks'),
      ...rated('neutral', backups.filter(isFirstStart), 'backups'),
      ...rated('warn', deciding.flatMap(verifyProblems), 'backups'),
      ...damaged(true),
    ],
  };
}

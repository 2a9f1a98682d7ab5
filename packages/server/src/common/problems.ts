/**
 * The problems that members' statuses reveal, with their remedies. `quorate status` and the web page both report these.
 */
import type { MemberStatus } from '@quorate/member';
import type { MemberReport } from '@quorate/member/serving';

export interface Problem {
  readonly title: string;
  readonly remedy: string;
}

export const LOST_MAJORITY_REMEDY =
  'If the others are lost for good, keep the remaining data directories, and let one member continue alone with --force-new-cluster, unless a continuous backup is newer (docs/operating/emergencies/lost-majority.md)';

export const NO_LEADER: Problem = {
  title: 'no leader',
  remedy:
    'less than a majority of the members is running, or an election is in progress (`quorate status` shows the ' +
    `members). ${LOST_MAJORITY_REMEDY}`,
};

export const MEMBER_DIFFERS_PAGE = 'docs/operating/emergencies/member-differs.md';

export const FREE_SPACE_REMEDY = 'run `quorate del --prefix PREFIX` and then `quorate compact`';
export const NO_PEER_PORT_MESSAGE =
  'this member runs alone, without a peer port: restart it with --peer-listen and --bootstrap-expect 1 before another member joins. A store in a bucket must first move to a directory';
export const QUOTA_REMEDY: string = `${FREE_SPACE_REMEDY}, or raise QUORATE_QUOTA (--quota, or --quota-backend-bytes of quorate-etcd)`;

/** Returns one problem for each alarm that any of the members knows. */
export function alarmProblems(
  views: readonly Pick<MemberStatus, 'alarms'>[],
  nameOf: (id: number) => string,
): readonly Problem[] {
  const alarms = new Map(views.flatMap((view) => view.alarms).map((one) => [`${one.alarm} ${one.member}`, one]));
  return [...alarms.values()].map(({ alarm, member }) =>
    alarm === 'corrupt'
      ? {
          title: 'alarm CORRUPT',
          remedy: `${member === 0 ? 'the members differ, and no majority agrees' : `${nameOf(member)} has different data from the other members`}; requests for data are refused until the alarm is cleared (${MEMBER_DIFFERS_PAGE})`,
        }
      : { title: `alarm NOSPACE at ${nameOf(member)}`, remedy: `the store has reached its quota: ${QUOTA_REMEDY}` },
  );
}

/**
 * Reports the members that refuse clients because of a second cluster. `givesWay` is the reason from the member's
 * `/readyz`.
 */
export function splitBrainProblems(
  views: readonly { readonly name: string; readonly givesWay?: string | undefined }[],
): readonly Problem[] {
  return views.flatMap(({ name, givesWay }) =>
    givesWay === undefined
      ? []
      : {
          title: `${name} refuses clients because of a second cluster`,
          remedy: `${givesWay} (docs/operating/emergencies/second-cluster.md)`,
        },
  );
}

export function fileProblems(views: readonly Pick<MemberStatus, 'name' | 'fileDamage'>[]): readonly Problem[] {
  return views.flatMap(({ name, fileDamage }) => {
    if (fileDamage === undefined) return [];
    const { reason, timeMs, isReplaced } = fileDamage;
    const remedy = isReplaced
      ? 'the member rewrote its data from memory. Exclude its data directory from cleanup jobs, ' +
        'or test its disk. This message clears after a day or a restart'
      : 'do not stop the member until it has rewritten its data from memory';
    return {
      title: `${name} lost a file at ${new Date(timeMs).toISOString()} (${reason})`,
      remedy: `${remedy} (${MEMBER_DIFFERS_PAGE})`,
    };
  });
}

/** Returns the certificates that expire soon: the urgent ones, or the others. */
export function certificateProblems(
  views: readonly Pick<MemberStatus, 'name' | 'expiringCertificates'>[],
  isUrgent: boolean,
): readonly Problem[] {
  return views.flatMap(({ name, expiringCertificates = [] }) =>
    expiringCertificates
      .filter((one) => one.isUrgent === isUrgent)
      .map(({ file, expireAt }) => ({
        title: `the certificate ${file} of ${name} is valid only until ${expireAt}`,
        remedy: 'renew it, because new connections fail once it has expired (docs/operating/security.md)',
      })),
  );
}

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Number of entries between a member's applied index and the highest commit index of any member. */
export function lagOf(appliedIndex: number, views: readonly Pick<MemberStatus, 'commitIndex'>[]): number {
  return Math.max(0, ...views.map(({ commitIndex }) => commitIndex - appliedIndex));
}

export type MemberLogEnd = Pick<MemberStatus, 'name' | 'lastTerm' | 'lastIndex' | 'appliedIndex'>;

/**
 * Returns the member whose log has every acknowledged write that any of them has, or undefined if there is none.
 * Terms come first, as in an election: a deposed leader may have the longest log, full of entries that were never
 * committed.
 */
export function bestSurvivor<View extends MemberLogEnd>(views: readonly View[]): View | undefined {
  return views.toSorted(
    (left, right) =>
      (right.lastTerm ?? 0) - (left.lastTerm ?? 0) ||
      right.lastIndex - left.lastIndex ||
      right.appliedIndex - left.appliedIndex,
  )[0];
}

/**
 * Returns advice on which member to keep after a lost majority. `refusing` names a member that responded with an error.
 */
export function survivorAdvice(best: MemberLogEnd | undefined, refusing: string | undefined): string {
  if (refusing !== undefined) {
    return (
      `cannot determine which member to keep: ${refusing} is running but does not report its log, ` +
      'which may be the newest (docs/operating/emergencies/lost-majority.md)'
    );
  }
  if (best === undefined) {
    return 'cannot determine which member to keep: no member reports its log';
  }
  return `if the unreachable members are lost for good, keep ${best.name}: it has the newest log of those that respond`;
}

export const SLOW_DISK_REMEDY = 'use a faster volume, or take other load off it (docs/operating/monitoring.md)';

export function slowDiskProblems(views: readonly Pick<MemberStatus, 'name' | 'slowSyncMs'>[]): readonly Problem[] {
  return views
    .filter(({ slowSyncMs }) => slowSyncMs !== undefined)
    .map(({ name, slowSyncMs }) => ({
      title: `the disk of ${name} is slow`,
      remedy: `a sync takes ${slowSyncMs} ms; ${SLOW_DISK_REMEDY}`,
    }));
}

/** Reports the members that store nothing, although they respond. One more failure may then stop all writes. */
export function stuckMemberProblems(
  views: readonly (Pick<MemberStatus, 'name' | 'stuckFollowers'> & Pick<MemberReport, 'diskHang'>)[],
): readonly Problem[] {
  return views.flatMap(({ name, diskHang, stuckFollowers = [] }) => {
    const problems = stuckFollowers.map((follower) => ({
      title: `${follower} responds, but stores no writes`,
      remedy: `heartbeats arrive, but connections with entries fail. Check the MTU and firewalls between ${name} and ${follower}`,
    }));
    if (diskHang === undefined) return problems;

    const remedy = `a ${diskHang.operation} began ${Math.round(diskHang.milliseconds / 1000)} s ago, and the member cannot store data until it completes. Check the volume, or replace it (docs/operating/monitoring.md, "A disk that hangs")`;
    return [{ title: `the disk on ${name} is stalled`, remedy }, ...problems];
  });
}

/** Reports a leader that cannot commit. The advice to stop the leader needs a sign that its link is at fault. */
export function commitProblems(
  views: readonly Pick<MemberStatus, 'name' | 'commitStall' | 'backup'>[],
): readonly Problem[] {
  return views.flatMap(({ name, commitStall, backup }) => {
    if (commitStall === undefined) return [];
    const { waitedMs, lacking, hasLostConnection } = commitStall;
    const title = `the leader ${name} has committed no write for ${Math.round(waitedMs / 1000)} s`;
    if (backup?.isInBucket) {
      return {
        title,
        remedy: `a write commits only once it is in the bucket ${backup.url} (docs/operating/bucket.md#while-the-bucket-is-down)`,
      };
    }
    const advice = hasLostConnection
      ? 'Heartbeats arrive, but connections with entries fail: check the MTU between the members. ' +
        `If the others form a majority, stopping ${name} lets them go on`
      : 'Look for a slow disk or a narrow link there. A member that is catching up, as from a snapshot, only needs time';
    return {
      title,
      remedy: `the next entry is not stored at ${lacking.join(', ') || 'a majority of the members'}. ${advice} (docs/operating/alerts.md#no-write-commits)`,
    };
  });
}

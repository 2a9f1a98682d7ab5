/** Decides what the members' hashes mean: the result, who differs, who is stopped for repair, and whether to raise the alarm. */
import { type MemberId, majorityOf } from '@quorate/raft';
import type { CheckedMember, CheckResult, CheckStatus } from '../members/check-record.js';

export interface Witness {
  readonly id: MemberId;
  readonly name: string;
  readonly isVoter: boolean;
  /** Undefined if the member has sent no hash. */
  readonly hash: number | undefined;
  /** Whether the member is running and connected to the leader now. */
  readonly isUp: boolean;
}

export interface Circumstances {
  readonly leader: MemberId;
  readonly previous: Pick<CheckStatus, 'differing' | 'stopped'> | undefined;
  /** Whether a CORRUPT alarm is active. */
  readonly isAlarmed: boolean;
}

export interface Verdict extends Pick<CheckStatus, 'differing' | 'members' | 'result' | 'stopped'> {
  /** True if the hashes differ and no majority of the voters agrees, or the only voter has no member on its side. */
  readonly isUndecided: boolean;
}

/** `witnesses` are all members of a configuration that is not joint. */
export function judge(witnesses: readonly Witness[], { leader, previous, isAlarmed }: Circumstances): Verdict {
  const voters = witnesses.filter(({ isVoter }) => isVoter);
  const quorum = majorityOf(voters.length);
  const hashes = witnesses.flatMap(({ hash }) => hash ?? []);
  const count = (among: readonly Witness[], hash: number): number => among.filter((one) => one.hash === hash).length;
  // The only voter is a quorum by itself, but as likely to be wrong as a learner that contradicts it.
  const sound = hashes.find((hash) => count(voters, hash) >= quorum && count(witnesses, hash) > 1);
  const isUndecided = sound === undefined && new Set(hashes).size > 1;
  // Only a majority changes a verdict, and a stopped member never returns under its id.
  const differing = witnesses
    .filter(({ id, hash }) =>
      sound === undefined || hash === undefined || id === previous?.stopped
        ? previous?.differing.includes(id) === true
        : hash !== sound,
    )
    .map(({ id }) => id);
  const resultOf = ({ id, hash }: Witness): CheckResult => {
    if (differing.includes(id) || (isUndecided && hash !== undefined)) return 'different';
    return hash === undefined || hashes.length < 2 ? 'not-checked' : 'equal';
  };
  const members: readonly CheckedMember[] = witnesses.map((witness) => {
    const { id, name, hash } = witness;
    return { id, name, result: resultOf(witness), hash };
  });
  const worst = (['different', 'not-checked'] as const).find((one) => members.some(({ result }) => result === one));
  // During an alarm the operator decides: a member that was replaced by hand copies the leader's state, and could form a false majority.
  const canSpare =
    sound !== undefined &&
    !isAlarmed &&
    voters.filter(({ id, hash, isUp }) => hash === sound && isUp && !differing.includes(id)).length >= quorum;
  // A member that is down cannot repair itself, and would hold up the others.
  const candidates = canSpare ? witnesses.filter(({ id, isUp }) => isUp && differing.includes(id)) : [];
  const next = candidates.find(({ id }) => id === leader) ?? candidates[0];
  return { result: worst ?? 'equal', members, differing, stopped: previous?.stopped ?? next?.id, isUndecided };
}

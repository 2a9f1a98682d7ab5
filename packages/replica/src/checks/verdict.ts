/**
 * Decides what the members' hashes mean: the result, who differs, who is stopped for repair, and whether to raise the
 * alarm.
 */
import { type MemberId, majorityOf } from '@quorate/raft';
import type { CheckedMember, CheckResult, CheckStatus } from '../members/check-record.js';
import { countWitnesses, type StateHolder } from './witnesses.js';

export interface Witness extends StateHolder {
  readonly name: string;
  readonly isVoter: boolean;
  /** Undefined if the member has sent no hash. */
  readonly hash: number | undefined;
  /** Whether the member is running and connected to the leader now. */
  readonly isUp: boolean;
}

export interface CheckContext {
  readonly leader: MemberId;
  readonly previous: Pick<CheckStatus, 'differing' | 'stopped'> | undefined;
  /** Whether a CORRUPT alarm is active. */
  readonly isAlarmed: boolean;
  /** Whether a learner awaits its promotion, as after a repair. */
  readonly hasCatchingUpLearner?: boolean;
}

export interface Verdict extends Pick<CheckStatus, 'differing' | 'members' | 'result' | 'stopped'> {
  readonly witnesses: number;
  /** True if the hashes differ, and none has both a majority of the voters and enough independent witnesses. */
  readonly isUndecided: boolean;
  /**
   * True if the check clears the CORRUPT alarm: all hashes match, and not merely because a snapshot overwrote the
   * divergent state.
   */
  readonly isResolved: boolean;
}

/** Compares the members' hashes. `witnesses` must list all members, and the configuration must not be joint. */
export function compareHashes(witnesses: readonly Witness[], circumstances: CheckContext): Verdict {
  const { leader, previous, isAlarmed, hasCatchingUpLearner: isFilling = false } = circumstances;
  const voters = witnesses.filter(({ isVoter }) => isVoter);
  const quorum = majorityOf(voters.length);

  const hashes = witnesses.flatMap(({ hash }) => hash ?? []);
  const count = (among: readonly Witness[], hash: number): number => among.filter((one) => one.hash === hash).length;
  const outweighs = (hash: number): boolean =>
    hashes.every((other) => other === hash || witnessCountOf(witnesses, hash) > witnessCountOf(witnesses, other));
  // Require two matching hashes: a sole voter is a quorum by itself, but as likely to be wrong as a learner that
  // contradicts it.
  const majorityHash = hashes.find(
    (hash) => count(voters, hash) >= quorum && count(witnesses, hash) > 1 && outweighs(hash),
  );
  const isUndecided = majorityHash === undefined && new Set(hashes).size > 1;

  // A member keeps its previous status unless a majority agrees on a hash. A member stopped for repair stays divergent,
  // because it returns under a new id.
  const differing = witnesses
    .filter(({ id, hash }) =>
      majorityHash === undefined || hash === undefined || id === previous?.stopped
        ? previous?.differing.includes(id) === true
        : hash !== majorityHash,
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

  // Stop no member during an alarm: the operator decides, and may still need every member's state.
  const canSpare =
    majorityHash !== undefined &&
    !isAlarmed &&
    voters.filter(({ id, hash, isUp }) => hash === majorityHash && isUp && !differing.includes(id)).length >= quorum;
  // A member that is down cannot repair itself, and would hold up the others.
  const stoppable = canSpare ? witnesses.filter(({ id, isUp }) => isUp && differing.includes(id)) : [];
  // Members are repaired one at a time, so the next divergent member keeps voting until the previous repair has ended.
  const candidates = stoppable.filter(({ id }) => !isFilling || previous?.differing.includes(id) !== true);
  const next = candidates.find(({ id }) => id === leader) ?? candidates[0];

  const weight = Math.max(0, ...hashes.map((hash) => witnessCountOf(witnesses, hash)));
  const agreedIndex = Math.max(...witnesses.map(({ origin }) => origin.agreedIndex));
  const hasNewCopy = witnesses.some(({ origin }) => origin.copiedIndex >= agreedIndex);
  return {
    result: worst ?? 'equal',
    members,
    witnesses: weight,
    differing,
    stopped: previous?.stopped ?? next?.id,
    isUndecided,
    isResolved: worst === undefined && (weight > 1 || !hasNewCopy),
  };
}

/**
 * Counts the independent members (witnesses) that have `hash`. A state copied by snapshot counts as independent if
 * every contradicting state has matched it since the copy. A cluster that has grown from one member can thus still
 * repair itself.
 */
function witnessCountOf(witnesses: readonly Witness[], hash: number): number {
  const against = witnesses.filter((one) => one.hash !== undefined && one.hash !== hash);
  const sinceIndex = against.length === 0 ? 0 : Math.min(...against.map(({ origin }) => origin.agreedIndex));
  return countWitnesses(
    witnesses.filter((one) => one.hash === hash),
    sinceIndex,
  );
}

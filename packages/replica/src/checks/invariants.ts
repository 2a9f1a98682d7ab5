/**
 * Checks a verdict before the leader proposes it, because a wrong verdict could make a healthy member discard its
 * state.
 */
import { assert } from '@quorate/common/assert';
import { majorityOf } from '@quorate/raft';
import type { CheckContext, Verdict, Witness } from './verdict.js';

export function assertVerdict(
  { result, differing, stopped, witnesses: weight }: Pick<Verdict, 'result' | 'differing' | 'stopped' | 'witnesses'>,
  witnesses: readonly Witness[],
  { previous, isAlarmed }: CheckContext,
): void {
  const voters = witnesses.filter(({ isVoter }) => isVoter);
  const quorum = majorityOf(voters.length);

  assert(
    result !== 'equal' || witnesses.every(({ hash }) => hash !== undefined),
    '[V2] a check can only pass with a hash from every member',
  );

  for (const { id, hash } of witnesses) {
    if (!differing.includes(id) || previous?.differing.includes(id) === true) continue;
    const against = voters.filter((voter) => voter.hash !== undefined && voter.hash !== hash);
    assert(against.length >= quorum, '[V2] marking a member as diverged requires a majority');
    assert(weight >= 2, '[V2] marking a member as diverged requires two independent witnesses');
  }

  if (stopped === undefined || stopped === previous?.stopped) return;
  assert(previous?.stopped === undefined, '[V3] at most one member may be stopped');
  assert(
    differing.includes(stopped) && !isAlarmed,
    '[V3] only a diverged member may be stopped, and never during an alarm',
  );
  const remaining = voters.filter(({ id, isUp }) => isUp && !differing.includes(id));
  assert(remaining.length >= quorum, '[V3] stopping a member must leave a quorum running');
}

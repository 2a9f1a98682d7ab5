/**
 * The problems that the latest comparison of the members reveals. A difference without a majority is an alarm
 * (problems.ts).
 */
import type { CheckedMember, CheckStatus } from '@quorate/member';
import { memberIdText } from './member-id.js';
import { MEMBER_DIFFERS_PAGE, type Problem } from './problems.js';

function nameOf({ id, name }: CheckedMember): string {
  return name || memberIdText(id);
}

export function checkProblems({ result, members, differing, stopped }: CheckStatus): readonly Problem[] {
  if (result === 'not-checked') {
    const silent = members.filter((member) => member.result === 'not-checked').map(nameOf);
    const remedy = 'start or remove any member that is down, then run `quorate check`';
    return [{ title: `${silent.join(', ')} could not be checked`, remedy }];
  }

  return members
    .filter(({ id }) => differing.includes(id))
    .map((member) => ({
      title: `${nameOf(member)} has data that differs from the majority's`,
      remedy:
        member.id === stopped
          ? `it is stopped for repair (${MEMBER_DIFFERS_PAGE})`
          : 'it refuses requests, and will be repaired once the other members can form a quorum without it ' +
            `and no alarm is active (${MEMBER_DIFFERS_PAGE})`,
    }));
}

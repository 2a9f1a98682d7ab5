/** Says in one sentence how the playground's cluster is doing, and what was lost if it cannot recover. */
import { pluralize } from '@quorate/common/plural';
import type { MemberInfo } from '@quorate/member';
import type { PlaygroundState } from '@quorate/ui/protocol/playground';
import { formatList, majorityOf } from './format.js';
import type { LogTerms, Position } from './log-terms.js';
import type { MemberProcess } from './member.js';
import { lastLogPosition } from './narrator.js';

type Summary = PlaygroundState['summary'];
type ObservedMember = Pick<MemberProcess, 'name' | 'process' | 'status'>;

export interface PlaygroundView {
  readonly members: readonly ObservedMember[];
  readonly voters: readonly MemberInfo[];
  readonly isCut: (one: string, other: string) => boolean;
}

/** Returns the running member that leads in the highest term. */
export function leaderOf<One extends ObservedMember>(members: readonly One[]): One | undefined {
  const leaders = members.filter(({ process, status }) => process === 'running' && status?.role === 'leader');
  return leaders.toSorted((a, b) => (b.status?.term ?? 0) - (a.status?.term ?? 0))[0];
}

export function summaryOf(view: PlaygroundView): Summary {
  const { members, voters, isCut } = view;
  const majority = majorityOf(voters.length);
  const running = votersWithData(view).filter(({ process }) => process === 'running');
  const reachableCount = ({ name }: ObservedMember): number =>
    running.filter((other) => !isCut(name, other.name)).length;
  const leader = leaderOf(members);
  const needed = `A write needs ${majority} of the ${voters.length} voters`;

  if (leader !== undefined && reachableCount(leader) >= majority) {
    const spare = reachableCount(leader) - majority;
    const why = `${needed}, and ${reachableCount(leader)} take part: ${spare === 0 ? 'no other' : `${spare} more`} may fail.`;
    const tone = reachableCount(leader) === voters.length ? 'ok' : 'warn';
    return { tone, text: `${leader.name} leads in term ${leader.status?.term}.`, why };
  }

  if (leader !== undefined) {
    const why = `${needed}, so ${leader.name} can commit nothing.`;
    return { tone: 'warn', text: `${leader.name} still takes itself for the leader, but has no majority.`, why };
  }

  if (running.some((one) => reachableCount(one) >= majority)) {
    const why = 'A majority can still talk. Writes wait until a member’s timeout runs out and it wins an election.';
    return { tone: 'warn', text: 'There is no leader at the moment.', why };
  }

  const largest = Math.max(0, ...running.map(reachableCount));
  const why = `${needed}, and no member reaches more than ${largest}, itself included. The cluster stops rather than risk two histories.`;
  const text = 'There is no majority: nothing can be written.';
  return { tone: 'bad', text, why: largest === 0 ? `${needed}, and none is running.` : why };
}

/** Returns undefined unless so many voters have lost their data that the rest can never form a majority. */
export function describeDataLoss(view: PlaygroundView, committed: Position, terms: LogTerms): Summary | undefined {
  const survivors = votersWithData(view);
  const { length: voters } = view.voters;
  if (survivors.length >= majorityOf(voters)) return undefined;

  const text = `This cluster cannot recover: ${voters - survivors.length} of its ${voters} voters lost their data.`;
  if (survivors.length === 0) return { tone: 'bad', text, why: 'All writes are gone, the acknowledged ones too.' };

  const whole = survivors.filter(
    ({ status }) => status && terms.termAt(lastLogPosition(status), committed.index) === committed.term,
  );
  const known = Math.max(...survivors.map(({ status }) => status?.commitIndex ?? 0));
  const left =
    whole.length > 0
      ? `The log up to entry ${committed.index}, the last one seen committed, survives on ${formatList(whole.map(({ name }) => name))}, but no member can know that.`
      : `Up to ${pluralize(committed.index - known, 'committed entry', 'committed entries')} after entry ${known} were seen only on the wiped members. Acknowledged writes among them are lost.`;
  const why = `${left} Replacing a member needs a majority too. An operator would restore a backup, or let one member continue with --force-new-cluster.`;
  return { tone: 'bad', text, why };
}

/** Returns the voters that still have their data directories. A wiped member comes back under another id. */
function votersWithData({ members, voters }: PlaygroundView): readonly ObservedMember[] {
  return members.filter(({ status }) => voters.some(({ id }) => id === status?.id));
}

/** Describes in a sentence the cluster's health, or the impact of a membership change. */
import { formatAge, formatCount } from '../../common/format.js';
import type { MemberView, Overview } from '../../protocol/cluster.js';

const NUMBERS = ['no', 'one', 'two', 'three', 'four'];

export function nameOf({ members, leaderships }: Overview, id: string): string {
  const formerLeader = leaderships.find(({ leaderId }) => leaderId === id);
  return members.find((member) => member.id === id)?.name ?? formerLeader?.leaderName ?? id;
}

export function isInBucket({ members }: Overview): boolean {
  return members.some(({ figures }) => figures?.backup?.isInBucket);
}

function storesWrites({ contact, isStuck, isBehind }: MemberView): boolean {
  return contact !== 'unreachable' && contact !== 'silent' && !isStuck && !isBehind;
}

function workingVoters({ members }: Overview): number {
  return members.filter((member) => member.isVoter && storesWrites(member)).length;
}

function tolerance(count: number): string {
  return `tolerates ${NUMBERS[count] ?? count} ${count > 1 ? 'failures' : 'failure'}`;
}

/** Returns the sentence that follows the state: "node2 has led for 3 h, and the cluster tolerates one failure." */
export function healthSentence(overview: Overview): string {
  const { health, leaderId, selfId, leaderships } = overview;
  const { state, voters, quorum, reachable } = health;
  if (state === 'no-quorum') {
    return `Only ${reachable} of ${formatCount(voters, 'voter')} can be reached from ${nameOf(overview, selfId)}, and a write needs ${quorum}.`;
  }
  if (isInBucket(overview)) return 'The store lives in a bucket, and serves only while that responds.';
  if (state === 'stalled') return 'A majority responds to the leader, but has not stored its next entry.';
  if (leaderId === undefined) {
    return `${reachable} of ${formatCount(voters, 'voter')} are electing a leader. Requests will wait for the result.`;
  }
  const last = leaderships.at(-1);
  const led = `${nameOf(overview, leaderId)} ${last?.leaderId === leaderId ? `has led for ${formatAge(last.fromAgoMs)}` : 'leads'}`;
  if (voters === 1) return `${led}. It is the only voter, so the cluster stops when it does.`;
  const working = workingVoters(overview);
  if (working < voters && working <= quorum) return `${led}, but the cluster tolerates no further failure.`;
  return `${led}, and the cluster ${tolerance(working - quorum)}.`;
}

/** Describes how many failures the cluster can tolerate once `member` has left the voters or joined them. */
export function quorumAfter(overview: Overview, member: MemberView, change: 1 | -1): string {
  const voters = overview.health.voters + change;
  const quorum = Math.floor(voters / 2) + 1;
  const spare = workingVoters(overview) + (storesWrites(member) ? change : 0) - quorum;
  const result = spare < 0 ? 'too few of them work to commit a write' : `then ${tolerance(spare)}`;
  return `The cluster will have ${formatCount(voters, 'voter')} with a quorum of ${quorum}, and ${result}.`;
}

/** The meaning of the members' hashes, for clusters of every size [V2] [V3]. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type CheckContext, compareHashes } from '../../src/checks/verdict.js';

/**
 * One word for each member, with ids from 1: its hash as a letter, or `-` for none. `l` after it marks a learner, and
 * `!` a member that has gone down since. `<1` marks a copy of member 1, `<0` an unknown origin, and `=` a state that
 * has been in an equal check after all copies. Returns the result, the differing members, the stopped one, and whether
 * the alarm is due.
 */
function verdictOf(words: string, circumstances: Partial<CheckContext> = {}): string {
  const witnesses = words.split(' ').map((word, at) => ({
    id: at + 1,
    name: `n${at + 1}`,
    isVoter: !word.includes('l'),
    hash: word.startsWith('-') ? undefined : word.charCodeAt(0) - 'A'.charCodeAt(0),
    isUp: !/[-!]/.test(word),
    origin: {
      sources: [...word.matchAll(/<(\d)/g)].map(([, id]) => Number(id)),
      copiedIndex: word.includes('<') ? 10 : 0,
      agreedIndex: word.includes('=') ? 20 : 0,
    },
  }));
  const verdict = compareHashes(witnesses, { leader: 1, previous: undefined, isAlarmed: false, ...circumstances });
  const { result, differing, stopped, isUndecided } = verdict;
  return [result, differing.join('+'), stopped && `stop ${stopped}`, isUndecided && 'alarm'].filter(Boolean).join(' ');
}

const CASES: readonly (readonly [string, string, string, Partial<CheckContext>?])[] = [
  ['all members agree', 'A A A', 'equal'],
  ['a voter is down', 'A A -', 'not-checked'],
  ['a learner is down', 'A A A -l', 'not-checked'],
  ['only the leader has reported a hash', 'A - -', 'not-checked'],
  ['a follower differs', 'A A B', 'different 3 stop 3'],
  ['the leader differs', 'B A A', 'different 1 stop 1'],
  ['all three differ', 'A B C', 'different alarm'],
  ['two differ while the third is down', 'A B -', 'different alarm'],
  ['two members differ', 'A B', 'different alarm'],
  ['a learner differs from the only voter', 'A Bl', 'different alarm'],
  ['two learners agree against the only voter', 'A Bl Bl', 'different alarm'],
  ['a learner confirms the only voter', 'A Al Bl', 'different 3 stop 3'],
  ['a majority would have to include learners', 'A B Bl Bl', 'different alarm'],
  ['three of four agree', 'A A A B', 'different 4 stop 4'],
  ['four members are evenly split', 'A A B B', 'different alarm'],
  ['only two of four agree', 'A A B -', 'different alarm'],
  ['two of five differ, including the leader', 'A B A C A', 'different 2+4 stop 4', { leader: 4 }],
  ['one of five differs and one is down', 'A A A B -', 'different 4 stop 4'],
  ['the quorum needs the differing member', 'A A! B', 'different 3'],
  ['the differing member has gone down', 'A A B!', 'different 3'],
  ['the alarm is active', 'A A B', 'different 3', { isAlarmed: true }],
  ['a repair is under way', 'A A A - B', 'different 4+5 stop 4', { previous: { differing: [4], stopped: 4 } }],
  ['a stopped member agrees again', 'A A A', 'different 3 stop 3', { previous: { differing: [3], stopped: 3 } }],
  ['a member that differed but was not stopped agrees again', 'A A A', 'equal', { previous: { differing: [3] } }],
  ['a member that differed but was not stopped is down', 'A A -', 'different 3', { previous: { differing: [3] } }],
  ['a member agrees only with the sender of its snapshot', 'A A<1 B', 'different alarm'],
  ['the majority consists of two copies of a former member', 'A<9 A<9 B', 'different alarm'],
  ['the majority includes a copy of a copy', 'A A<1 A<1<2 B C', 'different alarm'],
  ['one of three agreeing members received snapshots from the other two', 'A A A<1<2 B -', 'different alarm'],
  ['a member that received a snapshot differs from the other two', 'A A B<1', 'different 3 stop 3'],
  ['the sender of a snapshot differs from the other two members', 'B A<1 A', 'different 1 stop 1'],
  ['a learner independently confirms the majority', 'A A<1 B Al', 'different 3 stop 3'],
  ['each side has two independent witnesses', 'A A<1 A B B', 'different alarm'],
  ['the second agreeing member has an unknown origin', 'A A<0 B', 'different alarm'],
  ['two independent witnesses agree with a member of unknown origin', 'A A A<0 B<0 -', 'different 4 stop 4'],
  ['the differing member previously agreed with the copies', 'A A<1 B<1=', 'different 3 stop 3'],
  ['a restarted member differs from the two that received its snapshot', 'B A<1= A<1=', 'different alarm'],
];

for (const [name, hashes, expected, circumstances] of CASES) {
  test(`the verdict is "${expected}" when ${name}`, () => assert.equal(verdictOf(hashes, circumstances), expected));
}

/** The meaning of the members' hashes, for clusters of every size [V2] [V3]. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Circumstances, judge } from '../../../src/core/checks/verdict.js';

/**
 * One word for each member, with ids from 1: its hash as a letter, or `-` for none. `l` after it marks a learner, and `!` a member that has
 * gone down since. Returns the result, the differing members, the stopped one, and whether the alarm is due.
 */
function verdictOf(words: string, circumstances: Partial<Circumstances> = {}): string {
  const witnesses = words.split(' ').map((word, at) => ({
    id: at + 1,
    name: `n${at + 1}`,
    isVoter: !word.includes('l'),
    hash: word.startsWith('-') ? undefined : word.charCodeAt(0) - 'A'.charCodeAt(0),
    isUp: !/[-!]/.test(word),
  }));
  const verdict = judge(witnesses, { leader: 1, previous: undefined, isAlarmed: false, ...circumstances });
  const { result, differing, stopped, isUndecided } = verdict;
  return [result, differing.join('+'), stopped && `stop ${stopped}`, isUndecided && 'alarm'].filter(Boolean).join(' ');
}

const CASES: readonly (readonly [string, string, string, Partial<Circumstances>?])[] = [
  ['all agree', 'A A A', 'equal'],
  ['a voter is down', 'A A -', 'not-checked'],
  ['a learner is down', 'A A A -l', 'not-checked'],
  ['only the leader has hashed', 'A - -', 'not-checked'],
  ['a follower differs', 'A A B', 'different 3 stop 3'],
  ['the leader differs', 'B A A', 'different 1 stop 1'],
  ['all three differ', 'A B C', 'different alarm'],
  ['two differ while the third is down', 'A B -', 'different alarm'],
  ['two members differ', 'A B', 'different alarm'],
  ['a learner differs from the only voter', 'A Bl', 'different alarm'],
  ['two learners agree against the only voter', 'A Bl Bl', 'different alarm'],
  ['a learner confirms the only voter', 'A Al Bl', 'different 3 stop 3'],
  ['learners make no majority', 'A B Bl Bl', 'different alarm'],
  ['three of four agree', 'A A A B', 'different 4 stop 4'],
  ['four are split', 'A A B B', 'different alarm'],
  ['two of four are no majority', 'A A B -', 'different alarm'],
  ['two of five differ, and the leader goes first', 'A B A C A', 'different 2+4 stop 4', { leader: 4 }],
  ['one of five differs and one is down', 'A A A B -', 'different 4 stop 4'],
  ['the quorum needs the differing member', 'A A! B', 'different 3'],
  ['the differing member has gone down', 'A A B!', 'different 3'],
  ['the alarm is active', 'A A B', 'different 3', { isAlarmed: true }],
  ['a repair is under way', 'A A A - B', 'different 4+5 stop 4', { previous: { differing: [4], stopped: 4 } }],
  ['a stopped member agrees again', 'A A A', 'different 3 stop 3', { previous: { differing: [3], stopped: 3 } }],
  ['a waiting member agrees again', 'A A A', 'equal', { previous: { differing: [3] } }],
  ['a waiting member is down', 'A A -', 'different 3', { previous: { differing: [3] } }],
];

for (const [name, hashes, expected, circumstances] of CASES) {
  test(`${name}: ${expected}`, () => assert.equal(verdictOf(hashes, circumstances), expected));
}

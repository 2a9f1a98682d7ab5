/** Tests how a member decides whether it may create a new cluster. The decision depends on what the peers at its join addresses answer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Answer, judgeFounder } from '../src/run/founding-quorum.js';

const CASES: readonly (readonly [readonly Answer[], ReturnType<typeof judgeFounder>])[] = [
  [[], 'found'],
  [['self'], 'found'],
  [['empty', 'absent'], 'found'],
  [['self', 'empty', 'absent'], 'found'],
  [['absent', 'absent'], 'unknown'],
  [['self', 'absent', 'absent'], 'unknown'],
  [['absent'], 'unknown'],
  [['self', 'empty', 'absent', 'absent', 'absent'], 'unknown'],
  [['empty', 'unclear'], 'wait'],
  [['self', 'unclear', 'absent'], 'wait'],
];

for (const [answers, verdict] of CASES) {
  test(`a founder that hears [${answers.join(', ')}]: ${verdict}`, () => {
    assert.equal(judgeFounder(answers), verdict);
  });
}

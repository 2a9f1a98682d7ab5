/** Tests the playground's sentences and logs against sequences of messages, without processes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberInfo, MemberStatus } from '@quorate/member';
import { LogTerms } from '../../src/playground/log-terms.js';
import { Narrator } from '../../src/playground/narrator.js';
import type { SentMessage } from '../../src/playground/network.js';
import { describeDataLoss, type PlaygroundView, summaryOf } from '../../src/playground/summary.js';

const listed = (id: number, name = `node${id}`, voter = true): MemberInfo => ({ id, name, voter }) as MemberInfo;
const THREE = [listed(1), listed(2), listed(3)];
const status = (fields: Partial<MemberStatus>): MemberStatus => fields as MemberStatus;
const sent = (from: string, to: string, message: Partial<SentMessage['message']>): SentMessage =>
  ({ from, to, message }) as SentMessage;

function narrated(electionMs = 60_000) {
  const told: string[] = [];
  const narrator = new Narrator((_tone, text) => told.push(text), electionMs);
  narrator.membersChanged(THREE);
  const role = (name: string, to: string, term: number, leader = '0'): void =>
    narrator.onLogLine(name, { msg: 'role', role: to, term, leader });
  return { narrator, role, told };
}

/** Term 2 begins at entry 4. Its leader goes on alone after entry 6, and term 4 begins at entry 7. */
function forked(): LogTerms {
  const terms = new LogTerms();
  terms.recordElection(2, { index: 3, term: 1 });
  terms.recordElection(4, { index: 6, term: 2 });
  return terms;
}

test("the playground infers the terms of earlier log entries from a member's last entry", () => {
  const terms = forked();
  const tailOf = (index: number, term: number): string =>
    terms
      .tail({ index, term }, 8)
      .map((entry) => entry.term)
      .join('');
  assert.equal(tailOf(9, 2), '11222222');
  assert.equal(tailOf(8, 4), '11122244');
  assert.equal(tailOf(2, 1), '11');
  assert.equal(tailOf(20, 5), '5', 'an unknown term is not guessed');
  assert.equal(terms.countReplaced({ index: 9, term: 2 }, { index: 7, term: 4 }), 3);
  assert.equal(terms.countReplaced({ index: 5, term: 2 }, { index: 9, term: 4 }), 0);
  assert.equal(terms.countReplaced({ index: 9, term: 2 }, { index: 20, term: 5 }), 0);
});

test("the playground's description of an election lists only the members that voted for the winner", () => {
  const { narrator, role, told } = narrated();
  role('node1', 'leader', 2);
  role('node3', 'pre-candidate', 2);
  narrator.onDelivered(sent('node2', 'node3', { type: 'pre-vote-response', granted: false, term: 2 }));
  role('node2', 'candidate', 3);
  for (const to of ['node1', 'node3']) {
    narrator.onSent(sent('node2', to, { type: 'vote', term: 3, lastIndex: 9, lastTerm: 2 }));
  }
  narrator.onDelivered(sent('node1', 'node2', { type: 'vote-response', granted: true, term: 2 }));
  narrator.onDelivered(sent('node1', 'node2', { type: 'vote-response', granted: false, term: 3 }));
  narrator.onDelivered(sent('node3', 'node2', { type: 'vote-response', granted: true, term: 3 }));
  role('node2', 'leader', 3);
  role('node1', 'follower', 3, '2');
  assert.deepEqual(told.slice(1), [
    'node3 hears from no leader, and asks whether it could win an election.',
    'node2 would not vote for node3.',
    'node2 starts term 3 and asks for votes.',
    'node2 leads in term 3: node3 voted for it.',
    'node1 learns of term 3, and steps down.',
    'node1 follows node2 in term 3.',
  ]);
});

test('the playground reports when a follower loses contact with the leader', () => {
  const { narrator, told } = narrated();
  narrator.onLogLine('node2', { msg: 'leader-gone', leader: '1', term: 2 });
  assert.deepEqual(told, ['node2 has lost its connections to node1, and a new one is refused.']);
});

test('the playground reports when an isolated leader steps down', () => {
  const { narrator, role, told } = narrated(0);
  role('node1', 'leader', 2);
  role('node1', 'follower', 2);
  role('node1', 'pre-candidate', 2);
  for (const _ of [1, 2]) narrator.onStatus('node1', status({ term: 2 }), undefined);
  assert.deepEqual(told.slice(1), [
    'node1 steps down in term 2.',
    'node1 hears from no leader, and asks whether it could win an election.',
    'node1 finds no majority for its pre-vote, and stays in term 2.',
  ]);
});

test('the playground reports membership changes', () => {
  const { narrator, told } = narrated();
  narrator.membersChanged([listed(1), listed(2), listed(9, 'node3', false)]);
  narrator.membersChanged([listed(1), listed(9, 'node3'), listed(4, 'node4', false)]);
  assert.deepEqual(told, [
    'node3 returns as a learner, with a new id.',
    'node3 has caught up, and becomes a voter.',
    'node4 joins as a learner.',
    'node2 is no longer a member.',
  ]);
});

const viewOf = (statuses: readonly (Partial<MemberStatus> | undefined)[], cut = ''): PlaygroundView => ({
  members: statuses.map((fields, at) => ({
    name: `node${at + 1}`,
    process: fields ? 'running' : 'wiped',
    status: fields && status({ id: at + 1, term: 4, ...fields }),
  })),
  voters: THREE,
  isCut: (one, other) => one !== other && (one === cut || other === cut),
});

test('the cluster summary reports a lost majority and any lost data', () => {
  const led = [{ role: 'leader' } as const, {}, {}];
  assert.match(summaryOf(viewOf(led, 'node3')).why, /2 take part: no other may fail/);
  assert.match(summaryOf(viewOf(led, 'node1')).text, /node1 still takes itself for the leader/);
  assert.match(summaryOf(viewOf([{}, {}, undefined], 'node1')).text, /no majority/);

  const loss = (...statuses: readonly (Partial<MemberStatus> | undefined)[]): string | undefined =>
    describeDataLoss(viewOf(statuses), { index: 9, term: 4 }, forked())?.why;
  assert.equal(loss({}, {}, undefined), undefined);
  assert.match(
    loss({ lastIndex: 9, lastTerm: 4, commitIndex: 8 }, undefined, undefined) ?? '',
    /entry 9.* survives on node1/,
  );
  assert.match(
    loss({ lastIndex: 9, lastTerm: 2, commitIndex: 6 }, undefined, undefined) ?? '',
    /^Up to 3 committed entries after entry 6/,
  );
  assert.match(loss(undefined, undefined, undefined) ?? '', /^All writes are gone/);
});

/**
 * Tests which members bootstrap the cluster when all members start with identical settings, including the expected cluster size
 * (QUORATE_EXPECT).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { staticIds } from '@quorate/replica';
import {
  ExpectedMembers,
  type Founder,
  type FounderAnswer,
  readFounders,
  together,
} from '../src/run/expected-members.js';

const [one, two, three, four] = ['one', 'two', 'three', 'four'].map((name, index) => ({
  name,
  peerAddress: `10.0.0.${index + 1}:7000`,
  instance: `folder of ${name}`,
})) as [Founder, Founder, Founder, Founder];
const itself: FounderAnswer = { kind: 'self' };
const absent: FounderAnswer = { kind: 'absent' };
const unclear: FounderAnswer = { kind: 'unclear' };
const empty = (founder: Founder): FounderAnswer => ({ kind: 'empty', founder });

test('all expected members found the cluster once each has reported an empty folder', () => {
  const members = new ExpectedMembers(3, one);
  assert.equal(members.learn([itself, absent, absent]), undefined);
  assert.equal(members.learn([itself, empty(two), unclear]), undefined);
  assert.deepEqual(members.learn([itself, empty(two), empty(three)]), [one, two, three]);
});

test('a member that answered once and is silent now is starting', () => {
  const members = new ExpectedMembers(3, one);
  assert.equal(members.learn([itself, empty(two), absent]), undefined);
  assert.deepEqual(members.learn([itself, absent, empty(three)]), [one, two, three]);
});

test('a member may leave its own address out', () => {
  const members = new ExpectedMembers(3, three);
  assert.deepEqual(members.learn([empty(one), empty(two)]), [three, one, two]);
});

test('the first addresses are the founders, and a member behind them waits to join', () => {
  const answers = [empty(one), empty(two), empty(three), itself];
  assert.equal(new ExpectedMembers(3, four).learn(answers), undefined);
  const seen = [itself, empty(two), empty(three), empty(four)];
  assert.deepEqual(new ExpectedMembers(3, one).learn(seen), [one, two, three]);
});

test('founders that have lost their folders found no second cluster beside a member that joined the first one', () => {
  const joined: FounderAnswer = { kind: 'unclear', isMember: true };
  assert.equal(new ExpectedMembers(3, one).learn([itself, empty(two), empty(three), joined]), undefined);
  assert.deepEqual(new ExpectedMembers(3, one).learn([itself, empty(two), empty(three), unclear]), [one, two, three]);
});

test('a founder that was interrupted takes the list of a quicker one', () => {
  const written = [one, two, three];
  const quicker: FounderAnswer = { kind: 'unclear', founders: written };
  assert.deepEqual(new ExpectedMembers(3, three).learn([quicker, absent, itself]), written);
});

test('a member that has lost its folder is no founder: the cluster must add it again', () => {
  const quicker: FounderAnswer = { kind: 'unclear', founders: [one, two, three] };
  const emptied = { ...three, instance: 'another folder' };
  assert.equal(new ExpectedMembers(3, emptied).learn([quicker, absent, itself]), undefined);
  assert.equal(new ExpectedMembers(3, emptied).learn([quicker, empty(two), itself]), undefined);
});

test('each founding makes a cluster of its own, whatever the order in which its founders are known', () => {
  const { clusterId } = staticIds(together([one, two, three]));
  assert.equal(staticIds(together([three, one, two])).clusterId, clusterId);
  assert.notEqual(staticIds(together([one, two, { ...three, instance: 'another folder' }])).clusterId, clusterId);
});

test('the answer of another member about founders is a list of them, or nothing', () => {
  assert.deepEqual(readFounders([one, { ...two, more: 1 }]), [one, two]);
  for (const wrong of [undefined, null, 'x', {}, [null], [{ ...one, instance: 5 }]]) {
    assert.equal(readFounders(wrong), undefined);
  }
});

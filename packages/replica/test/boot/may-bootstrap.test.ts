/** Tests the decision whether a member with an empty data directory may bootstrap a cluster. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type BootstrapPeer,
  type BootstrapPlan,
  bootstrapToken,
  mayBootstrap,
  mergeProbeResults,
  type ProbeResult,
} from '../../src/boot/may-bootstrap.js';

const [one, two, three, four] = ['one', 'two', 'three', 'four'].map((name, index) => ({
  name,
  peerAddress: `10.0.0.${index + 1}:7000`,
  instance: `directory of ${name}`,
})) as [BootstrapPeer, BootstrapPeer, BootstrapPeer, BootstrapPeer];
const itself: ProbeResult = { kind: 'self' };
const absent: ProbeResult = { kind: 'absent' };
const silent: ProbeResult = { kind: 'silent' };
const member: ProbeResult = { kind: 'member' };
const empty = (founder: BootstrapPeer): ProbeResult => ({ kind: 'empty', founder });

/** Returns the bootstrap members with which `self` bootstraps a cluster of three after these rounds, if it does. */
function founders(
  self: BootstrapPeer,
  ...rounds: readonly (readonly ProbeResult[])[]
): readonly BootstrapPeer[] | undefined {
  const findings = rounds.reduce((earlier, round) => mergeProbeResults(earlier, round, true), []);
  const verdict = mayBootstrap({ kind: 'together', size: 3, self, findings, alsoFound: [] }, false);
  return verdict.kind === 'go' ? verdict.value.founders : undefined;
}

it('[M9] a member that has belonged to a cluster never bootstraps a new one', () => {
  const plans: readonly BootstrapPlan[] = [
    { kind: 'alone', needs: 'all', findings: [], alsoFound: [] },
    { kind: 'together', size: 3, self: one, findings: [itself, empty(two), empty(three)], alsoFound: [] },
    { kind: 'listed', clusterId: 7, memberId: 1, size: 1, views: [], isLastCall: true },
  ];
  for (const plan of plans) {
    assert.deepEqual([mayBootstrap(plan, false).kind, mayBootstrap(plan, true).kind], ['go', 'refuse'], plan.kind);
  }
  assert.equal(mayBootstrap({ kind: 'join-only' }, false).kind, 'refuse');
});

describe('single-member bootstrap', () => {
  const cases: readonly (readonly [readonly ProbeResult['kind'][], majority: 'go' | 'wait', all: 'go' | 'wait'])[] = [
    [[], 'go', 'go'],
    [['self'], 'go', 'go'],
    [['empty', 'empty'], 'go', 'go'],
    [['empty', 'absent'], 'go', 'wait'],
    [['self', 'empty', 'absent'], 'go', 'wait'],
    [['self', 'empty', 'empty', 'absent', 'absent'], 'go', 'wait'],
    [['absent'], 'wait', 'wait'],
    [['self', 'absent', 'absent'], 'wait', 'wait'],
    [['empty', 'absent', 'absent'], 'wait', 'wait'],
    [['self', 'empty', 'absent', 'absent', 'absent'], 'wait', 'wait'],
    [['empty', 'silent'], 'wait', 'wait'],
    [['self', 'member', 'empty'], 'wait', 'wait'],
  ];
  for (const [kinds, majority, all] of cases) {
    it(`[M9] after [${kinds.join(', ')}], the verdict is ${majority} with --bootstrap and ${all} with --bootstrap-expect 1`, () => {
      const plan = { kind: 'alone', findings: kinds.map((kind) => ({ kind })), alsoFound: [] } as const;
      const verdicts = (['majority', 'all'] as const).map((needs) => mayBootstrap({ ...plan, needs }, false).kind);
      assert.deepEqual(verdicts, [majority, all]);
    });
  }

  it('an address of --join-also delays the bootstrap only if a cluster or a candidate responds there', () => {
    const candidate: ProbeResult = { kind: 'empty', founder: two, isCandidate: true };
    const verdicts = [absent, silent, empty(two), member, candidate].map(
      (found) => mayBootstrap({ kind: 'alone', needs: 'all', findings: [], alsoFound: [found] }, false).kind,
    );
    assert.deepEqual(verdicts, ['go', 'go', 'go', 'wait', 'wait']);
  });

  it('an empty member at an address of --join-also does not count towards the majority', () => {
    const found = { findings: [absent, absent], alsoFound: [empty(four), empty(three)] };
    assert.equal(mayBootstrap({ kind: 'alone', needs: 'majority', ...found }, false).kind, 'wait');
  });
});

describe('multi-member bootstrap', () => {
  it('the bootstrap waits until every member has reported an empty data directory', () => {
    assert.equal(founders(one, [itself, absent, absent]), undefined);
    assert.equal(founders(one, [itself, empty(two), silent]), undefined);
    assert.deepEqual(founders(one, [itself, empty(two), empty(three)]), [one, two, three]);
  });

  it('a peer that reported an empty data directory is still included after it stops responding', () => {
    const first = [itself, empty(two), absent];
    assert.deepEqual(founders(one, first, [itself, absent, empty(three)]), [one, two, three]);
    assert.equal(founders(one, first, [itself, member, empty(three)]), undefined);
    assert.equal(founders(one, first, [itself, member, absent], [itself, absent, empty(three)]), undefined);
  });

  it('a member may omit its own address from the join list', () => {
    assert.deepEqual(founders(three, [empty(one), empty(two)]), [three, one, two]);
  });

  it('only the first members in the join list take part in the bootstrap', () => {
    assert.equal(founders(four, [empty(one), empty(two), empty(three), itself]), undefined);
    assert.equal(founders(four, [empty(one), empty(two), empty(three)]), undefined);
    assert.deepEqual(founders(one, [itself, empty(two), empty(three), empty(four)]), [one, two, three]);
  });

  it('[M9] no cluster is bootstrapped while a member of an existing cluster responds at a join address', () => {
    const all = [itself, empty(two), empty(three)];
    assert.equal(founders(one, [...all, member]), undefined);
    assert.deepEqual(founders(one, [...all, itself]), [one, two, three]);
  });

  it('[M9] the bootstrap members wait for a later member of --join, which may have data', () => {
    const all = [itself, empty(two), empty(three)];
    for (const last of [absent, silent]) assert.equal(founders(one, [...all, empty(four), last]), undefined);
  });

  it('an address of --join-also delays the bootstrap only if a cluster responds there', () => {
    const plan = { kind: 'together', size: 3, self: one, findings: [itself, empty(two), empty(three)] } as const;
    const verdicts = [absent, silent, member].map((found) => mayBootstrap({ ...plan, alsoFound: [found] }, false).kind);
    assert.deepEqual(verdicts, ['go', 'go', 'wait']);
  });

  it('a member adopts the member list of a peer that bootstrapped first', () => {
    const quicker: ProbeResult = { kind: 'member', founders: [one, two, three] };
    assert.deepEqual(founders(three, [quicker, absent, itself]), [one, two, three]);
    assert.equal(founders({ ...three, instance: 'another' }, [quicker, empty(two), itself]), undefined);
  });

  it('the bootstrap token depends on the data directory ids but not on their order', () => {
    const token = bootstrapToken([one, two, three]);
    assert.equal(token, 'quorate directory of one directory of three directory of two');
    assert.equal(bootstrapToken([three, one, two]), token);
    assert.notEqual(bootstrapToken([one, two, { ...three, instance: 'another' }]), token);
  });
});

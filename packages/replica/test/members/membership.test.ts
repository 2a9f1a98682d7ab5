/** Decisions about requests to change the membership: planAdd, planAddByUrls, planUpdate, planPromote, planRemove. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ConfigState } from '@quorate/raft';
import { encodeMembers, MEMBER_LIST_FULL_BYTES, MemberList } from '../../src/members/member-list.js';
import {
  type AddRequest,
  type ClusterView,
  planAdd,
  planAddByUrls,
  planPromote,
  planRemove,
  planUpdate,
} from '../../src/members/membership.js';

const NEW_ID = 99;

function cluster(
  options: {
    voters?: number[];
    learners?: number[];
    active?: number[];
    unreachable?: number[];
    self?: number;
    /** Members that were added but have not started yet, so they have an id but no name. */
    unstarted?: number[];
    /** Learners that are to be promoted to voters once they have caught up. */
    toVote?: number[];
    /** Members that have been connected for a long time. */
    stable?: number[];
  } = {},
): ClusterView {
  const { unstarted = [], toVote = [] } = options;
  const { voters = [1, 2, 3], learners = [], active = [...voters, ...learners], self = 1 } = options;
  const config: ConfigState = { voters, learners, votersOutgoing: [], learnersNext: [], autoLeave: false };
  const memberList = new MemberList();
  const members = [...voters, ...learners].map((id) => ({
    id,
    name: unstarted.includes(id) ? '' : `node${id}`,
    peerAddress: `host${id}:1`,
    clientAddress: '',
    instance: `folder${id}`,
    promoteWhenCaughtUp: toVote.includes(id),
  }));
  memberList.applyConfigChange({ changes: [], transition: 'auto', context: encodeMembers(members) }, config);
  const { unreachable = [], stable = active } = options;
  return {
    self,
    memberList,
    config,
    isActive: (id) => active.includes(id),
    isUnreachable: (id) => unreachable.includes(id),
    isUp: (id) => active.includes(id) && !unreachable.includes(id),
    isCaughtUp: () => true,
    isStable: (id) => stable.includes(id) && !unreachable.includes(id),
  };
}

function request(changes: Partial<AddRequest> = {}): AddRequest {
  return {
    name: 'node4',
    peerAddress: 'host4:1',
    clientAddress: '',
    instance: 'folder4',
    promoteWhenCaughtUp: true,
    ...changes,
  };
}

it('a voter that catches up holds up a removal, but not the replacement of a lost member', () => {
  const view = { ...cluster({ active: [1, 3] }), isCaughtUp: (id: number) => id === 1 };
  const replacement = request({ name: 'node2', peerAddress: 'host2:1', instance: 'another' });
  assert.deepEqual([planRemove(view, 2).kind, planAdd(view, replacement, NEW_ID).kind], ['refused', 'change']);
});

/** Plans the admission of a new member. Returns its future role, or the error code if the admission is refused. */
function admit(view: ClusterView, peerUrls: string[], isLearner = false, isStrict = false): string {
  const plan = planAddByUrls(view, { peerUrls, isLearner, isStrict }, NEW_ID, 1);
  if (plan.kind === 'refused') return plan.failure.code;
  assert.ok(plan.kind === 'change');
  assert.deepEqual(plan.change.changes, [{ type: 'add-learner', member: NEW_ID }]);
  return plan.member.promoteWhenCaughtUp ? 'to vote' : 'to learn';
}

/**
 * Calls planRemove() for member `id`. Returns the result's `kind`, such as 'change', or the error code if the removal
 * is refused.
 */
function remove(view: ClusterView, id: number, isStrict = false): string {
  const plan = planRemove(view, id, isStrict);
  return plan.kind === 'refused' ? plan.failure.code : plan.kind;
}

/**
 * Plans an update of a member's peer URLs. Returns the member's new data as JSON, or the error code if the update is
 * refused.
 */
function update(id: number, peerUrls: string[]): string {
  const plan = planUpdate(cluster(), id, peerUrls);
  return plan.kind === 'refused' ? plan.failure.code : JSON.stringify(plan.publication);
}

describe('planAdd', () => {
  it('adds a new member as a learner', () => {
    const plan = planAdd(cluster(), request(), NEW_ID);
    assert.equal(plan.kind, 'change');
    assert.deepEqual(plan.kind === 'change' && plan.change.changes, [{ type: 'add-learner', member: NEW_ID }]);
  });

  it('returns the same member for a repeated request from the same data directory', () => {
    const plan = planAdd(cluster(), request({ name: 'node2', peerAddress: 'host2:1', instance: 'folder2' }), NEW_ID);
    assert.deepEqual([plan.kind, plan.kind === 'exists' && plan.member.id], ['exists', 2]);
  });

  it('recognizes an existing member by name and address when the request has no data directory id', () => {
    const plan = planAdd(cluster(), request({ name: 'node2', peerAddress: 'host2:1', instance: '' }), NEW_ID);
    assert.equal(plan.kind, 'exists');
  });

  it('[M1] uses a single configuration change to replace a member that lost its data directory', () => {
    const view = cluster({ active: [1, 3] });
    const plan = planAdd(view, request({ name: 'node2', peerAddress: 'host2:1', instance: 'another' }), NEW_ID);
    assert.equal(plan.kind, 'change');
    assert.deepEqual(plan.kind === 'change' && plan.change.changes, [
      { type: 'remove', member: 2 },
      { type: 'add-learner', member: NEW_ID },
    ]);
    assert.equal(plan.kind === 'change' && plan.replaces, 2);
  });

  it('[M2] does not replace a member that is running', () => {
    const plan = planAdd(cluster(), request({ name: 'node2', peerAddress: 'host2:1', instance: 'another' }), NEW_ID);
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'member-exists');
  });

  it('[M1] replaces an unreachable member without waiting for an election timeout', () => {
    const again = request({ name: 'node2', peerAddress: 'host2:1', instance: 'another' });
    assert.equal(planAdd(cluster({ unreachable: [2] }), again, NEW_ID).kind, 'change');
  });

  it('[M3] does not replace a member if the others would not form a quorum', () => {
    const view = cluster({ active: [1] });
    const plan = planAdd(view, request({ name: 'node2', peerAddress: 'host2:1', instance: 'another' }), NEW_ID);
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'configuration-refused');
  });

  it('refuses an address that another member already uses', () => {
    const plan = planAdd(cluster(), request({ peerAddress: 'host3:1' }), NEW_ID);
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'member-exists');
  });

  for (const peerAddress of ['', 'host', 'host:', ':1', 'host:port']) {
    it(`refuses the address "${peerAddress}"`, () => {
      const plan = planAdd(cluster(), request({ peerAddress }), NEW_ID);
      assert.equal(plan.kind === 'refused' && plan.failure.code, 'invalid-argument');
    });
  }

  it('refuses an invalid client address, and accepts an empty one', () => {
    const plan = planAdd(cluster(), request({ clientAddress: 'host' }), NEW_ID);
    assert.equal(plan.kind === 'refused' && plan.failure.message, '"host" is not an address: expected host:port');
    assert.equal(planAdd(cluster(), request({ clientAddress: '' }), NEW_ID).kind, 'change');
  });

  for (const name of ['a\nb', '\u001b[31mred']) {
    it(`refuses the name ${JSON.stringify(name)}`, () => {
      const plan = planAdd(cluster(), request({ name }), NEW_ID);
      assert.equal(
        plan.kind === 'refused' && plan.failure.message,
        "a member's name must not contain control characters",
      );
    });
  }

  for (const [field, charsMax] of [
    ['name', 10_000],
    ['peerAddress', 280],
    ['clientAddress', 280],
    ['instance', 280],
  ] as const) {
    it(`limits ${field} to ${charsMax} characters`, () => {
      const planOf = (chars: number) => planAdd(cluster(), request({ [field]: ':1'.padStart(chars, 'x') }), NEW_ID);
      assert.equal(planOf(charsMax).kind, 'change');
      const plan = planOf(charsMax + 1);
      assert.equal(
        plan.kind === 'refused' && plan.failure.message,
        `${field} has ${charsMax + 1} characters; allowed: ${charsMax}`,
      );
    });
  }

  it('refuses to enlarge a member list that has reached its size limit', () => {
    const view = cluster({ active: [1, 3] });
    view.memberList.applyPublication({ id: 3, name: 'x'.repeat(MEMBER_LIST_FULL_BYTES) });
    const grown = [
      planAdd(view, request({}), NEW_ID),
      planAddByUrls(view, { peerUrls: ['http://new:1'], isLearner: true }, NEW_ID, 1),
      planUpdate(view, 2, ['http://a:1', 'http://b:1']),
      planUpdate(view, 2, ['http://a-longer-name:1']),
    ];
    for (const plan of grown) assert.match(plan.kind === 'refused' ? plan.failure.message : '', /remove members first/);
    assert.equal(planUpdate(view, 2, ['http://other:1']).kind, 'update');
    assert.equal(planAdd(view, request({ name: 'node2', instance: 'another' }), NEW_ID).kind, 'change');
  });

  it('refuses a member without a name', () => {
    const plan = planAdd(cluster(), request({ name: '' }), NEW_ID);
    assert.equal(plan.kind === 'refused' && plan.failure.outcome, 'invalid');
  });
});

describe('planAddByUrls', () => {
  it('adds a member that is identified only by its peer URLs', () => {
    assert.equal(admit(cluster(), ['http://new:1']), 'to vote');
    assert.equal(admit(cluster(), ['http://new:1'], true), 'to learn');
    const plan = planAddByUrls(cluster(), { peerUrls: ['http://b:2', 'http://a:1'], isLearner: false }, NEW_ID, 1);
    assert.deepEqual(plan.kind === 'change' && plan.member, {
      id: NEW_ID,
      name: '',
      peerAddress: 'a:1',
      clientAddress: '',
      instance: '',
      promoteWhenCaughtUp: true,
      peerUrls: ['http://a:1', 'http://b:2'],
      clientUrls: [],
    });
  });

  it('refuses a URL that another member already uses', () => {
    assert.equal(admit(cluster(), ['http://new:1', 'http://host3:1']), 'member-exists');
  });

  it('refuses a second learner, unless the first is waiting for automatic promotion', () => {
    assert.equal(admit(cluster({ learners: [4] }), ['http://new:1'], true), 'too-many-learners');
    assert.equal(admit(cluster({ learners: [4], toVote: [4] }), ['http://new:1'], true), 'to learn');
  });

  it('refuses to add a third voter until the second has started', () => {
    assert.equal(admit(cluster({ voters: [1] }), ['http://new:1']), 'to vote');
    for (const place of [{ voters: [1, 2] }, { voters: [1], learners: [2], toVote: [2] }]) {
      const waiting = cluster({ ...place, unstarted: [2], active: [1] });
      assert.equal(admit(waiting, ['http://new:1']), 'not-enough-started');
      assert.equal(admit(waiting, ['http://new:1'], true), 'to learn');
    }
  });

  it('refuses a new voter when too few voters are up to form the larger quorum', () => {
    assert.equal(admit(cluster({ active: [1, 2] }), ['http://new:1']), 'unhealthy');
    assert.equal(admit(cluster({ unreachable: [3] }), ['http://new:1']), 'unhealthy');
    assert.equal(admit(cluster({ voters: [1, 2, 3, 4], active: [1, 2, 3] }), ['http://new:1']), 'to vote');
  });

  it('in strict mode, refuses a new member until enough voters have been connected for 5 s', () => {
    const young = cluster({ stable: [1, 2] });
    for (const isLearner of [false, true]) {
      assert.equal(admit(young, ['http://new:1'], isLearner, true), 'unhealthy');
      assert.equal(admit(young, ['http://host3:1'], isLearner, true), 'unhealthy');
      assert.equal(admit(cluster({ voters: [1], stable: [] }), ['http://new:1'], isLearner, true).slice(0, 3), 'to ');
    }
    assert.equal(admit(young, ['http://new:1']), 'to vote');
  });

  it('in strict mode, waits for a connected voter that has acknowledged nothing since its link broke', () => {
    const view = { ...cluster({ unreachable: [3] }), isStable: () => true };
    const plan = planAddByUrls(view, { peerUrls: ['http://new:1'], isLearner: false, isStrict: true }, NEW_ID, 1);
    assert.deepEqual(plan.kind === 'refused' && [plan.failure.code, plan.transient], ['unhealthy', 'new-leader']);
  });

  for (const urls of [
    [],
    ['new:1'],
    ['unix://new:1'],
    ['http://new'],
    ['http://new:0'],
    ['http://a:1', 'http://a:1'],
  ]) {
    it(`refuses the URLs "${urls.join(',')}"`, () => assert.equal(admit(cluster(), urls), 'invalid-argument'));
  }
});

describe('planUpdate', () => {
  it('accepts both new and unchanged peer URLs for a member', () => {
    const said = JSON.stringify({ id: 2, peerAddress: 'new:1', peerUrls: ['http://new:1'] });
    assert.equal(update(2, ['http://new:1']), said);
    assert.match(update(2, ['http://host2:1']), /host2:1/);
  });

  it('refuses an unknown member, a URL in use, and an invalid URL', () => {
    assert.equal(update(7, ['http://new:1']), 'member-not-found');
    assert.equal(update(2, ['http://host1:1']), 'member-exists');
    assert.equal(update(2, ['host2']), 'invalid-argument');
  });
});

describe('the member list', () => {
  it('derives URLs from the addresses of members that were added by earlier releases', () => {
    assert.deepEqual(cluster().memberList.get(2)?.peerUrls, ['http://host2:1']);
    assert.deepEqual(cluster().memberList.get(2)?.clientUrls, []);
    assert.deepEqual(MemberList.decode(cluster().memberList.encode()).list(), cluster().memberList.list());
  });

  it('accepts published URLs as well as bare addresses', () => {
    const known = cluster().memberList;
    known.applyPublication({ id: 2, name: 'b', peerAddress: 'new:1', clientAddress: 'new:2' });
    assert.deepEqual(known.get(2)?.peerUrls, ['http://new:1']);
    assert.deepEqual(known.get(2)?.clientUrls, ['http://new:2']);
    known.applyPublication({ id: 2, clientAddress: 'x:2', clientUrls: ['http://x:2', 'http://y:2'] });
    assert.deepEqual(known.get(2)?.clientUrls, ['http://x:2', 'http://y:2']);
    assert.deepEqual(known.get(2)?.peerAddress, 'new:1');
  });

  it('keeps a URL assigned to the first member that claimed it', () => {
    const known = cluster().memberList;
    known.applyPublication({ id: 1, peerAddress: 'new:1', peerUrls: ['http://new:1'] });
    known.applyPublication({ id: 2, peerAddress: 'new:1', peerUrls: ['http://new:1'] });
    assert.equal(known.get(2)?.peerAddress, 'host2:1');
  });

  it('[M4] keeps a member id bound to the first data directory that claimed it', () => {
    const known = cluster().memberList;
    known.applyPublication({ id: 2, name: 'thief', clientAddress: 'x:1', instance: 'another directory' });
    assert.equal(known.get(2)?.name, 'node2');
    assert.equal(known.get(2)?.instance, 'folder2');
  });
});

describe('planPromote', () => {
  it('refuses a member that is already a voter when the request requires a learner', () => {
    const plan = planPromote(cluster(), 2, undefined, true);
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'not-a-learner');
  });

  it('promotes a learner that has caught up', () => {
    const plan = planPromote(cluster({ learners: [4] }), 4, { match: 95, lastIndex: 100 });
    assert.deepEqual(plan.kind === 'change' && plan.change.changes, [{ type: 'add-voter', member: 4 }]);
  });

  it('formats member ids as hexadecimal in error messages', () => {
    const plans = [
      planPromote(cluster({ voters: [1, 2, 0xab] }), 0xab, undefined, true),
      planPromote(cluster({ learners: [0xab] }), 0xab, { match: 50, lastIndex: 100 }),
      planPromote(cluster(), 0xab, undefined),
    ];
    assert.deepEqual(
      plans.map((plan) => plan.kind === 'refused' && plan.failure.message),
      ['member ab is not a learner', "member ab has not caught up with the leader's log", 'no member has the id ab'],
    );
  });

  it('refuses a learner that has not caught up', () => {
    const plan = planPromote(cluster({ learners: [4] }), 4, { match: 50, lastIndex: 100 });
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'member-not-caught-up');
  });

  it('refuses an unresponsive learner', () => {
    const plan = planPromote(cluster({ learners: [4], active: [1, 2, 3] }), 4, { match: 100, lastIndex: 100 });
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'member-not-caught-up');
  });

  it('is a no-op for a voter', () => {
    assert.equal(planPromote(cluster(), 2, undefined).kind, 'done');
  });

  it('refuses an unknown member', () => {
    const plan = planPromote(cluster(), 7, undefined);
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'member-not-found');
  });
});

describe('planRemove', () => {
  it('removes a follower, even a dead one', () => {
    for (const active of [
      [1, 2, 3],
      [1, 3],
    ]) {
      const plan = planRemove(cluster({ active }), 2);
      assert.deepEqual(plan.kind === 'change' && plan.change.changes, [{ type: 'remove', member: 2 }]);
    }
  });

  it('hands leadership over before the leader is removed', () => {
    assert.equal(planRemove(cluster(), 1).kind, 'hand-over');
  });

  it('refuses to remove the last voter', () => {
    assert.equal(remove(cluster({ voters: [1] }), 1), 'configuration-refused');
    assert.equal(remove(cluster({ voters: [1] }), 1, true), 'not-enough-started');
    assert.equal(
      remove(cluster({ voters: [1], learners: [2], toVote: [2], unstarted: [2] }), 1, true),
      'not-enough-started',
    );
  });

  it('[M3] refuses a removal that would leave the cluster without a quorum', () => {
    for (const down of [{ active: [1, 2] }, { unreachable: [3] }]) {
      assert.equal(remove(cluster(down), 2), 'configuration-refused');
      assert.equal(remove(cluster(down), 2, true), 'unhealthy');
      assert.equal(remove(cluster(down), 3), 'change');
      assert.equal(remove(cluster(down), 3, true), 'change');
    }
  });

  it('in strict mode, refuses a removal until enough voters have been connected for 5 s', () => {
    const young = cluster({ stable: [1] });
    assert.equal(remove(young, 2), 'change');
    assert.equal(remove(young, 2, true), 'unhealthy');
    assert.equal(remove(cluster({ stable: [1, 3] }), 2, true), 'unhealthy');
    assert.equal(remove(cluster({ voters: [1, 2, 3, 4], stable: [1, 3, 4] }), 2, true), 'change');
    assert.equal(remove(cluster({ voters: [1, 2], stable: [1, 2] }), 2, true), 'change');
  });

  it('removes a learner regardless of which members are up', () => {
    assert.equal(remove(cluster({ learners: [4], active: [1, 2], stable: [] }), 4, true), 'change');
  });

  it('refuses an unknown member', () => {
    const plan = planRemove(cluster(), 7);
    assert.equal(plan.kind === 'refused' && plan.failure.code, 'member-not-found');
  });
});

/**
 * Tests whether a member with an empty data directory may create or join a cluster (decideBootstrap, decideJoin). Also
 * tests the log entries that bootstrap a cluster.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { noTrace } from '@quorate/io';
import {
  applyConfigChange,
  type ConfigState,
  decodeConfigChange,
  EMPTY_CONFIG,
  type InitialState,
} from '@quorate/raft';
import { staticBootstrapBatch } from '../../src/boot/bootstrap.js';
import { planSoleMember } from '../../src/boot/force-new-cluster.js';
import { startFromMemberList } from '../../src/boot/listed-start.js';
import { decideBootstrap, decideJoin } from '../../src/boot/static-bootstrap.js';
import { decodePeerView, encodePeerView, type KnownMember, type PeerView } from '../../src/members/peer-view.js';

const START = { clusterVersion: 1, revision: 1, timeMs: 0 };

const CLUSTER = 77;
const plan = { clusterId: CLUSTER, memberId: 1, size: 3 };

/** Returns the status (PeerView) that a member reports to its peers before it has bootstrapped the cluster. */
function founder(memberId: number, clusterId = CLUSTER): PeerView {
  return { isMember: false, clusterId, memberId, members: [], isRemoved: false };
}

function member(memberId: number, started: readonly number[] = [], changes: Partial<PeerView> = {}): PeerView {
  const members = [1, 2, 3].map((id) => known(id, started.includes(id)));
  return { isMember: true, clusterId: CLUSTER, memberId, members, isRemoved: false, ...changes };
}

function known(id: number, isStarted: boolean): KnownMember {
  return { id, name: `node${id}`, peerUrls: [`http://host${id}:1`], isStarted };
}

describe('bootstrap from a static member list', () => {
  it('a member starts as soon as all listed members have responded', () => {
    assert.equal(decideBootstrap(plan, [founder(2), founder(3)], false).kind, 'go');
    assert.equal(decideBootstrap(plan, [member(2), founder(3)], false).kind, 'go');
    assert.equal(decideBootstrap({ ...plan, size: 1 }, [], false).kind, 'go');
  });

  it('a member starts after a timeout if a majority of the listed members has responded', () => {
    assert.equal(decideBootstrap(plan, [founder(2)], false).kind, 'wait');
    assert.equal(decideBootstrap(plan, [founder(2)], true).kind, 'go');
    assert.equal(decideBootstrap({ ...plan, size: 4 }, [founder(2)], true).kind, 'wait');
  });

  it('a member keeps waiting as long as no other member responds', () => {
    const verdict = decideBootstrap(plan, [], true);
    assert.deepEqual(verdict, { kind: 'wait', reason: '1 of 3 members are up, and a quorum requires 2' });
  });

  it('a member can start for the first time after the other members have formed the cluster', () => {
    assert.equal(decideBootstrap(plan, [member(2, [2, 3]), member(3, [2, 3])], false).kind, 'go');
  });

  it('[M4] a member refuses to start if a peer reports that its id has been used before', () => {
    const verdict = decideBootstrap(plan, [member(2), member(3, [1])], true);
    assert.match(verdict.kind === 'refuse' ? verdict.reason : verdict.kind, /member 1 has already been bootstrapped/);
  });

  it('a member refuses to start if it was removed or if its peers belong to another cluster', () => {
    const removed = decideBootstrap(plan, [member(2, [], { isRemoved: true, members: [known(2, true)] })], true);
    assert.match(
      removed.kind === 'refuse' ? removed.reason : removed.kind,
      /permanently removed.*: restart this member/,
    );
    const foreign = decideBootstrap(plan, [member(2, [], { clusterId: 78 })], true);
    assert.match(foreign.kind === 'refuse' ? foreign.reason : foreign.kind, /cluster ID mismatch/);
  });

  it('duplicate responses and responses from another cluster are not counted', () => {
    for (const view of [founder(2, 78), founder(2, 0), founder(1)]) {
      assert.equal(decideBootstrap(plan, [view], true).kind, 'wait');
    }
    assert.equal(decideBootstrap(plan, [founder(2), founder(2)], false).kind, 'wait');
  });
});

describe('joining an existing cluster', () => {
  const listed = [1, 2, 3].map((id) => [`http://host${id}:1`]);
  const joining = { peerUrls: ['http://host1:1'], listed };

  it('a new member looks up its member id by its peer URLs', () => {
    const verdict = decideJoin(joining, [member(2, [2, 3]), member(3, [2, 3])], false);
    assert.deepEqual(verdict.kind === 'go' && [verdict.value.clusterId, verdict.value.memberId], [CLUSTER, 1]);
  });

  it('a new member joins after a timeout when some members do not respond', () => {
    assert.equal(decideJoin(joining, [], true).kind, 'wait');
    assert.equal(decideJoin(joining, [member(2, [2, 3])], false).kind, 'wait');
    assert.equal(decideJoin(joining, [member(2, [2, 3])], true).kind, 'go');
  });

  it("a new member joins only if it appears in at least one peer's member list", () => {
    const behind = member(2, [2, 3], { members: [known(2, true), known(3, true)] });
    assert.equal(decideJoin(joining, [behind, member(3, [2, 3])], false).kind, 'go');
    assert.equal(decideJoin(joining, [behind], false).kind, 'wait');
    const verdict = decideJoin(joining, [behind], true);
    assert.match(verdict.kind === 'refuse' ? verdict.reason : verdict.kind, /error validating peerURLs: no member/);
  });

  it('[M4] a member that has run before cannot join as a new member', () => {
    const verdict = decideJoin(joining, [member(2, [1, 2, 3])], true);
    assert.match(verdict.kind === 'refuse' ? verdict.reason : verdict.kind, /already been bootstrapped/);
  });

  it("a member cannot join if its configured member list differs from the cluster's", () => {
    const short = decideJoin({ ...joining, listed: listed.slice(0, 2) }, [member(2)], true);
    assert.match(short.kind === 'refuse' ? short.reason : short.kind, /member count is unequal/);
    const other = decideJoin({ ...joining, listed: [...listed.slice(0, 2), ['http://x:1']] }, [member(2)], true);
    assert.match(other.kind === 'refuse' ? other.reason : other.kind, /unmatched member/);
  });
});

describe('bootstrap timeout', () => {
  const members = [1, 2, 3].map((id) => ({ id, name: `node${id}`, peerUrls: [`http://host${id}:1`] }));
  const identity = { clusterId: 0, memberId: 0, name: 'node1', instance: 'x' };

  /**
   * Simulates a member that gets no responses from its peers. Returns how many seconds the member waits before it gives
   * up.
   */
  function waitAlone(isFromJoin: boolean): number | undefined {
    let seconds = 0;
    const seams = { clock: { nowMs: () => seconds * 1000 }, trace: noTrace };
    const meeting = startFromMemberList(
      seams,
      identity,
      { clusterId: CLUSTER, members, state: 'new' },
      { times: {}, wasMember: false, isFromJoin },
    );
    meeting.next();
    for (; seconds < 3600; seconds += 1) {
      const step = meeting.next({ views: new Map(), problems: '' });
      if (step.done !== true) continue;
      assert.equal(step.value, undefined);
      return seconds;
    }
    return undefined;
  }

  it('a member waits 10 s for discovered peers, but indefinitely for configured peers', () => {
    assert.equal(waitAlone(true), 10);
    assert.equal(waitAlone(false), undefined);
  });
});

describe('bootstrap log entries', () => {
  const members = [
    { id: 9, name: 'b', peerUrls: ['http://b:2380'] },
    { id: 4, name: 'a', peerUrls: ['http://a:2380', 'http://a:7001'] },
  ];
  const batch = staticBootstrapBatch(members);

  it('the entries are identical regardless of the order of the member list', () => {
    assert.deepEqual(staticBootstrapBatch(members.toReversed()), batch);
    assert.deepEqual(batch.hardState, { term: 1, vote: 0, commit: 2 });
    let config = EMPTY_CONFIG;
    for (const entry of batch.entries) config = applyConfigChange(config, decodeConfigChange(entry.data));
    assert.deepEqual(config.voters, [4, 9]);
  });

  it('[M5] the entries never change between releases', () => {
    const texts = batch.entries.map(({ data }) => Buffer.from(decodeConfigChange(data).context).toString());
    assert.deepEqual(texts, [
      '[{"id":4,"name":"a","peerAddress":"a:2380","clientAddress":"","instance":"","promoteWhenCaughtUp":false,' +
        '"peerUrls":["http://a:2380","http://a:7001"],"clientUrls":[]}]',
      '[{"id":9,"name":"b","peerAddress":"b:2380","clientAddress":"","instance":"","promoteWhenCaughtUp":false,' +
        '"peerUrls":["http://b:2380"],"clientUrls":[]}]',
    ]);
  });
});

describe('cluster view encoding', () => {
  it('round-trips a valid view and rejects malformed ones', () => {
    const view = member(2, [3]);
    assert.deepEqual(decodePeerView(encodePeerView(view)), view);
    for (const json of ['', '{}', 'null', '[]', JSON.stringify({ ...view, members: [{}] }), '{"isMember":true}']) {
      assert.throws(() => decodePeerView(Buffer.from(json)));
    }
  });
});

function config(voters: number[], learners: number[] = [], votersOutgoing: number[] = []): ConfigState {
  return { voters, learners, votersOutgoing, learnersNext: [], autoLeave: votersOutgoing.length > 0 };
}

function quiet(voters: number[]): InitialState {
  return {
    hardState: { term: 5, vote: 1, commit: 7 },
    applied: { index: 7, term: 5, config: config(voters) },
    compacted: { index: 7, term: 5 },
    entries: [],
  };
}

describe('forcing a single-member cluster', () => {
  for (const [what, from] of [
    ['one of three voters', config([1, 2, 3])],
    ['a learner', config([2, 3], [1])],
    ['a voter in a cluster with learners', config([1, 2], [3, 4])],
    ['a voter in a joint configuration', config([1, 2, 4], [], [1, 2, 3])],
  ] as const) {
    it(`configuration changes are appended to make ${what} the only member`, () => {
      const entries = [7, 8].map((index) => ({ index, term: 4, type: 'normal' as const, data: new Uint8Array(1) }));
      const made = planSoleMember(
        {
          hardState: { term: 5, vote: 2, commit: 7 },
          applied: { index: 7, term: 4, config: from },
          compacted: { index: 6, term: 4 },
          entries,
        },
        1,
        START,
      );
      assert.ok(made.kind === 'change');
      let present: ConfigState = from;
      for (const [position, entry] of made.batch.entries.entries()) {
        assert.deepEqual([entry.index, entry.term], [9 + position, 5]);
        present = applyConfigChange(present, decodeConfigChange(entry.data));
      }
      assert.deepEqual([present.voters, present.learners, present.votersOutgoing], [[1], [], []]);
      assert.deepEqual(made.batch.hardState, { term: 5, vote: 2, commit: 8 + made.batch.entries.length });
    });
  }

  it('the operation is a no-op for the only member and fails for a non-member', () => {
    assert.equal(planSoleMember(quiet([1]), 1, START).kind, 'done');
    assert.equal(planSoleMember(quiet([2, 3]), 1, START).kind, 'stranger');
    assert.equal(planSoleMember(quiet([]), 1, START).kind, 'stranger');
  });
});

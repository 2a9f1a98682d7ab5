/**
 * Tests frames that can be decoded but have invalid content. The receiver closes the sender's connection or rejects the
 * request, and nothing else is affected.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { type Entry, encodeConfigChange } from '@quorate/raft';
import { encodeCommand, putOf } from '@quorate/state-machine';
import { decodePeerMessage, PeerEncoder, type PeerMessage, WireError, type WireMessage } from '@quorate/transport/wire';
import type { Result } from '../src/common/failure.js';
import { encodeMembers } from '../src/members/member-list.js';
import { VirtualCluster, type VirtualMember } from './virtual-cluster.js';

/** Delivers the message to `to`. The result 'refused' means that a real network would close the sender's connection. */
function say(from: VirtualMember, to: VirtualMember, message: PeerMessage): 'taken' | 'refused' {
  const chunks = new PeerEncoder(nodePlatform).encode(message);
  try {
    to.driver?.frame(from.id, 'control', Buffer.concat(chunks));
    return 'taken';
  } catch (error) {
    assert.ok(error instanceof WireError, String(error));
    return 'refused';
  }
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function assertServes(cluster: VirtualCluster): void {
  for (const member of cluster.members) assert.equal(member.put('key', 'value').kind, 'put');
  cluster.catchUp();
}

const NOTHING = new Uint8Array(0);
const GARBAGE = Uint8Array.of(200, 200, 200, 200, 200, 200, 200, 200, 200);
const ADMIN = 1;

const FORWARDS: Readonly<Record<string, Uint8Array>> = {
  'an empty one': NOTHING,
  'a command of no bytes': Uint8Array.of(2),
  'a command that is none': Uint8Array.of(2, ...GARBAGE),
  'a command of another format': Uint8Array.of(0, 9, 9, 9),
  'a kind that nobody knows': Uint8Array.of(77, 1, 2, 3),
  'an operation that is no JSON': Uint8Array.of(ADMIN, ...GARBAGE),
  ...Object.fromEntries(
    [
      null,
      [],
      'text',
      { kind: 'constructor' },
      { kind: 'add', request: null },
      {
        kind: 'add',
        request: { name: 'x', peerAddress: 'x', clientAddress: '', instance: '', promoteWhenCaughtUp: true },
      },
      { kind: 'admit', request: { peerUrls: [], isLearner: false } },
      { kind: 'admit', request: { peerUrls: ['http://x:1', 'http://[::1'], isLearner: true } },
      { kind: 'update', id: -1, peerUrls: ['http://x:1'] },
      { kind: 'update', id: 1, peerUrls: ['x'] },
      { kind: 'promote', id: Number.MAX_SAFE_INTEGER },
      { kind: 'remove', id: 0 },
      { kind: 'transfer', target: -3 },
      { kind: 'publish', publication: { id: 4711, peerAddress: '' } },
      { kind: 'publish', publication: { id: 2, peerUrls: 'http://x:1' } },
      { kind: 'hold', member: -1, revision: -5 },
      { kind: 'hold', member: 2, revision: Number.MAX_SAFE_INTEGER, pausedRevision: 0 },
      { kind: 'places', term: -1, requestIds: [-1, 0] },
      { kind: 'places', term: 2, requestIds: [-1, Number.MAX_SAFE_INTEGER] },
    ].map((operation) => [JSON.stringify(operation), Uint8Array.of(ADMIN, ...json(operation))]),
  ),
};

const REPLIES: readonly (readonly ['ok' | 'refused' | 'unknown', string, Uint8Array])[] = [
  ['ok', 'placed', NOTHING],
  ['ok', 'placed', GARBAGE],
  ['ok', 'applied', NOTHING],
  ['ok', 'applied', Uint8Array.of(1, ...GARBAGE)],
  ['ok', '', NOTHING],
  ['ok', '', GARBAGE],
  ['ok', '', json({})],
  ['ok', '', json(null)],
  ['ok', 'unheard-of', GARBAGE],
  ['refused', 'busy', NOTHING],
  ['refused', 'busy', json(null)],
  ['refused', 'busy', json({ ok: true })],
  ['unknown', 'timeout', GARBAGE],
];

function context(bytes: Uint8Array): Uint8Array {
  return encodeConfigChange({ changes: [{ type: 'add-learner', member: 77 }], transition: 'auto', context: bytes });
}

describe('[N5] malformed messages', () => {
  it('a member keeps running when another member forwards malformed requests', () => {
    const cluster = new VirtualCluster(3);
    const [from] = cluster.followers as [VirtualMember];
    let requestId = Number.MAX_SAFE_INTEGER - 1_000;
    for (const [what, body] of Object.entries(FORWARDS)) {
      for (const to of cluster.members) {
        if (to === from) continue;
        requestId += 1;
        assert.equal(say(from, to, { kind: 'forward', requestId, body }), 'taken', what);
        cluster.run(50);
      }
    }
    for (const member of cluster.members) assert.equal(member.replica?.hasHalted, false);
    cluster.run(1_000);
    const other = cluster.members.find((member) => member !== from) as VirtualMember;
    assert.equal(other.put('key', 'value').kind, 'put');
  });

  it('a member keeps running when the leader sends a malformed response to a forwarded request', () => {
    for (const [status, reason, body] of REPLIES) {
      for (const kind of ['command', 'admin'] as const) {
        const cluster = new VirtualCluster(3);
        const [follower] = cluster.followers as [VirtualMember];
        const leader = cluster.theLeader;
        const asked = interceptForwards(leader);
        let result: Result<unknown> | undefined;
        const done = (given: Result<unknown>): void => void (result = given);
        if (kind === 'admin') follower.replica?.administer({ kind: 'promote', id: leader.id }, done);
        else {
          const operation = putOf('key', Buffer.from('value'));
          follower.replica?.execute(encodeCommand(nodePlatform, { operation, limits: undefined }), done);
        }
        cluster.until(() => asked.length > 0);
        say(leader, follower, { kind: 'forward-reply', requestId: asked[0] as number, status, reason, body });
        cluster.until(() => result !== undefined);
        assert.equal(follower.replica?.hasHalted, false);
      }
    }
  });

  it('a member keeps running when the leader appends a malformed configuration entry', () => {
    const cases: readonly (readonly ['taken' | 'refused', Uint8Array])[] = [
      ['refused', NOTHING],
      ['refused', GARBAGE],
      ['taken', context(GARBAGE)],
      ['taken', context(json(null))],
      ['taken', context(json([null]))],
      ['taken', context(json([{ id: 'x' }]))],
      ['taken', context(encodeMembers([]))],
    ];
    for (const [expected, data] of cases) {
      const cluster = new VirtualCluster(3);
      const [follower] = cluster.followers as [VirtualMember];
      const leader = cluster.theLeader;
      cluster.catchUp();
      // The append below is forged, so keep the follower's acknowledgement from reaching the leader.
      cluster.network.cut(follower.id, leader.id);
      const { lastIndex: previousIndex = 0, term = 0 } = leader.replica?.raft ?? {};
      const entries: readonly Entry[] = [{ index: previousIndex + 1, term, type: 'config', data }];
      const commit = previousIndex + 1;
      const parties = { from: leader.id, to: follower.id };
      const message: WireMessage = {
        type: 'append',
        ...parties,
        term,
        previousIndex,
        previousTerm: term,
        entries,
        commit,
      };
      assert.equal(say(leader, follower, { kind: 'raft', message }), expected);
      cluster.until(() => expected === 'refused' || follower.replica?.state.appliedIndex === commit);
      assert.equal(follower.replica?.hasHalted, false);
    }
  });

  it('a member keeps running when a snapshot is malformed', () => {
    const cluster = new VirtualCluster(3);
    const [follower] = cluster.followers as [VirtualMember];
    const leader = cluster.theLeader;
    const { term = 0 } = leader.replica?.raft ?? {};
    const config = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
    for (const [transferId, index] of [0, 1, 1_000, Number.MAX_SAFE_INTEGER].entries()) {
      const metadata = { index, term, config };
      say(leader, follower, { kind: 'snapshot-begin', transferId, term, metadata, totalBytesEstimate: 0 });
      for (const bytes of [GARBAGE, NOTHING]) {
        say(leader, follower, { kind: 'snapshot-chunk', transferId, offset: 0, last: true, bytes });
        cluster.run(50);
      }
      say(follower, leader, { kind: 'snapshot-ack', transferId, offset: index, status: 'installed' });
    }
    assertServes(cluster);
  });

  it('a member keeps running when a snapshot has an impossible term or configuration', () => {
    const cluster = new VirtualCluster(3);
    const [follower] = cluster.followers as [VirtualMember];
    const leader = cluster.theLeader;
    const { term = 0 } = leader.replica?.raft ?? {};
    const config = { voters: [1, 2, 3], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
    const cases = [
      { term: 0, metadata: { index: 1_000, term: 0, config } },
      { term, metadata: { index: 1_000, term: term + 1, config } },
      { term, metadata: { index: 1_000, term, config: { ...config, learners: [3] } } },
      { term, metadata: { index: 1, term, config: { ...config, learnersNext: [2] } } },
    ];
    for (const [transferId, begin] of cases.entries()) {
      const message = { kind: 'snapshot-begin', transferId, totalBytesEstimate: 0, ...begin } as const;
      assert.equal(say(leader, follower, message), 'refused');
    }
    assertServes(cluster);
  });

  it('a member keeps running when a message has an impossible term', () => {
    const cluster = new VirtualCluster(3);
    const [from] = cluster.followers as [VirtualMember];
    const to = cluster.theLeader;
    const parties = { from: from.id, to: to.id, term: 0 };
    const message: WireMessage = { type: 'heartbeat', ...parties, commit: 0, readContext: 0 };
    assert.equal(say(from, to, { kind: 'raft', message }), 'refused');
    assertServes(cluster);
  });
});

/** Intercepts the requests forwarded to `member`, and collects their ids in the returned array. */
function interceptForwards(member: VirtualMember): readonly number[] {
  const asked: number[] = [];
  const { driver } = member;
  assert.ok(driver);
  const frame = driver.frame.bind(driver);
  driver.frame = (from, channel, bytes): void => {
    const message = decodePeerMessage(nodePlatform, bytes, { from, to: member.id });
    if (message.kind === 'forward') asked.push(message.requestId);
    else frame(from, channel, bytes);
  };
  return asked;
}

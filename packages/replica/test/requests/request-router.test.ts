/** Tests how the leader handles and answers requests that other members forward to it. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { encodeCommand, putOf, type Response } from '@quorate/state-machine';
import { TCP_LIMITS } from '@quorate/transport/tcp';
import type { Forward, ForwardReply, PeerMessage } from '@quorate/transport/wire';
import type { Result } from '../../src/common/failure.js';
import { FORWARD_PART_BYTES_MAX, FORWARD_RESPONSE_BYTES_MAX } from '../../src/common/limits.js';
import { decodeFailure } from '../../src/requests/admin.js';
import { channelOf } from '../../src/requests/channels.js';
import { FORWARD_KINDS, ReplyBodies } from '../../src/requests/forwards.js';
import { RequestRouter, type RequestRouterDependencies } from '../../src/requests/request-router.js';
import { CommandRequest, Requests } from '../../src/requests/requests.js';

function forwardOf(requestId: number): Forward {
  const command = encodeCommand(nodePlatform, {
    operation: putOf('key', new Uint8Array(1)),
    limits: undefined,
  });
  const body = new Uint8Array(command.length + 1);
  body[0] = FORWARD_KINDS.command;
  body.set(command, 1);
  return { kind: 'forward', requestId, body };
}

function routerAtLeader(owner: Partial<RequestRouterDependencies>): RequestRouter {
  return new RequestRouter({
    requests: new Requests(),
    peers: { isUnreachable: () => false },
    platform: nodePlatform,
    refusal: () => undefined,
    isRemoved: () => false,
    proposeDate: () => undefined,
    checkQuota: () => undefined,
    stampMs: () => 0,
    isBlockingRequests: () => false,
    nowTick: () => 0,
    deadlineTick: () => 100,
    send: () => {},
    perform: () => {},
    requestTurn: () => {},
    faulted: assert.fail,
    ...owner,
  } as RequestRouterDependencies);
}

function leader(propose: () => number): RequestRouterDependencies['raft'] {
  const core = { progress: new Map() };
  const raft = { role: 'leader', leader: 1, core, propose: () => ({ accepted: true, index: propose(), term: 1 }) };
  return raft as unknown as RequestRouterDependencies['raft'];
}

/**
 * Forwards a request to the leader, and returns the leader's replies. The replies contain the full response, because
 * the forwarding member in this test gets no log entries from which to compute the response itself.
 */
function answerOf(valueCount: number): readonly ForwardReply[] {
  const sent: PeerMessage[] = [];
  const requests = new Requests();
  const router = routerAtLeader({
    raft: leader(() => 1),
    requests,
    appliedIndex: () => 1,
    send: (_to, message) => sent.push(message),
  });
  const { body } = forwardOf(7);
  body[0] = FORWARD_KINDS.command;
  router.receive(2, { kind: 'forward', requestId: 7, body });
  const keyValue = {
    key: 'k',
    value: new Uint8Array(1024 * 1024),
    createRevision: 1,
    modRevision: 1,
    version: 1,
    lease: 0n,
  };
  const previous = Array.from({ length: valueCount }, () => keyValue);
  requests.applied(1, 1, { kind: 'delete', revision: 5, deleted: previous.length, previous });
  return sent as readonly ForwardReply[];
}

describe('RequestRouter', () => {
  it('[R6] does not propose a duplicate request after its sender is removed from the cluster', () => {
    const removed = new Set<number>();
    let proposed = 0;
    const router = routerAtLeader({
      raft: leader(() => ++proposed),
      isRemoved: (member: number) => removed.has(member),
    });
    router.receive(2, forwardOf(7));
    router.receive(2, forwardOf(7));
    assert.equal(proposed, 1, 'a frame that arrives twice is one write');
    removed.add(2);
    router.membersChanged(new Set([1, 3]));
    router.receive(2, forwardOf(7));
    assert.equal(proposed, 1, 'also when its sender has left meanwhile');
    router.receive(3, forwardOf(7));
    assert.equal(proposed, 2);
  });

  it('[R4] responds with "not-leader" when a new leader overwrites a forwarded command', () => {
    const sent: PeerMessage[] = [];
    let proposed = 0;
    const requests = new Requests();
    const router = routerAtLeader({
      raft: leader(() => ++proposed),
      requests,
      send: (_to, message) => sent.push(message),
    });
    const { requestId, body } = forwardOf(7);
    body[0] = FORWARD_KINDS.command;
    router.receive(2, { kind: 'forward', requestId, body });
    requests.applied(1, 2, undefined);
    router.submitWaiting();
    assert.equal(proposed, 1);
    assert.deepEqual(
      (sent as ForwardReply[]).map(({ status, reason }) => [status, reason]),
      [['refused', 'not-leader']],
    );
  });

  it('[N5] reports an unknown outcome when the leader responds with an impossibly high log index', () => {
    const requests = new Requests(7);
    const router = routerAtLeader({ requests, appliedIndex: () => 1 });
    const outcomes: unknown[] = [];
    const done = (result: Result<Response>): void => void outcomes.push(result.ok || result.outcome);
    const owner = { resubmit: (): never => assert.fail(), faulted: (): never => assert.fail() };
    for (const [at, index] of [2, 2 ** 40].entries()) {
      requests.forward(new CommandRequest(new Uint8Array(1), { done }, 100, false, owner), 1, 1, 100);
      const body = new ReplyBodies(nodePlatform).placed({ index, term: 1 });
      router.receiveReply(1, { kind: 'forward-reply', requestId: 7 + at, status: 'ok', reason: 'placed', body });
    }
    assert.deepEqual(outcomes, ['unknown']);
    requests.applied(2, 1, { kind: 'put', revision: 5, previous: undefined });
    assert.deepEqual(outcomes, ['unknown', true]);
  });

  it('sends a response in parts if it is too large for one frame', () => {
    assert.ok(FORWARD_PART_BYTES_MAX + 1024 < TCP_LIMITS.frameBytesMax);
    assert.ok(FORWARD_RESPONSE_BYTES_MAX + 1024 < TCP_LIMITS.queues.append.bytes);
    const replies = answerOf(40);
    assert.equal(replies.length, 2);
    assert.deepEqual(new Set(replies.map(channelOf)), new Set(['append']));
    const requests = new Requests(7);
    const router = routerAtLeader({ requests, appliedIndex: () => 1 });
    let answer: Result<Response> | undefined;
    const done = (result: Result<Response>): void => void (answer = result);
    const owner = { resubmit: (): never => assert.fail(), faulted: (): never => assert.fail() };
    requests.forward(new CommandRequest(new Uint8Array(1), { done }, 100, false, owner), 1, 1, 100);
    for (const reply of replies) router.receiveReply(1, reply);
    assert.equal(answer?.ok === true && answer.value.kind === 'delete' && answer.value.previous?.length, 40);
  });

  it('reports that the write was applied if its response is too large to send', () => {
    const [reply] = answerOf(60) as [ForwardReply];
    assert.deepEqual([reply.requestId, reply.status, reply.reason], [7, 'unknown', 'answer-too-large']);
    const { message = '' } = decodeFailure(reply.body) ?? {};
    assert.match(message, /^applied, but its answer has 629\d+ bytes/);
    assert.ok(message.includes(String(FORWARD_RESPONSE_BYTES_MAX)), message);
  });
});

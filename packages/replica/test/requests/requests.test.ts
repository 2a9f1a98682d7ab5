/** Tests the states of a request, and the outcome of a request that ends in each state. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { withRequestId } from '@quorate/state-machine';
import { outcomeUnknown } from '../../src/common/failure.js';
import { WAITING_REQUESTS_MAX } from '../../src/common/limits.js';
import { NEVER, PENDING, ReceivedRequests } from '../../src/requests/received-requests.js';
import {
  type CommandDependencies,
  CommandRequest,
  type CommandWaiter,
  type Request,
  Requests,
} from '../../src/requests/requests.js';

const FAR = 1_000;

function command(ends: string[], name = 'request', deadlineTick = FAR): Request {
  const waiter: CommandWaiter = {
    done: (result) => ends.push(`${name} ${result.ok ? 'done' : `${result.code}/${result.outcome}`}`),
  };
  return new CommandRequest(new Uint8Array(1), waiter, deadlineTick, false, {
    resubmit: () => {},
    faulted: assert.fail,
  });
}

function proposed(ends: string[], name: string, term: number, deadlineTick = FAR) {
  return {
    term,
    deadlineTick,
    applied: () => void ends.push(`${name} applied`),
    overwritten: () => void ends.push(`${name} overwritten`),
    fail: ({ code }: { code: string }) => void ends.push(`${name} ${code}`),
  };
}

describe('ReceivedRequests', () => {
  it('[R6] accepts each request id only once per sender', () => {
    const taken = new ReceivedRequests();
    assert.equal(taken.register(2, 7), true);
    assert.equal(taken.register(2, 7), false);
    assert.equal(taken.register(3, 7), true);
    taken.forgetAllBut(new Set([3]));
    assert.equal(taken.register(3, 7), false);
  });

  it('rejects duplicate request ids, including ids that are too old to be remembered', () => {
    const taken = new ReceivedRequests();
    const last = 2 * WAITING_REQUESTS_MAX;
    for (let id = 1; id <= last; id++) taken.register(2, id);
    for (const id of [1, last - WAITING_REQUESTS_MAX, last]) assert.equal(taken.register(2, id), false);
    assert.equal(taken.find(2, 1), undefined);
    assert.equal(taken.find(2, last), PENDING);
  });

  it('accepts requests from a restarted sender, whichever request id it starts from', () => {
    const taken = new ReceivedRequests();
    const lives = [2 ** 51, 2 ** 50, 1, 2 ** 49];
    for (const first of lives) {
      for (let id = first; id < first + 2 * WAITING_REQUESTS_MAX; id++) assert.equal(taken.register(2, id), true);
    }
    // The sender's old connection may still deliver requests sent before its restart. The receiver must refuse those
    // requests.
    assert.equal(taken.register(2, 1 + WAITING_REQUESTS_MAX), false);
    assert.equal(taken.register(2, 2 ** 49 + WAITING_REQUESTS_MAX), false);
  });

  it('[R6] refuses a late request after reporting that the request never arrived', () => {
    const taken = new ReceivedRequests();
    for (const id of [7, 8]) taken.register(2, id);
    taken.record(2, 7, 100);
    assert.deepEqual(
      [7, 8, 9].map((id) => taken.find(2, id)),
      [100, PENDING, NEVER],
    );
    assert.equal(taken.register(2, 9), false);
    assert.equal(taken.register(2, 10), true);
  });
});

describe('Requests', () => {
  it("[R4] completes a proposal only if the applied entry has the proposal's term", () => {
    const ends: string[] = [];
    const requests = new Requests();
    requests.propose(5, proposed(ends, 'a', 2));
    requests.propose(6, proposed(ends, 'b', 2));
    requests.applied(5, 2, undefined);
    requests.applied(6, 3, undefined);
    assert.deepEqual(ends, ['a applied', 'b overwritten']);
    assert.equal(requests.pending, 0);
  });

  it('[R4] resubmits a command only when its log entry was overwritten', () => {
    const heard: unknown[] = [];
    const requests = new Requests();
    const owner: CommandDependencies = {
      resubmit: ({ data }) => void heard.push(['again', data[0]]),
      faulted: assert.fail,
    };
    const done = (result: unknown): void => void heard.push(result);
    for (const index of [5, 6, 7]) {
      const request = new CommandRequest(Uint8Array.of(index), { done }, FAR, false, owner);
      request.term = 2;
      requests.propose(index, request);
    }
    const value = { kind: 'put', revision: 10, previous: undefined } as const;
    requests.applied(5, 2, value);
    requests.applied(6, 3, value);
    requests.failUndecided();
    requests.applied(7, 2, value);
    assert.deepEqual(heard, [{ ok: true, value }, ['again', 6], outcomeUnknown]);
    assert.equal(requests.pending, 0);
  });

  it('[R4] keeps proposals pending until their log index is applied', () => {
    const ends: string[] = [];
    const requests = new Requests();
    for (const index of [5, 6, 7]) {
      requests.propose(index, proposed(ends, `a${index}`, 2));
      requests.propose(index, proposed(ends, `b${index}`, 4));
    }
    assert.deepEqual([ends, requests.pending], [[], 6]);
    requests.applied(5, 4, undefined);
    requests.applied(6, 2, undefined);
    assert.deepEqual(ends, ['b5 applied', 'a5 overwritten', 'b6 overwritten', 'a6 applied']);
    requests.failUndecided();
    assert.deepEqual(ends.slice(4), ['b7 outcome-unknown', 'a7 outcome-unknown']);
    assert.equal(requests.pending, 0);
  });

  it('[R4] treats pending proposals as overwritten once a later term is reached', () => {
    const ends: string[] = [];
    const requests = new Requests();
    requests.propose(7, proposed(ends, 'displaced', 2));
    requests.propose(8, proposed(ends, 'old', 2));
    requests.propose(7, proposed(ends, 'current', 4));
    requests.reachedTerm(2);
    assert.equal(requests.pending, 3);
    requests.reachedTerm(4);
    requests.propose(9, proposed(ends, 'late', 3));
    assert.deepEqual([ends, requests.pending], [['displaced overwritten', 'old overwritten', 'late overwritten'], 1]);
  });

  it('delays a response until its entry is applied locally or the deadline passes', () => {
    const told: number[] = [];
    const requests = new Requests();
    for (const index of [5, 6, 7]) requests.delay(index, 10 * index, () => told.push(index));
    requests.release(5);
    assert.deepEqual(told, [5]);
    requests.expire(60);
    assert.deepEqual(told, [5, 6]);
    requests.failAll(outcomeUnknown);
    assert.deepEqual([told, requests.pending], [[5, 6, 7], 0]);
  });

  it('[R5] reports an unknown outcome for a proposal whose log entry was replaced by a snapshot', () => {
    const ends: string[] = [];
    const requests = new Requests();
    requests.propose(5, proposed(ends, 'a', 2));
    requests.propose(9, proposed(ends, 'b', 2));
    requests.skippedTo(7);
    assert.deepEqual(ends, ['a outcome-unknown']);
    assert.equal(requests.pending, 1);
  });

  it('[R5] asks the current leader for the outcome of commands sent on a broken connection', () => {
    const ends: string[] = [];
    const requests = new Requests();
    const ids = ['a', 'b', 'c'].map((name, at) => requests.forward(command(ends, name), at === 2 ? 3 : 2, 4, FAR));
    const lostAt = (tick: number, term = 4): readonly number[] => requests.takeLost(2, term, tick, 10);
    assert.deepEqual(lostAt(1), []);
    requests.disconnected(2);
    assert.deepEqual(lostAt(1), ids.slice(0, 2));
    assert.deepEqual(lostAt(10), []);
    assert.deepEqual(lostAt(11), ids.slice(0, 2));
    assert.deepEqual(lostAt(21, 5), []);
    assert.deepEqual(ends, ['a outcome-unknown/unknown', 'b outcome-unknown/unknown']);
    requests.giveUp(3);
    assert.equal(ends.length, 3);
  });

  it('[R5] reports an unknown outcome after the leader ignores four queries about a command', () => {
    const ends: string[] = [];
    const requests = new Requests();
    requests.forward(command(ends, 'a'), 2, 4, FAR);
    requests.disconnected(2);
    for (const tick of [1, 11, 21, 31]) assert.equal(requests.takeLost(2, 4, tick, 10).length, 1);
    assert.equal(requests.takeLost(2, 4, 41, 10).length, 0);
    assert.deepEqual(ends, ['a outcome-unknown/unknown']);
  });

  it('accepts only one response, and only from the member that was asked', () => {
    const requests = new Requests();
    const id = requests.forward(command([]), 2, 1, FAR) ?? 0;
    assert.equal(requests.takeForwarded(id, 3), undefined);
    assert.ok(requests.takeForwarded(id, 2));
    assert.equal(requests.takeForwarded(id, 2), undefined);
  });

  it('fails a forwarded request if the leader changes and the old leader does not respond in time', () => {
    const ends: string[] = [];
    const requests = new Requests();
    requests.forward(command(ends, 'a'), 2, 1, FAR);
    requests.forward(command(ends, 'b'), 3, 1, FAR);
    const data = withRequestId(nodePlatform, new Uint8Array(2), {
      session: 1,
      sinceMs: 1,
      number: 0,
      lowest: 0,
      nonce: 0,
    });
    requests.forward(Object.assign(command(ends, 'numbered'), { data }), 2, 1, FAR);
    requests.leaderChanged(3, 0, { heartbeatTicks: 2, electionTicks: 10 }, () => false);
    requests.expire(2);
    assert.deepEqual(ends.splice(0), ['numbered outcome-unknown/unknown']);
    requests.expire(10);
    assert.deepEqual(ends, ['a outcome-unknown/unknown']);
  });

  it('reports an unknown outcome for a timed-out request only if it was already proposed', () => {
    const ends: string[] = [];
    const requests = new Requests();
    requests.wait(command(ends, 'waiting', 10));
    requests.propose(5, proposed(ends, 'proposed', 2, 10));
    requests.expire(9);
    assert.deepEqual(ends, []);
    requests.expire(10);
    assert.deepEqual(ends, ['waiting no-leader/rejected', 'proposed outcome-unknown']);
    assert.equal(requests.failedTotal, 2);
  });
});

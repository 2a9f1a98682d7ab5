/** Tests when the driver runs a member's ticks, and how it handles errors thrown by the member. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { putOf } from '@quorate/state-machine';
import { EscapedError, type HaltReason } from '../src/driver.js';
import { ELECTION_MS, TICK_MS, VirtualCluster, type VirtualMember } from './virtual-cluster.js';

function ticksOf({ replica }: VirtualMember): number {
  return replica?.raft.core.ticks ?? 0;
}

/**
 * Counts the event loop iterations that pass before the member processes its pending writes. The parameter `first` is
 * the number of writes in the first iteration. After that, one write arrives per iteration, for `further` iterations.
 */
function roundsUntilTurn(first: number, further: number, roundMs: number): number {
  const cluster = new VirtualCluster(1);
  const member = cluster.theLeader;
  const replica = member.replica ?? assert.fail();
  const write = (): unknown => member.execute(putOf('key', Buffer.from('value')));
  // First send two writes together, to make the member start batching its inputs. Under lighter load, it would process
  // each input at once.
  const answers = [write(), write()] as { result?: unknown }[];
  cluster.until(() => answers.every(({ result }) => result !== undefined));
  member.turnDelayMs = roundMs;
  const { turns } = member;
  let rounds: number | undefined;
  const turn = replica.turn.bind(replica);
  replica.turn = () => {
    rounds ??= member.turns - turns;
    turn();
  };
  for (let n = 0; n < first; n++) write();
  for (let round = 1; round <= further; round++) cluster.after((round + 0.5) * roundMs, write);
  cluster.until(() => rounds !== undefined);
  return rounds ?? 0;
}

describe('input batching', () => {
  it('processes a single input without waiting for more', () => {
    assert.equal(roundsUntilTurn(1, 0, 0.01), 1);
  });

  it('continues until an event loop iteration brings no new input', () => {
    assert.equal(roundsUntilTurn(2, 0, 0.01), 2);
    assert.equal(roundsUntilTurn(2, 3, 0.01), 5);
  });

  it('stops after eight extra event loop iterations or 1 ms, whichever comes first', () => {
    assert.equal(roundsUntilTurn(2, 50, 0.01), 9);
    assert.equal(roundsUntilTurn(2, 50, 0.4), 3);
  });
});

describe('tick scheduling', () => {
  it('only one tick fires after a long pause, and then the normal schedule resumes', () => {
    const cluster = new VirtualCluster(1);
    const member = cluster.theLeader;
    const before = ticksOf(member);
    member.pause();
    cluster.run(10.5 * TICK_MS);
    member.release();
    cluster.run(1);
    assert.equal(ticksOf(member) - before, 1);
    cluster.run(10 * TICK_MS);
    assert.equal(ticksOf(member) - before, 11);
  });

  it('an idle member processes ticks in batches without dropping any', () => {
    const cluster = new VirtualCluster(3);
    cluster.run(4 * ELECTION_MS);
    const term = cluster.theLeader.replica?.raft.term;
    for (const member of cluster.members) {
      const times: number[] = [];
      const { replica } = member;
      const tick = replica?.tick.bind(replica);
      Object.assign(replica as object, {
        tick: () => {
          times.push(cluster.nowMs);
          tick?.();
        },
      });
      cluster.run(100 * TICK_MS);
      assert.ok(Math.abs(times.length - 100) <= 10, `${times.length} ticks in the time of 100`);
      assert.ok(new Set(times).size <= 30, `${new Set(times).size} wake-ups`);
    }
    assert.equal(cluster.theLeader.replica?.raft.term, term);
  });

  it('an idle follower processes overdue ticks before it handles an incoming message', () => {
    const cluster = new VirtualCluster(3);
    cluster.run(4 * ELECTION_MS);
    const follower = cluster.followers[0] ?? assert.fail();
    const replica = follower.replica ?? assert.fail();
    assert.ok(replica.deferrableTicks > 0, 'the follower is idle');
    const frame = replica.frame.bind(replica);
    /**
     * How far the follower's ticks lag behind the clock, in milliseconds. One sample is taken for each received frame.
     */
    const lagsMs: number[] = [];
    replica.frame = (...input) => {
      lagsMs.push(cluster.nowMs - ticksOf(follower) * TICK_MS);
      frame(...input);
    };
    // Vary the pause between reads, so that zero, one or several ticks are due when a frame arrives.
    for (let pauseMs = 1; pauseMs < 4 * TICK_MS; pauseMs += 3) {
      cluster.theLeader.replica?.read(() => {});
      cluster.run(pauseMs);
    }
    assert.ok(lagsMs.length > 20 && replica.deferrableTicks > 0, 'the follower got frames, and is still idle');
    assert.ok(Math.max(...lagsMs) - Math.min(...lagsMs) < TICK_MS, `lags: ${lagsMs.join()}`);
  });

  it('ticks do not drift when they are due at fractional milliseconds', () => {
    const cluster = new VirtualCluster(1);
    const member = cluster.theLeader;
    const [before, begunMs] = [ticksOf(member), cluster.nowMs];
    for (let n = 0; n < 100; n += 1) {
      member.pause();
      cluster.run(0.75 * TICK_MS);
      member.release();
      cluster.run(1);
    }
    const expected = (cluster.nowMs - begunMs) / TICK_MS;
    const counted = ticksOf(member) - before;
    assert.ok(Math.abs(counted - expected) <= 1, `${counted} ticks in the time of ${expected}`);
  });
});

const defect = new Error('a defect');
const fail = (): never => {
  throw defect;
};

/** Starts a cluster and lets the callback break its leader. Returns the reason why the leader halts. */
function reasonAfter(breakIt: (member: VirtualMember) => void): HaltReason | undefined {
  const cluster = new VirtualCluster(3);
  const member = cluster.theLeader;
  const reasons: HaltReason[] = [];
  member.halted = (reason) => reasons.push(reason);
  breakIt(member);
  cluster.run(ELECTION_MS);
  assert.equal(reasons.length, 1);
  const ticks = ticksOf(member);
  cluster.run(4 * ELECTION_MS);
  assert.equal(ticksOf(member), ticks, 'nothing goes on');
  assert.ok(cluster.members.some((other) => other !== member && other.replica?.raft.role === 'leader'));
  return reasons[0];
}

describe('uncaught errors', () => {
  for (const name of ['turn', 'tick', 'frame', 'introduced'] as const) {
    it(`an error in ${name}() halts the member`, () => {
      const reason = reasonAfter(({ replica, driver }) => {
        Object.assign(replica as object, { [name]: fail });
        if (name === 'introduced') driver?.introduced({ peer: { id: 2, address: 'a:1' }, version: 1, mark: undefined });
        if (name === 'turn') driver?.requestTurn();
      });
      assert.ok(reason instanceof EscapedError);
      assert.equal(reason.cause, defect);
    });
  }
});

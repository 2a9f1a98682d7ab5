/** Tests how the time of a request is divided into phases, with a scripted member. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LogProgress, type RequestKind } from '../../src/member/reports/log-progress.js';

class Scripted {
  readonly raft = { lastIndex: 5, persistedIndex: 5, commit: 5, leader: 1 };
  readonly state = { appliedIndex: 5 };
  readonly turns = { isRunning: false, startedMs: 0, readsServed: 0 };
  #nowMs = 0;
  readonly #progress = new LogProgress({ nowMs: () => this.#nowMs }, this);

  constructor() {
    this.turn(0);
  }

  begin(atMs: number, changes: Partial<Scripted['raft']> = {}): void {
    Object.assign(this.turns, { isRunning: true, startedMs: atMs });
    Object.assign(this.raft, changes);
    this.state.appliedIndex = this.raft.commit;
  }

  turn(atMs: number, changes: Partial<Scripted['raft']> = {}): void {
    this.begin(atMs, changes);
    this.turns.isRunning = false;
    this.#progress.turnEnded();
  }

  /** Returns wait, disk, replication and apply of a request that arrived at 100 ms. */
  phases(kind: RequestKind, nowMs: number, hasResult = true): readonly number[] {
    this.#nowMs = nowMs;
    const { waitMs, diskMs, replicationMs, applyMs } = this.#progress.phasesOf(kind, 100, hasResult);
    return [waitMs, diskMs, replicationMs, applyMs];
  }
}

describe('request latency breakdown', () => {
  it("a write's latency is split into queueing, disk, replication and apply time", () => {
    const member = new Scripted();
    member.turn(110, { lastIndex: 6 });
    member.turn(130, { persistedIndex: 6 });
    member.begin(430, { commit: 6 });
    assert.deepEqual(member.phases('write', 470), [10, 20, 300, 40]);
    member.turn(430);
    assert.deepEqual(member.phases('write', 470), [10, 20, 300, 40]);
  });

  it('time spent queued behind other writes is not counted as disk time', () => {
    const member = new Scripted();
    for (let index = 6; index < 50; index += 1) {
      member.turn(50 + 10 * index, { lastIndex: index, persistedIndex: index - 1, commit: index - 1 });
    }
    member.turn(550, { lastIndex: 50, persistedIndex: 49, commit: 49 });
    member.begin(560, { persistedIndex: 50, commit: 50 });
    assert.deepEqual(member.phases('write', 561), [450, 10, 0, 1]);
  });

  it('disk time is counted only until the write commits, even if the local disk is still writing', () => {
    const member = new Scripted();
    member.turn(100, { lastIndex: 6 });
    member.begin(500, { commit: 6 });
    assert.deepEqual(member.phases('write', 500), [0, 400, 0, 0]);
  });

  it('a timed-out write shows the phase in which it was stuck', () => {
    const member = new Scripted();
    assert.deepEqual(member.phases('write', 200, false), [100, 0, 0, 0]);
    member.turn(200, { lastIndex: 6 });
    assert.deepEqual(member.phases('write', 300, false), [100, 100, 0, 0]);
    member.turn(300, { persistedIndex: 6 });
    assert.deepEqual(member.phases('write', 900, false), [100, 100, 600, 0]);
  });

  it('a read reports time spent waiting for a leader separately from time spent waiting for a quorum', () => {
    const member = new Scripted();
    member.turn(50, { leader: 0 });
    member.turn(400, { leader: 2 });
    member.begin(450);
    assert.deepEqual(member.phases('read', 460), [300, 0, 50, 10]);
  });

  it('serializable reads and logins each report all their latency in a single phase', () => {
    assert.deepEqual(new Scripted().phases('read', 500), [0, 0, 0, 400]);
    assert.deepEqual(new Scripted().phases('other', 500), [400, 0, 0, 0]);
  });
});

/** A leader removes members that have been silent for too long (QUORATE_REMOVE_ABSENT_AFTER). */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import type { MemberMetrics } from '@quorate/member';
import { FakeMember, info } from '@quorate/testkit/servers/fake-member';
import { AbsentMemberRemover } from '../../src/startup/absent-members.js';
import { createLog } from '../../src/startup/log.js';

class Scene {
  readonly member = new FakeMember();
  readonly #received: Record<number, number> = {};
  readonly #absent: AbsentMemberRemover;
  #nowMs = 0;

  constructor(size: number, keep = 3) {
    this.member.members = Array.from({ length: size }, (_, index) =>
      info(index + 1, `node${index + 1}`, `${index}:1`, ''),
    );
    const metrics = this.member.metrics();
    this.member.metrics = (): MemberMetrics => ({
      ...metrics,
      // A member that the leader cannot reach goes on asking for votes.
      peerBytesReceived: Object.fromEntries(this.member.members.map(({ id }) => [id, this.#nowMs])),
      peerAcknowledgements: { ...this.#received },
    });
    const log = createLog({ level: 'silent', format: 'json', write: () => {} });
    this.#absent = new AbsentMemberRemover(this.member, log, { afterMs: 60_000, keep, nowMs: () => this.#nowMs });
  }

  /**
   * Advances the clock one second at a time, and runs the absence check after each second. Only the listed members
   * acknowledge during that time. Returns the ids of the members that are still in the cluster.
   */
  async pass(seconds: number, ...heard: readonly number[]): Promise<readonly number[]> {
    for (let passed = 0; passed < seconds; passed += 1) {
      this.#nowMs += 1000;
      for (const id of heard) this.#received[id] = (this.#received[id] ?? 0) + 1;
      this.#absent.check();
      await new Promise(setImmediate);
    }
    return this.member.members.map(({ id }) => id);
  }

  standStill(seconds: number): void {
    this.#nowMs += seconds * 1000;
  }
}

test('a member is removed only after it has been unresponsive for the full configured timeout', async () => {
  const scene = new Scene(5);
  assert.deepEqual(await scene.pass(50, 2, 3, 4), [1, 2, 3, 4, 5]);
  assert.deepEqual(await scene.pass(30, 2, 3), [1, 2, 3, 4]);
  assert.deepEqual(await scene.pass(60, 2, 3), [1, 2, 3]);
});

test('an absent member is not removed if the cluster would shrink below its expected size', async () => {
  const scene = new Scene(3);
  assert.deepEqual(await scene.pass(600, 2), [1, 2, 3]);
});

test('automatic removal never reduces the number of voters below three', async () => {
  for (const expected of [1, 2]) assert.deepEqual(await new Scene(4, expected).pass(200, 2), [1, 2, 4]);
});

test('learners are not counted as voters when deciding whether an absent member can be removed', async () => {
  const scene = new Scene(4);
  scene.member.members = scene.member.members.map((member) => ({ ...member, voter: member.id !== 4 }));
  assert.deepEqual(await scene.pass(600, 2, 4), [1, 2, 3, 4]);
  assert.deepEqual(await scene.pass(600, 2), [1, 2, 3]);
});

test('a member removed for being absent is allowed to rejoin', async () => {
  const scene = new Scene(4);
  const remove = mock.method(scene.member.cluster, 'remove');
  await scene.pass(70, 2, 3);
  assert.deepEqual(remove.mock.calls[0]?.arguments, [4, { mayRejoin: true }]);
});

test('a member counts the time that a peer is absent only while running as the leader', async () => {
  const scene = new Scene(4);
  await scene.pass(50, 2, 3);
  scene.standStill(600);
  assert.deepEqual(await scene.pass(50, 2, 3), [1, 2, 3, 4]);
  scene.member.role = 'follower';
  await scene.pass(600);
  scene.member.role = 'leader';
  assert.deepEqual(await scene.pass(50, 2, 3), [1, 2, 3, 4]);
  assert.deepEqual(await scene.pass(20, 2, 3), [1, 2, 3]);
});

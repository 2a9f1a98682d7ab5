/** Tests which endpoint a client accepts as its leader. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type MessageInit, StatusResponse } from '@quorate/proto';
import { findLeader } from '../src/calls/leader-search.js';
import type { Connection } from '../src/transport/connection.js';

type Status = MessageInit<StatusResponse>;

const HOME: Status = { header: { clusterId: 9n, memberId: 1n }, leader: 2n, raftTerm: 3, raftIndex: 10 };
const LEADER: Status = { ...HOME, header: { clusterId: 9n, memberId: 2n } };

/** Returns whether the second endpoint is taken. The home's status takes 20 ms. */
async function isTaken(
  t: TestContext,
  other: Status | undefined,
  tookMs = 20,
  origin = 'http://other:1',
): Promise<boolean> {
  let [nowMs, isOpen] = [0, false];
  const clock = t.mock.method(performance, 'now', () => nowMs);
  const home = { origin: 'http://home:1', isOpen: true } as Connection;
  const found = await findLeader(
    {
      origins: [home.origin, origin],
      dial: () => {
        isOpen = true;
        return { destroy: (): void => void (isOpen = false) } as Connection;
      },
      status: async (connection) => {
        nowMs += connection === home ? 20 : tookMs;
        const status = connection === home ? HOME : other;
        return status && StatusResponse.decode(StatusResponse.encode(status));
      },
    },
    home,
  );
  clock.mock.restore();
  assert.equal(isOpen, found !== undefined, 'only the connection to the leader stays open');
  return isOpen;
}

test('the client sends writes directly to the leader only if the leader is reachable and has low latency', async (t) => {
  assert.equal(await isTaken(t, LEADER), true);
  assert.equal(await isTaken(t, undefined), false);
  assert.equal(await isTaken(t, LEADER, 60), false);
  assert.equal(await isTaken(t, LEADER, 20, 'https://other:1'), false);
});

test("the leader search ignores members that are not the current leader of the client's cluster", async (t) => {
  const changes: readonly Status[] = [
    { header: { clusterId: 9n, memberId: 3n } },
    { leader: 0n },
    { header: { clusterId: 8n, memberId: 2n } },
    { raftTerm: 2 },
    { raftIndex: 5 },
  ];
  for (const change of changes) assert.equal(await isTaken(t, { ...LEADER, ...change }), false);
});

/** Tests that an open connection carries no frame once either side knows that the two belong to different histories. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { HELLO_DIRECTORY_IDS_MAX } from '../../src/tcp/handshake.js';
import type { DirectoryId } from '../../src/wire/directory-ids.js';
import { TestMember } from './support.js';

interface Side {
  readonly member: TestMember;
  readonly judge: { marks: readonly DirectoryId[] };
}

/** Starts two members that dial each other, and waits until a frame has passed from the first to the second. */
async function connected(t: TestContext): Promise<readonly [Side, Side]> {
  const start = async (id: number): Promise<Side> => {
    const judge = { marks: [], isForked: (theirs: readonly DirectoryId[]) => theirs[0]?.listedAt === 7 };
    const member = await TestMember.start(id, { history: () => judge });
    t.after(() => member.network.close());
    return { member, judge };
  };
  const sides = [await start(1), await start(2)] as const;
  for (const { member } of sides) member.network.setPeers(sides.map((side) => side.member));
  sides[0].member.send(2, 'append', 'before');
  await waitUntil(() => sides[1].member.texts('append').length === 1, 'the first frame has arrived');
  return sides;
}

async function assertRefused(sender: Side, receiver: Side): Promise<void> {
  sender.member.send(2, 'append', 'after');
  const isClosed = (): boolean =>
    receiver.member.log.events.some(({ name, channel }) => name === 'network.inbound-closed' && channel === 'append');
  await waitUntil(isClosed, 'the connection is closed');
  assert.deepEqual(receiver.member.texts('append'), ['before']);
}

it('[M9] frames are rejected if two peers have different data directory ids on record for the same member', async (t) => {
  const [sender, receiver] = await connected(t);
  const shared = Array.from({ length: HELLO_DIRECTORY_IDS_MAX }, (_, at) => ({ id: 10 + at, mark: at }));
  sender.judge.marks = [...shared, { id: 3, mark: 1 }];
  receiver.judge.marks = [{ id: 3, mark: 2 }];
  await assertRefused(sender, receiver);
});

it('[M9] a member rejects traffic from a peer whose membership history has diverged', async (t) => {
  const [sender, receiver] = await connected(t);
  sender.judge.marks = [{ id: 3, mark: 1, listedAt: 7 }];
  await assertRefused(sender, receiver);
  await waitUntil(() => sender.member.log.refused[0]?.reason === 'other-cluster', 'the hello is refused');
});

it('an established connection is rejected when the peers discover conflicting data directory ids', async (t) => {
  const [sender, receiver] = await connected(t);
  sender.judge.marks = [{ id: 3, mark: 1 }];
  sender.member.send(2, 'append', 'agreed');
  await waitUntil(() => receiver.member.texts('append').length === 2, 'the second frame has arrived');
  assert.deepEqual(sender.member.log.unreachable, []);
  assert.equal(receiver.member.log.received.pop()?.text, 'agreed');
  receiver.judge.marks = [{ id: 3, mark: 2 }];
  await assertRefused(sender, receiver);
});

/**
 * Fault plan that cuts the power during a long log write, so that only part of the write reaches the disk. It detects a
 * member that then forgets committed membership changes and gets elected by former voters. The plan needs five voters.
 *
 * 1. Two followers, `victim` and `away`, are cut off from the leader.
 * 2. The leader demotes `away` to a learner, and then another follower, `last`.
 * 3. `victim` reconnects and saves both demotions in one long write. The write spans several log frames and ends with
 *    the commit index.
 * 4. `victim` loses power during that write.
 * 5. `victim` restarts and campaigns, but can reach only `away` and `last`. Their votes must not make it the leader.
 */

import { nodePlatform } from '@quorate/io/node';
import { encodeCommand, putOf } from '@quorate/state-machine';
import type { SimulatedMember } from '../../world/member.js';
import { linksBetween } from './cuts.js';
import type { FaultPlan, PlanContext } from './plan-context.js';

const VOTERS = 5;
const FRAME_BYTES = 256 * 1024;
const ENTRY_BYTES = 32 * 1024;
const ENTRIES_BEFORE = 4;
const ENTRIES_AFTER = 40;
const NO_CONTEXT: Uint8Array = new Uint8Array(0);

export function* tornWrite(context: PlanContext): FaultPlan {
  const isWhole = (): boolean => {
    const { leader, config } = context.world;
    if (leader !== undefined && config?.learners.length !== 0) context.membership.promote(leader);
    return config?.voters.length === VOTERS;
  };
  yield* context.until(isWhole, 20);

  const roles = yield* context.awaitLeader(VOTERS - 1);
  if (roles === undefined) return;
  const { leader, others } = roles;
  const [victim, away, last, bystander] = others as [
    SimulatedMember,
    SimulatedMember,
    SimulatedMember,
    SimulatedMember,
  ];

  context.cut(linksBetween([victim, away], [leader, last, bystander]));
  // Add filler entries, so that the demotions do not fit into the first write of `victim` after it reconnects. That
  // write would save the demotions together with a commit index that covers them, but the plan needs the commit index
  // to get lost.
  fill(context, leader, ENTRIES_BEFORE);
  yield* context.sleep(context.electionMs / 4);
  if (!(yield* demote(context, leader, away))) return;
  if (!(yield* demote(context, leader, last))) return;

  context.cut(linksBetween([last], [leader, bystander]));
  fill(context, leader, ENTRIES_AFTER);
  yield* context.sleep(context.electionMs / 2);

  // Make the disk of `victim` hang, so that the next entries from the leader pile up into one long write.
  victim.disk.hang();
  context.undoLater(() => victim.disk.resume());
  context.uncut(linksBetween([victim], [leader]));
  const hasAll = (): boolean => (victim.replica?.raft.lastIndex ?? 0) >= (leader.replica?.raft.commit ?? 0);
  yield* context.until(hasAll, 10);

  let isLong = false;
  const isTorn = (operation: string, path: string, bytes: number): boolean => {
    if (operation === 'write' && path.startsWith('wal/')) isLong = bytes > FRAME_BYTES;
    return operation === 'sync' && isLong;
  };
  context.crashAt(victim, isTorn, 'torn');
  victim.disk.resume();
  yield* context.until(() => !victim.isRunning, 4);

  context.cut(linksBetween([victim], [leader, bystander]));
  context.uncut(linksBetween([last], [victim, away]));
  victim.start();
  yield* context.until(() => victim.isUp, 4);

  for (let round = 0; round < 8; round += 1) {
    victim.campaign();
    yield* context.sleep(context.electionMs / 2);
  }
}

/** Pads the log with large, distinct entries. */
function fill({ random }: PlanContext, leader: SimulatedMember, entries: number): void {
  for (let entry = 0; entry < entries; entry += 1) {
    const value = new Uint8Array(ENTRY_BYTES);
    new DataView(value.buffer).setFloat64(0, random.fraction());
    leader.execute(encodeCommand(nodePlatform, { operation: putOf('filling', value), limits: undefined }), () => {});
  }
}

/** Demotes the member to a learner. Returns whether the change was committed. */
function* demote(context: PlanContext, leader: SimulatedMember, member: SimulatedMember): Generator<void, boolean> {
  const changes = [{ type: 'add-learner', member: member.memberId }] as const;
  const index = leader.reconfigure({ changes, transition: 'auto', context: NO_CONTEXT });
  if (index === undefined) return false;
  return yield* context.until(() => (leader.replica?.raft.core.log.applied ?? 0) >= index, 4);
}

/**
 * Fault plan: a member must not lose its hard state (term, vote and commit index) when it deletes old log segments.
 *
 * 1. The member loses power during the first write to a new segment, which may leave only the segment's header on disk.
 *    The older segments
 * then hold the only copy of the hard state.
 * 2. The member restarts, and receives heartbeats but no appends.
 * 3. The member takes an overdue snapshot, which allows it to delete the older segments.
 * 4. The plan crashes the member again, to see whether the hard state survived.
 */
import type { SimulatedMember } from '../../world/member.js';
import type { FaultPlan, PlanContext } from './plan-context.js';

export function* headerOnlySegment(context: PlanContext): FaultPlan {
  const before = yield* context.awaitLeader(2);
  if (before === undefined) return;
  const { world, random } = context;

  // Force an election, so that the member under test (`victim`) casts a vote. The plan then checks that this vote
  // survives the crashes.
  const [victim, next] = before.others as [SimulatedMember, SimulatedMember];
  before.leader.administer({ kind: 'transfer', target: next.memberId }, () => {});
  yield* context.until(() => context.hasLeaderAfter(before.term), 2);

  // Keep `victim` from finishing its snapshot before the crash, by stalling the write of the snapshot file. After its
  // restart, `victim` must then take the overdue snapshot (step 3 above).
  let isDue = false;
  context.onTrace(victim, (name, data) => {
    if (name !== 'snapshot-begin') return;
    isDue = true;
    victim.stall.begin(`-${Number(data['index']).toString(16).padStart(16, '0')}.snap`);
  });
  context.undoLater(() => victim.stall.end());

  const known = new Set(victim.disk.list('wal'));
  let begun: string | undefined;
  context.crashAt(victim, (operation, path) => {
    if (!path.startsWith('wal/') || known.has(path.slice('wal/'.length))) return false;
    if (operation === 'write') begun = path;
    return operation === 'sync' && path === begun && isDue;
  });
  if (!(yield* context.until(() => !victim.isRunning, 10))) return;

  victim.stall.end();
  victim.delaysAppends = true;
  context.undoLater(() => {
    victim.delaysAppends = false;
    victim.inbox?.release();
  });

  let isTaken = false;
  context.onTrace(victim, (name) => {
    isTaken ||= name === 'snapshot-end';
  });
  victim.start();
  yield* context.until(() => isTaken, 2);
  yield* context.sleep(random.between(0, 8 * world.scenario.diskLatencyMaxMs + 2));

  victim.crash('power', 'bare header');
  victim.delaysAppends = false;
  victim.start();
  yield* context.sleep(context.electionMs / 2);
}

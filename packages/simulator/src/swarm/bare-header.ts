/**
 * Fault plan that checks that a member does not lose its hard state when it deletes old log segments.
 *
 * The member loses power during the first write to a new segment, which may leave only the segment's header on disk. The older segments
 * then hold the only copy of the hard state. After restarting, the member receives heartbeats but no appends. It takes an overdue
 * snapshot, which allows it to delete those older segments. The plan then crashes the member again to see whether the hard state survived.
 */
import type { Member } from '../world/member.js';
import type { Plan, Stage } from './stage.js';

export function* bareHeader(stage: Stage): Plan {
  const before = yield* stage.scene(2);
  if (before === undefined) return;
  const { world, random } = stage;
  // Force an election so that the victim casts its first vote. The plan then checks that this vote survives the crashes.
  const [victim, next] = before.others as [Member, Member];
  before.leader.administer({ kind: 'transfer', target: next.memberId }, () => {});
  yield* stage.until(() => stage.isSucceeded(before.term), 2);
  // Stall the victim's snapshot write, so that the snapshot never completes. The victim then still has to take a snapshot after its
  // restart.
  let isDue = false;
  stage.watch(victim, (name, data) => {
    if (name !== 'snapshot-begin') return;
    isDue = true;
    victim.stall.begin(`-${Number(data['index']).toString(16).padStart(16, '0')}.snap`);
  });
  stage.undoLater(() => victim.stall.end());
  const known = new Set(victim.disk.list('wal'));
  let begun: string | undefined;
  stage.crashAt(victim, (operation, path) => {
    if (!path.startsWith('wal/') || known.has(path.slice('wal/'.length))) return false;
    if (operation === 'write') begun = path;
    return operation === 'sync' && path === begun && isDue;
  });
  if (!(yield* stage.until(() => !victim.isRunning, 10))) return;
  victim.stall.end();
  victim.holdsAppends = true;
  stage.undoLater(() => {
    victim.holdsAppends = false;
    victim.inbox?.release();
  });
  let isTaken = false;
  stage.watch(victim, (name) => {
    isTaken ||= name === 'snapshot-end';
  });
  victim.start();
  yield* stage.until(() => isTaken, 2);
  yield* stage.sleep(random.between(0, 8 * world.scenario.diskLatencyMaxMs + 2));
  victim.crash('power', 'bare header');
  victim.holdsAppends = false;
  victim.start();
  yield* stage.sleep(stage.electionMs / 2);
}

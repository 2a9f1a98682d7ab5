/**
 * Simulates two processes that use one data directory. The first process is paused or wrongly presumed dead, and a
 * second machine starts the same member. If the second process acquires the directory, it takes over in the cluster.
 * Later the first process resumes, with its frames, writes and client requests still pending.
 */
import type { FaultPlan, PlanContext } from './plan-context.js';

const PAUSE_CHANCE = 0.8;

export function* secondMachine(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(0);
  if (roles === undefined) return;
  const { leader, others } = roles;
  const member = context.random.pick([leader, leader, ...others]);
  const { diskLatencyMaxMs, latencyMaxMs } = context.world.scenario;
  yield* context.sleep(context.random.between(0, diskLatencyMaxMs + latencyMaxMs));

  const isPaused = context.random.chance(PAUSE_CHANCE);
  if (isPaused) context.pause(member);
  context.undoLater(() => member.resumeSuperseded());

  let hasDirectory: boolean | undefined;
  member.startElsewhere((result) => {
    hasDirectory = result;
  });

  if (isPaused && context.random.chance(PAUSE_CHANCE)) {
    yield* context.until(() => hasDirectory !== undefined, 8);
  } else {
    yield* context.sleep(context.random.between(0, 4 * context.electionMs));
    member.resume();
    yield* context.until(() => hasDirectory !== undefined, 8);
  }

  // Half of the time, resume the paused process right after the takeover. The process that took over has not caught up
  // yet, so the states of the two processes differ most at this moment.
  yield* context.sleep(context.random.chance(0.5) ? 0 : context.random.between(0, 4 * context.electionMs));
  member.resumeSuperseded();
  yield* context.sleep(context.random.between(0, 2 * context.electionMs));
}

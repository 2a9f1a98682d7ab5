/**
 * Simulates two processes that use one data directory. The first process is paused or wrongly presumed dead, and a second machine starts
 * the same member. If the second process acquires the directory, it takes over in the cluster. Later the first process resumes, with its
 * frames, writes and client requests still pending.
 */
import type { FaultPlan, Stage } from './stage.js';

const PAUSE_CHANCE = 0.8;

export function* secondMachine(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(0);
  if (scene === undefined) return;
  const { leader, others } = scene;
  const member = stage.random.pick([leader, leader, ...others]);
  const { diskLatencyMaxMs, latencyMaxMs } = stage.world.scenario;
  yield* stage.sleep(stage.random.between(0, diskLatencyMaxMs + latencyMaxMs));
  const isPaused = stage.random.chance(PAUSE_CHANCE);
  if (isPaused) stage.pause(member);
  stage.undoLater(() => member.resumeFormer());
  let hasFolder: boolean | undefined;
  member.startElsewhere((result) => {
    hasFolder = result;
  });
  if (isPaused && stage.random.chance(PAUSE_CHANCE)) {
    yield* stage.until(() => hasFolder !== undefined, 8);
  } else {
    yield* stage.sleep(stage.random.between(0, 4 * stage.electionMs));
    member.resume();
    yield* stage.until(() => hasFolder !== undefined, 8);
  }
  // Half of the time, resume the paused process right after the takeover. The process that took over has not caught up yet, so the states
  // of the two processes differ most at this moment.
  yield* stage.sleep(stage.random.chance(0.5) ? 0 : stage.random.between(0, 4 * stage.electionMs));
  member.resumeFormer();
  yield* stage.sleep(stage.random.between(0, 2 * stage.electionMs));
}

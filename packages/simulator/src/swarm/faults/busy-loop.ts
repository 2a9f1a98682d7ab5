/**
 * Fault plan: the application that embeds the leader blocks the event loop, while the other members elect a new leader. The blocking work
 * is either one long call or many short calls. When the loop resumes, the old leader receives a read before any timer fires or any peer
 * message arrives.
 */
import type { SimulatedMember } from '../../world/member.js';
import { linksBetween } from './cuts.js';
import type { FaultPlan, Stage } from './stage.js';

/**
 * Probability that a random follower is told to start an election, each time the fault plan checks for a new leader. The election can
 * succeed only after the other voters have timed out on the old leader.
 */
const CAMPAIGN_CHANCE = 0.5;

export function* busyLoop(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  stage.cut(linksBetween([leader], others));
  stage.pause(leader);
  if (stage.random.chance(0.5)) workInPieces(stage, leader, stage.random.between(0.5, 2));
  const isOver = (): boolean => {
    const candidate = stage.random.pick(others);
    if (stage.random.chance(CAMPAIGN_CHANCE)) candidate.campaign();
    return stage.isSucceeded(term);
  };
  yield* stage.until(isOver, 4);
  leader.read(() => {});
  leader.resume();
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
}

/** Simulates a busy event loop: for `ticks` ticks, blocks the leader repeatedly with only short breaks. Every tick then fires late. */
function workInPieces(stage: Stage, leader: SimulatedMember, ticks: number): void {
  const { schedule, scenario } = stage.world;
  const { life } = leader;
  let isOver = false;
  stage.undoLater(() => {
    isOver = true;
  });
  const work = (): void => {
    if (isOver || life !== leader.life) return;
    leader.pause();
    schedule.after(ticks * scenario.tickMs, rest);
  };
  const rest = (): void => {
    if (isOver || life !== leader.life) return;
    leader.resume();
    schedule.after(2 * scenario.turnDelayMs + scenario.tickMs / 64, work);
  };
  rest();
}

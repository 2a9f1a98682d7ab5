/**
 * Fault plan: the application that embeds the leader blocks the event loop, while the other members elect a new leader.
 * The blocking work is either one long call or many short calls. When the loop resumes, the old leader receives a read
 * before any timer fires or any peer message arrives.
 */
import type { SimulatedMember } from '../../world/member.js';
import { linksBetween } from './cuts.js';
import type { FaultPlan, PlanContext } from './plan-context.js';

/**
 * Probability that a random follower is told to start an election, each time the fault plan checks for a new leader.
 * The election can succeed only after the other voters have timed out on the old leader.
 */
const CAMPAIGN_CHANCE = 0.5;

export function* busyLoop(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;

  context.cut(linksBetween([leader], others));
  context.pause(leader);
  if (context.random.chance(0.5)) blockRepeatedly(context, leader, context.random.between(0.5, 2));

  const isOver = (): boolean => {
    const candidate = context.random.pick(others);
    if (context.random.chance(CAMPAIGN_CHANCE)) candidate.campaign();
    return context.hasLeaderAfter(term);
  };
  yield* context.until(isOver, 4);

  leader.read(() => {});
  leader.resume();
  yield* context.sleep(context.random.between(0, context.electionMs));
}

/**
 * Simulates a busy event loop: for `ticks` ticks, blocks the leader repeatedly with only short breaks. Every tick then
 * fires late.
 */
function blockRepeatedly(context: PlanContext, leader: SimulatedMember, ticks: number): void {
  const { schedule, scenario } = context.world;
  const { incarnation } = leader;
  let isOver = false;
  context.undoLater(() => {
    isOver = true;
  });

  const work = (): void => {
    if (isOver || incarnation !== leader.incarnation) return;
    leader.pause();
    schedule.after(ticks * scenario.tickMs, rest);
  };
  const rest = (): void => {
    if (isOver || incarnation !== leader.incarnation) return;
    leader.resume();
    schedule.after(2 * scenario.turnDelayMs + scenario.tickMs / 64, work);
  };
  rest();
}

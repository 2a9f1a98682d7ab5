/** Fault plan: followers get false hints that their leader has died, one after the other or all at once. */
import { require } from '../../checks/violation.js';
import type { Scenario } from '../../world/scenario.js';
import { linksBetween } from './cuts.js';
import { giveSigns } from './signs.js';
import type { FaultPlan, Scene, Stage } from './stage.js';

export function* falseSigns(stage: Stage): FaultPlan {
  const { world, random } = stage;
  const scene = yield* stage.scene(world.members.length - 1);
  if (scene === undefined) return;
  const [first] = world.members;
  if (world.scenario.isLeaseAlone === true && first !== undefined && scene.leader !== first) {
    scene.leader.administer({ kind: 'transfer', target: first.memberId }, () => {});
    yield* stage.sleep(2 * stage.electionMs);
    return;
  }
  yield* stage.sleep(stage.electionMs);
  if (world.leader !== scene.leader || scene.leader.replica?.raft.term !== scene.term) return;
  yield* random.chance(0.5) && isQuiet(world.scenario) ? badLinks(stage, scene) : firewall(stage, scene);
}

/** Whether the scenario has no other fault that could cause an election. Overrides given with `--set` may add one. */
export function isQuiet({ faults, dropChance, clockSkew, latencyMaxMs, heartbeatTicks, tickMs }: Scenario): boolean {
  const isLinkGood = dropChance === 0 && latencyMaxMs <= (heartbeatTicks * tickMs) / 4;
  return isLinkGood && clockSkew === 0 && Object.keys(faults).length === 0;
}

/** Checks the rule `one bad link`: if the leader refuses the connections of just one follower, the term must not change. */
function* badLinks(stage: Stage, { leader, others, term }: Scene): FaultPlan {
  for (const follower of others) {
    const links = linksBetween([leader], [follower]);
    let isRefused = true;
    stage.cut(links);
    giveSigns(stage.world, follower, leader.memberId, () => isRefused);
    yield* stage.sleep(stage.random.between(0, stage.electionMs / 2));
    isRefused = false;
    stage.uncut(links);
    // The next link may fail only when this follower hears the leader again.
    yield* stage.sleep(stage.electionMs / 2);
    const isKept = stage.world.members.every(({ replica }) => replica?.raft.term === term);
    require(isKept, 'one bad link', () => `${follower.name} alone has lost ${leader.name}, and term ${term} has ended`);
  }
}

/** Refuses all followers' connections to the leader, which keeps running and receives reads. */
function* firewall(stage: Stage, { leader, others, term }: Scene): FaultPlan {
  stage.cut(linksBetween([leader], others));
  for (const follower of others) giveSigns(stage.world, follower, leader.memberId, () => !stage.isSucceeded(term));
  const isOver = (): boolean => {
    leader.read(() => {});
    return stage.isSucceeded(term);
  };
  yield* stage.until(isOver, 4);
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
}

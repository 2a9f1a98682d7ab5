/**
 * Simulates failure hints: the transport's reports, after a refused reconnect, that a peer's process is probably dead.
 * True hints follow the end of a process. False ones come from a firewall that rejects connections.
 */
import type { SimulatedMember } from '../../world/member.js';
import type { World } from '../../world/world.js';

/** Number of refused reconnects that each produce a failure hint. The delay doubles each time. */
const REDIALS = 4;

/**
 * Hints to `member` that `peer` is dead, a round trip from now and at each reconnect, while `isRefused` returns true.
 */
export function sendFailureHints(world: World, member: SimulatedMember, peer: number, isRefused: () => boolean): void {
  const { latencyMinMs, latencyMaxMs, tickMs } = world.scenario;
  const redial = (waitMs: number, left: number): void => {
    world.schedule.after(waitMs + 2 * world.hintRandom.between(latencyMinMs, latencyMaxMs), () => {
      const { incarnation } = member;
      if (incarnation === undefined || !isRefused()) return;
      world.log.note('fault', member.name, `has a sign that ${world.replaceIdsWithNames(String(peer))} is gone`);
      member.runInProcess(incarnation, () => incarnation.driver?.gone(peer));
      if (left > 1) redial(Math.max(tickMs, 2 * waitMs), left - 1);
    });
  };
  redial(0, REDIALS);
}

/** Sends failure hints to the followers of a leader whose process has ended. Some get none, as after a power cut. */
export function hintLeaderExit(world: World, ended: SimulatedMember, id: number): void {
  for (const member of world.members) {
    if (id === 0 || member.replica?.raft.leader !== id || !world.hintRandom.chance(world.scenario.signChance ?? 1)) {
      continue;
    }
    sendFailureHints(world, member, id, () => !ended.isUp);
  }
}

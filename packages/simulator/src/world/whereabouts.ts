/** Simulates how a member looks up its peers' addresses when it hears from no leader, like member/peer-finder.ts of @quorate/replica. */
import type { Life } from './life.js';
import type { Resident, Surroundings } from './resident.js';

/** Interval between peer searches, in election timeouts. */
const ROUND_ELECTIONS = 2;

export function findMoved(world: Surroundings, member: Resident, life: Life, wasLost: boolean = false): void {
  const { schedule, scenario } = world;
  schedule.after(ROUND_ELECTIONS * scenario.electionTicks * scenario.tickMs, () => {
    if (life.over) return;
    const { replica } = life;
    const isLost = replica?.isLost === true;
    if (isLost && wasLost) {
      const addresses = world.addressesFor(member, replica.peers);
      member.enter(life, () => life.driver?.located(addresses));
    }
    findMoved(world, member, life, isLost);
  });
}

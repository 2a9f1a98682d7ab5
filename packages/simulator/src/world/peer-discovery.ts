/**
 * Simulates how a member looks up its peers' addresses when it hears from no leader, like member/peer-finder.ts
 * of @quorate/member.
 */
import type { Incarnation } from './incarnation.js';
import type { MemberEnvironment, MemberHandle } from './interfaces.js';

/** Interval between peer searches, in election timeouts. */
const DISCOVERY_INTERVAL_ELECTIONS = 2;

export function schedulePeerDiscovery(
  world: MemberEnvironment,
  member: MemberHandle,
  incarnation: Incarnation,
  wasLost: boolean = false,
): void {
  const { schedule, scenario } = world;
  schedule.after(DISCOVERY_INTERVAL_ELECTIONS * scenario.electionTicks * scenario.tickMs, () => {
    if (incarnation.hasEnded) return;
    const { replica } = incarnation;
    const isLost = replica?.hasLostLeader === true;

    if (isLost && wasLost) {
      const addresses = world.addressesFor(member, replica.peers);
      member.runInProcess(incarnation, () => incarnation.driver?.learnAddresses(addresses));
    }
    schedulePeerDiscovery(world, member, incarnation, isLost);
  });
}

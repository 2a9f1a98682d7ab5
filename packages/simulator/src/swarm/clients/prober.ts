/**
 * Sends reads to the members most likely to return stale data, which ordinary clients reach only by chance:
 * - members that have just learnt of a leader;
 * - members that are still in an old term when a newer leader commits.
 *
 * member-rules.ts checks that no response is stale. Refusing the read or not responding is allowed.
 */
import type { SimulatedMember } from '../../world/member.js';
import type { World } from '../../world/world.js';

export class StaleReadProber {
  readonly #world: World;
  /** Members for which a probe read is scheduled. */
  readonly #scheduledMembers = new Set<SimulatedMember>();
  probes = 0;

  constructor(world: World) {
    this.#world = world;
  }

  start(): void {
    const { memberRules: claims } = this.#world.rules;
    claims.onLeader = (id) => this.#probe(this.#world.members.find((member) => member.memberId === id));
    claims.onCommit = (_leader, term) => this.#probeOlderTerms(term);
  }

  /** Sends probe reads to members that still follow a leader from an earlier term. */
  #probeOlderTerms(term: number): void {
    for (const member of this.#world.members) {
      const raft = member.replica?.raft;
      if (raft !== undefined && raft.term < term && raft.leader !== 0) this.#probe(member);
    }
  }

  /**
   * Schedules a read from the member. The read cannot start at once, because this method is called while a member's
   * code is executing.
   */
  #probe(member: SimulatedMember | undefined): void {
    if (member === undefined || this.#scheduledMembers.has(member)) return;
    this.#scheduledMembers.add(member);
    this.#world.schedule.after(0, () => {
      this.#scheduledMembers.delete(member);
      if (!member.isUp) return;
      this.probes += 1;
      member.read(() => {});
    });
  }
}

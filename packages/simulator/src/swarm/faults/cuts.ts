/**
 * Tracks the directed links that drop all frames; nemesis.ts and plans.ts decide when to cut them. Members are
 * identified by name, so a member that returns with a new id stays cut off.
 */
import type { SimulatedMember } from '../../world/member.js';
import type { World } from '../../world/world.js';
import { sendFailureHints } from './failure-hints.js';

/** A directed link between two members, identified by name. */
export type CutLink = `${string}>${string}`;

export class CutLinks {
  readonly #world: World;
  readonly #links = new Set<CutLink>();

  constructor(world: World) {
    this.#world = world;
    world.onIdentified = () => {
      if (this.#links.size > 0) this.#apply();
    };
  }

  add(links: readonly CutLink[]): void {
    for (const link of links) this.#links.add(link);
    this.#apply();
    if (this.#world.hintRandom.chance(this.#world.scenario.falseSignChance ?? 0)) this.#reject(links);
  }

  /** Makes the cut links refuse connections, so that followers suspect that their leader is dead. */
  #reject(links: readonly CutLink[]): void {
    const { leader, members } = this.#world;
    if (leader === undefined) return;
    for (const member of members) {
      const link = linkOf(member, leader);
      if (links.includes(link)) sendFailureHints(this.#world, member, leader.memberId, () => this.#links.has(link));
    }
  }

  remove(links: readonly CutLink[]): void {
    for (const link of links) this.#links.delete(link);
    this.#apply();
  }

  clear(): void {
    this.#links.clear();
    this.#apply();
  }

  #apply(): void {
    const { network, members } = this.#world;
    network.heal();
    const idOf = new Map(members.map((member) => [member.name, member.memberId]));
    for (const link of this.#links) {
      const [from = '', to = ''] = link.split('>');
      network.cut(idOf.get(from) ?? 0, idOf.get(to) ?? 0);
    }
  }
}

export function linkOf(from: SimulatedMember, to: SimulatedMember): CutLink {
  return `${from.name}>${to.name}`;
}

/** Returns all links between the two groups, in both directions. */
export function linksBetween(these: readonly SimulatedMember[], those: readonly SimulatedMember[]): CutLink[] {
  return these.flatMap((a) => those.filter((b) => a !== b).flatMap((b) => [linkOf(a, b), linkOf(b, a)]));
}

/** Reads a member's current and historical state between a client's operations, and occasionally requests a compaction. */
import { encodeCommand, rangeOf } from '@quorate/store';
import type { PastReads } from '../../checks/past.js';
import type { Life } from '../../world/life.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';

/** Maximum number of revisions that a historical read goes back. */
const REVISIONS_BACK = 12;

export class Looker {
  readonly #world: World;
  readonly #past: PastReads;
  readonly #random: Stream;
  #member: SimulatedMember | undefined;
  /** #incarnation is the member process that served the last read. #revision is the store revision that this process had at the time. */
  #life: Life | undefined;
  #revision = 0;

  constructor(world: World, past: PastReads, random: Stream) {
    this.#world = world;
    this.#past = past;
    this.#random = random;
  }

  /**
   * May read `key` from the member, and may request a compaction. Each action is chosen at random, independently of the other. `revision`
   * is the highest revision that the client has seen.
   */
  act(member: SimulatedMember, key: string, revision: number): void {
    const { looks, compactions } = this.#world.scenario;
    if (this.#random.chance(looks)) this.#look(member, key);
    if (revision > 0 && this.#random.chance(compactions)) this.#compact(member, revision);
  }

  #look(member: SimulatedMember, key: string): void {
    const { replica, life, isUp, name } = member;
    if (!isUp || replica === undefined || life === undefined) return;
    const { store } = replica.state;
    this.#past.present(name, key, store, this.#life === life && this.#member === member ? this.#revision : 0);
    this.#member = member;
    this.#life = life;
    this.#revision = store.revision;
    const at = Math.max(1, store.revision + 1 - this.#random.integer(REVISIONS_BACK));
    this.#past.view(name, key, at, store, store.range(rangeOf(key, undefined, { revision: at })));
  }

  /** Requests a compaction. The outcome is ignored, because it affects only how far back reads can go. */
  #compact(member: SimulatedMember, revision: number): void {
    const { platform } = this.#world;
    member.execute(encodeCommand(platform, { operation: { kind: 'compact', revision }, limits: undefined }), () => {});
  }
}

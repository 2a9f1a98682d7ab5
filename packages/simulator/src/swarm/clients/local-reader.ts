/**
 * Reads a member's current and historical state between a client's operations, and occasionally requests a compaction.
 */
import { encodeCommand, rangeOf } from '@quorate/state-machine';
import type { PastReads } from '../../checks/past-reads.js';
import type { Incarnation } from '../../world/incarnation.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';

/** Maximum number of revisions that a historical read goes back. */
const REVISIONS_BACK = 12;

export class LocalReader {
  readonly #world: World;
  readonly #pastReads: PastReads;
  readonly #random: Stream;
  #member: SimulatedMember | undefined;
  /**
   * #incarnation is the member process that served the last read. #revision is the store revision that this process
   * had at the time.
   */
  #incarnation: Incarnation | undefined;
  #revision = 0;

  constructor(world: World, pastReads: PastReads, random: Stream) {
    this.#world = world;
    this.#pastReads = pastReads;
    this.#random = random;
  }

  /**
   * May read `key` from the member, and may request a compaction. Each action is chosen at random, independently of the
   * other. `revision` is the highest revision that the client has seen.
   */
  maybeReadOrCompact(member: SimulatedMember, key: string, revision: number): void {
    const { looks, compactions } = this.#world.scenario;
    if (this.#random.chance(looks)) this.#read(member, key);
    if (revision > 0 && this.#random.chance(compactions)) this.#compact(member, revision);
  }

  #read(member: SimulatedMember, key: string): void {
    const { replica, incarnation, isUp, name } = member;
    if (!isUp || replica === undefined || incarnation === undefined) return;

    const { store } = replica.state;
    this.#pastReads.recordCurrentRead(
      name,
      key,
      store,
      this.#incarnation === incarnation && this.#member === member ? this.#revision : 0,
    );

    this.#member = member;
    this.#incarnation = incarnation;
    this.#revision = store.revision;

    const at = Math.max(1, store.revision + 1 - this.#random.integer(REVISIONS_BACK));
    this.#pastReads.recordHistoricalRead(name, key, at, store, store.range(rangeOf(key, undefined, { revision: at })));
  }

  /** Requests a compaction. The outcome is ignored, because it affects only how far back reads can go. */
  #compact(member: SimulatedMember, revision: number): void {
    const { platform } = this.#world;
    member.execute(encodeCommand(platform, { operation: { kind: 'compact', revision }, limits: undefined }), () => {});
  }
}

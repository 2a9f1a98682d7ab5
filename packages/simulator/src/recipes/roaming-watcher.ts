/** A watch that moves to another member when its current member dies. It also moves at random from time to time. */
import type { Watcher, WatchOptions, WatchSink } from '@quorate/state-machine';
import type { Incarnation } from '../world/incarnation.js';
import type { SimulatedMember } from '../world/member.js';
import type { Stream } from '../world/random.js';
import type { World } from '../world/world.js';

/** Milliseconds between checks that the member is still alive. */
const POLL_INTERVAL_MS = 100;
/** Probability that the watch moves to another member. The choice is made every POLL_INTERVAL_MS. */
const SWITCH_MEMBER_CHANCE = 0.02;

interface OpenWatch {
  readonly member: SimulatedMember;
  readonly incarnation: Incarnation;
  watcher: Watcher | undefined;
}

export class RoamingWatcher implements Watcher {
  readonly isSynced = true;
  readonly isBehind = false;
  readonly #world: World;
  readonly #random: Stream;
  readonly #options: WatchOptions;
  readonly #sink: WatchSink;
  #nextRevision: number;
  #openWatch: OpenWatch | undefined;
  #isClosed = false;

  constructor(world: World, random: Stream, options: WatchOptions, sink: WatchSink) {
    // Revision 0 would mean an unknown start. A recipe never passes 0, because it always reads first and then watches
    // from a revision that it has seen.
    if (options.startRevision === 0) {
      throw new Error('assertion failed: a recipe started a watch without a known start revision');
    }
    this.#world = world;
    this.#random = random;
    this.#options = options;
    this.#sink = sink;
    this.#nextRevision = options.startRevision;
    this.#poll();
  }

  get revision(): number {
    return this.#nextRevision - 1;
  }

  resume(): void {
    const open = this.#openWatch;
    open?.member.runInProcess(open.incarnation, () => open.watcher?.resume());
  }

  close(): void {
    this.#isClosed = true;
    this.#disconnect();
  }

  #poll(): void {
    if (this.#isClosed) return;
    if (this.#openWatch?.incarnation.hasEnded === true || this.#random.chance(SWITCH_MEMBER_CHANCE)) this.#disconnect();
    if (this.#openWatch === undefined) this.#connect();
    this.#world.schedule.after(POLL_INTERVAL_MS, () => this.#poll());
  }

  #disconnect(): void {
    const open = this.#openWatch;
    this.#openWatch = undefined;
    open?.member.runInProcess(open.incarnation, () => open.watcher?.close());
  }

  #connect(): void {
    const { upMembers } = this.#world;
    if (upMembers.length === 0) return;
    const member = this.#random.pick(upMembers);
    const { incarnation, replica } = member;
    if (incarnation === undefined || replica === undefined || replica.watches.isFull) return;

    const open: OpenWatch = { member, incarnation, watcher: undefined };
    this.#openWatch = open;
    member.runInProcess(incarnation, () => {
      open.watcher = replica.watches.watch(
        { ...this.#options, startRevision: this.#nextRevision },
        {
          events: (events, revision) => {
            if (open !== this.#openWatch || incarnation.hasEnded) return true;
            this.#nextRevision = revision + 1;
            return this.#sink.events(events, revision);
          },
          compacted: (revision) => {
            if (open !== this.#openWatch || incarnation.hasEnded) return;
            this.#openWatch = undefined;
            this.#isClosed = true;
            this.#sink.compacted(revision);
          },
        },
      );
    });
  }
}

/** A watch that moves to another member when its current member dies. It also moves at random from time to time. */
import type { Watcher, WatchOptions, WatchSink } from '@quorate/store';
import type { Life } from '../world/life.js';
import type { SimulatedMember } from '../world/member.js';
import type { Stream } from '../world/random.js';
import type { World } from '../world/world.js';

/** Milliseconds between checks that the member is still alive. */
const LOOK_MS = 100;
/** Probability that the watch moves to another member. The choice is made every POLL_INTERVAL_MS. */
const MOVE_CHANCE = 0.02;

interface Open {
  readonly member: SimulatedMember;
  readonly life: Life;
  watcher: Watcher | undefined;
}

export class RoamingWatcher implements Watcher {
  readonly isSynced = true;
  readonly isBehind = false;
  readonly #world: World;
  readonly #random: Stream;
  readonly #options: WatchOptions;
  readonly #sink: WatchSink;
  #next: number;
  #open: Open | undefined;
  #isClosed = false;

  constructor(world: World, random: Stream, options: WatchOptions, sink: WatchSink) {
    // Revision 0 would mean an unknown start. A recipe never passes 0, because it always reads first and then watches from a revision that
    // it has seen.
    if (options.startRevision === 0) throw new Error('assertion failed: a recipe watches from an unknown revision on');
    this.#world = world;
    this.#random = random;
    this.#options = options;
    this.#sink = sink;
    this.#next = options.startRevision;
    this.#look();
  }

  get revision(): number {
    return this.#next - 1;
  }

  resume(): void {
    const open = this.#open;
    open?.member.enter(open.life, () => open.watcher?.resume());
  }

  close(): void {
    this.#isClosed = true;
    this.#leave();
  }

  #look(): void {
    if (this.#isClosed) return;
    if (this.#open?.life.over === true || this.#random.chance(MOVE_CHANCE)) this.#leave();
    if (this.#open === undefined) this.#begin();
    this.#world.schedule.after(LOOK_MS, () => this.#look());
  }

  #leave(): void {
    const open = this.#open;
    this.#open = undefined;
    open?.member.enter(open.life, () => open.watcher?.close());
  }

  #begin(): void {
    const { upMembers } = this.#world;
    if (upMembers.length === 0) return;
    const member = this.#random.pick(upMembers);
    const { life, replica } = member;
    if (life === undefined || replica === undefined || replica.watches.isFull) return;
    const open: Open = { member, life, watcher: undefined };
    this.#open = open;
    member.enter(life, () => {
      open.watcher = replica.watches.watch(
        { ...this.#options, startRevision: this.#next },
        {
          events: (events, revision) => {
            if (open !== this.#open || life.over) return true;
            this.#next = revision + 1;
            return this.#sink.events(events, revision);
          },
          compacted: (revision) => {
            if (open !== this.#open || life.over) return;
            this.#open = undefined;
            this.#isClosed = true;
            this.#sink.compacted(revision);
          },
        },
      );
    });
  }
}

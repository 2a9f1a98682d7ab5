/**
 * Lists a member's keys incrementally, as servers do, while other clients write, delete and compact. The result must
 * match the state at the time the listing began.
 */
import { type KeyValue, type RangeOperation, type RangeWalk, rangeOf } from '@quorate/state-machine';
import { require } from '../../checks/violation.js';
import type { Incarnation } from '../../world/incarnation.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';

/** Maximum delay in ticks between two key listings, and also between two batches of one listing. */
const PAUSE_TICKS_MAX = 10;
const STEPS_MAX = 8;

export class Lister {
  readonly #world: World;
  readonly #random: Stream;
  lists = 0;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.stream('lister');
  }

  start(): void {
    this.#afterRandomDelay(() => {
      if (!this.#world.isInjectingFaults) return;
      const { upMembers } = this.#world;
      if (upMembers.length > 0) this.#begin(this.#random.pick(upMembers));
      this.start();
    });
  }

  #afterRandomDelay(run: () => void): void {
    const { schedule, scenario } = this.#world;
    schedule.after(this.#random.between(0, PAUSE_TICKS_MAX * scenario.tickMs), run);
  }

  #begin(member: SimulatedMember): void {
    const { replica, incarnation } = member;
    if (replica === undefined || incarnation === undefined) return;

    const { store } = replica.state;
    const operation = this.#drawRange(Math.max(1, store.compactRevision), store.revision);
    const expected = store.range(operation);
    const walk = store.walkRange(operation);
    if (expected.kind === 'error' || 'kind' in walk) return;

    this.lists += 1;
    walk.retain();
    this.#readBatch(
      member,
      incarnation,
      walk,
      expected.keyValues.map((found) => this.#show(found)),
      [],
    );
  }

  #drawRange(oldest: number, newest: number): RangeOperation {
    return rangeOf('\0', '\0', {
      revision: this.#random.chance(0.5) ? 0 : Math.floor(this.#random.between(oldest, newest + 1)),
      limit: this.#random.chance(0.5) ? 0 : 1 + this.#random.integer(10),
      sortTarget: this.#random.pick(['key', 'mod', 'value']),
      sortOrder: this.#random.pick(['ascending', 'descending']),
    });
  }

  /** Reads one batch of keys and schedules the next. Verifies the result after the last batch. */
  #readBatch(
    member: SimulatedMember,
    incarnation: Incarnation,
    walk: RangeWalk,
    expected: readonly string[],
    found: string[],
  ): void {
    if (incarnation.hasEnded || member.incarnation !== incarnation || walk.isAborted) return;
    for (let steps = 1 + this.#random.integer(STEPS_MAX); steps > 0 && !walk.isDone; steps -= 1) {
      if (walk.step()) found.push(this.#show(walk.keyValue()));
    }

    if (!walk.isDone) {
      this.#afterRandomDelay(() => this.#readBatch(member, incarnation, walk, expected, found));
      return;
    }

    walk.release();
    // A run that corrupts memory on purpose may flip a bit between two batches.
    if (this.#world.rules.statesMayDiffer) return;
    require(found.join('\n') === expected.join('\n'), 'past read', () =>
      `${member.name}: an incremental range read returned\n${found.join('\n')}\nbut a single read returned\n${expected.join('\n')}`);
  }

  #show({ key, value, modRevision, version, lease }: KeyValue): string {
    return `${key}=${this.#world.platform.latin1(value, 0, value.length)} ${modRevision} ${version} ${lease}`;
  }
}

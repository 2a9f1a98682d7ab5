/**
 * Ways to bootstrap a cluster: one member creates it and the others join, or all listed members create it together. Members run the
 * production boot code (boot.ts of @quorate/core). This file simulates the operators and the status queries between members.
 */
import type { Beginning, BootAnswer, BootOptions, BootstrapList, FoundingMember, PeerView } from '@quorate/core';
import type { Life } from './life.js';
import type { SeededRandom, Stream } from './random.js';
import type { BootstrapStrategy, Consultation, Resident } from './resident.js';
import type { EventQueue } from './schedule.js';

/** Upper bound for randomly generated ids. */
const IDS = 2 ** 32;

/** The parts of the simulation needed to bootstrap a cluster. */
export interface BootstrapWorld {
  readonly schedule: EventQueue;
  readonly random: SeededRandom;
  readonly members: readonly Resident[];
  readonly hasCluster: boolean;
  readonly leader: Resident | undefined;
}

/**
 * Bootstrap strategy in which the first member creates the cluster and the others join it. If a cluster already exists, the first member
 * joins too.
 */
export class LoneBootstrap implements BootstrapStrategy {
  readonly #world: BootstrapWorld;

  constructor(world: BootstrapWorld) {
    this.#world = world;
  }

  lists(): boolean {
    return false;
  }

  begin(): { readonly beginning: Beginning } {
    return { beginning: { kind: 'ask' } };
  }

  mayFound(member: Resident): boolean {
    return !this.#world.hasCluster && member === this.#world.members[0];
  }

  consult(): void {
    throw new Error('nobody is on a list');
  }

  leave(): void {}
}

/** Maximum one-way latency of a status query, in milliseconds. */
const ANSWER_MS_MAX = 20;
const ANSWER_LOST_CHANCE = 0.1;
/** Timeout of a status query, in milliseconds. */
const ASK_TIMEOUT_MS = 50;
/**
 * Milliseconds after which a simulated operator rescues a bootstrap member that is stuck in bootstrap. The operator adds the member to the
 * cluster as a new member. A bootstrap member can get stuck if too many of the other bootstrap members have left.
 *
 * The operator acts only if the cluster has a leader. A cluster without a leader may need the stuck member for a quorum.
 */
const OPERATOR_MS = 2_000;
/** Delays used during bootstrap. They are shorter than in production, because simulated runs are short. */
export const BOOTSTRAP_TIMES: NonNullable<BootOptions['times']> = { lastCallMs: 200, pauseMs: 50, pauseMaxMs: 50 };

/** Bootstrap strategy in which all initial members create the cluster together. */
export class CommonBootstrap implements BootstrapStrategy {
  protected readonly world: BootstrapWorld;
  protected readonly list: BootstrapList;
  readonly #random: Stream;
  readonly #listed = new Map<Resident, FoundingMember>();
  /**
   * Maps each member process that is querying its peers during startup to two values: the status that the process reports to others, and
   * the time at which it began.
   */
  readonly #asking = new Map<Life, { readonly own: PeerView; readonly begunMs: number }>();

  constructor(world: BootstrapWorld, members: readonly Resident[]) {
    this.world = world;
    this.#random = world.random.stream('founding');
    const clusterId = 1 + this.#random.integer(IDS);
    for (const member of members) {
      const id = 1 + this.#random.integer(IDS);
      this.#listed.set(member, { id, name: member.name, peerUrls: [`http://${member.address}`] });
    }
    this.list = { clusterId, members: [...this.#listed.values()], state: 'new' };
  }

  lists(member: Resident): boolean {
    const id = this.#listed.get(member)?.id;
    return id !== undefined && (member.memberId === 0 || member.memberId === id);
  }

  begin(member: Resident): { readonly beginning: Beginning; readonly isAgain?: boolean } {
    return { beginning: this.#listed.has(member) ? { kind: 'listed', list: () => this.list } : { kind: 'ask' } };
  }

  mayFound(_member: Resident): boolean {
    return false;
  }

  consult(member: Resident, life: Life, step: Consultation, done: (answer: BootAnswer | 'give up') => void): void {
    const { schedule } = this.world;
    const { begunMs } = this.#asking.get(life) ?? { begunMs: schedule.nowMs };
    this.#asking.set(life, { own: step.own, begunMs });
    schedule.after(step.pauseMs, () => {
      if (life.over) return;
      if (schedule.nowMs - begunMs >= OPERATOR_MS && this.world.leader !== undefined) done('give up');
      else this.#askAll(member, step, done);
    });
  }

  leave(life: Life): void {
    this.#asking.delete(life);
  }

  #askAll(member: Resident, { others, about }: Consultation, done: (answer: BootAnswer) => void): void {
    const views = new Map<number, PeerView>();
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      done({ views, problems: `${others.length - views.size} have not answered` });
    };
    for (const [other, { id }] of this.#listed) {
      if (other === member) continue;
      this.#ask(other, about, (view) => {
        views.set(id, view);
        if (views.size === others.length) end();
      });
    }
    this.world.schedule.after(others.length === 0 ? 0 : ASK_TIMEOUT_MS, end);
  }

  #ask(other: Resident, about: number, answer: (view: PeerView) => void): void {
    const { schedule } = this.world;
    schedule.after(this.#random.between(0, ANSWER_MS_MAX), () => {
      const view = this.#viewOf(other, about);
      if (view === undefined || this.#random.chance(ANSWER_LOST_CHANCE)) return;
      schedule.after(this.#random.between(0, ANSWER_MS_MAX), () => answer(view));
    });
  }

  #viewOf(other: Resident, about: number): PeerView | undefined {
    if (other.isPaused) return undefined;
    if (other.replica !== undefined) return other.replica.peerView(about);
    return other.life && this.#asking.get(other.life)?.own;
  }
}

/**
 * Bootstrap strategy in which the first member creates the cluster alone, deriving the cluster id and member ids from the initial member
 * list.
 *
 * If that member restarted with an empty data directory, it would create a second cluster with the same ids [M6]. The simulated operator
 * normally prevents this by making the member join the existing cluster.
 */
export class ListedBootstrap extends CommonBootstrap {
  readonly founder: Resident;
  #isForgotten = false;

  constructor(world: BootstrapWorld, founder: Resident) {
    super(world, [founder]);
    this.founder = founder;
  }

  /**
   * Arranges for the bootstrap member to bootstrap the cluster again the next time it starts with an empty disk. Returns false if the
   * member no longer has its original id.
   */
  forget(): boolean {
    this.#isForgotten = this.founder.memberId === this.list.members[0]?.id;
    return this.#isForgotten;
  }

  override begin(member: Resident): { readonly beginning: Beginning; readonly isAgain?: boolean } {
    const isAgain = this.#isForgotten && member === this.founder;
    if (isAgain) this.#isForgotten = false;
    return isAgain || !this.world.hasCluster ? { ...super.begin(member), isAgain } : { beginning: { kind: 'ask' } };
  }
}

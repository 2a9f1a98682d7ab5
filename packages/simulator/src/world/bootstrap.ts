/**
 * Ways to bootstrap a cluster: one member creates it and the others join, or all listed members create it together.
 * Members run the production boot code (boot.ts of @quorate/replica). This file simulates the operators and the status
 * queries between members.
 */
import type {
  BootOptions,
  BootStepResult,
  BootstrapList,
  BootstrapMode,
  FoundingMember,
  PeerView,
} from '@quorate/replica';
import type { Incarnation } from './incarnation.js';
import type { BootstrapStrategy, MemberHandle, PeerQueryStep } from './interfaces.js';
import type { SeededRandom, Stream } from './random.js';
import type { EventQueue } from './schedule.js';

/** Upper bound for randomly generated ids. */
const ID_BOUND = 2 ** 32;

/** The parts of the simulation needed to bootstrap a cluster. */
export interface BootstrapWorld {
  readonly schedule: EventQueue;
  readonly random: SeededRandom;
  readonly members: readonly MemberHandle[];
  readonly hasCluster: boolean;
  readonly leader: MemberHandle | undefined;
}

/**
 * Bootstrap strategy in which the first member creates the cluster and the others join it. If a cluster already exists,
 * the first member joins too.
 */
export class SingleMemberBootstrap implements BootstrapStrategy {
  readonly #world: BootstrapWorld;

  constructor(world: BootstrapWorld) {
    this.#world = world;
  }

  isInitialMember(): boolean {
    return false;
  }

  begin(): { readonly beginning: BootstrapMode } {
    return { beginning: { kind: 'ask' } };
  }

  mayBootstrap(member: MemberHandle): boolean {
    return !this.#world.hasCluster && member === this.#world.members[0];
  }

  queryPeers(): void {
    throw new Error('cannot query peers: this bootstrap mode has no member list');
  }

  stopResponding(): void {}
}

/** Maximum one-way latency of a status query, in milliseconds. */
const QUERY_LATENCY_MS_MAX = 20;
const RESPONSE_LOST_CHANCE = 0.1;
/** Timeout of a status query, in milliseconds. */
const QUERY_TIMEOUT_MS = 50;
/**
 * Milliseconds after which a simulated operator rescues a bootstrap member that is stuck in bootstrap. The operator
 * adds the member to the cluster as a new member. A bootstrap member can get stuck if too many of the other bootstrap
 * members have left.
 *
 * The operator acts only if the cluster has a leader. A cluster without a leader may need the stuck member for a
 * quorum.
 */
const OPERATOR_RESCUE_MS = 2_000;
/** Delays used during bootstrap. They are shorter than in production, because simulated runs are short. */
export const BOOTSTRAP_TIMES: NonNullable<BootOptions['times']> = { waitForAllMs: 200, pauseMs: 50, pauseMaxMs: 50 };

/** Bootstrap strategy in which all initial members create the cluster together. */
export class JointBootstrap implements BootstrapStrategy {
  protected readonly world: BootstrapWorld;
  protected readonly list: BootstrapList;
  readonly #random: Stream;
  readonly #initialMembers = new Map<MemberHandle, FoundingMember>();
  /**
   * Maps each member process that is querying its peers during startup to two values: the status that the process
   * reports to others, and the time at which it began.
   */
  readonly #queryingProcesses = new Map<Incarnation, { readonly own: PeerView; readonly begunMs: number }>();

  constructor(world: BootstrapWorld, members: readonly MemberHandle[]) {
    this.world = world;
    this.#random = world.random.stream('founding');
    const clusterId = 1 + this.#random.integer(ID_BOUND);
    for (const member of members) {
      const id = 1 + this.#random.integer(ID_BOUND);
      this.#initialMembers.set(member, { id, name: member.name, peerUrls: [`http://${member.address}`] });
    }
    this.list = { clusterId, members: [...this.#initialMembers.values()], state: 'new' };
  }

  isInitialMember(member: MemberHandle): boolean {
    const id = this.#initialMembers.get(member)?.id;
    return id !== undefined && (member.memberId === 0 || member.memberId === id);
  }

  begin(member: MemberHandle): { readonly beginning: BootstrapMode; readonly isSecondBootstrap?: boolean } {
    return {
      beginning: this.#initialMembers.has(member) ? { kind: 'listed', list: () => this.list } : { kind: 'ask' },
    };
  }

  mayBootstrap(_member: MemberHandle): boolean {
    return false;
  }

  queryPeers(
    member: MemberHandle,
    incarnation: Incarnation,
    step: PeerQueryStep,
    done: (response: BootStepResult | 'give up') => void,
  ): void {
    const { schedule } = this.world;
    const { begunMs } = this.#queryingProcesses.get(incarnation) ?? { begunMs: schedule.nowMs };
    this.#queryingProcesses.set(incarnation, { own: step.own, begunMs });
    schedule.after(step.pauseMs, () => {
      if (incarnation.hasEnded) return;
      if (schedule.nowMs - begunMs >= OPERATOR_RESCUE_MS && this.world.leader !== undefined) done('give up');
      else this.#queryAll(member, step, done);
    });
  }

  stopResponding(incarnation: Incarnation): void {
    this.#queryingProcesses.delete(incarnation);
  }

  #queryAll(member: MemberHandle, { others, about }: PeerQueryStep, done: (response: BootStepResult) => void): void {
    const views = new Map<number, PeerView>();
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      done({ views, problems: `${others.length - views.size} have not answered` });
    };

    for (const [other, { id }] of this.#initialMembers) {
      if (other === member) continue;
      this.#query(other, about, (view) => {
        views.set(id, view);
        if (views.size === others.length) end();
      });
    }
    this.world.schedule.after(others.length === 0 ? 0 : QUERY_TIMEOUT_MS, end);
  }

  #query(other: MemberHandle, about: number, response: (view: PeerView) => void): void {
    const { schedule } = this.world;
    schedule.after(this.#random.between(0, QUERY_LATENCY_MS_MAX), () => {
      const view = this.#viewOf(other, about);
      if (view === undefined || this.#random.chance(RESPONSE_LOST_CHANCE)) return;
      schedule.after(this.#random.between(0, QUERY_LATENCY_MS_MAX), () => response(view));
    });
  }

  #viewOf(other: MemberHandle, about: number): PeerView | undefined {
    if (other.isPaused) return undefined;
    if (other.replica !== undefined) return other.replica.peerView(about);
    return other.incarnation && this.#queryingProcesses.get(other.incarnation)?.own;
  }
}

/**
 * Bootstrap strategy in which the first member creates the cluster alone, deriving the cluster id and member ids from
 * the initial member list.
 *
 * If that member restarted with an empty data directory, it would create a second cluster with the same ids [M6]. The
 * simulated operator normally prevents this by making the member join the existing cluster.
 */
export class ListedBootstrap extends JointBootstrap {
  readonly initialMember: MemberHandle;
  #willBootstrapAgain = false;

  constructor(world: BootstrapWorld, initialMember: MemberHandle) {
    super(world, [initialMember]);
    this.initialMember = initialMember;
  }

  /**
   * Arranges for the bootstrap member to bootstrap the cluster again the next time it starts with an empty disk.
   * Returns false if the member no longer has its original id.
   */
  armSecondBootstrap(): boolean {
    this.#willBootstrapAgain = this.initialMember.memberId === this.list.members[0]?.id;
    return this.#willBootstrapAgain;
  }

  override begin(member: MemberHandle): { readonly beginning: BootstrapMode; readonly isSecondBootstrap?: boolean } {
    const isSecondBootstrap = this.#willBootstrapAgain && member === this.initialMember;
    if (isSecondBootstrap) this.#willBootstrapAgain = false;
    return isSecondBootstrap || !this.world.hasCluster
      ? { ...super.begin(member), isSecondBootstrap }
      : { beginning: { kind: 'ask' } };
  }
}

/**
 * Simulates an operator who does not know that one member's state is damaged. The operator replaces disks, keeps
 * members down until they need snapshots, runs checks and ends alarms, while members crash and the network splits. The
 * run checks [V2] [V5] [V6] [V7]:
 *
 *   repair     a verdict names a member whose state was sound when it hashed, so that a repair would replace that state
 *   copy       a snapshot has replaced a sound state with a damaged one, and the member has not kept the sound one
 *   liveness   without faults, the members become equal voters, or the alarm tells the operator why they do not
 *
 * Copies spread the damage, and a restart may heal it, so the rule looks at each member's memory and not at who was
 * damaged first.
 */
import type { Replica } from '@quorate/replica';
import { type Command, encodeCommand, putOf } from '@quorate/state-machine';
import { require } from '../../../src/checks/violation.js';
import { MembershipFaults } from '../../../src/swarm/faults/membership.js';
import { Nemesis } from '../../../src/swarm/faults/nemesis.js';
import { failureOf, plainScenarioOf, type RunResult } from '../../../src/swarm/run.js';
import type { SimulatedMember } from '../../../src/world/member.js';
import { SeededRandom, type Stream } from '../../../src/world/random.js';
import type { Scenario } from '../../../src/world/scenario.js';
import { World } from '../../../src/world/world.js';

export interface RepairRunResult extends Pick<RunResult, 'seed' | 'failure' | 'lines'> {
  /**
   * Number of snapshots that passed the damage on, of members that were repaired, and of alarms that the operator
   * ended.
   */
  readonly counts: { readonly damagedCopies: number; readonly repairs: number; readonly disarms: number };
}

const KEY = 'planted';
const RIGHT = 1;
const WRONG = 3;
const STORM_ELECTIONS = 60;
const CALM_ELECTIONS = 300;
/** Election timeouts for which the operator waits for one step to have its effect. */
const PATIENCE_ELECTIONS = 12;

type Steps = Generator<void, void, void>;

function repairScenarioOf(seed: number): Scenario & { readonly checkIntervalMs: number } {
  const drawn = plainScenarioOf(seed);
  const random = new SeededRandom(seed).stream('repair scenario');
  const electionMs = drawn.electionTicks * drawn.tickMs;
  return {
    ...drawn,
    members: random.pick([3, 3, 3, 4, 5]),
    founding: random.pick(['alone', 'alone', 'restored'] as const),
    plan: 'none',
    faults: { crash: 1, partition: 1, transfer: 1 },
    faultIntervalMs: electionMs * random.pick([8, 30]),
    faultDurationMs: 2 * electionMs,
    crashPointChance: 0,
    storeClients: 0,
    checkIntervalMs: electionMs * random.pick([0, 0, 20]),
    snapshotLogBytesMin: random.pick([2_048, 1_000_000]),
    snapshotBytesPerSecondMax: 1_000_000,
    limits: { logMemoryStepBytes: random.pick([256, 1_024]) },
  };
}

export function runRepairs(seed: number, linesMax = 0): RepairRunResult {
  const world = new World({ seed, scenario: repairScenarioOf(seed), linesMax, tamper: {} });
  const run = new RepairRun(world);
  let failure: RunResult['failure'];
  try {
    run.run();
  } catch (error) {
    failure = failureOf(error);
  }
  world.end();
  return { seed, failure, counts: run.counts, lines: world.log.lines() };
}

/** The store returns a view of its own memory. */
function plantedAt(replica: Replica | undefined): Uint8Array | undefined {
  return replica?.state.store.get(KEY)?.value;
}

class RepairRun {
  readonly counts = { damagedCopies: 0, repairs: 0, disarms: 0 };
  readonly #world: World;
  readonly #random: Stream;
  readonly #membership: MembershipFaults;
  /** The highest index at which each member id has had the wrong value. */
  readonly #wrongUntil = new Map<number, number>();
  /** The revision of the planted value at each member id that has the right value now. */
  readonly #rightAt = new Map<number, number>();
  /** The latest check that the rule has seen. */
  #judged: { readonly index: number; readonly differing: readonly number[] } = { index: 0, differing: [] };
  #writes = 0;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.stream('repairs');
    this.#membership = new MembershipFaults(world, this.#random);
  }

  run(): void {
    const world = this.#world;
    const nemesis = new Nemesis(world);
    world.rules.statesMayDiffer = true;
    world.onEnd = (member) => nemesis.restartLater(member);
    for (const member of world.members) member.onStep = () => this.#observe(member);
    world.setNetworkFaults(false);
    world.begin();
    this.#play(this.#plant(), CALM_ELECTIONS);
    world.setNetworkFaults(true);
    nemesis.start();
    this.#play(this.#operate(), STORM_ELECTIONS);
    world.isInjectingFaults = false;
    world.setNetworkFaults(false);
    for (const member of world.members) member.keepDown(false);
    nemesis.heal();
    const isOver = this.#play(this.#settle(), CALM_ELECTIONS);
    require(isOver, 'liveness', () =>
      `neither equal nor alarmed: ${JSON.stringify(world.leader?.replica?.checks.status)}`);
  }

  /** Takes one step in each tick. Returns false if the time is up first. */
  #play(steps: Steps, elections: number): boolean {
    const { schedule, scenario } = this.#world;
    for (let tick = 0; tick < elections * scenario.electionTicks; tick++) {
      if (steps.next().done === true) return true;
      const untilMs = schedule.nowMs + scenario.tickMs;
      while (schedule.next(untilMs));
    }
    return false;
  }

  #observe(member: SimulatedMember): void {
    const { replica, memberId } = member;
    if (replica === undefined) return;
    const { memberList, appliedIndex } = replica.state;
    const planted = replica.state.store.get(KEY);
    if (planted?.value[0] === WRONG) {
      if (this.#rightAt.get(memberId) === planted.modRevision) {
        require(replica.snapshots.hasFormerState, 'copy', () => `${member.name} has lost its sound state`);
      }
      const before = this.#wrongUntil.get(memberId);
      if (before === undefined && this.#wrongUntil.size > 0) this.counts.damagedCopies += 1;
      this.#wrongUntil.set(memberId, Math.max(appliedIndex, before ?? 0));
    }
    // A restart may take a state back to before the planted write.
    if (planted?.value[0] === RIGHT) this.#rightAt.set(memberId, planted.modRevision);
    else this.#rightAt.delete(memberId);
    const { check } = memberList;
    if (check === undefined) return;
    if (replica.hasHalted && check.stopped === memberId && !member.needsNewDisk) {
      // The nemesis gives such a member an empty disk, as a repair does.
      member.needsNewDisk = true;
      this.counts.repairs += 1;
    }
    if (check.index <= this.#judged.index) return;
    for (const id of check.differing.filter((one) => !this.#judged.differing.includes(one))) {
      const wasWrong = (this.#wrongUntil.get(id) ?? 0) >= check.index;
      require(wasWrong, 'repair', () =>
        `the sound ${this.#world.replaceIdsWithNames(`${id} loses: ${JSON.stringify(check)}`)}`);
    }
    this.#judged = check;
  }

  get #isWhole(): boolean {
    const { config, members } = this.#world;
    const isVoter = ({ memberId, replica }: SimulatedMember): boolean =>
      replica?.hasHalted === false && config?.voters.includes(memberId) === true;
    return config?.voters.length === members.length && members.every(isVoter);
  }

  *#plant(): Steps {
    const { members } = this.#world;
    while (!this.#isWhole || members.some(({ replica }) => plantedAt(replica) === undefined)) {
      // The cluster's rules take two equal writes for a repeated one.
      if (this.#isWhole) {
        this.#execute(putOf(KEY, new TextEncoder().encode(`${String.fromCharCode(RIGHT)}${++this.#writes}`)));
      }
      yield* this.#wait(1);
    }
    yield* this.#wait(2);
  }

  *#operate(): Steps {
    const world = this.#world;
    const random = this.#random;
    const lag = (member: SimulatedMember): Steps => this.#lag(member);
    const fillUnseen = (member: SimulatedMember): Steps => this.#fillUnseen(member);
    const replaceDisk = (member: SimulatedMember): Steps => this.#replaceDisk(member);
    const acts = [
      lag,
      lag,
      fillUnseen,
      fillUnseen,
      replaceDisk,
      (): Steps => this.#check(),
      (): Steps => this.#disarm(),
    ];
    const flipAt = random.integer(3);
    for (let act = 0; ; act++) {
      if (act === flipAt) yield* this.#flip();
      yield* random.pick(acts)(random.pick(world.members.filter((member) => member !== world.leader)));
      yield* this.#wait(random.between(0, 3));
    }
  }

  *#flip(): Steps {
    const world = this.#world;
    for (;;) {
      const victim = this.#random.chance(0.7) ? world.leader : this.#random.pick(world.members);
      const value = plantedAt(victim?.replica);
      if (victim !== undefined && value !== undefined) {
        value[0] = WRONG;
        this.#rightAt.delete(victim.memberId);
        world.log.note('fault', victim.name, 'has a flipped bit');
        this.#observe(victim);
        return;
      }
      yield;
    }
  }

  /** Keeps a member down, and writes until the leader's log lacks that member's next entry. */
  *#outrun(member: SimulatedMember): Steps {
    const world = this.#world;
    const lastIndex = world.leader?.replica?.raft.lastIndex ?? 0;
    member.keepDown(true);
    yield* this.#wait(PATIENCE_ELECTIONS, () => {
      this.#execute(putOf('filler', new TextEncoder().encode(`${++this.#writes}`.padEnd(200))));
      return (world.leader?.replica?.raft.core.log.compactedIndex ?? 0) > lastIndex;
    });
  }

  *#lag(member: SimulatedMember): Steps {
    yield* this.#outrun(member);
    bringUp([member]);
  }

  /** Lets a member catch up while most others are down, so that the leader has to send its state unchecked. */
  *#fillUnseen(member: SimulatedMember): Steps {
    const world = this.#world;
    yield* this.#outrun(member);
    const { leader, members } = world;
    const absent = members.filter((one) => one !== member && one !== leader).slice(0, (members.length - 1) >> 1);
    bringUp([member]);
    for (const one of absent) one.keepDown(true);
    const commit = leader?.replica?.raft.commit ?? 0;
    yield* this.#wait(PATIENCE_ELECTIONS, () => (member.replica?.state.appliedIndex ?? 0) >= commit);
    bringUp(absent);
  }

  /** A repair that begins now would be a second lost disk, so the operator waits for a running check. */
  *#replaceDisk(member: SimulatedMember): Steps {
    const isCalm = (): boolean => this.#isWhole && this.#world.members.every(({ replica }) => !replica?.checks.isBusy);
    yield* this.#wait(2, isCalm);
    if (isCalm()) this.#membership.wipe(member);
  }

  *#check(): Steps {
    const { leader } = this.#world;
    const { incarnation: life, replica } = leader ?? {};
    let isDone = false;
    if (life !== undefined) leader?.runInProcess(life, () => replica?.checks.request(() => (isDone = true)));
    yield* this.#wait(life === undefined ? 1 : PATIENCE_ELECTIONS, () => isDone);
  }

  *#disarm(): Steps {
    if (this.#world.leader?.replica?.state.isAlarmed !== true) return;
    this.counts.disarms += 1;
    this.#execute({ kind: 'alarm', action: 'deactivate', alarm: 'corrupt', member: 0 });
    yield* this.#wait(1);
    yield* this.#check();
  }

  *#settle(): Steps {
    for (;;) {
      const before = this.#judged.index;
      yield* this.#check();
      const { state, checks } = this.#world.leader?.replica ?? {};
      const isEqual = checks?.status?.result === 'equal' && this.#isWhole;
      if (this.#judged.index > before && (isEqual || state?.isAlarmed === true)) return;
      yield* this.#wait(2);
    }
  }

  *#wait(elections: number, isEnough: () => boolean = () => false): Steps {
    for (let tick = 0; tick < elections * this.#world.scenario.electionTicks && !isEnough(); tick++) yield;
  }

  #execute(operation: Command['operation']): void {
    const { leader, platform } = this.#world;
    leader?.execute(encodeCommand(platform, { operation, limits: undefined }), () => {});
  }
}

function bringUp(members: readonly SimulatedMember[]): void {
  for (const member of members) {
    member.keepDown(false);
    member.start();
  }
}

/**
 * Checks that recovery needs neither the whole cluster nor other traffic. Calls arrive in bursts while faults are
 * injected. Then only a majority is healed, the other faults stay, and nothing new is sent. Each call that is pending
 * at a healed member must end long before its deadline. Afterwards the majority must serve a write and a read, so that
 * refusing every call is not enough.
 *
 * run.ts cannot check this, because it heals every fault, and its new requests fill the log.
 *
 * A pending call gets ten election timeouts. A member that has seen no leader since its start may wait 5 s longer.
 */
import type { AdminOperation, Result } from '@quorate/replica';
import { encodeCommand, putOf } from '@quorate/state-machine';
import { require } from '../../../src/checks/violation.js';
import { Nemesis } from '../../../src/swarm/faults/nemesis.js';
import { failureOf, type RunResult } from '../../../src/swarm/run.js';
import type { Incarnation } from '../../../src/world/incarnation.js';
import type { SimulatedMember } from '../../../src/world/member.js';
import { SeededRandom, type Stream } from '../../../src/world/random.js';
import { drawUnscriptedScenario, type FaultName, type Scenario } from '../../../src/world/scenario.js';
import { World } from '../../../src/world/world.js';

export interface LivenessRunResult extends Pick<RunResult, 'failure' | 'lines'> {
  /** Number of calls that were pending at the majority when it was healed. */
  readonly pending: number;
  /** Election timeouts until the last of these calls ended. */
  readonly elections: number;
}

/**
 * Election timeouts within which a pending call must end. A member waits four for a lost reply, and a vote may be
 * split.
 */
const END_ELECTIONS = 10;
/** Milliseconds for which a starting member waits for its first leader, if its clock is slow. */
const START_MS = 7_000;
/** Election timeouts within which the majority must serve again. */
const SERVE_ELECTIONS = 30;
/**
 * Election timeouts until a call's deadline, and between the members' checks, whose entries would fill the log. No run
 * lasts so long.
 */
const NEVER_ELECTIONS = 1_000;
/** These faults leave the voters as they are, so that a majority stays one. */
const FAULTS: readonly FaultName[] = [
  'crash',
  'stop',
  'pause',
  'partition',
  'one-way-cut',
  'flap',
  'slow-network',
  'campaign',
  'disk-hang',
  'disk-full',
];
const KINDS = ['write', 'write', 'write', 'large write', 'read', 'read', 'membership change', 'transfer'] as const;
/** One of this many seeds ends its storm with a frozen leader, which random faults rarely do. */
const FROZEN_EVERY = 4;
const BURST_MAX = 6;
const SMALL_VALUE = new Uint8Array(8);
/** A member forwards a command of this size on another channel. */
const LARGE_VALUE = new Uint8Array(17 * 1024);

interface Call {
  readonly kind: (typeof KINDS)[number];
  readonly member: SimulatedMember;
  readonly life: Incarnation | undefined;
  readonly sinceMs: number;
  result?: Result<unknown>;
}

export function runLiveness(seed: number, linesMax: number = 0): LivenessRunResult {
  const world = new World({ seed, scenario: scenarioOf(seed), linesMax, tamper: {} });
  const run = new LivenessRun(world);
  let failure: RunResult['failure'];
  try {
    run.run(seed % FROZEN_EVERY === 1);
  } catch (error) {
    failure = failureOf(error);
  }
  world.end();
  return { failure, lines: world.log.lines(), pending: run.pending, elections: run.elections };
}

function scenarioOf(seed: number): Scenario & { readonly checkIntervalMs: number } {
  const random = new SeededRandom(seed).stream('scenario');
  const drawn = drawUnscriptedScenario(random);
  const electionMs = drawn.electionTicks * drawn.tickMs;
  return {
    ...drawn,
    members: random.pick([3, 3, 4, 5]),
    stormMs: random.between(2, 12) * electionMs,
    faults: Object.fromEntries(Array.from({ length: 3 }, () => [random.pick(FAULTS), 1])),
    faultIntervalMs: random.between(0.5, 2) * electionMs,
    faultDurationMs: random.between(1, 4) * electionMs,
    requestTimeoutTicks: NEVER_ELECTIONS * drawn.electionTicks,
    checkIntervalMs: NEVER_ELECTIONS * electionMs,
    // Narrow limits would make the run measure throughput. A short log in memory makes members install snapshots.
    snapshotBytesPerSecondMax: 2 ** 30,
    limits: { logMemoryStepBytes: random.pick([16, 2 ** 20]) },
  };
}

class LivenessRun {
  pending = 0;
  elections = 0;
  readonly #world: World;
  readonly #random: Stream;
  readonly #nemesis: Nemesis;
  readonly #electionMs: number;
  readonly #calls: Call[] = [];

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.stream('calls');
    this.#nemesis = new Nemesis(world);
    this.#electionMs = world.scenario.electionTicks * world.scenario.tickMs;
    world.onEnd = (member) => this.#nemesis.restartLater(member);
  }

  run(freezesLeader: boolean): void {
    this.#bootstrap();
    this.#storm();
    if (freezesLeader) this.#freezeLeader();
    const majority = this.#healMajority();
    this.#awaitPending(majority);
    this.#serve(majority, 'write');
    this.#serve(majority, 'read');
  }

  #bootstrap(): void {
    const world = this.#world;
    const { members } = world;
    world.setNetworkFaults(false);
    world.begin();
    const isWhole = (): boolean =>
      members.every(({ replica }) => replica?.state.config.voters.length === members.length);
    require(this.#until(NEVER_ELECTIONS, isWhole), 'liveness', () => 'the members have not joined');
  }

  #storm(): void {
    const [world, random] = [this.#world, this.#random];
    const endMs = world.schedule.nowMs + world.scenario.stormMs;
    world.setNetworkFaults(true);
    this.#nemesis.start();
    while (world.schedule.nowMs < endMs) {
      this.#until(random.between(0, 1), () => false);
      const member = random.pick(world.members);
      for (let left = random.integer(BURST_MAX); left >= 0; left -= 1) this.#call(member, random.pick(KINDS));
    }
    world.isInjectingFaults = false;
  }

  /**
   * The leader takes these writes when it wakes, before it learns of its successor. After a quiet second it first
   * proposes a date, so the successor's first entry overwrites none of the writes.
   */
  #freezeLeader(): void {
    this.#until(1_000 / this.#electionMs, () => false);
    const { leader } = this.#world;
    if (leader === undefined) return;
    leader.pause();
    for (let left = BURST_MAX; left > 0; left -= 1) this.#call(leader, 'write');
    this.#until(this.#random.between(1, 4), () => false);
  }

  #healMajority(): readonly SimulatedMember[] {
    const world = this.#world;
    const majority = [...world.members];
    while (2 * (majority.length - 1) > world.members.length) majority.splice(this.#random.integer(majority.length), 1);
    world.log.note('check', '', `only ${majority.map(({ name }) => name).join()} are healed`);
    world.setNetworkFaults(false);
    this.#nemesis.healOnly(majority);
    return majority;
  }

  #awaitPending(majority: readonly SimulatedMember[]): void {
    const { schedule } = this.#world;
    const healedMs = schedule.nowMs;
    const calls = this.#calls.filter((call) => majority.includes(call.member) && isPending(call));
    const haveEnded = this.#awaitEnd(calls);
    this.pending = calls.length;
    this.elections = (schedule.nowMs - healedMs) / this.#electionMs;
    require(haveEnded, 'pending call', () => calls.filter(isPending).map(describe).join(', '));
  }

  /**
   * Returns whether the calls end in time. A member that has seen no leader since its start waits longer by design
   * (leaderless.ts).
   */
  #awaitEnd(calls: readonly Call[]): boolean {
    const haveEnded = (): boolean => !calls.some(isPending);
    if (this.#until(END_ELECTIONS, haveEnded)) return true;
    const areStarting = calls.filter(isPending).every(({ member }) => member.replica?.counters.leaderChanges === 0);
    return areStarting && this.#until(START_MS / this.#electionMs, haveEnded);
  }

  /**
   * Tries the members in turn, as a client does. A healed member may stay cut off from a leader outside the majority.
   */
  #serve(majority: readonly SimulatedMember[], kind: Call['kind']): void {
    const { schedule } = this.#world;
    const endMs = schedule.nowMs + SERVE_ELECTIONS * this.#electionMs;
    for (let turn = 0; ; turn += 1) {
      const call = this.#call(majority[turn % majority.length] as SimulatedMember, kind);
      require(this.#awaitEnd([call]), 'pending call', () => describe(call));
      if (call.result?.ok === true) return;
      require(turn < majority.length || schedule.nowMs < endMs, 'liveness', () => `the majority serves no ${kind}`);
      this.#until(0.5, () => false);
    }
  }

  #call(member: SimulatedMember, kind: Call['kind']): Call {
    const { schedule, platform, log } = this.#world;
    const call: Call = { kind, member, life: member.replica && member.incarnation, sinceMs: schedule.nowMs };
    const done = (result: Result<unknown>): void => {
      call.result = result;
      log.note('check', member.name, `${describe(call)}: ${result.ok ? 'ok' : result.message}`);
    };
    this.#calls.push(call);
    if (kind === 'read') member.read(done);
    else if (kind === 'membership change') member.administer(this.#changeOfLearner(), done);
    else if (kind === 'transfer') {
      member.administer({ kind, target: this.#random.pick(this.#world.members).memberId }, done);
    } else {
      const operation = putOf(`key ${this.#calls.length}`, kind === 'write' ? SMALL_VALUE : LARGE_VALUE);
      member.execute(encodeCommand(platform, { operation, limits: undefined }), done);
    }
    return call;
  }

  /** Adds a learner that never starts, or removes it. */
  #changeOfLearner(): AdminOperation {
    const id = this.#world.config?.learners[0];
    if (id !== undefined) return { kind: 'remove', id };
    return { kind: 'admit', request: { peerUrls: ['http://learner:1'], isLearner: true } };
  }

  /** Runs events until `isEnough`, and returns false if that takes more than `elections` election timeouts. */
  #until(elections: number, isEnough: () => boolean): boolean {
    const { schedule, scenario } = this.#world;
    const untilMs = schedule.nowMs + elections * this.#electionMs;
    while (schedule.nowMs < untilMs && !isEnough()) {
      const stepEndMs = Math.min(untilMs, schedule.nowMs + scenario.tickMs);
      while (schedule.next(stepEndMs));
    }
    return isEnough();
  }
}

/** The end of a process ends its calls, because their connections break. */
function isPending({ result, life }: Call): boolean {
  return result === undefined && life?.hasEnded === false;
}

function describe({ kind, member, sinceMs }: Call): string {
  return `the ${kind} of ${sinceMs.toFixed(3)} at ${member.name}`;
}

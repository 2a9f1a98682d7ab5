/**
 * Simulates changes to users, roles and permissions while clients write and faults are injected. Every member must
 * execute exactly the commands that are authorized at their log index, and answer no read that the permissions deny
 * (see auth-model.ts).
 */

import { require } from '../../../src/checks/violation.js';
import { Nemesis } from '../../../src/swarm/faults/nemesis.js';
import { failureOf, plainScenarioOf, type RunResult } from '../../../src/swarm/run.js';
import type { Scenario } from '../../../src/world/scenario.js';
import { World } from '../../../src/world/world.js';
import { AuthModel } from './auth-model.js';
import { Administrator, AuthWriter } from './auth-people.js';
import { AuthReader } from './auth-reader.js';

export interface AuthRunResult extends Pick<RunResult, 'seed' | 'failure' | 'lines'> {
  /** How many user commands in the log were permitted, and how many were refused. */
  readonly counts: AuthModel['counts'];
  readonly reads: AuthReader['counts'];
}

const WRITERS = 4;
/** Time limit for all members to converge after faults stop, in election timeouts. */
const RECOVERY_ELECTIONS = 1_000;
/** Time limit for creating the initial users, in virtual milliseconds. */
const FOUNDING_MS_MAX = 600_000;

export function runWithUsers(seed: number, linesMax: number = 0): AuthRunResult {
  const drawn = plainScenarioOf(seed);
  const scenario: Scenario = {
    ...drawn,
    founding: 'alone',
    plan: 'none',
    clients: 0,
    storeClients: 0,
    watchers: 0,
    leaseSecondsMax: 0,
  };
  const world = new World({ seed, scenario, linesMax, tamper: {} });
  const model = new AuthModel(world.platform);
  world.rules.onCommitted = (entry) => model.decided(entry);
  world.rules.onStateAdvanced = (id, state) => model.position(id, state);
  const reader = new AuthReader(world, model);
  let failure: RunResult['failure'];
  try {
    new AuthRun(world, model).run(reader);
  } catch (error) {
    failure = failureOf(error);
  }
  world.end();
  return { seed, failure, lines: world.log.lines(), counts: model.counts, reads: reader.counts };
}

class AuthRun {
  readonly #world: World;
  readonly #model: AuthModel;
  readonly #nemesis: Nemesis;

  constructor(world: World, model: AuthModel) {
    this.#world = world;
    this.#model = model;
    this.#nemesis = new Nemesis(world);
    world.onEnd = (member) => this.#nemesis.restartLater(member);
  }

  run(reader: AuthReader): void {
    const world = this.#world;
    const { stormMs, electionTicks, tickMs } = world.scenario;
    const administrator = new Administrator(world, 'administrator');
    const writers = Array.from({ length: WRITERS }, (_, index) => new AuthWriter(world, index + 1));
    const people = [administrator, ...writers];
    world.begin();
    administrator.start();
    this.#until(FOUNDING_MS_MAX, () => administrator.isReady);
    require(administrator.isReady, 'liveness', () => 'the first users were not made');
    for (const writer of writers) writer.start();
    reader.start();
    this.#nemesis.start();
    this.#until(stormMs, () => false);
    for (const person of people) person.stop();
    reader.stop();
    world.isInjectingFaults = false;
    world.setNetworkFaults(false);
    this.#nemesis.heal();
    const isOver = (): boolean => people.every(({ isIdle }) => isIdle) && this.#isEqual();
    this.#until(RECOVERY_ELECTIONS * electionTicks * tickMs, isOver);
    require(isOver(), 'liveness', () => 'the members have not reached the same state');
    for (const { name, replica, removed } of world.members) {
      if (!removed && replica !== undefined) this.#model.state(name, replica.state);
    }
  }

  /** Whether all members have applied everything that is committed. */
  #isEqual(): boolean {
    const { leader, members } = this.#world;
    const last = leader?.replica?.raft.lastIndex;
    return members.every(({ replica, removed }) => removed || replica?.state.appliedIndex === last);
  }

  #until(durationMs: number, isEnough: () => boolean): void {
    const { schedule, scenario } = this.#world;
    const untilMs = schedule.nowMs + durationMs;
    while (schedule.nowMs < untilMs && !isEnough()) {
      const stepEndMs = Math.min(untilMs, schedule.nowMs + scenario.tickMs);
      while (schedule.next(stepEndMs));
    }
  }
}

/**
 * Simulates a deployment whose members leave, return, are wiped, restored or forced, and checks that at most one
 * cluster is ready [M9].
 *
 * - `one ready cluster`: two histories are never ready together. If an operator has left the members no way to know of
 *   each other, they get NOTICE_ROUNDS to notice it.
 * - `no second bootstrap`: empty pods bootstrap no cluster while a pod in --join, or most of them for a single
 *   bootstrap member, has data.
 * - `one history`: no member follows a leader from another history, even one with the same ids.
 *
 * The first three pods bootstrap together, with or without a load balancer in --join-also, or the first one does alone.
 * Every pod is in --join. With the settings `short list`, the later pods are in --join-also instead, so empty pods
 * cannot know of those that are down.
 */

import { nodePlatform } from '@quorate/io/node';
import { idsOf } from '@quorate/member/internal';
import {
  type BootstrapPeer,
  type BootstrapPlan,
  initialMemberRecord,
  type ProbeResult,
  RESTORED_PREFIX,
  ReplicatedState,
  restoredState,
  writeRestoredDirectory,
} from '@quorate/replica';
import { MemoryNetwork } from '@quorate/transport/virtual';
import { require } from '../../../src/checks/violation.js';
import { failureOf, plainScenarioOf, type RunResult } from '../../../src/swarm/run.js';
import { EventLog } from '../../../src/world/event-log.js';
import { SeededRandom, type Stream } from '../../../src/world/random.js';
import type { Scenario } from '../../../src/world/scenario.js';
import { EventQueue } from '../../../src/world/schedule.js';
import { type Deployment, type LogLineage, Pod } from './pod.js';

const FOUNDERS = 3;
/** Most rounds for which wiped pods run before the others start. */
const HEAD_START_ROUNDS = 9;
/**
 * Rounds within which one of two clusters must stop being ready. A load balancer shows the other cluster only by
 * chance.
 */
const NOTICE_ROUNDS = 40;
/** Rounds within which a cluster without faults must be whole. */
const SETTLE_ROUNDS = 200;

const EPISODES = ['absence', 'wipe', 'restore-each', 'restore-twice', 'force'] as const;
type Episode = (typeof EPISODES)[number];
type Settings = 'full list' | 'full list and load balancer' | 'short list' | 'single founder';

export interface IdentityRunResult extends Pick<RunResult, 'seed' | 'failure' | 'lines'> {
  readonly episode: Episode;
  /** Number of histories that arose. */
  readonly histories: number;
}

export function runIdentities(seed: number, linesMax: number = 0): IdentityRunResult {
  const episode = EPISODES[seed % EPISODES.length] as Episode;
  const run = new IdentityRun(seed, episode, linesMax);
  let failure: RunResult['failure'];
  try {
    run.run();
  } catch (error) {
    failure = failureOf(error);
  }
  return { seed, failure, lines: run.log.lines(), episode, histories: run.histories.size };
}

class IdentityRun implements Deployment {
  readonly scenario: Scenario;
  readonly schedule = new EventQueue();
  readonly random: SeededRandom;
  readonly network: MemoryNetwork;
  readonly log: EventLog;
  readonly pods: readonly Pod[];
  readonly roundMs = 200;
  readonly histories = new Map<string, LogLineage>();
  readonly #episode: Episode;
  readonly #choices: Stream;
  readonly #settings: Settings;
  /** The last time at which at most one history was ready. */
  #singleAtMs = 0;

  constructor(seed: number, episode: Episode, linesMax: number) {
    const times = { tickMs: 20, heartbeatTicks: 1, electionTicks: 5, requestTimeoutTicks: 25, reads: 'safe' } as const;
    this.scenario = { ...plainScenarioOf(seed), ...times };
    this.random = new SeededRandom(seed);
    this.log = new EventLog({ linesMax, nowMs: () => this.schedule.nowMs });
    this.network = new MemoryNetwork({ schedule: this.schedule.after, random: this.random.stream('network') });
    this.#episode = episode;
    this.#choices = this.random.stream('operators');
    this.#settings = this.#choices.pick<Settings>([
      'full list',
      'full list and load balancer',
      'short list',
      'single founder',
    ]);
    const size = episode === 'restore-twice' ? FOUNDERS : this.#choices.pick([3, 5, 7]);
    this.pods = Array.from({ length: size }, (_, index) => new Pod(this, `p${index}`));
  }

  reachedBy(): readonly (Pod | undefined)[] {
    if (this.#settings !== 'full list and load balancer') return this.pods;
    const ready = this.pods.filter(({ isReady }) => isReady);
    return [...this.pods, ready.length === 0 ? undefined : this.#choices.pick(ready)];
  }

  /** The pods in --join. */
  get #listed(): readonly Pod[] {
    return this.#settings === 'short list' ? this.pods.slice(0, FOUNDERS) : this.pods;
  }

  planOf(pod: Pod, self: BootstrapPeer, results: readonly ProbeResult[]): BootstrapPlan {
    const { length } = this.#listed;
    const found = { findings: results.slice(0, length), alsoFound: results.slice(length) };
    if (this.#settings !== 'single founder') return { kind: 'together', size: FOUNDERS, self, ...found };
    return pod === this.pods[0] ? { kind: 'alone', needs: 'majority', ...found } : { kind: 'join-only' };
  }

  bootstrapped(pod: Pod, clusterId: number): LogLineage {
    const name = `cluster ${clusterId}`;
    const holders = this.#listed.filter(({ history }) => history !== undefined && history.name !== name);
    const holdersMax = this.#settings === 'single founder' ? Math.floor(this.pods.length / 2) : 0;
    require(holders.length <= holdersMax, 'no second bootstrap', () => {
      return `${pod.name} bootstraps, although ${holders.map((holder) => holder.name).join(' and ')} had data`;
    });
    return this.#history(name, this.histories.size > 0 && !pod.hasBelonged);
  }

  run(): void {
    this.log.note('check', '', `${this.#episode} with the settings of the ${this.#settings}`);
    this.#startAll(this.pods);
    this.#settle(this.pods);
    const episodes: Readonly<Record<Episode, () => void>> = {
      absence: () => this.#absence(),
      wipe: () => this.#wipe(),
      'restore-each': () => this.#restoreEach(),
      'restore-twice': () => this.#restoreTwice(),
      force: () => this.#choices.pick(this.pods).force(this.#history('the forced cluster', true)),
    };
    episodes[this.#episode]();
    this.#pass(2 * NOTICE_ROUNDS);
  }

  /**
   * The first pods are removed while they are away. They return, perhaps with a wiped bootstrap member, and perhaps
   * before the others.
   */
  #absence(): void {
    const away = this.pods.slice(0, Math.min(this.#choices.pick([2, FOUNDERS]), this.pods.length - 2));
    const rest = this.pods.slice(away.length);
    for (const pod of away) {
      const { memberId: id } = pod;
      pod.stop();
      this.#until(`${pod.name} is removed`, () => {
        rest[0]?.replica?.administer({ kind: 'remove', id, mayRejoin: true }, () => {});
        return rest.every(({ replica }) => replica?.state.memberList.isRemoved(id) === true);
      });
    }
    const isWiping = rest.length >= FOUNDERS && away.length < FOUNDERS;
    if (isWiping) rest[0]?.wipe();
    this.#startAll(this.pods);
    if (this.#choices.chance(0.5)) {
      this.#until('the removed pods have set their data aside', () =>
        away.every((pod) => pod.history !== rest[1]?.history || pod.isReady),
      );
      for (const pod of this.pods) pod.stop();
      this.#startAll(this.pods);
    }
    if (!isWiping) this.#settle(this.pods);
  }

  /** All pods stop, and any number of them lose their disks. The first pods are the likeliest, and return first. */
  #wipe(): void {
    const wiped = this.pods.filter((_, index) => this.#choices.chance(index < FOUNDERS ? 0.8 : 0.1));
    for (const pod of this.pods) pod.stop();
    for (const pod of wiped) pod.wipe();
    this.#startAll(wiped);
    this.#pass(this.#choices.between(0, HEAD_START_ROUNDS));
    this.#startAll(this.pods);
  }

  /** The command that restores a cluster of one is run on several machines. The other pods are wiped. */
  #restoreEach(): void {
    for (const pod of this.pods) pod.wipe();
    for (const pod of this.pods.filter(() => this.#choices.chance(0.6))) {
      this.#restore(pod, [pod], this.#history(`the restore at ${pod.name}`, true), pod.name);
    }
    this.#pass(1);
    this.#startAll(this.pods);
  }

  /**
   * All pods are restored with one list. Later the same commands are repeated, but one pod keeps its data directory.
   */
  #restoreTwice(): void {
    const restore = (pods: readonly Pod[], history: LogLineage): void => {
      for (const pod of this.pods) pod.stop();
      for (const pod of pods) pod.wipe();
      for (const pod of pods) this.#restore(pod, this.pods, history, 'the same token');
      this.#pass(1);
      this.#startAll(this.pods);
      this.#settle(pods);
    };
    restore(this.pods, this.#history('the first restore', true));
    // A restart raises the term, so that the leftover member would win an election.
    this.#pass(5);
    for (const pod of this.pods) pod.stop();
    this.#startAll(this.pods);
    this.#settle(this.pods);
    restore(this.pods.slice(0, -1), this.#history('the second restore', true));
  }

  #restore(pod: Pod, listed: readonly Pod[], history: LogLineage, token: string): void {
    const ids = idsOf(
      token,
      listed.map(({ name, address }) => ({ name, peerUrls: [`http://${address}`] })),
    );
    const memberId = ids.members.find(({ name }) => name === pod.name)?.id ?? 0;
    const instance = `${RESTORED_PREFIX}${(2 ** 28 + this.#choices.integer(2 ** 31)).toString(16)}`;
    const identity = { clusterId: ids.clusterId, memberId, name: pod.name, instance };
    const state = restoredState(
      nodePlatform,
      new ReplicatedState(nodePlatform),
      ids.members.map(initialMemberRecord),
      0,
    );
    writeRestoredDirectory(
      { disk: pod.disk, platform: nodePlatform },
      identity,
      state,
      this.scenario.segmentBytes,
      () => {},
    );
    pod.history = history;
  }

  #history(name: string, isMistake: boolean): LogLineage {
    const history = this.histories.get(name) ?? { name, isMistake };
    this.histories.set(name, history);
    return history;
  }

  /** Starts the pods in a random order, over a few rounds. */
  #startAll(pods: readonly Pod[]): void {
    for (const pod of pods) this.schedule.after(this.#choices.between(0, 2 * this.roundMs), () => pod.start());
    this.#pass(2);
  }

  #settle(pods: readonly Pod[]): void {
    this.#until('all pods are ready', () => pods.every(({ isReady }) => isReady));
  }

  #until(what: string, isDone: () => boolean): void {
    for (let rounds = 0; !isDone(); rounds += 1) {
      require(rounds < SETTLE_ROUNDS, 'liveness', () => `never: ${what}`);
      this.#pass(1);
    }
  }

  #pass(rounds: number): void {
    const { schedule, scenario } = this;
    const untilMs = schedule.nowMs + rounds * this.roundMs;
    while (schedule.nowMs < untilMs) {
      const stepEndMs = Math.min(untilMs, schedule.nowMs + scenario.tickMs);
      while (schedule.next(stepEndMs));
      this.#check();
    }
  }

  #check(): void {
    for (const { name, history, leader } of this.pods) {
      // A member follows its leader for a moment after the operator has restarted that leader with another history.
      const isFollowing = leader !== undefined && leader.replica?.raft.core.progress.size !== 1;
      require(!isFollowing || leader.history === history, 'one history', () => {
        return `${name} of ${history?.name} follows ${leader?.name} of ${leader?.history?.name}`;
      });
    }
    const ready = [...new Set(this.pods.filter(({ isReady }) => isReady).map(({ history }) => history))];
    const { nowMs } = this.schedule;
    if (ready.length <= 1) this.#singleAtMs = nowMs;
    const mayLastMs = ready.some((history) => history?.isMistake === true) ? NOTICE_ROUNDS * this.roundMs : 0;
    require(nowMs - this.#singleAtMs <= mayLastMs, 'one ready cluster', () => {
      return `${ready.map((history) => history?.name).join(' and ')} are ready`;
    });
  }
}

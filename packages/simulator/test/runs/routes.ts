/**
 * Runs the client's LeaderRoute against a simulated cluster. Each writer keeps several puts in flight, and has a random
 * member as its home.
 *
 *   route order     a write is applied before an earlier one that took another link
 *   route home      a write that needs the home is acknowledged before the home has applied it
 *   route deposed   a write goes to a leader after a response has shown a later term
 *   route stalled   a write still waits at a member that the home has long ceased to name as its leader
 */

import { encodeCommand, putOf } from '@quorate/state-machine';
import { type FoundLeader, LeaderRoute } from '@quorate/store/internal';
import { Violation } from '../../src/checks/violation.js';
import { ProcessClock } from '../../src/recipes/process-clock.js';
import { recipeScenarioOf, runWithAsyncWorkload } from '../../src/recipes/run.js';
import type { AsyncWorkload } from '../../src/swarm/clients/async-workload.js';
import type { RunOptions, RunResult } from '../../src/swarm/run.js';
import type { SimulatedMember } from '../../src/world/member.js';
import type { Stream } from '../../src/world/random.js';
import type { World } from '../../src/world/world.js';

const WRITERS = 2;
/** Longest pause between two bursts of writes, and longest delay of a link, in milliseconds. */
const PAUSE_MS = 100;
const DELAY_MS = 20;
const BURST_WRITES = 2;
/** Probability that a write needs the home, as one that the client watches. */
const HOME_CHANCE = 0.01;
const LOOK_MS = 50;
/** Longest wait for a response, and longest wait at a leader that the home disowns, in milliseconds. */
const PATIENCE_MS = 3_000;
const DISOWNED_MS = 600;

interface Link {
  readonly member: SimulatedMember;
  readonly delayMs: number;
  /** The term for which the member was found to lead. */
  readonly term: number;
  /** Time of the last response. */
  heardMs: number;
  isAbandoned: boolean;
}

/** One writer's time at one home. */
interface Stay {
  readonly home: Link;
  readonly route: LeaderRoute<Link>;
  readonly applied: { readonly number: number; readonly link: Link; readonly revision: number }[];
  /** The highest term in any response. */
  term: number;
  hasFailed: boolean;
}

export function runRoutes(options: RunOptions): Promise<RunResult> {
  // A queue's cluster changes its leader often. Its partitions here last long enough for a write to stall.
  const drawn = recipeScenarioOf(options.seed, 'queue');
  const scenario = {
    ...drawn,
    faults: { ...drawn.faults, partition: 6 },
    faultIntervalMs: 1_000,
    faultDurationMs: 2_000,
  };
  return runWithAsyncWorkload(options, scenario, (world) => new Writers(world));
}

class Writers implements AsyncWorkload {
  hasPendingMicrotasks = false;
  readonly counts = { ok: 0, rejected: 0, unknown: 0 };
  readonly #world: World;
  readonly #random: Stream;
  readonly #clock: ProcessClock;
  readonly #stays: Stay[] = [];
  #begun = 0;
  #violation: Violation | undefined;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.stream('routes');
    this.#clock = new ProcessClock(world.schedule, 1, 0, () => {
      this.hasPendingMicrotasks = true;
    });
  }

  begin(): void {
    for (let writer = 0; writer < WRITERS; writer++) this.#burst(this.#newStay());
  }

  afterMicrotasks(): void {
    this.hasPendingMicrotasks = false;
    if (this.#violation !== undefined) throw this.#violation;
  }

  pendingReason(): string | undefined {
    const open = this.#begun - this.counts.ok - this.counts.unknown;
    return open === 0 ? undefined : `${open} writes have not ended`;
  }

  verify(): void {
    for (const { applied } of this.#stays) {
      for (const { number, link, revision } of applied) {
        const overtaken = applied.find((one) => one.number < number && one.link !== link && one.revision > revision);
        if (overtaken !== undefined) {
          throw new Violation('route order', `write ${number} has overtaken write ${overtaken.number}`);
        }
      }
    }
  }

  #newLink(member: SimulatedMember, term: number): Link {
    return { member, term, delayMs: this.#random.between(0, DELAY_MS), heardMs: 0, isAbandoned: false };
  }

  #newStay(): Stay {
    const home = this.#newLink(this.#random.pick(this.#world.members), Infinity);
    const late = <Value>(value: Value): Promise<Value> => this.#clock.advance(2 * home.delayMs).then(() => value);
    const route = new LeaderRoute<Link>({
      clock: this.#clock,
      preferred: home,
      findLeader: () => late(this.#leaderOf(home)),
      isLeader: (link) => late(names(home, link.member)),
      retire: () => {},
      abandon: (link) => {
        link.isAbandoned = true;
      },
    });
    const stay = { home, route, applied: [], term: 0, hasFailed: false };
    this.#stays.push(stay);
    return stay;
  }

  #leaderOf(home: Link): FoundLeader<Link> | undefined {
    const [leader, term] = [this.#world.upMembers.find((one) => names(home, one)), home.member.replica?.raft.term ?? 0];
    return leader && { link: leader === home.member ? home : this.#newLink(leader, term), term };
  }

  #burst(stay: Stay): void {
    this.#clock.after(this.#random.between(0, PAUSE_MS), () => {
      if (!this.#world.isInjectingFaults) return;
      if (stay.hasFailed) return this.#burst(this.#newStay());
      for (let count = 0; count < BURST_WRITES; count++) {
        const [number, needsHome] = [this.#begun++, this.#random.chance(HOME_CHANCE)];
        stay.route.send(needsHome, (link) => this.#write(stay, link, number, needsHome));
      }
      this.#burst(stay);
    });
  }

  async #write(stay: Stay, link: Link, number: number, needsHome: boolean): Promise<void> {
    const { home, route } = stay;
    if (link.term < stay.term) {
      this.#fail('route deposed', `write ${number} goes to the leader of term ${link.term} in term ${stay.term}`);
    }
    await this.#clock.advance(link.delayMs);
    const revision = await this.#put(home, link, number);
    link.heardMs = this.#clock.nowMs();
    this.counts[revision === undefined ? 'unknown' : 'ok'] += 1;
    if (revision === undefined) {
      stay.hasFailed ||= link === home;
      return route.drop(link);
    }
    if (needsHome && (home.member.replica?.state.store.revision ?? revision) < revision) {
      this.#fail('route home', `${home.member.name} lacks write ${number}`);
    }
    stay.applied.push({ number, link, revision });
    stay.term = Math.max(stay.term, link.member.replica?.raft.term ?? 0);
    route.observeTerm(stay.term);
  }

  /** Resolves with the put's revision, or with undefined if the put has failed. */
  #put(home: Link, link: Link, number: number): Promise<number | undefined> {
    const { schedule, platform } = this.#world;
    const [{ member }, { incarnation: life }, begunMs] = [link, link.member, schedule.nowMs];
    const data = encodeCommand(platform, {
      operation: putOf(`routed/${number}`, new Uint8Array(0)),
      limits: undefined,
    });
    return new Promise((resolve) => {
      let [isOver, namedMs] = [false, begunMs];
      const end = (revision?: number): void => {
        isOver = true;
        this.hasPendingMicrotasks = true;
        resolve(revision);
      };
      const look = (): void => {
        if (isOver) return;
        if (link.isAbandoned || member.incarnation !== life || schedule.nowMs > begunMs + PATIENCE_MS) return end();
        if (link === home || names(home, member)) namedMs = schedule.nowMs;
        if (schedule.nowMs > Math.max(namedMs, link.heardMs) + DISOWNED_MS) {
          this.#fail('route stalled', `write ${number} waits at ${member.name}`);
        }
        schedule.after(LOOK_MS, look);
      };
      if (
        member.execute(data, (result) =>
          end(result.ok && result.value.kind === 'put' ? result.value.revision : undefined),
        )
      ) {
        look();
      } else end();
    });
  }

  #fail(rule: string, detail: string): void {
    this.#violation ??= new Violation(rule, detail);
    this.hasPendingMicrotasks = true;
  }
}

function names(home: Link, leader: SimulatedMember): boolean {
  return home.member.replica?.raft.leader === leader.memberId;
}

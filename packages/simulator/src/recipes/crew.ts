/**
 * A group of client processes that run the same program against the simulated cluster, each with its own Store. The simulator pauses
 * processes long enough for their leases to expire, or kills and replaces them. It also injects faults into the cluster.
 */

import { type Store, StoreError } from '@quorate/api';
import type { MemberDoor } from '@quorate/replica';
import { TestStore } from '@quorate/replica/test-store';
import type { Store as StoreState } from '@quorate/store';
import type { Guests } from '../swarm/clients/guests.js';
import type { Stream } from '../world/random.js';
import type { World } from '../world/world.js';
import { type CommitListener, followCommits } from './commits.js';
import { DoorConnection } from './connection.js';
import { ProcessClock } from './process-clock.js';

/** The environment in which a simulated program runs. */
export interface ProgramEnvironment {
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
  readonly pick: <Choice>(choices: readonly Choice[]) => Choice;
  /** Virtual time in milliseconds. */
  readonly nowMs: () => number;
  /** Sleeps on the clock of the process that owns `store`. Pausing the process extends the sleep. */
  readonly sleep: (store: Store, delayMs: number) => Promise<void>;
  /**
   * Fails the run with this error. Programs call this function instead of throwing, because the queue and schedule recipes swallow
   * exceptions from callbacks.
   */
  readonly fail: (error: unknown) => void;
  /** Whether fault injection has ended and the program should finish. */
  readonly isOver: boolean;
  /**
   * Whether all clocks run at nearly the same speed. If not, a lock holder may notice too late that its lease has expired, and only fencing
   * stops the holder's writes.
   */
  readonly areClocksRight: boolean;
  /** Starts a process that runs no program, and that the simulator neither pauses nor kills. */
  spawn(): TestStore;
  /** Kills a program's process, and starts another. */
  kill(store: Store): void;
  /** Reports every revision that the cluster commits. Call it before the run begins. */
  follow(listener: CommitListener): void;
}

/**
 * A program that each client process runs in a loop. After faults stop, the program must complete once without a StoreError. If it closes
 * its store, a new process takes its place, as in a deploy.
 */
export type Program = (store: Store, setting: ProgramEnvironment) => Promise<void>;

export interface FaultPace {
  /** Mean milliseconds between faults injected into client processes. */
  readonly faultMs: number;
  readonly pauseMsMax: number;
  /** Upper bounds on a call's one-way delay, in milliseconds. Each run picks one. */
  readonly delaysMs: readonly number[];
}

export interface Crew {
  readonly processes: number;
  readonly program: Program;
  /**
   * Whether a serializable read returns a member's local, possibly stale state. Default: false, because some recipes assume that reads and
   * watches use the same member.
   */
  readonly readsLocally?: boolean;
  /** Called when a process is paused for `forMs`, which is Infinity for a kill. */
  onFault?(store: Store, forMs: number): void;
  /** Checks the run's result, given the store's final state. Throws a Violation if the result is wrong. */
  judge?(state: StoreState): void;
}

/**
 * Maximum clock drift that leases tolerate, as a fraction. Up to this drift, a lock holder notices that it has lost its lease before
 * another process can get the lock.
 */
export const RIGHT_CLOCK = 0.004;
const PACE: FaultPace = { faultMs: 3_000, pauseMsMax: 8_000, delaysMs: [1, 20, 200] };
const KILL_CHANCE = 0.3;
/** Maximum offset of a process's wall clock, in milliseconds. */
const DATE_MS = 2_000;
/** Milliseconds before a program retries after a store error. */
const AGAIN_MS = 100;

export class Processes implements Guests {
  readonly #world: World;
  readonly #random: Stream;
  readonly #crew: Crew;
  readonly #pace: FaultPace;
  readonly #setting: ProgramEnvironment;
  readonly #running = new Set<TestStore>();
  readonly #network: { readonly delayMs: number; readonly losses: number };
  readonly #readsLocally: boolean = false;
  #started = 0;
  #writes = 0;
  #problem: { readonly error: unknown } | undefined;
  isAwake = false;
  /** Number of calls by outcome, summed over all processes. */
  readonly counts = { ok: 0, rejected: 0, unknown: 0 };

  constructor(world: World, makeCrew: (setting: ProgramEnvironment) => Crew, pace: FaultPace = PACE) {
    this.#pace = pace;
    this.#world = world;
    const random = world.random.stream('processes');
    this.#random = random;
    this.#network = { delayMs: random.pick(pace.delaysMs), losses: random.pick([0, 0.01, 0.05]) };
    this.#setting = {
      random: () => random.fraction(),
      pick: (choices) => random.pick(choices),
      nowMs: () => world.schedule.nowMs,
      sleep: (store, delayMs) => new Promise<void>((resolve) => void store.clock.after(delayMs, resolve)),
      fail: (error) => {
        this.#problem ??= { error };
      },
      get isOver() {
        return !world.isStorm;
      },
      areClocksRight: world.scenario.clockSkew <= RIGHT_CLOCK,
      spawn: () => this.#spawn(),
      kill: (store) => this.#kill(store as TestStore),
      follow: (listener) => followCommits(world, listener),
    };
    this.#crew = makeCrew(this.#setting);
    this.#readsLocally = this.#crew.readsLocally === true;
  }

  begin(): void {
    for (let i = 0; i < this.#crew.processes; i += 1) this.#start();
    this.#faultLater();
  }

  slept(): void {
    this.isAwake = false;
    if (this.#problem !== undefined) throw this.#problem.error;
  }

  complaint(): string | undefined {
    return this.#running.size === 0 ? undefined : `${this.#running.size} programs have not ended`;
  }

  judge(state: StoreState): void {
    this.#crew.judge?.(state);
  }

  #spawn(): TestStore {
    const { schedule, scenario } = this.#world;
    const random = this.#random;
    const wake = (): void => {
      this.isAwake = true;
    };
    wake();
    const skew = Math.min(scenario.clockSkew, RIGHT_CLOCK);
    const clock = new ProcessClock(schedule, random.between(1 - skew, 1 + skew), random.between(0, DATE_MS), wake);
    // The cast is safe: a store uses only the parts of MemberDoor that DoorConnection implements.
    const door = new DoorConnection(this.#world, random, {
      name: `process-${this.#started + 1}`,
      readsLocally: this.#readsLocally,
      woken: wake,
      nextNumber: () => (this.#writes += 1),
      counts: this.counts,
    }) as Partial<MemberDoor> as MemberDoor;
    const shared = { member: { door }, clock, random: () => random.fraction(), processes: this.#started };
    const store = new TestStore({ ...shared, network: this.#network }, this.#network);
    this.#started += 1;
    return store;
  }

  #start(): void {
    const { log } = this.#world;
    const store = this.#spawn();
    this.#running.add(store);
    log.note('client', store.processName, 'starts');
    this.#run(store)
      .catch((error: unknown) => {
        this.#problem ??= { error };
      })
      .finally(() => {
        log.note('client', store.processName, 'has ended');
        this.#running.delete(store);
      });
  }

  async #run(store: TestStore): Promise<void> {
    for (let isDone = false; !isDone; ) {
      try {
        await this.#crew.program(store, this.#setting);
        if (store.closed.aborted) return this.#replace(store);
        isDone = this.#setting.isOver;
      } catch (error) {
        // After a store error, log it and retry, as a real program would. Two kinds of error are rethrown instead: invalid requests, and
        // errors that do not come from the store.
        if (!(error instanceof StoreError) || error.kind === 'invalid') throw error;
        this.#world.log.note('client', store.processName, `${error.code}: ${error.message}`);
        await this.#setting.sleep(store, AGAIN_MS);
      }
    }
    await store.close();
  }

  #kill(store: TestStore): void {
    if (!this.#running.has(store)) return;
    this.#world.log.note('fault', store.processName, 'is killed');
    this.#crew.onFault?.(store, Number.POSITIVE_INFINITY);
    this.#replace(store);
  }

  #replace(store: TestStore): void {
    store.crash();
    this.#running.delete(store);
    this.#start();
  }

  #faultLater(): void {
    const { schedule, log } = this.#world;
    schedule.after(this.#random.between(0, 2 * this.#pace.faultMs), () => {
      if (this.#setting.isOver || this.#running.size === 0) return;
      const store = this.#random.pick([...this.#running]);
      if (this.#random.chance(KILL_CHANCE)) this.#kill(store);
      else {
        log.note('fault', store.processName, 'pauses');
        store.pause();
        const pauseMs = this.#random.between(0, this.#pace.pauseMsMax);
        this.#crew.onFault?.(store, pauseMs);
        schedule.after(pauseMs, () => {
          this.isAwake = true;
          store.resume();
        });
      }
      this.#faultLater();
    });
  }
}

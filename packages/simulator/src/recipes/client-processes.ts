/**
 * A group of client processes that run the same program against the simulated cluster, each with its own Store. The
 * simulator pauses processes long enough for their leases to expire, or kills and replaces them. It also injects faults
 * into the cluster.
 */

import { type Store, StoreError } from '@quorate/api';
import type { MemberExecutor } from '@quorate/member';
import { TestStore } from '@quorate/member/test-store';
import type { StateMachine } from '@quorate/state-machine';
import type { AsyncWorkload } from '../swarm/clients/async-workload.js';
import type { Stream } from '../world/random.js';
import type { World } from '../world/world.js';
import { type CommitListener, followCommits } from './commits.js';
import { ExecutorConnection } from './connection.js';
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
   * Fails the run with this error. Programs call this function instead of throwing, because the queue and schedule
   * recipes swallow exceptions from callbacks.
   */
  readonly fail: (error: unknown) => void;
  /** Whether fault injection has ended and the program should finish. */
  readonly isOver: boolean;
  /**
   * Whether all clocks run at nearly the same speed. If not, a lock holder may notice too late that its lease has
   * expired, and only fencing stops the holder's writes.
   */
  readonly areClocksAccurate: boolean;
  /** Starts a process that runs no program, and that the simulator neither pauses nor kills. */
  spawn(): TestStore;
  /** Kills a program's process, and starts another. */
  kill(store: Store): void;
  /** Reports every revision that the cluster commits. Call it before the run begins. */
  onCommit(listener: CommitListener): void;
}

/**
 * A program that each client process runs in a loop. After faults stop, the program must complete once without a
 * StoreError. If it closes its store, a new process takes its place, as in a deploy.
 */
export type Program = (store: Store, env: ProgramEnvironment) => Promise<void>;

export interface FaultTiming {
  /** Mean milliseconds between faults injected into client processes. */
  readonly faultIntervalMs: number;
  readonly pauseMsMax: number;
  /** Upper bounds on a call's one-way delay, in milliseconds. Each run picks one. */
  readonly delaysMs: readonly number[];
}

export interface RecipeWorkload {
  readonly processes: number;
  readonly program: Program;
  /**
   * Whether a serializable read returns a member's local, possibly stale state. Default: false, because some recipes
   * assume that reads and watches use the same member.
   */
  readonly readsLocally?: boolean;
  /** Called when a process is paused for `forMs`, which is Infinity for a kill. */
  onFault?(store: Store, forMs: number): void;
  /** Checks the run's result, given the store's final state. Throws a Violation if the result is wrong. */
  verify?(state: StateMachine): void;
}

/**
 * Maximum clock drift that leases tolerate, as a fraction. Up to this drift, a lock holder notices that it has lost its
 * lease before another process can get the lock.
 */
export const TOLERATED_CLOCK_DRIFT = 0.004;
const DEFAULT_FAULT_TIMING: FaultTiming = { faultIntervalMs: 3_000, pauseMsMax: 8_000, delaysMs: [1, 20, 200] };
const KILL_CHANCE = 0.3;
/** Maximum offset of a process's wall clock, in milliseconds. */
const WALL_CLOCK_OFFSET_MS_MAX = 2_000;
/** Milliseconds before a program retries after a store error. */
const RETRY_DELAY_MS = 100;

export class ClientProcesses implements AsyncWorkload {
  readonly #world: World;
  readonly #random: Stream;
  readonly #workload: RecipeWorkload;
  readonly #faultTiming: FaultTiming;
  readonly #env: ProgramEnvironment;
  readonly #running = new Set<TestStore>();
  readonly #network: { readonly delayMs: number; readonly losses: number };
  readonly #readsLocally: boolean = false;
  #startedCount = 0;
  #writes = 0;
  #failure: { readonly error: unknown } | undefined;
  hasPendingMicrotasks = false;
  /** Number of calls by outcome, summed over all processes. */
  readonly counts = { ok: 0, rejected: 0, unknown: 0 };

  constructor(
    world: World,
    makeWorkload: (env: ProgramEnvironment) => RecipeWorkload,
    faultTiming: FaultTiming = DEFAULT_FAULT_TIMING,
  ) {
    this.#faultTiming = faultTiming;
    this.#world = world;
    const random = world.random.stream('processes');
    this.#random = random;
    this.#network = { delayMs: random.pick(faultTiming.delaysMs), losses: random.pick([0, 0.01, 0.05]) };

    this.#env = {
      random: () => random.fraction(),
      pick: (choices) => random.pick(choices),
      nowMs: () => world.schedule.nowMs,
      sleep: (store, delayMs) => new Promise<void>((resolve) => void store.clock.after(delayMs, resolve)),
      fail: (error) => {
        this.#failure ??= { error };
      },
      get isOver() {
        return !world.isInjectingFaults;
      },
      areClocksAccurate: world.scenario.clockSkew <= TOLERATED_CLOCK_DRIFT,
      spawn: () => this.#spawn(),
      kill: (store) => this.#kill(store as TestStore),
      onCommit: (listener) => followCommits(world, listener),
    };

    this.#workload = makeWorkload(this.#env);
    this.#readsLocally = this.#workload.readsLocally === true;
  }

  begin(): void {
    for (let i = 0; i < this.#workload.processes; i += 1) this.#start();
    this.#scheduleFault();
  }

  afterMicrotasks(): void {
    this.hasPendingMicrotasks = false;
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  pendingReason(): string | undefined {
    return this.#running.size === 0 ? undefined : `${this.#running.size} programs are still running`;
  }

  verify(state: StateMachine): void {
    this.#workload.verify?.(state);
  }

  #spawn(): TestStore {
    const { schedule, scenario } = this.#world;
    const random = this.#random;
    const wake = (): void => {
      this.hasPendingMicrotasks = true;
    };
    wake();

    const skew = Math.min(scenario.clockSkew, TOLERATED_CLOCK_DRIFT);
    const clock = new ProcessClock(
      schedule,
      random.between(1 - skew, 1 + skew),
      random.between(0, WALL_CLOCK_OFFSET_MS_MAX),
      wake,
    );

    // The cast is safe: a store uses only the parts of MemberExecutor that ExecutorConnection implements.
    const executor = new ExecutorConnection(this.#world, random, {
      name: `process-${this.#startedCount + 1}`,
      readsLocally: this.#readsLocally,
      onActivity: wake,
      nextWriteId: () => (this.#writes += 1),
      counts: this.counts,
    }) as Partial<MemberExecutor> as MemberExecutor;

    const shared = { member: { executor }, clock, random: () => random.fraction(), processes: this.#startedCount };
    const store = new TestStore({ ...shared, network: this.#network }, this.#network);
    this.#startedCount += 1;
    return store;
  }

  #start(): void {
    const { log } = this.#world;
    const store = this.#spawn();
    this.#running.add(store);
    log.note('client', store.processName, 'starts');
    this.#run(store)
      .catch((error: unknown) => {
        this.#failure ??= { error };
      })
      .finally(() => {
        log.note('client', store.processName, 'has ended');
        this.#running.delete(store);
      });
  }

  async #run(store: TestStore): Promise<void> {
    for (let isDone = false; !isDone; ) {
      try {
        await this.#workload.program(store, this.#env);
        if (store.closed.aborted) return this.#replace(store);
        isDone = this.#env.isOver;
      } catch (error) {
        // After a store error, log it and retry, as a real program would. Two kinds of error are rethrown instead:
        // invalid requests, and errors that do not come from the store.
        if (!(error instanceof StoreError) || error.kind === 'invalid') throw error;
        this.#world.log.note('client', store.processName, `${error.code}: ${error.message}`);
        await this.#env.sleep(store, RETRY_DELAY_MS);
      }
    }
    await store.close();
  }

  #kill(store: TestStore): void {
    if (!this.#running.has(store)) return;
    this.#world.log.note('fault', store.processName, 'is killed');
    this.#workload.onFault?.(store, Number.POSITIVE_INFINITY);
    this.#replace(store);
  }

  #replace(store: TestStore): void {
    store.crash();
    this.#running.delete(store);
    this.#start();
  }

  #scheduleFault(): void {
    const { schedule, log } = this.#world;
    schedule.after(this.#random.between(0, 2 * this.#faultTiming.faultIntervalMs), () => {
      if (this.#env.isOver || this.#running.size === 0) return;

      const store = this.#random.pick([...this.#running]);
      if (this.#random.chance(KILL_CHANCE)) this.#kill(store);
      else {
        log.note('fault', store.processName, 'pauses');
        store.pause();
        const pauseMs = this.#random.between(0, this.#faultTiming.pauseMsMax);
        this.#workload.onFault?.(store, pauseMs);
        schedule.after(pauseMs, () => {
          this.hasPendingMicrotasks = true;
          store.resume();
        });
      }

      this.#scheduleFault();
    });
  }
}

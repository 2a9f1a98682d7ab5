/**
 * A simulated client process of a test store. The process can be paused or killed, and its calls can be delayed or lose
 * their responses. A random seed determines the delays and losses.
 */

import {
  type Backend,
  bounded,
  type CallOptions,
  type Clock,
  type GrantedLease,
  type KeyRange,
  type LeaseBackend,
  type RangeResult,
  StoreError,
  type TimeToLive,
  type TxnResult,
  type WatchBatch,
  type WatchSettings,
} from '@quorate/api';
import type { MessageInit, RangeRequest, TxnRequest } from '@quorate/proto';
import type { Member } from '../member/interface/api.js';
import { privilegedExecutor } from '../member/privileged-executor.js';
import { MemberBackend } from './backend.js';

export interface TestNetwork {
  /** Maximum one-way latency of a call, in milliseconds. Default: 0. */
  readonly delayMs?: number | undefined;
  /**
   * Fraction of calls that get no response, from 0 to 1. Half of the unanswered calls are still executed. Default: 0.
   */
  readonly losses?: number | undefined;
}

/** The clock of a test store. */
export interface MovableClock extends Clock {
  /** Advances the clock for all processes. Resolves after all timers and lease expiries due by then have run. */
  advance(byMs: number): Promise<void>;
}

/** A test clock to which simulated processes report their activity. */
export interface ActivityClock extends MovableClock {
  noteActivity(): void;
  /**
   * Makes the clock wait for `work`. The store spreads a large read over many event loop iterations, which
   * would otherwise look idle. The simulator's clock lacks this method, because its members need time to respond.
   */
  holdFor?(work: Promise<unknown>): void;
  /** Like after(), for a timer that renews a lease or checks it for expiry. */
  afterForLease?(delayMs: number, callback: () => void): () => void;
}

interface TestProcessOptions {
  readonly name: string;
  readonly random: () => number;
  readonly network: TestNetwork;
  /** Whether recipes may ask for the store's size. */
  readonly hasQuota?: boolean | undefined;
}

export class TestProcess implements Backend {
  readonly clock: MovableClock;
  readonly name: string;
  readonly leases: LeaseBackend;
  readonly random: () => number;
  /** @internal */
  readonly quota?: NonNullable<Backend['quota']>;
  readonly #time: ActivityClock;
  readonly #backend: MemberBackend;
  readonly #network: Readonly<Record<keyof TestNetwork, number>>;
  /**
   * A promise that holds back responses while the simulated process is paused. It is resolved while the process runs,
   * and stays pending forever after a crash.
   */
  #awake: Promise<void> = Promise.resolve();
  #wake: () => void = () => {};
  #isPaused = false;
  #hasCrashed = false;

  constructor(
    member: Pick<Member, 'executor'>,
    clock: ActivityClock,
    { name, random, network, hasQuota }: TestProcessOptions,
  ) {
    this.#time = clock;
    this.name = name;
    this.random = random;
    this.#network = { delayMs: network.delayMs ?? 0, losses: network.losses ?? 0 };

    // While the process is paused, its clock keeps running but its timers do not fire.
    this.clock = {
      nowMs: () => clock.nowMs(),
      dateMs: () => clock.dateMs(),
      advance: (byMs) => clock.advance(byMs),
      after: this.#heldWhilePaused(clock.after.bind(clock)),
    };

    const newLeaseId = (): bigint => BigInt(Math.floor(random() * Number.MAX_SAFE_INTEGER)) | 1n;
    const afterForLease = clock.afterForLease?.bind(clock) ?? clock.after.bind(clock);
    this.#backend = new MemberBackend(privilegedExecutor(member.executor), {
      // The backend gets no deadlines from this class, so all its timers are for leases.
      clock: { ...this.clock, after: this.#heldWhilePaused(afterForLease) },
      name,
      random,
      newLeaseId,
      isSimulated: true,
    });
    if (hasQuota === true) this.quota = () => this.#backend.quota();
    this.leases = new TestLeases(this.#backend.leases, (isWrite, call, work) => this.#call(isWrite, call, work));
  }

  get closed(): AbortSignal {
    return this.#backend.closed;
  }

  get isRunning(): boolean {
    return !this.#isPaused && !this.#hasCrashed && !this.closed.aborted;
  }

  get hasCrashed(): boolean {
    return this.#hasCrashed;
  }

  end(): void {
    this.#backend.end();
  }

  /** Pauses the process until resume(). Time keeps passing, but timers and responses are held back. */
  pause(): void {
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.#awake = new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#wake();
    this.#awake = Promise.resolve();
  }

  /** Stops the process for good, like `kill -9`. */
  crash(): void {
    this.#hasCrashed = true;
    this.#isPaused = false;
    this.#awake = new Promise(() => {});
  }

  /** @internal */
  dateOf(revision: number, call: CallOptions): Promise<number | undefined> {
    return this.#call(false, call, () => this.#backend.dateOf(revision));
  }

  readSource(): unknown {
    return this.#backend.readSource();
  }

  range(request: MessageInit<RangeRequest>, call: CallOptions): Promise<RangeResult> {
    return this.#call(false, call, () => this.#holdingClock(this.#backend.range(request, {})));
  }

  txn(request: MessageInit<TxnRequest>, call: CallOptions): Promise<TxnResult> {
    const { success = [], failure = [] } = request;
    const isWrite = [...success, ...failure].some(({ requestRange }) => requestRange === undefined);
    return this.#call(isWrite, call, () => this.#holdingClock(this.#backend.txn(request, {})));
  }

  compact(revision: number, call: CallOptions): Promise<void> {
    return this.#call(true, call, () => this.#backend.compact(revision, {}));
  }

  async *watch(range: KeyRange, settings: WatchSettings): AsyncGenerator<WatchBatch, void, undefined> {
    for await (const batch of this.#backend.watch(range, settings)) {
      await this.#networkDelay();
      await this.#awake;
      yield batch;
    }
  }

  #heldWhilePaused(after: Clock['after']): Clock['after'] {
    return (delayMs, callback) => {
      let isCancelled = false;
      const cancel = after(delayMs, () => {
        void this.#awake.then(() => {
          if (!isCancelled) callback();
        });
      });
      return () => {
        isCancelled = true;
        cancel();
      };
    };
  }

  #holdingClock<Result>(work: Promise<Result>): Promise<Result> {
    this.#time.holdFor?.(work);
    return work;
  }

  /** Simulates a call's round trip to the store, with delay and loss. */
  #call<Result>(isWrite: boolean, call: CallOptions, work: () => Promise<Result>): Promise<Result> {
    if (this.closed.aborted) return Promise.reject(new StoreError('unavailable', 'rejected', 'the store is closed'));

    const { losses } = this.#network;
    const isLost = this.random() < losses;
    const isCarriedOut = !isLost || this.random() < 0.5;
    this.#time.noteActivity();

    const roundTrip = async (): Promise<Result> => {
      await this.#networkDelay();
      const result = isCarriedOut ? work() : undefined;
      // Let the work finish, but hold back its result. The simulated response still has to travel back, and the process
      // may be paused or killed meanwhile.
      await Promise.allSettled([result]);
      await this.#networkDelay();
      this.#time.noteActivity();
      await this.#awake;

      if (!isLost && result !== undefined) return await result;
      throw new StoreError('unavailable', isWrite ? 'unknown' : 'rejected', 'the connection was lost');
    };

    return bounded(this.clock, call, isWrite ? 'unknown' : 'rejected', roundTrip);
  }

  async #networkDelay(): Promise<void> {
    const { delayMs } = this.#network;
    if (delayMs === 0) return;
    await new Promise<void>((resolve) => {
      this.#time.after(this.random() * delayMs, resolve);
    });
  }
}

type SimulatedCall = <Result>(isWrite: boolean, call: CallOptions, work: () => Promise<Result>) => Promise<Result>;

class TestLeases implements LeaseBackend {
  readonly #leases: LeaseBackend;
  readonly #call: SimulatedCall;

  constructor(leases: LeaseBackend, call: SimulatedCall) {
    this.#leases = leases;
    this.#call = call;
  }

  grant(
    ttlSeconds: number,
    { id, keepAlive, useReserve = false, ...call }: Parameters<LeaseBackend['grant']>[1],
  ): Promise<GrantedLease> {
    return this.#call(true, call, () => this.#leases.grant(ttlSeconds, { id, keepAlive, useReserve }));
  }

  revoke(id: bigint, call: CallOptions): Promise<void> {
    return this.#call(true, call, () => this.#leases.revoke(id, {}));
  }

  timeToLive(id: bigint, { keys, ofKey, ...call }: Parameters<LeaseBackend['timeToLive']>[1]): Promise<TimeToLive> {
    return this.#call(false, call, () => this.#leases.timeToLive(id, { keys, ...(ofKey && { ofKey }) }));
  }

  list(call: CallOptions): Promise<readonly bigint[]> {
    return this.#call(false, call, () => this.#leases.list({}));
  }

  keepAliveOnce(id: bigint, call: CallOptions): Promise<number> {
    return this.#call(false, call, () => this.#leases.keepAliveOnce(id, {}));
  }
}

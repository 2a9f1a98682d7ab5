/**
 * A cluster of replicas in virtual time, with a virtual disk and network. Tests can stop, kill, pause or isolate its
 * members, and each run gives the same results.
 */
import assert from 'node:assert/strict';
import { type Clock, type EventLoop, noTrace, type Random, type Timer } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { MemoryDisk } from '@quorate/io/virtual';
import {
  type Command,
  encodeCommand,
  type LeaseId,
  putOf,
  type Response,
  type StateMachine,
} from '@quorate/state-machine';
import { gatedInput, type MemoryEndpoint, MemoryNetwork } from '@quorate/transport/virtual';
import { VERSIONS } from '@quorate/transport/wire';
import { SnapshotWriter } from '@quorate/wal';
import { boot } from '../src/boot/boot.js';
import { initialiseDirectory } from '../src/boot/bootstrap.js';
import type { RecoveredState } from '../src/boot/recovery.js';
import { runBoot } from '../src/boot/run-boot.js';
import type { Result } from '../src/common/failure.js';
import type { ReplicaOptions } from '../src/common/options.js';
import type { Driver, DriverIo, HaltReason } from '../src/driver.js';
import type { Replica } from '../src/replica.js';
import { ReplicatedState } from '../src/state/replicated-state.js';
import { restoredBatch, restoredState } from '../src/state/restore.js';
import { wireDriver } from '../src/wire-driver.js';

export const TICK_MS = 20;
export const HEARTBEAT_MS = 100;
export const ELECTION_MS = 500;
const START_DATE_MS = Date.UTC(2030, 0, 1);
const CLUSTER_ID = 99;
const SEGMENT_BYTES = 1024 * 1024;

/** `isRestored` makes the members start like those of a restored cluster, whose states have no known origin. */
export type Settings = Partial<ReplicaOptions> & { readonly isRestored?: true };

/** A linear congruential generator is random enough for latencies and elections. */
export function randomOf(seed: number): Random {
  let state = seed;
  const integer = (bound: number): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
  return { stream: () => ({ integer }) };
}

export class VirtualCluster {
  /** The trace of all running members. */
  readonly trace: DriverIo['trace'] = { event: () => {} };
  readonly members: readonly VirtualMember[];
  readonly network: MemoryNetwork;
  readonly random: Random;
  nowMs = 0;
  /** Receives any error that a callback throws. */
  faulted: (error: unknown) => void = (error) => {
    throw error;
  };
  #events: { readonly atMs: number; readonly run: () => void }[] = [];

  constructor(size: number, settings: Settings = {}, seed = 1) {
    this.random = randomOf(seed);
    this.network = new MemoryNetwork({ schedule: this.after, random: this.random.stream('network') });
    this.network.setLatency(1, 5);
    const ids = Array.from({ length: size }, (_, n) => n + 1);
    this.members = ids.map((id) => new VirtualMember(this, id, ids, settings));
    for (const member of this.members) member.initialise();
    for (const member of this.members) this.until(() => member.isInitialised);
    for (const member of this.members) member.start();
    this.until(() => this.leader !== undefined);
    const { highest } = settings.versions ?? VERSIONS;
    this.until(() => this.members.every(({ store }) => store.clusterVersion === highest));
  }

  readonly after = (delayMs: number, run: () => void): void => {
    const atMs = this.nowMs + delayMs;
    // Keep the events sorted by time. Search for the insertion point from the end of the list.
    let at = this.#events.length;
    while (at > 0 && (this.#events[at - 1]?.atMs ?? 0) > atMs) at -= 1;
    this.#events.splice(at, 0, { atMs, run });
  };

  run(forMs: number): void {
    const untilMs = this.nowMs + forMs;
    for (let first = this.#events[0]; first !== undefined && first.atMs <= untilMs; first = this.#events[0]) {
      this.#events.shift();
      this.nowMs = first.atMs;
      first.run();
    }
    this.nowMs = untilMs;
  }

  /** Runs the events of the next moment that has any. */
  step(): void {
    const [first] = this.#events;
    assert.ok(first, 'something is going to happen');
    this.run(first.atMs - this.nowMs);
  }

  /** Runs until the condition holds; returns the time that it took. */
  until(condition: () => boolean, limitMs = 60_000): number {
    const beganMs = this.nowMs;
    while (!condition()) {
      assert.ok(this.nowMs - beganMs < limitMs, `it has not come true in ${limitMs} ms of virtual time`);
      this.run(1);
    }
    return this.nowMs - beganMs;
  }

  /** The leader with the highest term, once it has applied an entry from that term. */
  get leader(): VirtualMember | undefined {
    return this.members
      .filter(({ replica }) => replica?.raft.role === 'leader' && replica.state.position.term === replica.raft.term)
      .toSorted((a, b) => (b.replica?.raft.term ?? 0) - (a.replica?.raft.term ?? 0))[0];
  }

  get theLeader(): VirtualMember {
    this.until(() => this.leader !== undefined);
    return this.leader as VirtualMember;
  }

  get followers(): readonly VirtualMember[] {
    const leader = this.theLeader;
    return this.members.filter((member) => member !== leader);
  }

  /** Runs until every running member has applied all of the leader's entries. */
  catchUp(): void {
    this.until(() => {
      const index = this.leader?.replica?.raft.commit ?? Number.NaN;
      return this.members.every(({ replica }) => replica === undefined || replica.state.appliedIndex >= index);
    });
  }
}

export class VirtualMember {
  readonly id: number;
  readonly #cluster: VirtualCluster;
  readonly #ids: readonly number[];
  /** Options for the member's next start. */
  settings: Settings;
  readonly clock: Clock;
  #disk: MemoryDisk;
  #endpoint: MemoryEndpoint | undefined;
  #life = 0;
  #isPaused = false;
  #backlog: (() => void)[] = [];
  #dueTimers: (() => void)[] = [];
  isInitialised = false;
  /** Milliseconds between requesting a turn (one iteration of the member's main loop) and running that turn. */
  turnDelayMs = 0;
  /** Milliseconds by which the member's date is ahead. */
  dateErrorMs = 0;
  /** Milliseconds that the machine's uptime has counted, and its monotonic clock has not. */
  suspendedMs = 0;
  /** Number of main loop iterations so far. */
  turns = 0;
  halted: (reason: HaltReason) => void = (reason) => assert.fail(`member ${this.id} halts: ${reason.message}`);
  driver: Driver | undefined;
  seams: DriverIo | undefined;
  /** A part of the member that runs beside its replica, and takes the frames that bypass the replica. */
  companion: { leaderChanged(leader: number): void; receive(from: number, frame: Uint8Array): void } | undefined;
  onStart: () => void = () => {};
  /** Whether the member starts with `forceNewCluster`. */
  isForced = false;

  constructor(cluster: VirtualCluster, id: number, ids: readonly number[], settings: Settings) {
    this.#cluster = cluster;
    this.id = id;
    this.#ids = ids;
    this.settings = settings;
    this.clock = { nowMs: () => cluster.nowMs };
    this.#disk = new MemoryDisk({ schedule: cluster.after, random: cluster.random.stream('disk') });
  }

  get replica(): Replica | undefined {
    return this.driver?.replica;
  }

  get disk(): MemoryDisk {
    return this.#disk;
  }

  get store(): StateMachine {
    assert.ok(this.replica, `member ${this.id} is up`);
    return this.replica.state.store;
  }

  /** Initialises the data directory for a member of a new, empty cluster. */
  initialise(): void {
    const members = this.#ids.map((id) => ({
      id,
      name: `n${id}`,
      peerAddress: `member-${id}:1`,
      clientAddress: '',
      instance: 'x',
      promoteWhenCaughtUp: false,
    }));
    const state = restoredState(nodePlatform, new ReplicatedState(nodePlatform), members, 0);
    const identity = { clusterId: CLUSTER_ID, memberId: this.id, name: `n${this.id}`, instance: 'x' };
    // The stamp makes each state the member's own, as after a bootstrap.
    const frozen = state.freeze(this.settings.isRestored === true ? undefined : this.id);
    const writer = new SnapshotWriter(this.#disk, nodePlatform, identity, frozen.metadata);
    const source = frozen.chunks();
    for (let chunk = source.next(65_536); chunk !== undefined; chunk = source.next(65_536)) {
      writer.write(chunk, () => {});
    }
    writer.finish((error) => {
      assert.equal(error, undefined);
      initialiseDirectory(
        { disk: this.#disk, platform: nodePlatform },
        identity,
        SEGMENT_BYTES,
        restoredBatch(),
        (failed) => {
          assert.equal(failed, undefined);
          this.isInitialised = true;
        },
      );
    });
  }

  start(): void {
    this.#life += 1;
    const life = this.#life;
    const { random } = this.#cluster;
    const about = { name: `n${this.id}`, peerAddress: '', clientAddress: '', segmentBytes: SEGMENT_BYTES };
    const booting = boot(
      { ...about, forceNewCluster: this.isForced, bootstrapMode: { kind: 'found' }, versions: this.settings.versions },
      { disk: this.#disk, platform: nodePlatform, clock: this.clock, random, trace: noTrace },
    );
    runBoot(
      booting,
      (step, next) => {
        assert.equal(step.kind, 'write');
        step.begin((error) => {
          assert.equal(error, undefined);
          if (life === this.#life) next();
        });
      },
      ({ recovered }) => this.#begin(recovered, life),
    );
  }

  /** Kills the member's process but keeps its disk. */
  kill(): void {
    this.#life += 1;
    this.driver = undefined;
    this.companion = undefined;
    this.#endpoint?.close();
    this.#backlog = [];
    this.#dueTimers = [];
    this.#isPaused = false;
    this.#disk = this.#disk.kill();
  }

  /** Pauses the member. Its inputs and timers are held back until release() is called. */
  pause(): void {
    this.#isPaused = true;
  }

  /**
   * Resumes a paused member. As in a real event loop, pending inputs run first, then the main loop iterations that they
   * request, and then the timers.
   */
  release(): void {
    this.#isPaused = false;
    for (const run of this.#backlog.splice(0)) run();
    const timers = this.#dueTimers.splice(0);
    this.#cluster.after(this.turnDelayMs, () => {
      for (const run of timers) run();
    });
  }

  /** Submits a command without waiting. The returned object receives the result when it arrives. */
  execute(operation: Command['operation']): { result?: Result<Response> } {
    const answer: { result?: Result<Response> } = {};
    this.enter(() =>
      this.replica?.execute(encodeCommand(nodePlatform, { operation, limits: undefined }), (result) => {
        answer.result = result;
      }),
    );
    return answer;
  }

  /** Executes a command and waits for the store's response. */
  ask(operation: Command['operation']): Response {
    const answer = this.execute(operation);
    this.#cluster.until(() => answer.result !== undefined);
    assert.ok(answer.result?.ok, answer.result?.ok === false ? answer.result.message : '');
    return answer.result.value;
  }

  put(key: string, value: string, lease: LeaseId = 0n): Response {
    return this.ask(putOf(key, Buffer.from(value), { lease }));
  }

  grant(lease: LeaseId, ttlSeconds: number): Response {
    return this.ask({ kind: 'lease-grant', lease, ttlSeconds, timeMs: 0 });
  }

  /** Passes an input to the member. If the member is paused, the input waits until the member resumes. */
  enter(run: () => void): void {
    if (this.#isPaused) this.#backlog.push(run);
    else run();
  }

  #begin(recovered: RecoveredState, life: number): void {
    const cluster = this.#cluster;
    const address = `member-${this.id}:1`;
    const { versions = VERSIONS, clusterVersionMax: highest = versions.highest } = this.settings;
    const endpoint = cluster.network.endpoint(this.id, {
      address,
      clusterId: CLUSTER_ID,
      versions: { ...versions, highest },
    });
    this.#endpoint = endpoint;
    const seams = {
      clock: this.clock,
      wallClock: {
        dateMs: () => START_DATE_MS + cluster.nowMs + this.dateErrorMs,
        uptimeMs: () => cluster.nowMs + this.suspendedMs,
      },
      disk: this.#disk,
      loop: this.#loop(life),
      network: endpoint,
      random: cluster.random,
      trace: cluster.trace,
      platform: nodePlatform,
    };
    const { driver, input } = wireDriver(this.#options(address), seams, recovered, {
      halted: (reason) => this.halted(reason),
      faulted: (error) => cluster.faulted(error),
      backup: () => this.companion,
    });
    this.driver = driver;
    this.seams = seams;
    this.onStart();
    endpoint.start(gatedInput(input, (run) => this.#enterIn(life, run)));
  }

  #loop(life: number): EventLoop {
    const cluster = this.#cluster;
    const turn = (run: () => void): void => {
      this.turns += 1;
      cluster.after(this.turnDelayMs, () => this.#enterIn(life, run));
    };
    return { next: turn, soon: turn, timer: (run) => this.#timer(() => this.#wake(life, run)) };
  }

  #timer(run: () => void): Timer {
    let starts = 0;
    return {
      start: (delayMs) => {
        starts += 1;
        const start = starts;
        this.#cluster.after(delayMs, () => {
          if (start === starts) run();
        });
      },
      stop: () => {
        starts += 1;
      },
    };
  }

  #wake(life: number, run: () => void): void {
    if (life !== this.#life) return;
    if (this.#isPaused) this.#dueTimers.push(() => this.#wake(life, run));
    else run();
  }

  #enterIn(life: number, run: () => void): void {
    if (life === this.#life) this.enter(run);
  }

  #options(peerAddress: string): ReplicaOptions {
    return {
      clusterId: CLUSTER_ID,
      memberId: this.id,
      name: `n${this.id}`,
      peerAddress,
      clientAddress: '',
      initialPeers: [],
      tickMs: TICK_MS,
      heartbeatTicks: HEARTBEAT_MS / TICK_MS,
      electionTicks: ELECTION_MS / TICK_MS,
      requestTimeoutTicks: 250,
      reads: 'safe',
      priority: 100,
      quotaBytes: -1,
      historyMode: 'off',
      historyRetentionMs: 1_000,
      historyRetentionRevisions: 100,
      historyBytesMax: 64 * 1024 * 1024,
      snapshotLogBytesMin: 32 * 1024 * 1024,
      snapshotBytesPerSecondMax: 128 * 1024 * 1024,
      ...this.settings,
    };
  }
}

/**
 * One member of the simulated cluster: a name, a disk that survives crashes, and a series of processes (one Incarnation object per start).
 *
 *   down -> starting (identity, bootstrap or join, recovery) -> up -> down (crash, kill, halt) -> ...
 *
 * All input reaches the replica through runInProcess(). That method drops input for a process that has ended, queues input for a paused
 * process, and runs the checks after each step.
 *
 * An injected crash can happen in the middle of a call into the replica, and the simulator cannot abort that call. Instead, the simulator
 * drops every later frame, disk operation and response of the process, as if the call had stopped at the crash.
 */

import {
  type AdminAnswer,
  type AdminOperation,
  type Booted,
  type Driver,
  EscapedError,
  type HaltReason,
  peerChecks,
  type Replica,
  type Result,
  wireDriver,
} from '@quorate/core';
import type { Channel, NetworkInput } from '@quorate/io';
import type { MemoryDisk } from '@quorate/io/virtual';
import { type ConfigChange, type MemberId, NO_MEMBER } from '@quorate/raft';
import type { Response } from '@quorate/store';
import { gatedInput } from '@quorate/transport/virtual';
import type { WalError } from '@quorate/wal';
import { require, Violation } from '../checks/violation.js';
import { CrashPoints, type TraceListener } from './devices/crash-points.js';
import { type Damage, type DamageKind, damageDisk } from './devices/damage.js';
import { gatedNetwork } from './devices/gated-network.js';
import { SharedDirectory } from './devices/shared-directory.js';
import { SkewedClock } from './devices/skewed-clock.js';
import { Stall } from './devices/stall.js';
import { wrongCalendar } from './devices/wrong-calendar.js';
import { FrameInbox } from './inbox.js';
import { Life } from './life.js';
import { MemberLoop } from './member-loop.js';
import { replicaOptions } from './member-options.js';
import type { SeededRandom, Stream } from './random.js';
import type { CrashKind, Resident, Surroundings } from './resident.js';
import { Start } from './start.js';
import { findMoved } from './whereabouts.js';

/** Simulated process startup time in milliseconds. */
const START_MS = 5;
/** Ticks that a graceful stop may take before the member is killed. */
const STOP_TICKS = 100;

/** Thrown when a starting member rejects its data directory. */
class DirectoryRefused extends Error {}

/** The injected dependencies of one member process, except the network. */
type LifeSeams = Omit<ConstructorParameters<typeof Driver>[1], 'network'>;

export class SimulatedMember implements Resident {
  readonly name: string;
  readonly #world: Surroundings;
  readonly #random: SeededRandom;
  readonly #faults: Stream;
  readonly #crashPoints: CrashPoints;
  #disk: MemoryDisk;
  #life: Life | undefined;
  #lives = 0;
  #wipes = 0;
  #moves = 0;
  readonly #folder: SharedDirectory | undefined;
  /** This member's earlier processes that lost the data directory to a newer process. */
  readonly #formerLives: Life[] = [];
  readonly stall: Stall;
  /** Called with each trace event. */
  onTrace: TraceListener | undefined;
  /** Called before each disk operation. Returns the kind of crash to inject, or undefined for no crash. */
  onDisk: ((operation: string, path: string, bytes: number) => CrashKind | undefined) | undefined;
  /** If true, incoming appends are delayed after the member's next start. */
  delaysAppends = false;
  /** Called each time the member has finished handling an input. */
  onStep: (() => void) | undefined;
  /** True if the member knows that it was removed from the cluster. */
  removed = false;
  /** The damage that the simulator has done to the disk, if any. A member with a damaged disk may refuse to start. */
  #damage: Damage | undefined;
  /**
   * True if the member is waiting for a simulated operator to replace its data directory. This happens when the member has rejected the
   * directory, or has stopped after forming a separate cluster.
   */
  refused = false;
  /**
   * True if the member has formed a separate cluster, either by bootstrapping again [M6] or through `forceNewCluster`. The cluster-wide
   * checks skip such a member.
   */
  #isStray = false;
  /** Whether the member starts with `forceNewCluster`, as a single-member cluster. */
  #isForced = false;
  /** While true, the member is prevented from starting. */
  #isDown = false;

  constructor(world: Surroundings, name: string) {
    this.#world = world;
    this.name = name;
    this.#random = world.random.within(name);
    this.#faults = this.#random.stream('crash points');
    this.#crashPoints = new CrashPoints(world, this, this.#faults);
    this.#disk = world.newDisk(this.#random.within('disk 0'), this);
    this.stall = new Stall(world.schedule);
    const isShared = world.scenario.plan === 'second-machine';
    this.#folder = isShared ? new SharedDirectory(world.schedule, world.scenario) : undefined;
  }

  get address(): string {
    return `${this.name}:${1 + this.#moves}`;
  }

  get disk(): MemoryDisk {
    return this.#disk;
  }

  get life(): Life | undefined {
    return this.#life;
  }

  get replica(): Replica | undefined {
    return this.#isStray ? undefined : this.#life?.replica;
  }

  get inbox(): FrameInbox | undefined {
    return this.#life?.inbox;
  }

  get memberId(): number {
    return this.#isStray ? 0 : (this.#life?.memberId ?? 0);
  }

  get isRunning(): boolean {
    return this.#life !== undefined;
  }

  get isUp(): boolean {
    return this.replica !== undefined && !this.isPaused;
  }

  get isPaused(): boolean {
    return this.#life?.isPaused === true;
  }

  /** Time of the last pause. */
  pausedMs = 0;

  // ---- lifecycle -------------------------------------------------------------------------------------------------

  start(): void {
    if (this.#life !== undefined || this.removed || this.#isDown) return;
    this.#lives += 1;
    const life = new Life(this.#lives);
    this.#life = life;
    life.operationsLeft = this.#crashPoints.draw();
    this.#world.log.note('member', this.name, `starts, life ${life.number}`);
    this.#world.schedule.after(START_MS, () => this.enter(life, () => this.#begin(life)));
  }

  crash(kind: CrashKind, why: string): void {
    const life = this.#life;
    if (life === undefined) return;
    life.over = true;
    this.#life = undefined;
    life.endpoint?.close();
    if (!this.#isStray) this.#world.rules.forget(life.memberId, life.entered);
    this.#disk = kind === 'kill' ? this.#disk.kill() : this.#disk.crash(kind === 'torn');
    this.#world.log.note('member', this.name, `${kind === 'kill' ? 'is killed' : 'loses power'}: ${why}`);
    this.#world.ended(this, life.memberId);
  }

  /** Replaces the disk with an empty one. The process then restarts as a new member with the same name. */
  wipe(): void {
    this.crash('power', 'loses its disk');
    this.#wipes += 1;
    this.removed = false;
    this.refused = false;
    this.#isStray = false;
    this.#isForced = false;
    this.#damage = undefined;
    this.#disk = this.#world.newDisk(this.#random.within(`disk ${this.#wipes}`), this);
    this.#world.log.note('member', this.name, 'has an empty disk');
  }

  /** keepDown(true) kills the process and prevents restarts until keepDown(false). */
  keepDown(isDown: boolean): void {
    if (isDown) this.crash('kill', 'is kept down');
    this.#isDown = isDown;
  }

  /**
   * Restarts the member with `forceNewCluster`, so that it forms a separate single-member cluster. The member stays separate until its disk
   * is replaced.
   */
  force(): void {
    this.crash('kill', 'is made a cluster of its own');
    this.#isStray = true;
    this.#isForced = true;
    this.start();
  }

  /** Ends the process and damages its disk. Returns false if there is nothing to damage. */
  damage(kind: DamageKind): boolean {
    this.crash('power', `its disk is to be damaged: ${kind}`);
    const damage = damageDisk(this.#disk, kind, this.#faults);
    if (damage === undefined) return false;
    this.#damage = damage;
    this.#world.log.note('member', this.name, `has a damaged disk: ${damage.what}`);
    return true;
  }

  /** Kills the process and assigns a new address for its restart. */
  move(): void {
    this.crash('kill', 'moves');
    this.#moves += 1;
    this.#world.log.note('member', this.name, `has the address ${this.address}`);
  }

  pause(): void {
    const life = this.#life;
    if (life === undefined || !this.isUp) return;
    life.isPaused = true;
    this.pausedMs = this.#world.schedule.nowMs;
    this.#world.log.note('member', this.name, 'pauses');
  }

  resume(life: Life | undefined = this.#life): void {
    if (life === undefined || !life.isPaused) return;
    life.isPaused = false;
    this.#world.log.note('member', this.name, `resumes, with ${life.backlog.length} inputs waiting`);
    for (const run of life.backlog.splice(0)) run();
    // Run overdue timers last, to match a real event loop. After being blocked, a real loop first handles pending input and the work that
    // this input triggers.
    const timers = life.dueTimers.splice(0);
    if (timers.length === 0) return;
    this.#world.schedule.after(this.#world.scenario.turnDelayMs, () => {
      for (const run of timers) run();
    });
  }

  /**
   * Starts a second process for this member, on another machine that shares the data directory. The second process takes over the directory
   * if the first stops renewing its directory lock for long enough. `done` reports whether the takeover succeeded.
   */
  startElsewhere(done: (hasFolder: boolean) => void): void {
    const life = this.#life;
    if (life === undefined || this.#folder === undefined) return done(false);
    this.#world.log.note('member', this.name, 'is started on another machine, too');
    const isOver = (): boolean => life.over || life !== this.#life;
    this.#folder.take(isOver, (isTaken) => {
      if (isTaken) this.#goOnElsewhere(life);
      done(isTaken);
    });
  }

  #goOnElsewhere(life: Life): void {
    life.isFormer = true;
    life.operationsLeft = undefined;
    this.#formerLives.push(life);
    this.#life = undefined;
    this.#world.rules.forget(life.memberId, false);
    this.#disk = this.#disk.copy();
    this.#moves += 1;
    this.#world.log.note('member', this.name, `has lost its directory to a process at ${this.address}`);
    this.start();
  }

  /**
   * Resumes each paused process whose data directory was taken over. Then reads from the process, to check that it returns no stale data.
   */
  resumeFormer(): void {
    const { claims } = this.#world.rules;
    for (const life of this.#formerLives.splice(0)) {
      const begun = claims.highestCommit;
      this.resume(life);
      this.enter(life, () => {
        const { replica } = life;
        replica?.read((result) => {
          if (result.ok) claims.read(life.memberId, begun, replica.state.appliedIndex);
        });
      });
    }
  }

  /** Stops the member gracefully: it hands over leadership, finishes requests, and closes the log. */
  stop(): void {
    const life = this.#life;
    if (life?.replica === undefined) return;
    this.#world.log.note('member', this.name, 'is asked to stop');
    this.enter(life, () => life.drain(() => this.#close(life)));
    this.#killLater(life, 'could not stop in time');
  }

  // ---- inputs ----------------------------------------------------------------------------------------------------

  enter(life: Life, run: () => void): void {
    if (life.over) return;
    if (life.isPaused) {
      life.backlog.push(() => this.enter(life, run));
      return;
    }
    this.#begins(life);
    try {
      run();
    } catch (error) {
      this.#failed(life, error);
    }
    this.#ended(life);
  }

  /** Like runInProcess(), but specialised for network frames, which make up most of the input. Avoids allocating a closure per frame. */
  #enterFrame(life: Life, input: NetworkInput, from: MemberId, channel: Channel, frame: Uint8Array): void {
    if (life.isPaused) {
      const kept = frame.slice();
      this.enter(life, () => input.frame(from, channel, kept));
      return;
    }
    this.#begins(life);
    try {
      input.frame(from, channel, frame);
    } catch (error) {
      this.#failed(life, error);
    }
    this.#ended(life);
  }

  #begins(life: Life): void {
    if (life.entered) throw new Violation('simulator', `${this.name} is entered twice`);
    life.entered = true;
  }

  /** Handles an error that the member threw while handling an input. The error is ignored if the process has already crashed. */
  #failed(life: Life, error: unknown): void {
    if (!life.over && !(error instanceof DirectoryRefused)) throw error;
    life.entered = false;
    if (!life.over) this.#endRefused(error as DirectoryRefused);
  }

  #ended(life: Life): void {
    life.entered = false;
    if (life.over || life.isFormer || life.replica === undefined) return;
    if (this.#isStray) {
      const { leader } = life.replica.raft;
      const isAlone = leader === NO_MEMBER || leader === life.memberId;
      require(isAlone, 'stray', () => `${this.name} follows ${leader} with a directory that has forgotten everything`);
      return;
    }
    this.#world.rules.step(life.memberId);
    this.onStep?.();
  }

  execute(data: Uint8Array, done: (result: Result<Response>) => void): boolean {
    return this.#ask((life, replica) => replica.execute(data, this.#answer(life, done)));
  }

  read(done: (result: Result<undefined>, replica: Replica) => void): boolean {
    const { claims } = this.#world.rules;
    const begun = claims.highestCommit;
    return this.#ask((life, replica) =>
      replica.read(
        this.#answer(life, (result) => {
          if (result.ok) claims.read(life.memberId, begun, replica.state.appliedIndex);
          done(result, replica);
        }),
      ),
    );
  }

  administer(operation: AdminOperation, done: (result: Result<AdminAnswer>) => void): boolean {
    return this.#ask((life, replica) => replica.administer(operation, this.#answer(life, done)));
  }

  /** Makes the member campaign now. */
  campaign(): void {
    this.#ask((life, replica) => {
      replica.raft.campaign();
      life.driver?.requestTurn();
    });
  }

  /** Proposes a raw configuration change, bypassing the admin API. Returns its log index, or undefined if it was not accepted. */
  reconfigure(change: ConfigChange): number | undefined {
    let index: number | undefined;
    this.#ask((life, replica) => {
      const result = replica.raft.proposeConfigChange(change);
      if (result.accepted) ({ index } = result);
      life.driver?.requestTurn();
    });
    return index;
  }

  /** Runs the callback in the member's process. Returns false if the member is down. */
  #ask(question: (life: Life, replica: Replica) => void): boolean {
    const life = this.#life;
    const { replica } = this;
    if (life === undefined || replica === undefined) return false;
    this.enter(life, () => question(life, replica));
    return true;
  }

  /** Wraps the callback `done`, so that it is not called once the member's process has ended. */
  #answer<T>(life: Life, done: (result: T) => void): (result: T) => void {
    return (result) => {
      if (!life.over) done(result);
    };
  }

  // ---- startup ---------------------------------------------------------------------------------------------------

  #begin(life: Life): void {
    const { beginning, isAgain = false } = this.#world.founding.begin(this);
    this.#isStray ||= isAgain;
    const seams = this.#seams(life);
    const start = new Start(this.#world, {
      member: this,
      life,
      seams,
      random: this.#random,
      isForced: this.#isForced,
      halted: (error) => this.#halted(life, error),
      refuse: (error) => this.#refuse(error),
      // This member is joining the existing cluster, so it is not part of a separate one. #isStray may still be true if an earlier process
      // of this member set out to form a separate cluster, but crashed first.
      joining: () => {
        this.#isStray = false;
      },
      booted: (booted) => this.#booted(life, seams, booted),
    });
    start.begin(beginning);
  }

  #seams(life: Life): LifeSeams {
    const { platform, schedule, scenario } = this.#world;
    const tickMs =
      scenario.tickMs * this.#random.stream('clock').between(1 - scenario.clockSkew, 1 + scenario.clockSkew);
    return {
      clock: new SkewedClock(schedule, scenario.tickMs, tickMs),
      calendar: wrongCalendar(this.#world, this.name, () => life.driver?.replica.raft.config.voters.length ?? 0),
      disk: this.#crashPoints.gatedDisk(life),
      loop: this.#loop(life, tickMs / scenario.tickMs),
      random: this.#random.within(`life ${life.number}`),
      trace: this.#crashPoints.tracer(life),
      platform,
      ownership: this.#folder?.claim({
        loop: this.#loop(life, 1),
        enter: (run) => this.enter(life, run),
        lost: (error) => this.#halted(life, error),
      }),
    };
  }

  /**
   * Aborts the start because the member has rejected its disk. If the simulator did not damage the disk, the run fails, because the member
   * must have lost data through a bug of its own.
   */
  #refuse(error: WalError): never {
    const isDamaged = this.#damage !== undefined;
    require(isDamaged, 'recovery', () => `${this.name} refuses to start: ${error.message}`);
    throw new DirectoryRefused(error.message);
  }

  #booted(life: Life, seams: LifeSeams, { identity, peers, recovered, isListed }: Booted): void {
    const { scenario, rules, founding, network, log, releases } = this.#world;
    const versions = releases.versionsOf(this);
    const { clusterId, memberId } = identity;
    if (isListed) log.note('member', this.name, `bootstraps itself as ${memberId}`);
    const { what = '', mustBeRefused = false } = this.#damage ?? {};
    require(!mustBeRefused, 'damage', () => `${this.name} starts though it has a damaged disk: ${what}`);
    life.memberId = memberId;
    this.#world.belongs(this, clusterId);
    if (!this.#isStray) rules.recovered(memberId, recovered);
    const endpoint = network.endpoint(memberId, {
      address: this.address,
      clusterId,
      ...peerChecks((): Driver => driver),
      versions,
      isBesideFormer: this.#formerLives.length > 0,
    });
    life.endpoint = endpoint;
    const peering = { peerAddress: this.address, initialPeers: peers, isIdGiven: founding.lists(this), versions };
    const allSeams = {
      ...seams,
      network: gatedNetwork(life, endpoint, () => this.#crashPoints.isReached(life, 'a send')),
    };
    const { driver, input: direct } = wireDriver(replicaOptions(scenario, identity, peering), allSeams, recovered, {
      halted: (reason) => this.#halted(life, reason),
      backup: () => life.companion,
      faulted: (error) => {
        throw error;
      },
    });
    life.driver = driver;
    if (life.over) return;
    const process = { member: this, life, driver, seams: allSeams, ids: { clusterId, memberId } };
    if (!this.#isStray) life.companion = this.#world.accompany?.({ ...process, clusterVersionMax: versions.highest });
    const input = this.#input(life, direct);
    endpoint.start(this.#world.tamper.input?.(input, memberId, this.#faults) ?? input);
    if (!this.#isStray) rules.watch(memberId, life.driver.replica);
    findMoved(this.#world, this, life);
    log.note('member', this.name, `is up as ${memberId} at ${recovered.state.appliedIndex}`);
  }

  #endRefused(error: DirectoryRefused): void {
    this.refused = true;
    this.crash('kill', `refuses to start: ${error.message}`);
  }

  // ---- driving the replica ---------------------------------------------------------------------------------------

  #input(life: Life, direct: Required<NetworkInput>): NetworkInput {
    const { log } = this.#world;
    const inbox = new FrameInbox((from, channel, frame) => {
      if (life.over) return;
      log.record('frame', this.name, frame.length, () => this.#world.describeFrame(from, life.memberId, frame));
      this.#enterFrame(life, direct, from, channel, frame);
    });
    life.inbox = inbox;
    if (this.delaysAppends) inbox.delay((_from, channel) => channel === 'append');
    return { ...gatedInput(direct, (run) => this.enter(life, run)), frame: inbox.frame.bind(inbox) };
  }

  #loop(life: Life, rate: number): MemberLoop {
    const { scenario, schedule } = this.#world;
    const owner = {
      enter: (run: () => void) => this.enter(life, run),
      wake: (run: () => void) => this.#wake(life, run),
      drawTurnDelayMs: () => this.#faults.between(0, scenario.turnDelayMs),
    };
    return new MemberLoop(schedule, owner, rate);
  }

  #wake(life: Life, run: () => void): void {
    if (life.over) return;
    if (life.isPaused) life.dueTimers.push(() => this.#wake(life, run));
    else this.enter(life, run);
  }

  // ---- shutdown --------------------------------------------------------------------------------------------------

  #halted(life: Life, reason: HaltReason): void {
    if (life.over) return;
    // In production this error would halt the member. Rethrow it to fail the run, because it indicates a bug.
    if (reason instanceof EscapedError) throw reason.cause;
    if (life.isFormer) {
      this.#world.log.note('member', this.name, `ends where it was before: ${reason.message}`);
      life.over = true;
      life.endpoint?.close();
      return;
    }
    const isRemoval = 'code' in reason && reason.code === 'removed';
    this.#world.log.note('member', this.name, `halts: ${reason.message}`);
    if (isRemoval) this.removed = true;
    this.refused ||= this.#isStray;
    this.#world.schedule.after(0, () => this.#close(life));
    this.#killLater(life, 'could not halt in time');
  }

  #close(life: Life): void {
    if (life.over || life.closing) return;
    life.closing = true;
    life.companion?.stop();
    const { schedule } = this.#world;
    const end = (): void => schedule.after(0, () => this.#endIf(life, 'has stopped'));
    schedule.after(0, () => {
      if (life.replica === undefined) end();
      else this.enter(life, () => life.driver?.stop(end));
    });
  }

  #killLater(life: Life, why: string): void {
    const { schedule, scenario } = this.#world;
    schedule.after(STOP_TICKS * scenario.tickMs, () => this.#endIf(life, why));
  }

  #endIf(life: Life, why: string): void {
    if (!life.over && !life.isFormer) this.crash('kill', why);
  }
}

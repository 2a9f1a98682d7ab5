/**
 * One member of the simulated cluster: a name, a disk that survives crashes, and a series of processes (one Incarnation
 * object per start).
 *
 *   down -> starting (identity, bootstrap or join, recovery) -> up -> down (crash, kill, halt) -> ...
 *
 * All input reaches the replica through runInProcess(). That method drops input for a process that has ended, queues
 * input for a paused process, and runs the checks after each step.
 *
 * An injected crash can happen in the middle of a call into the replica, and the simulator cannot abort that call.
 * Instead, the simulator drops every later frame, disk operation and response of the process, as if the call had
 * stopped at the crash.
 */

import type { NetworkInput, PeerChannel } from '@quorate/io';
import type { MemoryDisk } from '@quorate/io/virtual';
import { type ConfigChange, type MemberId, NO_MEMBER } from '@quorate/raft';
import {
  type AdminOperation,
  type AdminResponse,
  type BootResult,
  type Driver,
  EscapedError,
  type HaltReason,
  peerChecks,
  type Replica,
  type Result,
  wireDriver,
} from '@quorate/replica';
import type { Response } from '@quorate/state-machine';
import { gatedInput } from '@quorate/transport/virtual';
import type { WalError } from '@quorate/wal';
import { require, Violation } from '../checks/violation.js';
import { CrashPoints, type TraceListener } from './devices/crash-points.js';
import { type Damage, type DamageKind, damageDisk } from './devices/damage.js';
import { faultyWallClock } from './devices/faulty-wall-clock.js';
import { gatedNetwork } from './devices/gated-network.js';
import { SharedDirectory } from './devices/shared-directory.js';
import { SkewedClock } from './devices/skewed-clock.js';
import { FileStall } from './devices/stall.js';
import { FrameInbox } from './inbox.js';
import { Incarnation } from './incarnation.js';
import type { CrashKind, MemberEnvironment, MemberHandle } from './interfaces.js';
import { MemberLoop } from './member-loop.js';
import { replicaOptions } from './member-options.js';
import { schedulePeerDiscovery } from './peer-discovery.js';
import type { SeededRandom, Stream } from './random.js';
import { MemberStartup } from './start.js';

/** Simulated process startup time in milliseconds. */
const START_MS = 5;
/** Ticks that a graceful stop may take before the member is killed. */
const STOP_TICKS = 100;

/** Thrown when a starting member rejects its data directory. */
class DirectoryRefused extends Error {}

/** The injected dependencies of one member process, except the network. */
type ProcessIo = Omit<ConstructorParameters<typeof Driver>[1], 'network'>;

export class SimulatedMember implements MemberHandle {
  readonly name: string;
  readonly #world: MemberEnvironment;
  readonly #random: SeededRandom;
  readonly #faults: Stream;
  readonly #crashPoints: CrashPoints;
  #disk: MemoryDisk;
  #incarnation: Incarnation | undefined;
  #startCount = 0;
  #wipes = 0;
  #addressChanges = 0;
  readonly #sharedDirectory: SharedDirectory | undefined;
  /** This member's earlier processes that lost the data directory to a newer process. */
  readonly #supersededProcesses: Incarnation[] = [];
  readonly stall: FileStall;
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
   * True if the member is waiting for a simulated operator to replace its data directory. This happens when the member
   * has rejected the directory, or has stopped after forming a separate cluster.
   */
  needsNewDisk = false;
  /**
   * True if the member has formed a separate cluster, either by bootstrapping again [M6] or through `forceNewCluster`.
   * The cluster-wide checks skip such a member.
   */
  #isInSeparateCluster = false;
  /** Whether the member starts with `forceNewCluster`, as a single-member cluster. */
  #forcesNewCluster = false;
  /** While true, the member is prevented from starting. */
  #isKeptDown = false;

  constructor(world: MemberEnvironment, name: string) {
    this.#world = world;
    this.name = name;
    this.#random = world.random.within(name);
    this.#faults = this.#random.stream('crash points');
    this.#crashPoints = new CrashPoints(world, this, this.#faults);
    this.#disk = world.newDisk(this.#random.within('disk 0'), this);
    this.stall = new FileStall(world.schedule);
    const isShared = world.scenario.plan === 'second-machine';
    this.#sharedDirectory = isShared ? new SharedDirectory(world.schedule, world.scenario) : undefined;
  }

  get address(): string {
    return `${this.name}:${1 + this.#addressChanges}`;
  }

  get disk(): MemoryDisk {
    return this.#disk;
  }

  get incarnation(): Incarnation | undefined {
    return this.#incarnation;
  }

  get replica(): Replica | undefined {
    return this.#isInSeparateCluster ? undefined : this.#incarnation?.replica;
  }

  get inbox(): FrameInbox | undefined {
    return this.#incarnation?.inbox;
  }

  get memberId(): number {
    return this.#isInSeparateCluster ? 0 : (this.#incarnation?.memberId ?? 0);
  }

  get isRunning(): boolean {
    return this.#incarnation !== undefined;
  }

  get isUp(): boolean {
    return this.replica !== undefined && !this.isPaused;
  }

  get isPaused(): boolean {
    return this.#incarnation?.isPaused === true;
  }

  /** Time of the last pause. */
  pausedMs = 0;

  // ---- lifecycle -------------------------------------------------------------------------------------------------

  start(): void {
    if (this.#incarnation !== undefined || this.removed || this.#isKeptDown) return;
    this.#startCount += 1;
    const incarnation = new Incarnation(this.#startCount);
    this.#incarnation = incarnation;
    incarnation.operationsLeft = this.#crashPoints.draw();
    this.#world.log.note('member', this.name, `starts, life ${incarnation.number}`);
    this.#world.schedule.after(START_MS, () => this.runInProcess(incarnation, () => this.#begin(incarnation)));
  }

  crash(kind: CrashKind, why: string): void {
    const incarnation = this.#incarnation;
    if (incarnation === undefined) return;
    incarnation.hasEnded = true;
    this.#incarnation = undefined;
    incarnation.endpoint?.close();
    if (!this.#isInSeparateCluster) this.#world.rules.forget(incarnation.memberId, incarnation.isExecuting);
    this.#disk = kind === 'kill' ? this.#disk.kill() : this.#disk.crash(kind === 'torn');
    this.#world.log.note('member', this.name, `${kind === 'kill' ? 'is killed' : 'loses power'}: ${why}`);
    this.#world.onProcessEnded(this, incarnation.memberId);
  }

  /** Replaces the disk with an empty one. The process then restarts as a new member with the same name. */
  wipe(): void {
    this.crash('power', 'loses its disk');
    this.#wipes += 1;
    this.removed = false;
    this.needsNewDisk = false;
    this.#isInSeparateCluster = false;
    this.#forcesNewCluster = false;
    this.#damage = undefined;
    this.#disk = this.#world.newDisk(this.#random.within(`disk ${this.#wipes}`), this);
    this.#world.log.note('member', this.name, 'has an empty disk');
  }

  /** keepDown(true) kills the process and prevents restarts until keepDown(false). */
  keepDown(isDown: boolean): void {
    if (isDown) this.crash('kill', 'is kept down');
    this.#isKeptDown = isDown;
  }

  /**
   * Restarts the member with `forceNewCluster`, so that it forms a separate single-member cluster. The member stays
   * separate until its disk is replaced.
   */
  forceNewCluster(): void {
    this.crash('kill', 'is made a cluster of its own');
    this.#isInSeparateCluster = true;
    this.#forcesNewCluster = true;
    this.start();
  }

  /** Ends the process and damages its disk. Returns false if there is nothing to damage. */
  damage(kind: DamageKind): boolean {
    this.crash('power', `its disk is to be damaged: ${kind}`);
    const damage = damageDisk(this.#disk, kind, this.#faults);
    if (damage === undefined) return false;
    this.#damage = damage;
    this.#world.log.note('member', this.name, `has a damaged disk: ${damage.description}`);
    return true;
  }

  /** Kills the process and assigns a new address for its restart. */
  changeAddress(): void {
    this.crash('kill', 'moves');
    this.#addressChanges += 1;
    this.#world.log.note('member', this.name, `has the address ${this.address}`);
  }

  pause(): void {
    const incarnation = this.#incarnation;
    if (incarnation === undefined || !this.isUp) return;
    incarnation.isPaused = true;
    this.pausedMs = this.#world.schedule.nowMs;
    this.#world.log.note('member', this.name, 'pauses');
  }

  resume(incarnation: Incarnation | undefined = this.#incarnation): void {
    if (incarnation === undefined || !incarnation.isPaused) return;
    incarnation.isPaused = false;
    this.#world.log.note('member', this.name, `resumes, with ${incarnation.backlog.length} inputs waiting`);
    for (const run of incarnation.backlog.splice(0)) run();
    // Run overdue timers last, to match a real event loop. After being blocked, a real loop first handles pending input
    // and the work that this input triggers.
    const timers = incarnation.dueTimers.splice(0);
    if (timers.length === 0) return;
    this.#world.schedule.after(this.#world.scenario.turnDelayMs, () => {
      for (const run of timers) run();
    });
  }

  /**
   * Starts a second process for this member, on another machine that shares the data directory. The second process
   * takes over the directory if the first stops renewing its directory lock for long enough. `done` reports whether the
   * takeover succeeded.
   */
  startElsewhere(done: (hasDirectory: boolean) => void): void {
    const incarnation = this.#incarnation;
    if (incarnation === undefined || this.#sharedDirectory === undefined) return done(false);
    this.#world.log.note('member', this.name, 'is started on another machine, too');
    const isOver = (): boolean => incarnation.hasEnded || incarnation !== this.#incarnation;
    this.#sharedDirectory.takeOver(isOver, (isTaken) => {
      if (isTaken) this.#completeTakeover(incarnation);
      done(isTaken);
    });
  }

  #completeTakeover(incarnation: Incarnation): void {
    incarnation.isSuperseded = true;
    incarnation.operationsLeft = undefined;
    this.#supersededProcesses.push(incarnation);
    this.#incarnation = undefined;
    this.#world.rules.forget(incarnation.memberId, false);
    this.#disk = this.#disk.copy();
    this.#addressChanges += 1;
    this.#world.log.note('member', this.name, `has lost its directory to a process at ${this.address}`);
    this.start();
  }

  /**
   * Resumes each paused process whose data directory was taken over. Then reads from the process, to check that it
   * returns no stale data.
   */
  resumeSuperseded(): void {
    const { memberRules: claims } = this.#world.rules;
    for (const incarnation of this.#supersededProcesses.splice(0)) {
      const begun = claims.highestCommit;
      this.resume(incarnation);
      this.runInProcess(incarnation, () => {
        const { replica } = incarnation;
        replica?.read((result) => {
          if (result.ok) claims.checkRead(incarnation.memberId, begun, replica.state.appliedIndex);
        });
      });
    }
  }

  /** Stops the member gracefully: it hands over leadership, finishes requests, and closes the log. */
  stop(): void {
    const incarnation = this.#incarnation;
    if (incarnation?.replica === undefined) return;
    this.#world.log.note('member', this.name, 'is asked to stop');
    this.runInProcess(incarnation, () => incarnation.drain(() => this.#close(incarnation)));
    this.#killLater(incarnation, 'could not stop in time');
  }

  // ---- inputs ----------------------------------------------------------------------------------------------------

  runInProcess(incarnation: Incarnation, run: () => void): void {
    if (incarnation.hasEnded) return;
    if (incarnation.isPaused) {
      incarnation.backlog.push(() => this.runInProcess(incarnation, run));
      return;
    }
    this.#beginStep(incarnation);
    try {
      run();
    } catch (error) {
      this.#onStepError(incarnation, error);
    }
    this.#endStep(incarnation);
  }

  /**
   * Like runInProcess(), but specialised for network frames, which make up most of the input. Avoids allocating a
   * closure per frame.
   */
  #deliverFrame(
    incarnation: Incarnation,
    input: NetworkInput,
    from: MemberId,
    channel: PeerChannel,
    frame: Uint8Array,
  ): void {
    if (incarnation.isPaused) {
      const kept = frame.slice();
      this.runInProcess(incarnation, () => input.frame(from, channel, kept));
      return;
    }

    this.#beginStep(incarnation);
    try {
      input.frame(from, channel, frame);
    } catch (error) {
      this.#onStepError(incarnation, error);
    }
    this.#endStep(incarnation);
  }

  #beginStep(incarnation: Incarnation): void {
    if (incarnation.isExecuting) {
      throw new Violation('simulator', `${this.name} started a step while another step was running`);
    }
    incarnation.isExecuting = true;
  }

  /**
   * Handles an error that the member threw while handling an input. The error is ignored if the process has already
   * crashed.
   */
  #onStepError(incarnation: Incarnation, error: unknown): void {
    if (!incarnation.hasEnded && !(error instanceof DirectoryRefused)) throw error;
    incarnation.isExecuting = false;
    if (!incarnation.hasEnded) this.#exitAfterRefusal(error as DirectoryRefused);
  }

  #endStep(incarnation: Incarnation): void {
    incarnation.isExecuting = false;
    if (incarnation.hasEnded || incarnation.isSuperseded || incarnation.replica === undefined) return;
    if (this.#isInSeparateCluster) {
      const { leader } = incarnation.replica.raft;
      const isAlone = leader === NO_MEMBER || leader === incarnation.memberId;
      require(isAlone, 'stray', () => `${this.name} follows leader ${leader} although its data directory was wiped`);
      return;
    }
    this.#world.rules.step(incarnation.memberId);
    this.onStep?.();
  }

  execute(data: Uint8Array, done: (result: Result<Response>) => void): boolean {
    return this.#withReplica((incarnation, replica) => replica.execute(data, this.#unlessEnded(incarnation, done)));
  }

  read(done: (result: Result<undefined>, replica: Replica) => void): boolean {
    const { memberRules: claims } = this.#world.rules;
    const begun = claims.highestCommit;
    return this.#withReplica((incarnation, replica) =>
      replica.read(
        this.#unlessEnded(incarnation, (result) => {
          if (result.ok) claims.checkRead(incarnation.memberId, begun, replica.state.appliedIndex);
          done(result, replica);
        }),
      ),
    );
  }

  administer(operation: AdminOperation, done: (result: Result<AdminResponse>) => void): boolean {
    return this.#withReplica((incarnation, replica) =>
      replica.administer(operation, this.#unlessEnded(incarnation, done)),
    );
  }

  /** Makes the member campaign now. */
  campaign(): void {
    this.#withReplica((incarnation, replica) => {
      replica.raft.campaign();
      incarnation.driver?.requestTurn();
    });
  }

  /**
   * Proposes a raw configuration change, bypassing the admin API. Returns its log index, or undefined if it was not
   * accepted.
   */
  reconfigure(change: ConfigChange): number | undefined {
    let index: number | undefined;
    this.#withReplica((incarnation, replica) => {
      const result = replica.raft.proposeConfigChange(change);
      if (result.accepted) ({ index } = result);
      incarnation.driver?.requestTurn();
    });
    return index;
  }

  /** Runs the callback in the member's process. Returns false if the member is down. */
  #withReplica(action: (incarnation: Incarnation, replica: Replica) => void): boolean {
    const incarnation = this.#incarnation;
    const { replica } = this;
    if (incarnation === undefined || replica === undefined) return false;
    this.runInProcess(incarnation, () => action(incarnation, replica));
    return true;
  }

  /** Wraps the callback `done`, so that it is not called once the member's process has ended. */
  #unlessEnded<T>(incarnation: Incarnation, done: (result: T) => void): (result: T) => void {
    return (result) => {
      if (!incarnation.hasEnded) done(result);
    };
  }

  // ---- startup ---------------------------------------------------------------------------------------------------

  #begin(incarnation: Incarnation): void {
    const { beginning, isSecondBootstrap = false } = this.#world.bootstrap.begin(this);
    this.#isInSeparateCluster ||= isSecondBootstrap;

    const io = this.#createIo(incarnation);
    const start = new MemberStartup(this.#world, {
      member: this,
      incarnation,
      io,
      random: this.#random,
      forceNewCluster: this.#forcesNewCluster,
      onHalted: (error) => this.#onHalted(incarnation, error),
      refuse: (error) => this.#refuse(error),
      // This member is joining the existing cluster, so it is not part of a separate one. #isInSeparateCluster may
      // still be true if an earlier process of this member set out to form a separate cluster, but crashed first.
      onJoining: () => {
        this.#isInSeparateCluster = false;
      },
      onBooted: (booted) => this.#onBooted(incarnation, io, booted),
    });
    start.begin(beginning);
  }

  #createIo(incarnation: Incarnation): ProcessIo {
    const { platform, schedule, scenario } = this.#world;
    const tickMs =
      scenario.tickMs * this.#random.stream('clock').between(1 - scenario.clockSkew, 1 + scenario.clockSkew);
    return {
      clock: new SkewedClock(schedule, scenario.tickMs, tickMs),
      wallClock: faultyWallClock(
        this.#world,
        this.name,
        () => incarnation.driver?.replica.raft.config.voters.length ?? 0,
      ),
      disk: this.#crashPoints.gatedDisk(incarnation),
      loop: this.#loop(incarnation, tickMs / scenario.tickMs),
      random: this.#random.within(`life ${incarnation.number}`),
      trace: this.#crashPoints.tracer(incarnation),
      platform,
      ownership: this.#sharedDirectory?.lock({
        loop: this.#loop(incarnation, 1),
        runInProcess: (run) => this.runInProcess(incarnation, run),
        lost: (error) => this.#onHalted(incarnation, error),
      }),
    };
  }

  /**
   * Aborts the start because the member has rejected its disk. If the simulator did not damage the disk, the run fails,
   * because the member must have lost data through a bug of its own.
   */
  #refuse(error: WalError): never {
    const isDamaged = this.#damage !== undefined;
    require(isDamaged, 'recovery', () => `${this.name} refuses to start: ${error.message}`);
    throw new DirectoryRefused(error.message);
  }

  #onBooted(incarnation: Incarnation, io: ProcessIo, { identity, peers, recovered, isListed }: BootResult): void {
    const { scenario, rules, bootstrap: founding, network, log, releases } = this.#world;
    const versions = releases.versionsOf(this);
    const { clusterId, memberId } = identity;
    if (isListed) log.note('member', this.name, `bootstraps itself as ${memberId}`);
    const { description: what = '', mustBeRefused = false } = this.#damage ?? {};
    require(!mustBeRefused, 'damage', () => `${this.name} started despite a damaged disk: ${what}`);

    incarnation.memberId = memberId;
    this.#world.recordClusterId(this, clusterId);
    if (!this.#isInSeparateCluster) rules.checkRecovery(memberId, recovered);

    const endpoint = network.endpoint(memberId, {
      address: this.address,
      clusterId,
      ...peerChecks((): Driver => driver),
      versions,
      isBesideFormer: this.#supersededProcesses.length > 0,
    });
    incarnation.endpoint = endpoint;

    const peering = {
      peerAddress: this.address,
      initialPeers: peers,
      isIdGiven: founding.isInitialMember(this),
      versions,
    };
    const allIo = {
      ...io,
      network: gatedNetwork(incarnation, endpoint, () => this.#crashPoints.crashIfDue(incarnation, 'a send')),
    };
    const { driver, input: direct } = wireDriver(replicaOptions(scenario, identity, peering), allIo, recovered, {
      halted: (reason) => this.#onHalted(incarnation, reason),
      backup: () => incarnation.backup,
      faulted: (error) => {
        throw error;
      },
    });
    incarnation.driver = driver;
    if (incarnation.hasEnded) return;

    const process = { member: this, incarnation, driver, io: allIo, ids: { clusterId, memberId } };
    if (!this.#isInSeparateCluster) {
      incarnation.backup = this.#world.startBackup?.({ ...process, clusterVersionMax: versions.highest });
    }

    const input = this.#input(incarnation, direct);
    endpoint.start(this.#world.tamper.input?.(input, memberId, this.#faults) ?? input);
    if (!this.#isInSeparateCluster) rules.track(memberId, incarnation.driver.replica);
    schedulePeerDiscovery(this.#world, this, incarnation);
    log.note('member', this.name, `is up as ${memberId} at ${recovered.state.appliedIndex}`);
  }

  #exitAfterRefusal(error: DirectoryRefused): void {
    this.needsNewDisk = true;
    this.crash('kill', `refuses to start: ${error.message}`);
  }

  // ---- driving the replica ---------------------------------------------------------------------------------------

  #input(incarnation: Incarnation, direct: Required<NetworkInput>): NetworkInput {
    const { log } = this.#world;
    const inbox = new FrameInbox((from, channel, frame) => {
      if (incarnation.hasEnded) return;
      log.record('frame', this.name, frame.length, () => this.#world.describeFrame(from, incarnation.memberId, frame));
      this.#deliverFrame(incarnation, direct, from, channel, frame);
    });
    incarnation.inbox = inbox;
    if (this.delaysAppends) inbox.delay((_from, channel) => channel === 'append');
    return { ...gatedInput(direct, (run) => this.runInProcess(incarnation, run)), frame: inbox.frame.bind(inbox) };
  }

  #loop(incarnation: Incarnation, rate: number): MemberLoop {
    const { scenario, schedule } = this.#world;
    const deps = {
      runInProcess: (run: () => void) => this.runInProcess(incarnation, run),
      wake: (run: () => void) => this.#runTimer(incarnation, run),
      drawTurnDelayMs: () => this.#faults.between(0, scenario.turnDelayMs),
    };
    return new MemberLoop(schedule, deps, rate);
  }

  #runTimer(incarnation: Incarnation, run: () => void): void {
    if (incarnation.hasEnded) return;
    if (incarnation.isPaused) incarnation.dueTimers.push(() => this.#runTimer(incarnation, run));
    else this.runInProcess(incarnation, run);
  }

  // ---- shutdown --------------------------------------------------------------------------------------------------

  #onHalted(incarnation: Incarnation, reason: HaltReason): void {
    if (incarnation.hasEnded) return;
    // In production this error would halt the member. Rethrow it to fail the run, because it indicates a bug.
    if (reason instanceof EscapedError) throw reason.cause;

    if (incarnation.isSuperseded) {
      this.#world.log.note('member', this.name, `ends where it was before: ${reason.message}`);
      incarnation.hasEnded = true;
      incarnation.endpoint?.close();
      return;
    }

    const isRemoval = 'code' in reason && reason.code === 'removed';
    this.#world.log.note('member', this.name, `halts: ${reason.message}`);
    if (isRemoval) this.removed = true;
    this.needsNewDisk ||= this.#isInSeparateCluster;
    this.#world.schedule.after(0, () => this.#close(incarnation));
    this.#killLater(incarnation, 'could not halt in time');
  }

  #close(incarnation: Incarnation): void {
    if (incarnation.hasEnded || incarnation.closing) return;
    incarnation.closing = true;
    incarnation.backup?.stop();
    const { schedule } = this.#world;
    const end = (): void => schedule.after(0, () => this.#killIfRunning(incarnation, 'has stopped'));
    schedule.after(0, () => {
      if (incarnation.replica === undefined) end();
      else this.runInProcess(incarnation, () => incarnation.driver?.stop(end));
    });
  }

  #killLater(incarnation: Incarnation, why: string): void {
    const { schedule, scenario } = this.#world;
    schedule.after(STOP_TICKS * scenario.tickMs, () => this.#killIfRunning(incarnation, why));
  }

  #killIfRunning(incarnation: Incarnation, why: string): void {
    if (!incarnation.hasEnded && !incarnation.isSuperseded) this.crash('kill', why);
  }
}

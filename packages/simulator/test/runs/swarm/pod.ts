/**
 * A simulated `quorate serve` with QUORATE_REJOIN, for runs in which several clusters can arise
 * (test/runs/swarm/identity-run.ts). The boot sequence, the replica, mayBootstrap() and secondCluster() are the
 * product's. Direct calls replace the HTTP requests between members.
 */

import { noTrace } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { MemoryDisk } from '@quorate/io/virtual';
import { idsOf } from '@quorate/member/internal';
import {
  type AsyncBootStep,
  type BootResult,
  type BootStepResult,
  type BootstrapPeer,
  type BootstrapPlan,
  boot,
  bootstrapToken,
  type ClusterReport,
  type Driver,
  type HaltReason,
  type JoiningMember,
  type JoinStepResult,
  mayBootstrap,
  mergeProbeResults,
  type PeerView,
  type ProbeResult,
  peerChecks,
  type Replica,
  runBoot,
  StartRefused,
  secondCluster,
  wireDriver,
} from '@quorate/replica';
import type { MemoryEndpoint, MemoryNetwork } from '@quorate/transport/virtual';
import { FORMER_IDENTITY_FILE, IDENTITY_FILE } from '@quorate/wal';
import { BOOTSTRAP_TIMES } from '../../../src/world/bootstrap.js';
import type { EventLog } from '../../../src/world/event-log.js';
import { MemberLoop } from '../../../src/world/member-loop.js';
import { replicaOptions } from '../../../src/world/member-options.js';
import type { SeededRandom } from '../../../src/world/random.js';
import type { Scenario } from '../../../src/world/scenario.js';
import type { EventQueue } from '../../../src/world/schedule.js';

/** The parts of a run that a pod uses. */
export interface Deployment {
  readonly scenario: Scenario;
  readonly schedule: EventQueue;
  readonly random: SeededRandom;
  readonly network: MemoryNetwork;
  readonly log: EventLog;
  readonly pods: readonly Pod[];
  /** Milliseconds between two rounds of requests to the join addresses, and before a restart. */
  readonly roundMs: number;
  /** The pod that answers at each join address at this moment; undefined for a load balancer without a ready pod. */
  reachedBy(pod: Pod): readonly (Pod | undefined)[];
  /** The pod's settings with its findings. */
  planOf(pod: Pod, self: BootstrapPeer, findings: readonly ProbeResult[]): BootstrapPlan;
  /** Returns the history that begins when `pod` bootstraps this cluster. */
  bootstrapped(pod: Pod, clusterId: number): LogLineage;
}

/** The simulator's own name for one sequence of log entries. Cluster ids cannot serve, because the run tests them. */
export interface LogLineage {
  readonly name: string;
  /**
   * True if an operator has left the members no way to know of another cluster, so that they can only notice it
   * afterwards.
   */
  readonly isMistake: boolean;
}

interface Process {
  isOver: boolean;
  request?: JoiningMember;
  /** The view with which the process answers other bootstrap members. */
  view?: PeerView;
  /** The history that the process has been admitted to. */
  joined?: LogLineage | undefined;
  booted?: BootResult;
  driver?: Driver;
  endpoint?: MemoryEndpoint;
  isYielding: boolean;
}

export class Pod {
  readonly name: string;
  readonly address: string;
  readonly #deployment: Deployment;
  #process: Process | undefined;
  #starts = 0;
  #founders: readonly BootstrapPeer[] | undefined;
  #isDown = true;
  #isForced = false;
  disk: MemoryDisk;
  /** The history in the data directory, if any. */
  history: LogLineage | undefined;
  /** True from the pod's first membership until an operator wipes its disk. */
  hasBelonged = false;

  constructor(deployment: Deployment, name: string) {
    this.#deployment = deployment;
    this.name = name;
    this.address = `${name}:1`;
    this.disk = this.#newDisk();
  }

  get replica(): Replica | undefined {
    return this.#process?.driver?.replica;
  }

  get memberId(): number {
    return this.#process?.booted?.identity.memberId ?? 0;
  }

  /** The pod that this one follows, while that pod does lead. */
  get leader(): Pod | undefined {
    const id = this.replica?.raft.leader;
    return this.#deployment.pods.find((pod) => pod.memberId === id && pod.replica?.raft.role === 'leader');
  }

  get isReady(): boolean {
    const isVoter = this.replica?.state.config.voters.includes(this.memberId) === true;
    return isVoter && this.leader !== undefined && this.#process?.isYielding === false;
  }

  /** Runs the pod, and restarts its process whenever that ends, until stop(). */
  start(): void {
    this.#isDown = false;
    this.#launch();
  }

  stop(): void {
    this.#isDown = true;
    this.#end('is stopped');
  }

  wipe(): void {
    this.stop();
    this.disk = this.#newDisk();
    this.history = undefined;
    this.hasBelonged = false;
    this.#founders = undefined;
    this.#note('has an empty disk');
  }

  /** Restarts the pod with `--force-new-cluster`, and leaves the flag on. */
  force(history: LogLineage): void {
    this.stop();
    this.#isForced = true;
    this.history = history;
    this.start();
  }

  #launch(): void {
    if (this.#isDown || this.#process !== undefined) return;
    const { schedule, scenario, random } = this.#deployment;
    const process: Process = { isOver: false, isYielding: false };
    this.#process = process;
    this.#starts += 1;
    const seams = {
      disk: this.disk,
      platform: nodePlatform,
      trace: noTrace,
      clock: { nowMs: () => schedule.nowMs },
      random: random.within(`${this.name} ${this.#starts}`),
    };
    const place = { name: this.name, peerAddress: this.address, clientAddress: '', times: BOOTSTRAP_TIMES };
    const { segmentBytes } = scenario;
    const booting = boot(
      { ...place, segmentBytes, bootstrapMode: { kind: 'ask' }, forceNewCluster: this.#isForced },
      seams,
    );
    const carryOut = (step: AsyncBootStep, next: (answer?: BootStepResult) => void): void =>
      this.#carryOut(process, step, (answer) => this.#enter(process, () => next(answer)));
    this.#enter(process, () => runBoot(booting, carryOut, (booted) => this.#run(process, booted, seams)));
  }

  #carryOut(process: Process, step: AsyncBootStep, next: (answer?: BootStepResult) => void): void {
    const { schedule, pods } = this.#deployment;
    if (step.kind === 'write') step.begin(() => next());
    else if (step.kind === 'join') {
      process.request = step.request;
      this.#join(process, step.request, [], next);
    } else if (step.kind === 'consult') {
      process.view = step.own;
      schedule.after(step.pauseMs, () => {
        const views = step.others.flatMap(({ id, address }) => {
          const pod = pods.find((one) => one.address === address);
          const view = pod && (pod.replica?.peerView(step.about) ?? pod.#process?.view);
          return view === undefined ? [] : [[id, view] as const];
        });
        next({ views: new Map(views), problems: '' });
      });
    } else next();
  }

  /** One round of requests to the join addresses, like startup/join.ts of the server. */
  #join(
    process: Process,
    request: JoiningMember,
    earlier: readonly ProbeResult[],
    done: (answer: JoinStepResult) => void,
  ): void {
    const deployment = this.#deployment;
    const reached = deployment.reachedBy(this);
    const round = reached.map((pod) => (pod === undefined ? ({ kind: 'absent' } as const) : pod.#findingFor(this)));
    const isTogether = deployment.planOf(this, request, round).kind === 'together';
    const findings = mergeProbeResults(earlier, round, isTogether);
    const verdict = mayBootstrap(deployment.planOf(this, request, findings), request.formerId !== undefined);
    if (verdict.kind === 'go') {
      const { founders } = verdict.value;
      this.#founders = founders;
      if (founders === undefined) return done({ kind: 'found' });
      const members = founders.map(({ name, peerAddress }) => ({ name, peerUrls: [`http://${peerAddress}`] }));
      return done({ kind: 'found', list: { ...idsOf(bootstrapToken(founders), members), state: 'new' } });
    }
    let isOpen = true;
    const asked = reached.find((pod) => pod?.leader !== undefined);
    const history = asked?.history;
    asked?.replica?.administer({ kind: 'add', request: { ...request, promoteWhenCaughtUp: true } }, (result) => {
      if (!result.ok || !isOpen) return;
      isOpen = false;
      process.joined = history;
      const members = result.value.members.map(({ id, peerAddress: address }) => ({ id, address }));
      deployment.schedule.after(1, () => done({ ...result.value, kind: 'joined', members }));
    });
    this.#later(process, () => {
      if (isOpen) this.#join(process, request, findings, done);
      isOpen = false;
    });
  }

  #findingFor(asking: Pod): ProbeResult {
    if (asking === this) return { kind: 'self' };
    if (this.#process === undefined) return { kind: 'absent' };
    const { request, driver } = this.#process;
    if (driver !== undefined) {
      return { kind: 'member', founders: this.leader === undefined ? this.#founders : undefined };
    }
    return request === undefined || request.formerId !== undefined
      ? { kind: 'member' }
      : { kind: 'empty', founder: request };
  }

  #run(process: Process, booted: BootResult, seams: Parameters<typeof boot>[1]): void {
    const { scenario, schedule, network } = this.#deployment;
    const { identity, peers, recovered, isListed } = booted;
    const { clusterId, memberId } = identity;
    this.history ??= process.joined ?? this.#deployment.bootstrapped(this, clusterId);
    this.hasBelonged = true;
    this.#note(`is up as ${memberId} in ${this.history.name}`);
    const endpoint = network.endpoint(memberId, {
      address: this.address,
      clusterId,
      ...peerChecks((): Driver => driver),
    });
    const enter = (run: () => void): void => this.#enter(process, run);
    const loop = new MemberLoop(schedule, { runInProcess: enter, wake: enter, drawTurnDelayMs: () => 0 }, 1);
    const peering = { peerAddress: this.address, initialPeers: peers, isIdGiven: isListed };
    const options = replicaOptions(scenario, identity, peering);
    const wallClock = { dateMs: () => seams.clock.nowMs(), uptimeMs: () => 0 };
    const { driver, input } = wireDriver(options, { ...seams, wallClock, loop, network: endpoint }, recovered, {
      halted: (reason) => schedule.after(0, () => enter(() => this.#halted(reason))),
      faulted: (error) => {
        throw error;
      },
    });
    Object.assign(process, { booted, endpoint, driver });
    endpoint.start(input);
    this.#watch(process);
  }

  /** Looks for a second cluster, like startup/split-brain-detector.ts of the server. */
  #watch(process: Process): void {
    const own = this.#report() as ClusterReport;
    const others = this.#deployment.reachedBy(this).flatMap((pod) => (pod && pod.#report()) ?? []);
    const dialling = this.#deployment.pods
      .filter(({ replica }) => replica?.peers.some(({ address }) => address === this.address) === true)
      .map((pod) => pod.#report()?.clusterId);
    const second = secondCluster(
      own,
      others,
      dialling.find((id) => id !== own.clusterId),
    );
    const isYielding = second?.mustYield === true;
    if (isYielding !== process.isYielding) {
      this.#note(isYielding ? `is not ready: ${second.reason}` : 'yields no longer');
    }
    process.isYielding = isYielding;
    this.#later(process, () => this.#watch(process));
  }

  #report(): ClusterReport | undefined {
    const { replica, name, memberId: id } = this;
    if (replica === undefined) return undefined;
    const { memberList, config } = replica.state;
    const members = memberList.list().map((member) => ({ ...member, voter: config.voters.includes(member.id) }));
    const clusterId = this.#process?.booted?.identity.clusterId ?? 0;
    return { clusterId, id, name, leaderId: replica.raft.leader, members };
  }

  #halted(reason: HaltReason): void {
    if (reason instanceof Error) throw reason;
    this.#end(`stops itself: ${reason.message}`);
    if (reason.code === 'removed') this.#setAside();
    this.#restartLater();
  }

  /** Leaves only the former identity in the data directory, like startup/rejoin.ts of the server. */
  #setAside(): void {
    const identity = this.disk.read(IDENTITY_FILE, 0, this.disk.size(IDENTITY_FILE));
    const disk = this.#newDisk();
    this.disk = disk;
    this.history = undefined;
    this.#founders = undefined;
    disk.create(FORMER_IDENTITY_FILE, 0, () => {});
    disk.writeSynced(FORMER_IDENTITY_FILE, 0, [identity], () => {});
  }

  #end(why: string): void {
    const process = this.#process;
    if (process === undefined) return;
    process.isOver = true;
    process.endpoint?.close();
    this.#process = undefined;
    this.disk = this.disk.kill();
    this.#note(why);
  }

  #enter(process: Process, run: () => void): void {
    if (process.isOver) return;
    try {
      run();
    } catch (error) {
      if (!(error instanceof StartRefused)) throw error;
      this.#end(`refuses to start: ${error.message}`);
      this.#restartLater();
    }
  }

  #restartLater(): void {
    this.#deployment.schedule.after(this.#deployment.roundMs, () => this.#launch());
  }

  #later(process: Process, run: () => void): void {
    const { schedule, random, roundMs } = this.#deployment;
    schedule.after(random.stream('rounds').between(roundMs / 2, roundMs), () => this.#enter(process, run));
  }

  #newDisk(): MemoryDisk {
    const { schedule, random } = this.#deployment;
    return new MemoryDisk({ schedule: schedule.after, random: random.stream('disks'), latencyMs: () => 1 });
  }

  #note(text: string): void {
    this.#deployment.log.note('member', this.name, text);
  }
}

/**
 * A small cluster whose members run the real uploader. A run has several, each on a network of its own, and they share
 * one bucket.
 */
import { Archive, type BackupKey, ContinuousBackup, type UploadLimits } from '@quorate/backup';
import { noTrace } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { MemoryDisk } from '@quorate/io/virtual';
import {
  type BootResult,
  boot,
  type Driver,
  type DriverIo,
  peerChecks,
  type ReplicatedState,
  restoredState,
  runBoot,
  wireDriver,
  writeRestoredDirectory,
} from '@quorate/replica';
import { encodeCommand, putOf } from '@quorate/state-machine';
import { gatedInput, type MemoryEndpoint, MemoryNetwork } from '@quorate/transport/virtual';
import { VERSIONS } from '@quorate/transport/wire';
import type { FaultyBucket } from '../../../src/backups/bucket.js';
import { require } from '../../../src/checks/violation.js';
import type { EventLog } from '../../../src/world/event-log.js';
import { MemberLoop } from '../../../src/world/member-loop.js';
import type { SeededRandom } from '../../../src/world/random.js';
import type { EventQueue } from '../../../src/world/schedule.js';
import { type Model, valueOf } from './model.js';

const SEGMENT_BYTES = 16_384;
const STOP_MS = 2_000;
/** Slow ticks keep a minute of virtual time cheap. */
const OPTIONS = {
  clientAddress: '',
  initialPeers: [],
  tickMs: 250,
  heartbeatTicks: 1,
  electionTicks: 5,
  requestTimeoutTicks: 20,
  reads: 'safe',
  priority: 100,
  quotaBytes: -1,
  historyMode: 'off',
  historyRetentionMs: 0,
  historyRetentionRevisions: 0,
  historyBytesMax: 2 ** 26,
  snapshotLogBytesMin: 2 ** 25,
  snapshotBytesPerSecondMax: 2 ** 27,
} as const;

/** The things that all clusters of a run share. */
export interface Site {
  readonly schedule: EventQueue;
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly bucket: FaultyBucket;
  readonly limits: UploadLimits;
  readonly dateMs: number;
  /** Set when promise callbacks may be waiting to run. */
  isAwake: boolean;
}

export interface ClusterOrigin {
  readonly name: string;
  readonly clusterId: number;
  readonly model: Model;
  readonly keys: readonly BackupKey[];
  /** The cluster that this one was copied or restored from. */
  readonly source?: OperatedCluster | undefined;
  readonly isCopy?: boolean;
}

export class OperatedCluster {
  readonly origin: ClusterOrigin;
  readonly name: string;
  readonly model: Model;
  readonly begunMs: number;
  readonly network: MemoryNetwork;
  readonly members: readonly OperatedMember[];
  /** The timelines that the cluster has had. */
  readonly timelines: Set<string> = new Set();
  /** The key file that a member reads at its next start. */
  keys: readonly BackupKey[];
  /** False once the operator has shut the cluster down. */
  isWanted = true;
  readonly #site: Site;

  constructor(site: Site, origin: ClusterOrigin, disks: readonly MemoryDisk[]) {
    this.#site = site;
    this.origin = origin;
    this.name = origin.name;
    this.model = origin.model;
    this.keys = origin.keys;
    this.begunMs = site.dateMs;
    this.network = new MemoryNetwork({ schedule: site.schedule.after, random: site.random.stream('network') });
    this.members = disks.map((disk, at) => new OperatedMember(site, this, at + 1, disk));
  }

  /** Writes `saved` into the data directories of a new cluster, as a restore does, and starts its members. */
  static found(site: Site, origin: ClusterOrigin, size: number, saved: ReplicatedState): OperatedCluster {
    const { schedule, random } = site;
    const options = { schedule: schedule.after, random: random.stream('disks'), latencyMs: () => 1 };
    const disks = Array.from({ length: size }, () => new MemoryDisk(options));
    const cluster = new OperatedCluster(site, origin, disks);
    const rest = { clientAddress: '', instance: 'x', promoteWhenCaughtUp: false };
    const records = cluster.members.map(({ id, name, address }) => ({ ...rest, id, name, peerAddress: address }));
    const state = restoredState(nodePlatform, saved, records, 0);
    for (const member of cluster.members) {
      const identity = { clusterId: origin.clusterId, memberId: member.id, name: member.name, instance: 'x' };
      const seams = { disk: member.disk, platform: nodePlatform };
      writeRestoredDirectory(seams, identity, state, SEGMENT_BYTES, () => member.start());
    }
    return cluster;
  }

  get leader(): OperatedMember | undefined {
    return this.members.find(({ process }) => process?.driver?.replica.raft.role === 'leader');
  }

  /** This cluster, its source, and so on. */
  get line(): OperatedCluster[] {
    return [this, ...(this.origin.source?.line ?? [])];
  }

  put(key: string): void {
    const operation = putOf(key, valueOf(this.name, this.#site.dateMs));
    const data = encodeCommand(nodePlatform, { operation, limits: undefined });
    this.leader?.process?.driver?.replica.execute(data, () => {});
  }
}

interface Process {
  driver?: Driver;
  endpoint?: MemoryEndpoint;
  backup?: ContinuousBackup;
}

export class OperatedMember {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  disk: MemoryDisk;
  process: Process | undefined;
  readonly #site: Site;
  readonly #cluster: OperatedCluster;

  constructor(site: Site, cluster: OperatedCluster, id: number, disk: MemoryDisk) {
    this.#site = site;
    this.#cluster = cluster;
    this.id = id;
    this.name = `n${id}`;
    this.address = `n${id}:1`;
    this.disk = disk;
  }

  start(): void {
    if (this.process !== undefined || !this.#cluster.isWanted) return;
    const process: Process = {};
    this.process = process;
    const about = { name: this.name, peerAddress: this.address, clientAddress: '', segmentBytes: SEGMENT_BYTES };
    runBoot(
      boot({ ...about, forceNewCluster: false, bootstrapMode: { kind: 'found' } }, this.#seams()),
      (step, next) => {
        require(step.kind === 'write', 'simulator', () => `${this.name} has no data`);
        step.begin(() => this.#enter(process, next));
      },
      (booted) => this.#run(process, booted),
    );
  }

  kill(): void {
    if (this.process === undefined) return;
    this.process.endpoint?.close();
    this.process = undefined;
    this.disk = this.disk.kill();
    this.#note('is down');
  }

  /** Lets the member upload the rest first. */
  stop(): void {
    const { process } = this;
    const end = (): void => void (this.process === process && this.kill());
    process?.backup?.beginStop();
    process?.backup?.finish(() => this.#site.schedule.after(0, end));
    this.#site.schedule.after(STOP_MS, end);
    this.#site.isAwake = true;
  }

  #seams(): Omit<DriverIo, 'loop' | 'network'> {
    const site = this.#site;
    return {
      disk: this.disk,
      platform: nodePlatform,
      trace: noTrace,
      random: site.random,
      clock: { nowMs: () => site.schedule.nowMs },
      wallClock: { dateMs: () => site.dateMs, uptimeMs: () => 0 },
    };
  }

  #run(process: Process, { recovered }: BootResult): void {
    const site = this.#site;
    const { network, origin, keys } = this.#cluster;
    const ids = { clusterId: origin.clusterId, memberId: this.id };
    const enter = (run: () => void): void => this.#enter(process, run);
    const awake = (run: () => void): void => {
      site.isAwake = true;
      enter(run);
    };
    const loopOf = (way: typeof enter): MemberLoop =>
      new MemberLoop(site.schedule, { runInProcess: way, wake: way, drawTurnDelayMs: () => 0 }, 1);
    const checks = peerChecks((): Driver => driver);
    const endpoint = network.endpoint(this.id, { address: this.address, clusterId: ids.clusterId, ...checks });
    const seams = { ...this.#seams(), network: endpoint, loop: loopOf(enter) };
    const self = { ...OPTIONS, ...ids, name: this.name, peerAddress: this.address };
    const { driver, input } = wireDriver(self, seams, recovered, {
      backup: () => process.backup,
      halted: (reason) => require(false, 'exception', () => `${this.name} halts: ${reason.message}`),
      faulted: (error) => {
        throw error;
      },
    });
    const isAlive = (): boolean => this.process === process;
    const bucket = site.bucket.clientOf({ name: `${origin.name}.${this.name}`, isAlive, runInProcess: awake });
    const random = site.random.stream('ids');
    const randomBytes = (count: number): Uint8Array => Uint8Array.from({ length: count }, () => random.integer(256));
    const archive = new Archive({ bucket, keys, randomBytes, isInline: true });
    const options = { ...ids, clusterVersionMax: VERSIONS.highest, url: '', destination: '', limits: site.limits };
    const trace = { event: (name: string, data: object) => this.#note(`${name} ${JSON.stringify(data)}`) };
    const backup = new ContinuousBackup(options, { ...seams, loop: loopOf(awake), archive, trace }, driver);
    Object.assign(process, { driver, endpoint, backup });
    endpoint.start(gatedInput(input, enter));
    this.#note('is up');
  }

  #enter(process: Process, run: () => void): void {
    if (this.process !== process) return;
    run();
    const state = process.driver?.replica.state;
    if (state === undefined) return;
    this.#cluster.model.follow(state.store, this.#site.dateMs);
    if (state.memberList.timeline !== undefined) this.#cluster.timelines.add(state.memberList.timeline.id);
  }

  #note(text: string): void {
    this.#site.log.note('member', `${this.#cluster.name}.${this.name}`, text);
  }
}

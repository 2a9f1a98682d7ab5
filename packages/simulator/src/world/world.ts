/** The environment that all simulated members share: the clock, the network, the event log and the cluster-wide checks. */

import type { AddRequest, AdminAnswer, CallingPeer } from '@quorate/core';
import type { PeerAddress } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { Arena, MemoryDisk } from '@quorate/io/virtual';
import { type ConfigState, describeMessage } from '@quorate/raft';
import type { Platform } from '@quorate/store';
import { MemoryNetwork } from '@quorate/transport/virtual';
import { decodePeerMessage, reportFrameKind } from '@quorate/transport/wire';
import { ClusterRules } from '../checks/cluster-rules.js';
import { Oracle } from '../checks/oracle.js';
import { Values } from '../checks/values.js';
import { require } from '../checks/violation.js';
import { CommonBootstrap, ListedBootstrap, LoneBootstrap } from './bootstrap.js';
import { NarrowLinks } from './devices/narrow-links.js';
import { EventLog } from './event-log.js';
import { SimulatedMember } from './member.js';
import { SeededRandom, type Stream } from './random.js';
import { Releases } from './releases.js';
import type { BootstrapStrategy, CrashKind, Resident, Surroundings } from './resident.js';
import { restoreMembers } from './restoring.js';
import type { FaultName, Scenario } from './scenario.js';
import { EventQueue } from './schedule.js';
import type { Tamper } from './tamper.js';

export interface WorldOptions {
  readonly seed: number;
  readonly scenario: Scenario;
  /** Number of event log lines to keep. 0 is fastest. */
  readonly linesMax: number;
  /** Deliberately injected bugs, used to test the checkers. */
  readonly tamper: Tamper;
}

const LOST_ANSWER_CHANCE = 0.3;
/** Fraction by which a sync of a slow disk may differ from the mean. */
const SYNC_JITTER = 0.1;

export class World implements Surroundings {
  readonly scenario: Scenario;
  readonly tamper: Tamper;
  readonly schedule: EventQueue = new EventQueue();
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly network: MemoryNetwork;
  readonly links: NarrowLinks = new NarrowLinks(this.schedule);
  /** Mean milliseconds of a sync, for each member whose disk is slow. */
  readonly syncMs: Map<Resident, number> = new Map();
  readonly rules: ClusterRules;
  /** Reference model of the store; undefined in runs without store clients or sessions. */
  readonly oracle: Oracle | undefined;
  readonly platform: Platform = nodePlatform;
  readonly values: Values = new Values();
  readonly members: SimulatedMember[] = [];
  readonly founding: BootstrapStrategy;
  readonly releases: Releases;
  /** The random stream for failure hints (swarm/faults/signs.ts). */
  readonly signs: Stream;
  readonly #arena: Arena = new Arena();
  readonly #latency: Stream;
  readonly #choices: Stream;
  /** True while faults are being injected. This phase of a run is called the storm. */
  isStorm = true;
  /** While true, clients send only reads. */
  isQuiet = false;
  crashes = 0;
  jumpedMs = 0;
  /** Called when a member's process ends. */
  onEnd: (member: SimulatedMember) => void = () => {};
  /** Called after onEnd, with the id that the process had. */
  onGone: (member: SimulatedMember, id: number) => void = () => {};
  /** Called when a member learns its id, which may differ from its id before the restart. */
  onIdentified: () => void = () => {};
  accompany: Surroundings['accompany'];
  #clusterId = 0;

  constructor(options: WorldOptions) {
    this.scenario = options.scenario;
    this.tamper = options.tamper;
    this.random = new SeededRandom(options.seed);
    this.log = new EventLog({ linesMax: options.linesMax, nowMs: () => this.schedule.nowMs });
    this.#latency = this.random.stream('disk latency');
    this.#choices = this.random.stream('world');
    this.signs = this.random.stream('signs');
    this.rules = new ClusterRules(this.platform);
    this.oracle = this.#makeOracle();
    this.network = new MemoryNetwork({
      schedule: this.schedule.after,
      random: this.random.stream('network'),
      carry: this.links.carry,
    });
    this.setNetworkFaults(true);
    this.releases = new Releases(this.scenario.plan === 'rolling-upgrade', this.scenario.upgradeFrom);
    for (let i = 1; i <= this.scenario.members; i += 1) this.addMember();
    this.founding = this.#makeFounding();
  }

  #makeFounding(): BootstrapStrategy {
    const { founding, members } = this.scenario;
    if (founding === 'listed') return new ListedBootstrap(this, this.members[0] as SimulatedMember);
    // A one-member cluster uses LoneBootstrap even if the scenario asks for CommonBootstrap. CommonBootstrap needs peers: only they can
    // tell a member that has lost its disk that the cluster already exists (docs/internals/decisions/0010). The fault plan
    // `forgetful-founder` tests the case of a sole bootstrap member that loses its disk.
    return founding === 'alone' || founding === 'restored' || members === 1
      ? new LoneBootstrap(this)
      : new CommonBootstrap(this, this.members);
  }

  #makeOracle(): Oracle | undefined {
    const { scenario, platform, schedule, rules } = this;
    const hasSessions = (scenario.numbering ?? 0) > 0;
    if (scenario.storeClients === 0 && !hasSessions) return undefined;
    const times = { nowMs: () => schedule.nowMs, jumpedMs: () => this.jumpedMs };
    const oracle = new Oracle({ ...scenario, ...times, platform, hasSessions });
    rules.onDecided = (entry) => oracle.decided(entry);
    rules.onPosition = (id, state) => oracle.position(id, state);
    return oracle;
  }

  /** Starts the members. In a restored cluster, each member waits until its data directory is ready. */
  begin(): void {
    if (this.scenario.founding === 'restored')
      restoreMembers(this.scenario, this.random.stream('restore'), this.members);
    else for (const member of this.members) member.start();
  }

  isOn(fault: FaultName): boolean {
    return this.scenario.faults[fault] !== undefined;
  }

  drawCrashKind(random: Stream): CrashKind {
    return random.chance(this.scenario.powerLoss) ? 'power' : 'kill';
  }

  setNetworkFaults(areOn: boolean): void {
    const { dropChance: drop, duplicateChance: duplicate, latencyMinMs, latencyMaxMs } = this.scenario;
    for (const channel of ['control', 'append', 'snapshot'] as const) {
      this.network.setFaults(channel, areOn ? { drop, duplicate } : { drop: 0, duplicate: 0 });
    }
    this.network.setLatency(latencyMinMs, areOn ? latencyMaxMs : latencyMinMs);
  }

  newDisk(random: SeededRandom, owner: Resident): MemoryDisk {
    const { diskLatencyMinMs, diskLatencyMaxMs } = this.scenario;
    return new MemoryDisk({
      schedule: this.schedule.after,
      random: random.stream('losses'),
      allocate: this.#arena.allocate,
      latencyMs: (operation) => {
        const syncMs = operation === 'sync' || operation === 'sync directory' ? this.syncMs.get(owner) : undefined;
        if (syncMs !== undefined) return syncMs * this.#latency.between(1 - SYNC_JITTER, 1 + SYNC_JITTER);
        return this.isStorm ? this.#latency.between(diskLatencyMinMs, diskLatencyMaxMs) : diskLatencyMinMs;
      },
    });
  }

  /** Frees the memory of the disks. The world must not be used afterwards. */
  end(): void {
    this.#arena.release();
  }

  addMember(): SimulatedMember {
    const member = new SimulatedMember(this, `n${this.members.length + 1}`);
    this.members.push(member);
    return member;
  }

  // ---- services for members --------------------------------------------------------------------------------------

  get hasCluster(): boolean {
    return this.#clusterId !== 0;
  }

  belongs(member: Resident, clusterId: number): void {
    const isSame = this.#clusterId === 0 || this.#clusterId === clusterId;
    require(isSame, 'one cluster', () => `${member.name} belongs to ${clusterId}, others to ${this.#clusterId}`);
    this.#clusterId = clusterId;
    this.onIdentified();
  }

  ended(member: Resident, id: number): void {
    this.crashes += 1;
    const ended = this.members.find((one) => one === member);
    if (ended === undefined) return;
    this.onEnd(ended);
    this.onGone(ended, id);
  }

  addressesFor(asking: Resident, reached: readonly PeerAddress[]): readonly PeerAddress[] {
    const members = this.members.filter((member) => member !== asking && member.isUp);
    const asked = members.filter(({ address }) => reached.some((peer) => peer.address === address));
    const [known] = members;
    if (known !== undefined) asked.push(known);
    return asked.flatMap(({ replica }) =>
      Object.entries(replica?.reachedAt ?? {}).map(([id, address]) => ({ id: Number(id), address })),
    );
  }

  askToJoin(asking: Resident, request: AddRequest, done: (answer: AdminAnswer | undefined) => void): void {
    const others = this.members.filter((member) => member !== asking && member.isUp);
    if (others.length === 0) {
      this.schedule.after(1, () => done(undefined));
      return;
    }
    let answered = false;
    const answer = (result: AdminAnswer | undefined): void => {
      if (answered) return;
      answered = true;
      this.schedule.after(1, () => done(result));
    };
    const { requestTimeoutTicks, tickMs } = this.scenario;
    this.schedule.after(2 * requestTimeoutTicks * tickMs, () => answer(undefined));
    const asked = [this.#choices.pick(others)];
    if (this.scenario.plan === 'two-joins') asked.push(this.#choices.pick(others));
    let given: AdminAnswer | undefined;
    this.schedule.after(1, () => {
      for (const other of asked) {
        this.#askOne(other, asking, request, (result) => {
          const isSame = given === undefined || result === undefined || given.memberId === result.memberId;
          require(isSame, 'one identity', () => `${asking.name} is ${given?.memberId} and ${result?.memberId}`);
          given ??= result;
          answer(result);
        });
      }
    });
  }

  #askOne(
    asked: SimulatedMember,
    asking: Resident,
    request: AddRequest,
    answer: (result: AdminAnswer | undefined) => void,
  ): void {
    const isThere = asked.administer({ kind: 'add', request }, (result) => {
      const outcome = result.ok ? `is added as ${result.value.memberId}` : result.message;
      this.log.note('member', asking.name, `joins by ${asked.name}: ${outcome}`);
      answer(result.ok ? result.value : undefined);
    });
    if (!isThere) answer(undefined);
  }

  losesAnswer(member: Resident): boolean {
    const isPlanned = this.scenario.plan === 'two-joins';
    return isPlanned && this.callerOf(member) !== undefined && this.#choices.chance(LOST_ANSWER_CHANCE);
  }

  callerOf({ address }: Resident): CallingPeer | undefined {
    const from = this.members.find(({ replica }) => replica?.peers.some((peer) => peer.address === address) === true);
    return from && { clusterId: this.#clusterId, from: from.memberId };
  }

  // ---- global view ------------------------------------------------------------------------------------------------

  get upMembers(): readonly SimulatedMember[] {
    return this.members.filter((member) => member.isUp);
  }

  /** The leader with the highest term, if any. */
  get leader(): SimulatedMember | undefined {
    let leader: SimulatedMember | undefined;
    for (const member of this.members) {
      const raft = member.replica?.raft;
      if (raft?.role === 'leader' && raft.term > (leader?.replica?.raft.term ?? 0)) leader = member;
    }
    return leader;
  }

  /** The configuration of the member with the highest applied index. */
  get config(): ConfigState | undefined {
    let latest: { readonly index: number; readonly config: ConfigState } | undefined;
    for (const { replica } of this.members) {
      const position = replica?.state.position;
      if (position !== undefined && position.index >= (latest?.index ?? 0)) latest = position;
    }
    return latest?.config;
  }

  describeFrame(from: number, to: number, frame: Uint8Array): string {
    const sender = this.members.find((member) => member.memberId === from)?.name ?? `${from}`;
    if (reportFrameKind(frame) !== undefined) return `<- ${sender} ${reportFrameKind(frame)}`;
    const message = decodePeerMessage(this.platform, frame, { from, to });
    if (message.kind === 'raft') return `<- ${sender} ${this.shortIds(describeMessage(message.message))}`;
    if (message.kind === 'snapshot-begin') return `<- ${sender} snapshot-begin of ${message.metadata.index}`;
    if (message.kind === 'snapshot-chunk')
      return `<- ${sender} snapshot-chunk at ${message.offset}${message.last ? ', last' : ''}`;
    if (message.kind === 'snapshot-ack') return `<- ${sender} snapshot-ack ${message.status} ${message.offset}`;
    return `<- ${sender} ${message.kind}${'requestId' in message ? ` ${message.requestId}` : ''}`;
  }

  /** Replaces each member id in the text with the member's name. */
  shortIds(text: string): string {
    let result = text;
    for (const { name, memberId } of this.members) {
      if (memberId !== 0) result = result.replaceAll(String(memberId), name);
    }
    return result;
  }
}

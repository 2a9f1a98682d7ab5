/**
 * Simulates a group of members that replicate a user's state machine over a virtual network. The Raft cores, disks and
 * safety checks (Raft paper, figure 3) come from the Raft package's test harness.
 */

import { describeMessage } from '@quorate/raft';
import { type Envelope, type MachineState, RaftCluster } from '@quorate/raft/testing';
import { REPLICA_LIMITS } from '@quorate/replica';
import { require } from '../checks/violation.js';
import { EventLog } from '../world/event-log.js';
import type { SeededRandom, Stream } from '../world/random.js';
import { EventQueue } from '../world/schedule.js';
import { type HostDependencies, MachineHost } from './host.js';
import type { Call, MachineUnderTest } from './machine.js';
import type { MachineScenario } from './machine-scenario.js';

export class MachineCluster implements HostDependencies {
  readonly scenario: MachineScenario;
  readonly underTest: MachineUnderTest;
  readonly random: SeededRandom;
  readonly schedule: EventQueue = new EventQueue();
  readonly log: EventLog;
  readonly cluster: RaftCluster;
  readonly hosts: readonly MachineHost[];
  readonly calls: Call[] = [];
  /** The one-way network links that currently drop all frames, each written as "from>to". */
  readonly cutLinks: Set<string> = new Set<string>();
  /** Additional latency of frames in milliseconds. */
  extraLatencyMs = 0;
  /** True while faults are being injected. This phase of a run is called the storm. */
  isInjectingFaults = true;
  crashes = 0;
  /** Maps each snapshot object of the Raft test harness to the serialized state of the user's state machine. */
  readonly #snapshots = new WeakMap<MachineState, Uint8Array>();
  /** The first response computed for each log index. All other members must compute the same response. */
  readonly #responses = new Map<number, Uint8Array>();
  readonly #network: Stream;

  constructor(scenario: MachineScenario, underTest: MachineUnderTest, random: SeededRandom, linesMax: number) {
    this.scenario = scenario;
    this.underTest = underTest;
    this.random = random;
    this.#network = random.stream('network');
    this.log = new EventLog({ linesMax, nowMs: () => this.schedule.nowMs });

    const { heartbeatTicks, electionTicks, limits } = scenario;
    const { committedBytesPerTurnMax, ...sizes } = { ...REPLICA_LIMITS, ...limits };
    const elections = random.stream('elections');
    const voters = Array.from({ length: scenario.members }, (_, i) => i + 1);
    this.cluster = new RaftCluster({
      config: { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
      members: voters,
      settings: {
        heartbeatTicks,
        electionTicks,
        random: (bound) => elections.integer(bound),
        appendBytesMax: sizes.appendBytesMax,
        inflightMessagesMax: sizes.inflightMessagesMax,
        inflightBytesMax: sizes.inflightBytesMax,
        uncommittedBytesMax: sizes.uncommittedBytesMax,
        committedBytesPerReadyMax: committedBytesPerTurnMax,
      },
    });

    this.hosts = voters.map((id) => new MachineHost(this, this.cluster.member(id)));
  }

  get upHosts(): readonly MachineHost[] {
    return this.hosts.filter((host) => host.isUp);
  }

  /** The leader with the highest term, if any. */
  get leader(): MachineHost | undefined {
    return this.upHosts
      .filter(({ member }) => member.raft.role === 'leader')
      .toSorted((a, b) => b.member.raft.term - a.member.raft.term)[0];
  }

  // ---- the network -----------------------------------------------------------------------------------------------

  /** Sends the messages that the host's core has produced. Snapshot messages carry the machine's current state. */
  flush(host: MachineHost): void {
    const { cluster } = this;
    const sent = cluster.network;
    if (sent.length === 0) return;
    cluster.network = [];
    for (const envelope of sent) {
      if (envelope.state !== undefined) this.saveSnapshot(envelope.state, host.machine.snapshot());
      this.#transmit(envelope);
      const isDoubled = envelope.state === undefined && this.isInjectingFaults;
      if (isDoubled && this.#network.chance(this.scenario.duplicateChance)) this.#transmit(envelope);
    }
  }

  #transmit(envelope: Envelope): void {
    const { from, to } = envelope.message;
    const isLost =
      this.cutLinks.has(`${from}>${to}`) || (this.isInjectingFaults && this.#network.chance(this.scenario.dropChance));
    this.schedule.after(this.latencyMs(this.#network), () => this.#arrive(envelope, isLost));
  }

  latencyMs(random: Stream): number {
    const { latencyMinMs, latencyMaxMs } = this.scenario;
    return this.isInjectingFaults ? random.between(latencyMinMs, latencyMaxMs + this.extraLatencyMs) : latencyMinMs;
  }

  /**
   * Delivers a message unless it is lost or its receiver is down. For a snapshot, also reports the outcome to the
   * sender.
   */
  #arrive({ message, state }: Envelope, isLost: boolean): void {
    const receiver = this.hosts[message.to - 1];
    const isReachable = !isLost && receiver?.isRunning === true;
    if (isReachable) {
      this.log.record('frame', receiver.name, message.term * 32 + message.type.length, () => describeMessage(message));
      receiver.runInProcess(() => receiver.member.receive(message, state));
    }
    if (state === undefined) return;
    const sender = this.hosts[message.from - 1];
    const outcome = isReachable ? 'finished' : 'failed';
    sender?.runInProcess(() => sender.member.run((raft) => raft.reportSnapshot(message.to, outcome)));
  }

  // ---- machines --------------------------------------------------------------------------------------------------

  saveSnapshot(state: MachineState, snapshot: Uint8Array): void {
    this.#snapshots.set(state, snapshot.slice());
  }

  /** Returns a snapshot's bytes. Returns undefined if `state` is the initial state, for which no snapshot was taken. */
  snapshotOf(state: MachineState): Uint8Array | undefined {
    return this.#snapshots.get(state)?.slice();
  }

  /** Checks that the entry at `index` produces the same response on every member, including after restarts. */
  checkResponse(host: MachineHost, index: number, response: Uint8Array): void {
    const known = this.#responses.get(index);
    if (known === undefined) this.#responses.set(index, response.slice());
    else {
      require(isEqual(known, response), 'equal responses', () => {
        return `${host.name} returned ${show(response)} for entry ${index}, but another member returned ${show(known)}`;
      });
    }
  }
}

export function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

const SHOWN_BYTES_MAX = 64;

/** Shows the beginning of the bytes as text. */
export function show(bytes: Uint8Array): string {
  const text = JSON.stringify(new TextDecoder().decode(bytes.subarray(0, SHOWN_BYTES_MAX)));
  return bytes.length > SHOWN_BYTES_MAX ? `${text} and ${bytes.length - SHOWN_BYTES_MAX} more bytes` : text;
}

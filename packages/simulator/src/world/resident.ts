/** Interfaces between the simulation (World) and its members, one for each direction. */
import type {
  AddRequest,
  AdminAnswer,
  Beginning,
  BootAnswer,
  CallingPeer,
  Driver,
  Replica,
  WaitingStep,
} from '@quorate/core';
import type { PeerAddress } from '@quorate/io';
import type { MemoryDisk } from '@quorate/io/virtual';
import type { Platform } from '@quorate/store';
import type { MemoryNetwork } from '@quorate/transport/virtual';
import type { ClusterRules } from '../checks/cluster-rules.js';
import type { EventLog } from './event-log.js';
import type { Companion, Life } from './life.js';
import type { SeededRandom, Stream } from './random.js';
import type { Releases } from './releases.js';
import type { FaultName, Scenario } from './scenario.js';
import type { EventQueue } from './schedule.js';
import type { Tamper } from './tamper.js';

/** How a member crashes. `torn` is a special power loss in which only a prefix of the unsynced writes reaches the disk. */
export type CrashKind = 'power' | 'kill' | 'torn';

/** The parts of a member that the simulation uses. */
export interface Resident {
  readonly name: string;
  readonly address: string;
  /** Id of the member; 0 before it has one. */
  readonly memberId: number;
  readonly isPaused: boolean;
  readonly life: Life | undefined;
  readonly replica: Replica | undefined;
  /** Runs a callback in the given process of the member. The callback waits if that process is paused, and is dropped if it has ended. */
  enter(life: Life, run: () => void): void;
  crash(kind: CrashKind, why: string): void;
}

/** A process whose replica has just started. */
export interface StartedProcess {
  readonly member: Resident;
  readonly life: Life;
  readonly driver: Driver;
  readonly seams: ConstructorParameters<typeof Driver>[1];
  readonly ids: { readonly clusterId: number; readonly memberId: number };
  readonly clusterVersionMax: number;
}

export type Consultation = Extract<WaitingStep, { readonly kind: 'consult' }>;

/** A strategy for bootstrapping the cluster. */
export interface BootstrapStrategy {
  /** Whether this member's id and address come from the initial member list. */
  lists(member: Resident): boolean;
  /**
   * Decides how a member with an empty data directory starts. In the result, `isSecondBootstrap` is true if the member is about to create
   * the cluster for a second time.
   */
  begin(member: Resident): { readonly beginning: Beginning; readonly isAgain?: boolean };
  /** Whether this member may create the cluster instead of joining. Always false if a cluster already exists. */
  mayFound(member: Resident): boolean;
  /**
   * Asks the other members for their status during bootstrap. The result is 'give up' if this member has waited too long. A simulated
   * operator then adds the member to the running cluster.
   */
  consult(member: Resident, life: Life, step: Consultation, done: (answer: BootAnswer | 'give up') => void): void;
  /** Stops the given process from responding to the status queries that members send each other while they bootstrap the cluster. */
  leave(life: Life): void;
}

/** The parts of the simulation that a member uses. */
export interface Surroundings {
  readonly scenario: Scenario;
  readonly tamper: Tamper;
  readonly schedule: EventQueue;
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly network: MemoryNetwork;
  readonly rules: ClusterRules;
  readonly platform: Platform;
  readonly founding: BootstrapStrategy;
  readonly releases: Releases;
  /** True while faults are being injected. This phase of a run is called the storm. */
  readonly isStorm: boolean;
  /** Milliseconds by which the wall clocks of all machines have jumped. */
  readonly jumpedMs?: number;
  /** Starts the continuous backup in a member's process. Undefined in runs without backups. */
  readonly accompany: ((process: StartedProcess) => Companion) | undefined;
  isOn(fault: FaultName): boolean;
  drawCrashKind(random: Stream): CrashKind;
  newDisk(random: SeededRandom, owner: Resident): MemoryDisk;
  belongs(member: Resident, clusterId: number): void;
  ended(member: Resident, id: number): void;
  /**
   * Returns the peer addresses that the peers in `reached` know. Also includes the addresses known to one more running member, which
   * simulates a contact address supplied by an operator.
   */
  addressesFor(asking: Resident, reached: readonly PeerAddress[]): readonly PeerAddress[];
  /** Sends a join request to one member, or to two at once. `done` gets undefined on a timeout or refusal. */
  askToJoin(asking: Resident, request: AddRequest, done: (answer: AdminAnswer | undefined) => void): void;
  /**
   * Decides whether the response to the member's join request is lost. Without the response, the member learns about the cluster only when
   * a peer connects to it.
   */
  losesAnswer(member: Resident): boolean;
  /** Returns a peer that is trying to connect to `member`, if any. */
  callerOf(member: Resident): CallingPeer | undefined;
  describeFrame(from: number, to: number, frame: Uint8Array): string;
}

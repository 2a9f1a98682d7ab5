/** Interfaces between the simulation (World) and its members, one for each direction. */

import type { PeerAddress } from '@quorate/io';
import type { MemoryDisk } from '@quorate/io/virtual';
import type {
  AddRequest,
  AdminOperation,
  AdminResponse,
  AsyncBootStep,
  BootStepResult,
  BootstrapMode,
  ConnectingPeer,
  Driver,
  Replica,
  Result,
} from '@quorate/replica';
import type { Platform } from '@quorate/state-machine';
import type { MemoryNetwork } from '@quorate/transport/virtual';
import type { ClusterRules } from '../checks/cluster-rules.js';
import type { EventLog } from './event-log.js';
import type { BackupTask, Incarnation } from './incarnation.js';
import type { SeededRandom, Stream } from './random.js';
import type { Releases } from './releases.js';
import type { FaultName, Scenario } from './scenario.js';
import type { EventQueue } from './schedule.js';
import type { Tamper } from './tamper.js';

/**
 * How a member crashes. `torn` is a special power loss in which only a prefix of the unsynced writes reaches the disk.
 */
export type CrashKind = 'power' | 'kill' | 'torn';

/** The parts of a member that the simulation uses. */
export interface MemberHandle {
  readonly name: string;
  readonly address: string;
  /** Id of the member; 0 before it has one. */
  readonly memberId: number;
  readonly isPaused: boolean;
  readonly incarnation: Incarnation | undefined;
  readonly replica: Replica | undefined;
  /**
   * Runs a callback in the given process of the member. The callback waits if that process is paused, and is dropped if
   * it has ended.
   */
  runInProcess(incarnation: Incarnation, run: () => void): void;
  crash(kind: CrashKind, why: string): void;
  /** Returns false if the member is down. */
  administer(operation: AdminOperation, done: (result: Result<AdminResponse>) => void): boolean;
}

/** A process whose replica has just started. */
export interface StartedProcess {
  readonly member: MemberHandle;
  readonly incarnation: Incarnation;
  readonly driver: Driver;
  readonly io: ConstructorParameters<typeof Driver>[1];
  readonly ids: { readonly clusterId: number; readonly memberId: number };
  readonly clusterVersionMax: number;
}

export type PeerQueryStep = Extract<AsyncBootStep, { readonly kind: 'consult' }>;

/** A strategy for bootstrapping the cluster. */
export interface BootstrapStrategy {
  /** Whether this member's id and address come from the initial member list. */
  isInitialMember(member: MemberHandle): boolean;
  /**
   * Decides how a member with an empty data directory starts. In the result, `isSecondBootstrap` is true if the member
   * is about to create the cluster for a second time.
   */
  begin(member: MemberHandle): { readonly beginning: BootstrapMode; readonly isSecondBootstrap?: boolean };
  /** Whether this member may create the cluster instead of joining. Always false if a cluster already exists. */
  mayBootstrap(member: MemberHandle): boolean;
  /**
   * Asks the other members for their status during bootstrap. The result is 'give up' if this member has waited too
   * long. A simulated operator then adds the member to the running cluster.
   */
  queryPeers(
    member: MemberHandle,
    incarnation: Incarnation,
    step: PeerQueryStep,
    done: (response: BootStepResult | 'give up') => void,
  ): void;
  /**
   * Stops the given process from responding to the status queries that members send each other while they bootstrap the
   * cluster.
   */
  stopResponding(incarnation: Incarnation): void;
}

/** The parts of the simulation that a member uses. */
export interface MemberEnvironment {
  readonly members: readonly MemberHandle[];
  readonly scenario: Scenario;
  readonly tamper: Tamper;
  readonly schedule: EventQueue;
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly network: MemoryNetwork;
  readonly rules: ClusterRules;
  readonly platform: Platform;
  readonly bootstrap: BootstrapStrategy;
  readonly releases: Releases;
  /** True while faults are being injected. This phase of a run is called the storm. */
  readonly isInjectingFaults: boolean;
  /** Milliseconds by which the wall clocks of all machines have jumped. */
  readonly wallClockJumpMs?: number;
  /** Starts the continuous backup in a member's process. Undefined in runs without backups. */
  readonly startBackup: ((process: StartedProcess) => BackupTask) | undefined;
  isFaultEnabled(fault: FaultName): boolean;
  drawCrashKind(random: Stream): CrashKind;
  newDisk(random: SeededRandom, member: MemberHandle): MemoryDisk;
  recordClusterId(member: MemberHandle, clusterId: number): void;
  onProcessEnded(member: MemberHandle, id: number): void;
  /**
   * Returns the peer addresses that the peers in `reached` know. Also includes the addresses known to one more running
   * member, which simulates a contact address supplied by an operator.
   */
  addressesFor(requester: MemberHandle, reached: readonly PeerAddress[]): readonly PeerAddress[];
  /** Sends a join request to one member, or to two at once. `done` gets undefined on a timeout or refusal. */
  askToJoin(requester: MemberHandle, request: AddRequest, done: (response: AdminResponse | undefined) => void): void;
  /**
   * Decides whether the response to the member's join request is lost. Without the response, the member learns about
   * the cluster only when a peer connects to it.
   */
  losesJoinResponse(member: MemberHandle): boolean;
  /** Returns a peer that is trying to connect to `member`, if any. */
  connectingPeerOf(member: MemberHandle): ConnectingPeer | undefined;
  describeFrame(from: number, to: number, frame: Uint8Array): string;
}

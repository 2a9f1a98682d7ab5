/** Interfaces between the simulation (World) and its members, one for each direction. */
import type {
  AddRequest,
  AdminAnswer,
  Beginning,
  BootAnswer,
  Caller,
  MemoryDisk,
  MemoryNetwork,
  PeerAddress,
  Platform,
  Replica,
  WaitingStep,
} from '@quorate/replica/internal';
import type { ClusterRules } from '../checks/cluster-rules.js';
import type { EventLog } from './event-log.js';
import type { Life } from './life.js';
import type { SeededRandom, Stream } from './random.js';
import type { Releases } from './releases.js';
import type { FaultName, Scenario } from './scenario.js';
import type { Schedule } from './schedule.js';
import type { Tamper } from './tamper.js';

/** `torn` is a power loss in which only a prefix of the unsynced writes reaches the disk. */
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
  /** Runs a callback in the member's process. The callback is deferred while the process is paused, and dropped if `life` has ended. */
  enter(life: Life, run: () => void): void;
  crash(kind: CrashKind, why: string): void;
}

export type Consultation = Extract<WaitingStep, { readonly kind: 'consult' }>;

/** A strategy for bootstrapping the cluster. */
export interface Founding {
  /** Whether this member's id and address come from the initial member list. */
  lists(member: Resident): boolean;
  /** Returns how a member with an empty data folder should start. `isAgain` is true if it will bootstrap a cluster that already exists. */
  begin(member: Resident): { readonly beginning: Beginning; readonly isAgain?: boolean };
  /** Whether this member may create the cluster instead of joining. Always false if a cluster already exists. */
  mayFound(member: Resident): boolean;
  /** Queries the other members' status. Reports `give up` if an operator decides to add the member to the running cluster instead. */
  consult(member: Resident, life: Life, step: Consultation, done: (answer: BootAnswer | 'give up') => void): void;
  /** Stops this starting process from answering the other founders' status queries. */
  leave(life: Life): void;
}

/** The parts of the simulation that a member uses. */
export interface Surroundings {
  readonly scenario: Scenario;
  readonly tamper: Tamper;
  readonly schedule: Schedule;
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly network: MemoryNetwork;
  readonly rules: ClusterRules;
  readonly platform: Platform;
  readonly founding: Founding;
  readonly releases: Releases;
  /** True during the storm, the phase of a run in which faults are injected. */
  readonly isStorm: boolean;
  isOn(fault: FaultName): boolean;
  drawCrashKind(random: Stream): CrashKind;
  newDisk(random: SeededRandom): MemoryDisk;
  belongs(member: Resident, clusterId: number): void;
  ended(member: Resident): void;
  /**
   * Asks the members in `reached` for the peer addresses that they know. Also asks one more member, as if an operator had supplied its
   * address.
   */
  addressesFor(asking: Resident, reached: readonly PeerAddress[]): readonly PeerAddress[];
  /** Sends a join request to one member, or to two at once. `done` gets undefined on a timeout or refusal. */
  askToJoin(asking: Resident, request: AddRequest, done: (answer: AdminAnswer | undefined) => void): void;
  /** Whether to drop the response to the member's join request. The member must then discover the cluster from incoming connections. */
  losesAnswer(member: Resident): boolean;
  /** Returns a peer that is trying to connect to `member`, if any. */
  callerOf(member: Resident): Caller | undefined;
  describeFrame(from: number, to: number, frame: Uint8Array): string;
}

/** A replica's external dependencies: the I/O interfaces (seams) and the owner that drives it. */
import type { MemberId } from '@quorate/raft';
import type { Clock, Disk, DiskError, Network, Platform, Random, Tracer } from '../seams/index.js';
import type { Failure } from './common/failure.js';
import type { WorkListener } from './state/work-meter.js';

export interface ReplicaSeams {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly network: Network;
  readonly random: Random;
  readonly trace: Tracer;
  readonly platform: Platform;
}

/** The object that drives a replica. */
export interface ReplicaOwner {
  /** Schedules a call of turn(). Repeated requests are coalesced. */
  requestTurn(): void;
  /** Schedules a call of sendPostponed() after COMMIT_NOTICE_PAUSE_MS. Repeated requests are coalesced. */
  requestPostponed(): void;
  /** The replica cannot go on: the disk failed, or this member was removed. Call nothing but stop() afterwards. */
  halted(reason: Failure | DiskError): void;
  /** Reports an error thrown by an application's response or watch callback. The replica's turn continues. */
  faulted(error: unknown): void;
  /** Reports the duration of a turn or a tick. */
  turnEnded?(milliseconds: number): void;
  /** Receives the duration of each phase of a turn. */
  readonly work?: WorkListener | undefined;
  /** `leader` is 0 while none is known. */
  leaderChanged?(leader: MemberId): void;
}

/** A replica's external dependencies: the I/O interfaces, and the object that drives it. */

import type { Clock, Disk, DiskError, Network, Platform, Random, Tracer, WallClock } from '@quorate/io';
import type { MemberId } from '@quorate/raft';
import type { Failure } from './common/failure.js';
import type { WorkListener } from './state/work-meter.js';

export interface ReplicaIo {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly disk: Disk;
  readonly network: Network;
  readonly random: Random;
  readonly trace: Tracer;
  readonly platform: Platform;
}

/** The object that schedules a replica's work and receives its notifications. */
export interface ReplicaDependencies {
  /** Schedules a call of Replica.turn(), which runs one iteration of the main loop. Repeated requests are coalesced. */
  requestTurn(): void;
  /** Schedules a call of sendPostponed() after COMMIT_NOTICE_PAUSE_MS. Repeated requests are coalesced. */
  requestPostponed(): void;
  /**
   * Called when the replica cannot go on, because the disk failed or this member was removed. The owner may then call
   * only stop().
   */
  halted(reason: Failure | DiskError): void;
  /** Reports an error thrown by an application's response or watch callback. The replica continues its work. */
  faulted(error: unknown): void;
  /** Reports the duration of a tick, or of one iteration of the replica's main loop. */
  turnEnded?(milliseconds: number): void;
  /** Receives the duration of each kind of work in the replica's main loop. */
  readonly work?: WorkListener | undefined;
  /** Called when the leader changes. `leader` is 0 while no leader is known. */
  leaderChanged?(leader: MemberId): void;
}

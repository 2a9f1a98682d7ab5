/** The state of one member process, from start to exit. Each restart creates a new Incarnation object. */

import type { MemberId } from '@quorate/raft';
import type { Driver, Replica } from '@quorate/replica';
import type { MemoryEndpoint } from '@quorate/transport/virtual';
import type { FrameInbox } from './inbox.js';

/** A part of a member's process that runs beside its replica: the backup. */
export interface BackupTask {
  leaderChanged(leader: MemberId): void;
  /** Handles a frame that bypasses the replica. */
  receive(from: MemberId, frame: Uint8Array): void;
  beginStop(): void;
  finish(finished: () => void): void;
  catchUp(finished: () => void): void;
  stop(): void;
}

export class Incarnation {
  readonly number: number;
  memberId: MemberId = 0;
  driver: Driver | undefined;
  backup: BackupTask | undefined;
  endpoint: MemoryEndpoint | undefined;
  inbox: FrameInbox | undefined;
  /** True once the process has ended. Its frames, disk operations and responses are then dropped. */
  hasEnded = false;
  /** True while the member's code is executing. */
  isExecuting = false;
  closing = false;
  /** True while the process is paused. */
  isPaused = false;
  /** The inputs that arrived while the process was paused. */
  backlog: (() => void)[] = [];
  /** Timers that expired while the process was paused. */
  dueTimers: (() => void)[] = [];
  /**
   * True if another process has taken over the data directory. The old process may keep running, but must not give
   * wrong responses.
   */
  isSuperseded = false;
  /** Number of disk and network operations left before an injected crash; undefined if no crash is planned. */
  operationsLeft: number | undefined;

  constructor(number: number) {
    this.number = number;
  }

  get replica(): Replica | undefined {
    return this.driver?.replica;
  }

  /** Hands over the leadership, and finishes requests and uploads. */
  drain(drained: () => void): void {
    const { backup: companion, replica } = this;
    companion?.beginStop();
    const uploaded = (): void => (replica?.peers.length === 0 ? companion?.catchUp(drained) : drained());
    replica?.drain(companion === undefined ? drained : () => companion.finish(uploaded));
  }
}

/**
 * Simulates a data directory shared by several machines. The operating system cannot tell whether the process that owns
 * such a directory is alive. The owner therefore renews its lock on the directory periodically. Another process may
 * take over the directory if the renewals stop for long enough.
 */
import { DiskError, type EventLoop, type ForeignLockFiles, LockRenewer, type Ownership, Takeover } from '@quorate/io';
import type { Scenario } from '../scenario.js';
import type { EventQueue } from '../schedule.js';

/**
 * Number of election timeouts after which a data directory's lock expires unless its owner renews it. Another process
 * may then take over the directory.
 */
const LOCK_EXPIRY_ELECTIONS = 3;
/**
 * Number of times that a process checks the owner's lock while waiting to take over the data directory. The wait lasts
 * LOCK_EXPIRY_ELECTIONS election timeouts.
 */
const LOCK_POLLS = 40;

export interface DirectoryUser {
  readonly loop: EventLoop;
  /**
   * Runs a callback in the process. The callback is deferred while the process is paused, and dropped if the process
   * has ended.
   */
  readonly runInProcess: (run: () => void) => void;
  /** Called when another process has taken over the directory. */
  readonly lost: (error: DiskError) => void;
}

export class SharedDirectory {
  readonly #schedule: EventQueue;
  readonly #lockExpiryMs: number;
  readonly #renewMs: number;
  readonly #lockFiles = new MemoryLockFiles();
  #lockCount = 0;

  constructor(schedule: EventQueue, { electionTicks, tickMs, diskLatencyMinMs }: Scenario) {
    this.#schedule = schedule;
    this.#lockExpiryMs = LOCK_EXPIRY_ELECTIONS * electionTicks * tickMs;
    this.#renewMs = diskLatencyMinMs;
  }

  /** Locks the directory unconditionally. Used after a restart on the same machine or after a successful takeover. */
  lock({ loop, runInProcess: enter, lost }: DirectoryUser): Ownership {
    this.#lockCount += 1;
    const lockFile = `${this.#lockCount}`;
    this.#lockFiles.replaceAll(lockFile);

    return new LockRenewer({
      clock: { nowMs: () => this.#schedule.nowMs },
      loop,
      takeoverTimeoutMs: this.#lockExpiryMs,
      renew: (done) =>
        this.#schedule.after(this.#renewMs, () => {
          const isReachable = this.#lockFiles.renew(lockFile);
          enter(() => done(isReachable ? undefined : new DiskError('not-found', 'lock', lockFile, 'it is gone')));
        }),
      lost,
    });
  }

  /**
   * Tries to take over the directory from another machine, and reports success to `done`. Gives up when `isOver`
   * returns true.
   */
  takeOver(isOver: () => boolean, done: (isTaken: boolean) => void): void {
    const takeover = new Takeover(this.#lockFiles, this.#lockFiles.names, this.#lockExpiryMs, this.#schedule.nowMs);
    const poll = (): void => {
      const seen = isOver() ? 'ended' : takeover.poll(this.#schedule.nowMs);
      if (seen === undefined) this.#schedule.after(this.#lockExpiryMs / LOCK_POLLS, poll);
      else done(seen === 'over');
    };
    poll();
  }
}

/** The directory's lock files, in memory. Each has a renewal counter that serves as a heartbeat. */
class MemoryLockFiles implements ForeignLockFiles {
  readonly #renewals = new Map<string, number>();
  readonly #taken = new Map<string, number>();

  get names(): readonly string[] {
    return [...this.#renewals.keys()];
  }

  replaceAll(lockFile: string): void {
    this.#renewals.clear();
    this.#renewals.set(lockFile, 0);
  }

  /** Renews a process's lock on the directory. Returns false if another process has taken over the directory. */
  renew(lockFile: string): boolean {
    const renewals = this.#renewals.get(lockFile);
    if (renewals !== undefined) this.#renewals.set(lockFile, renewals + 1);
    return renewals !== undefined;
  }

  fingerprintOf(lockFile: string): string | undefined {
    return this.#renewals.get(lockFile)?.toString();
  }

  revoke(lockFile: string): string | undefined {
    const renewals = this.#renewals.get(lockFile);
    if (renewals === undefined) return undefined;
    this.#renewals.delete(lockFile);
    this.#taken.set(lockFile, renewals);
    return renewals.toString();
  }

  restore(lockFile: string): void {
    this.#renewals.set(lockFile, this.#taken.get(lockFile) ?? 0);
  }
}

/**
 * Simulates a data directory shared by several machines. The operating system cannot tell whether the process that owns such a directory is
 * alive. The owner therefore renews its lock on the directory periodically. Another process may take over the directory if the renewals
 * stop for long enough.
 */
import { DiskError, type EventLoop, type ForeignClaims, HeldDirectory, type Ownership, Takeover } from '@quorate/io';
import type { Scenario } from '../scenario.js';
import type { EventQueue } from '../schedule.js';

/**
 * Number of election timeouts after which a data directory's lock expires unless its owner renews it. Another process may then take over
 * the directory.
 */
const STILL_ELECTIONS = 3;
/**
 * Number of times that a process checks the owner's lock while waiting to take over the data directory. The wait lasts STILL_ELECTIONS
 * election timeouts.
 */
const LOOKS = 40;

export interface DirectoryUser {
  readonly loop: EventLoop;
  /** Runs a callback in the process. The callback is deferred while the process is paused, and dropped if the process has ended. */
  readonly enter: (run: () => void) => void;
  /** Called when another process has taken over the directory. */
  readonly lost: (error: DiskError) => void;
}

export class SharedDirectory {
  readonly #schedule: EventQueue;
  readonly #stillMs: number;
  readonly #renewMs: number;
  readonly #claims = new DirectoryClaims();
  #claimed = 0;

  constructor(schedule: EventQueue, { electionTicks, tickMs, diskLatencyMinMs }: Scenario) {
    this.#schedule = schedule;
    this.#stillMs = STILL_ELECTIONS * electionTicks * tickMs;
    this.#renewMs = diskLatencyMinMs;
  }

  /** Locks the directory unconditionally. Used after a restart on the same machine or after a successful takeover. */
  claim({ loop, enter, lost }: DirectoryUser): Ownership {
    this.#claimed += 1;
    const claim = `${this.#claimed}`;
    this.#claims.replaceAll(claim);
    return new HeldDirectory({
      clock: { nowMs: () => this.#schedule.nowMs },
      loop,
      stillMs: this.#stillMs,
      renew: (done) =>
        this.#schedule.after(this.#renewMs, () => {
          const isThere = this.#claims.renew(claim);
          enter(() => done(isThere ? undefined : new DiskError('not-found', 'lock', claim, 'it is gone')));
        }),
      lost,
    });
  }

  /** Tries to take over the directory from another machine, and reports success to `done`. Gives up when `isOver` returns true. */
  take(isOver: () => boolean, done: (isTaken: boolean) => void): void {
    const takeover = new Takeover(this.#claims, this.#claims.names, this.#stillMs, this.#schedule.nowMs);
    const look = (): void => {
      const seen = isOver() ? 'ended' : takeover.look(this.#schedule.nowMs);
      if (seen === undefined) this.#schedule.after(this.#stillMs / LOOKS, look);
      else done(seen === 'over');
    };
    look();
  }
}

/** The directory's lock files, in memory. Each has a renewal counter that serves as a heartbeat. */
class DirectoryClaims implements ForeignClaims {
  readonly #renewals = new Map<string, number>();
  readonly #taken = new Map<string, number>();

  get names(): readonly string[] {
    return [...this.#renewals.keys()];
  }

  replaceAll(claim: string): void {
    this.#renewals.clear();
    this.#renewals.set(claim, 0);
  }

  /** Renews a process's lock on the directory. Returns false if another process has taken over the directory. */
  renew(claim: string): boolean {
    const renewals = this.#renewals.get(claim);
    if (renewals !== undefined) this.#renewals.set(claim, renewals + 1);
    return renewals !== undefined;
  }

  signOf(claim: string): string | undefined {
    return this.#renewals.get(claim)?.toString();
  }

  take(claim: string): string | undefined {
    const renewals = this.#renewals.get(claim);
    if (renewals === undefined) return undefined;
    this.#renewals.delete(claim);
    this.#taken.set(claim, renewals);
    return renewals.toString();
  }

  giveBack(claim: string): void {
    this.#renewals.set(claim, this.#taken.get(claim) ?? 0);
  }
}

/**
 * Holds commands that arrive just before the cluster reaches the version that they need.
 *
 * Every cluster begins at version 1, and its first leader raises the version a moment after the members report ready. A
 * member that is catching up also learns the version late. A refusal in that moment would fail every script that adds
 * users to a new cluster.
 *
 * Later commands wait behind a held one, so that they keep their order. They overtake it only while a member does not
 * respond, because the version may then never come.
 */
import type { Failure } from '../common/failure.js';
import type { CommandWaiter } from '../requests/requests.js';

export interface EarlyCommandsDependencies {
  /** True if the command needs a later cluster version, and no member is known to lack that version. */
  awaitsClusterVersion(data: Uint8Array): boolean;
  /** True if all members that must support a new cluster version are connected. */
  knowsAllVersions(): boolean;
  /** Proposes or refuses the command, without holding it again. */
  release(data: Uint8Array, waiter: CommandWaiter): void;
}

interface HeldCommand {
  readonly data: Uint8Array;
  readonly waiter: CommandWaiter;
  readonly untilTick: number;
}

export class EarlyCommands {
  readonly #waitTicks: number;
  readonly #deps: EarlyCommandsDependencies;
  #held: HeldCommand[] = [];

  /**
   * A command waits for half of the request timeout, so that its caller gets the reason of a refusal instead of a
   * timeout.
   */
  constructor(requestTimeoutTicks: number, deps: EarlyCommandsDependencies) {
    this.#waitTicks = Math.floor(requestTimeoutTicks / 2);
    this.#deps = deps;
  }

  get pending(): number {
    return this.#held.length;
  }

  /** Holds the command if it needs an upcoming cluster version, or follows a held command. Returns false otherwise. */
  hold(data: Uint8Array, waiter: CommandWaiter, nowTick: number): boolean {
    if (!this.#mustWait(data)) return false;
    this.#held.push({ data, waiter, untilTick: nowTick + this.#waitTicks });
    return true;
  }

  tick(nowTick: number): void {
    if (this.#held.length === 0) return;
    for (const held of this.#held.splice(0)) {
      if (nowTick < held.untilTick && this.#mustWait(held.data)) this.#held.push(held);
      else this.#deps.release(held.data, held.waiter);
    }
  }

  #mustWait(data: Uint8Array): boolean {
    return this.#deps.awaitsClusterVersion(data) || (this.#held.length > 0 && this.#deps.knowsAllVersions());
  }

  failAll(failure: Failure): void {
    for (const { waiter } of this.#held.splice(0)) waiter.done(failure);
  }
}

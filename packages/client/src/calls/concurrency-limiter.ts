/**
 * Limits concurrent calls and streams to `callsMax`. Excess calls wait in a FIFO queue.
 *
 * A stream takes a slot but never waits, because a lease renewal must not queue behind a burst of calls. If streams
 * take every slot, a wait might never end, so the client refuses the next call or stream.
 */
import { GRPC_CODES } from '@quorate/proto';
import type { CallFailure } from '../common/errors.js';
import type { PendingCall } from './pending.js';

interface Waiter {
  /** Lets the waiting call proceed. Undefined once the call has been canceled or has timed out. */
  admit: (() => void) | undefined;
  next: Waiter | undefined;
}

export class ConcurrencyLimiter {
  readonly #slotsMax: number;
  readonly #counted: string;
  #calls = 0;
  #streams = 0;
  #first: Waiter | undefined;
  #last: Waiter | undefined;

  /** `counted` ends the message of a refusal. */
  constructor(slotsMax: number, counted: string = 'concurrent calls (callsMax)') {
    this.#slotsMax = slotsMax;
    this.#counted = counted;
  }

  get isFullOfStreams(): boolean {
    return this.#streams >= this.#slotsMax;
  }

  get refusal(): CallFailure {
    const message = `the client has reached its limit of ${this.#slotsMax} ${this.#counted}`;
    return { grpcCode: GRPC_CODES.RESOURCE_EXHAUSTED, message, stage: 'unsent' };
  }

  /** Takes a slot for a call, if one is free. */
  tryBeginCall(): boolean {
    if (this.#calls + this.#streams >= this.#slotsMax) return false;
    this.#calls += 1;
    return true;
  }

  /** Resolves with true once the call has a slot, or with false if it is interrupted first. */
  wait(call: PendingCall): Promise<boolean> {
    return new Promise((resolve) => {
      const waiter: Waiter = { admit: () => resolve(true), next: undefined };
      if (this.#last === undefined) this.#first = waiter;
      else this.#last.next = waiter;
      this.#last = waiter;
      const cancel = (): void => {
        waiter.admit = undefined;
        resolve(false);
      };
      call.interruptWith({ cancel });
    });
  }

  endCall(): void {
    this.#calls -= 1;
    this.#admit();
  }

  beginStream(): void {
    this.#streams += 1;
  }

  endStream(): void {
    this.#streams -= 1;
    this.#admit();
  }

  #admit(): void {
    for (let waiter = this.#first; waiter !== undefined; waiter = this.#first) {
      if (waiter.admit !== undefined && !this.tryBeginCall()) return;
      this.#first = waiter.next;
      if (this.#first === undefined) this.#last = undefined;
      waiter.admit?.();
    }
  }
}

/**
 * Reserves memory for the buffers that belong to a connection itself: an incomplete header block, and unwritten output.
 */
import type { Accountant, CallReservation, Evictable } from '../common/reservations.js';

export class BufferReservations {
  readonly #accountant: Accountant;
  readonly #connection: Evictable;
  #headerBlock: CallReservation | undefined;
  #output: CallReservation | undefined;

  constructor(accountant: Accountant, connection: Evictable) {
    this.#accountant = accountant;
    this.#connection = connection;
  }

  /** Sets the size of the unfinished header block, or 0. */
  setBlock(bytes: number): void {
    if (bytes === 0) {
      this.#headerBlock?.release();
      this.#headerBlock = undefined;
      return;
    }
    if (this.#headerBlock === undefined) {
      this.#headerBlock = this.#accountant.claimBuffer(this.#connection);
      this.#headerBlock.enter('waiting');
    }
    this.#headerBlock.keep(bytes);
  }

  /** Sets the bytes that wait in a socket that is backed up, or 0. */
  setOutput(bytes: number): void {
    if (bytes === 0) {
      this.#output?.release();
      this.#output = undefined;
      return;
    }
    this.#output ??= this.#accountant.claimBuffer(this.#connection);
    this.#output.setUnread(bytes);
  }
}

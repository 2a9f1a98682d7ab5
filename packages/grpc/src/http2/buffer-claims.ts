/** Reserves memory for the buffers that belong to a connection itself: an incomplete header block, and unwritten output. */
import type { Accountant, CallClaim, Claimant } from '../common/claims.js';

export class BufferClaims {
  readonly #accountant: Accountant;
  readonly #connection: Claimant;
  #block: CallClaim | undefined;
  #output: CallClaim | undefined;

  constructor(accountant: Accountant, connection: Claimant) {
    this.#accountant = accountant;
    this.#connection = connection;
  }

  /** Sets the size of the unfinished header block, or 0. */
  setBlock(bytes: number): void {
    if (bytes === 0) {
      this.#block?.release();
      this.#block = undefined;
      return;
    }
    if (this.#block === undefined) {
      this.#block = this.#accountant.claimBuffer(this.#connection);
      this.#block.enter('waiting');
    }
    this.#block.keep(bytes);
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

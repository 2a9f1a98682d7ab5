/** Holds a write back until the audit log has capacity for the write's line, so that no write is applied without one. */
import type { Codec } from '@quorate/proto';
import type { Release } from '../../auth/audit.js';
import type { CallContext } from '../common/service.js';
import { copyOf } from './judged-stream.js';

export interface ReservedCall {
  readonly call: CallContext;
  readonly codec: Codec<unknown>;
  /** Asks the log for capacity. Undefined is a refusal. */
  reserve(): Release | Promise<Release | undefined> | undefined;
  run(request: unknown): void;
  refuse(): void;
  /** Reports an exception in a call that had to wait. */
  fault(error: unknown): void;
}

export class Reservation {
  readonly #owner: ReservedCall;
  #release: Release | undefined;

  constructor(owner: ReservedCall) {
    this.#owner = owner;
  }

  start(request: unknown): void {
    try {
      this.#owner.run(request);
    } catch (error) {
      this.release();
      throw error;
    }
  }

  /** Returns false if the call is refused or must wait. After a wait the call starts again, because the member's state may have changed. */
  mayRun(request: unknown): boolean {
    if (this.#release !== undefined) return true;
    const owner = this.#owner;
    const reserved = owner.reserve();
    if (reserved instanceof Promise) {
      // The request's bytes are valid only until its handler returns.
      const copy = copyOf(owner.codec, request);
      reserved.then((granted) => this.#resume(granted, copy)).catch((error: unknown) => owner.fault(error));
      return false;
    }
    this.#release = reserved;
    if (reserved === undefined) owner.refuse();
    return reserved !== undefined;
  }

  release(): void {
    this.#release?.();
  }

  #resume(granted: Release | undefined, request: unknown): void {
    this.#release = granted;
    if (granted !== undefined && !this.#owner.call.isCancelled) {
      this.start(request);
      return;
    }
    this.release();
    this.#owner.refuse();
  }
}

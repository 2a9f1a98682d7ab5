/** Batches the jobs that a worker finishes at the same moment into one transaction, which also claims their next jobs. It adds no delay. */
import { StoreError } from '../../common/errors.js';
import type { Claim, Claims, JobStep } from './claims.js';

/** Maximum number of finished jobs in one transaction. Each rarely needs more than seven operations, and etcd allows 128. */
const STEPS_MAX = 16;
/** Maximum bytes of finished jobs in one transaction. The next jobs, which the response carries, are probably as large. */
const BYTES_MAX = 256 * 1024;

/**
 * The next job's claim, undefined if another worker has won that job, or 'apart' if finishing and claiming must be retried as two writes.
 */
export type Taken = Claim | undefined | 'apart';

interface Batch {
  readonly steps: JobStep[];
  readonly resolvers: ((taken: Taken) => void)[];
  bytes: number;
}

export class Steps {
  readonly #claims: Claims;
  #batch: Batch | undefined;
  #stepsMax = STEPS_MAX;

  constructor(claims: Claims) {
    this.#claims = claims;
  }

  /** Never rejects: after any error, the separate writes find out which job is affected, and how. */
  take(step: JobStep): Promise<Taken> {
    const batch = (this.#batch ??= this.#open());
    batch.bytes += step.claim.stored.length + (step.kept?.length ?? 0);
    if (batch.steps.push(step) >= this.#stepsMax || batch.bytes >= BYTES_MAX) this.#batch = undefined;
    return new Promise((resolve) => void batch.resolvers.push(resolve));
  }

  #open(): Batch {
    const batch: Batch = { steps: [], resolvers: [], bytes: 0 };
    void Promise.resolve().then(() => this.#send(batch));
    return batch;
  }

  async #send(batch: Batch): Promise<void> {
    const { steps, resolvers } = batch;
    if (this.#batch === batch) this.#batch = undefined;
    let claims: readonly (Claim | undefined)[] | undefined;
    try {
      claims = await this.#claims.finishAndTake(steps);
    } catch (error) {
      // The server may have lower limits than etcd's defaults.
      const isTooLarge = error instanceof StoreError && error.kind === 'invalid' && error.code !== 'lease-not-found';
      if (isTooLarge && steps.length > 1) this.#stepsMax = steps.length >> 1;
    }
    for (const [index, resolve] of resolvers.entries()) resolve(claims === undefined ? 'apart' : claims[index]);
  }
}

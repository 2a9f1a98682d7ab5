/**
 * Batches the jobs that a worker finishes at the same moment into one transaction, which also claims their next jobs.
 * It adds no delay.
 */
import { StoreError } from '@quorate/store/common/errors';
import type { Claim, FinishAndClaim } from './claim.js';
import type { Claims } from './claims.js';

/**
 * Maximum number of finished jobs in one transaction. Each rarely needs more than seven operations, and etcd
 * allows 128.
 */
const BATCH_JOBS_MAX = 16;
/**
 * Maximum bytes of finished jobs in one transaction. The next jobs, which the response carries, are probably as large.
 */
const BYTES_MAX = 256 * 1024;

/**
 * The next job's claim, undefined if another worker has won that job, or 'apart' if finishing and claiming must be
 * retried as two writes.
 */
export type NextClaimResult = Claim | undefined | 'apart';

interface Batch {
  readonly steps: FinishAndClaim[];
  readonly resolvers: ((taken: NextClaimResult) => void)[];
  bytes: number;
}

export class CompletionBatcher {
  readonly #claims: Claims;
  #batch: Batch | undefined;
  #jobsMax = BATCH_JOBS_MAX;

  constructor(claims: Claims) {
    this.#claims = claims;
  }

  /** Never rejects: after any error, the separate writes find out which job is affected, and how. */
  add(step: FinishAndClaim): Promise<NextClaimResult> {
    const batch = (this.#batch ??= this.#open());
    batch.bytes += step.claim.stored.length + (step.resultRecord?.length ?? 0) + (step.partEnd?.record.length ?? 0);
    if (batch.steps.push(step) >= this.#jobsMax || batch.bytes >= BYTES_MAX) this.#batch = undefined;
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
      claims = await this.#claims.finishing.finishAndTake(steps);
    } catch (error) {
      // The server may have lower limits than etcd's defaults.
      const isTooLarge = error instanceof StoreError && error.kind === 'invalid' && error.code !== 'lease-not-found';
      if (isTooLarge && steps.length > 1) this.#jobsMax = steps.length >> 1;
    }
    for (const [index, resolve] of resolvers.entries()) resolve(claims === undefined ? 'apart' : claims[index]);
  }
}

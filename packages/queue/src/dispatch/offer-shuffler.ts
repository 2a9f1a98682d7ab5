/**
 * Keeps several dispatchers of one queue from offering the same jobs. After lost races, a dispatcher takes a *batch* of
 * the first ready jobs, and offers them in a random order. It finishes one batch before the next, so only the jobs of
 * one batch overtake each other.
 */
import type { BacklogJob } from './backlog-job.js';
import { NOT_READY, type ReadyJobs } from './ready-jobs.js';

/** Maximum jobs in a batch for each open offer. Other dispatchers probably have as many offers to stay clear of. */
const BATCH_PER_OFFER = 64;

export class OfferShuffler {
  readonly #ready: ReadyJobs<BacklogJob>;
  readonly #random: () => number;
  /** Size of the next batch. */
  #batchSize = 0;
  #batch: { readonly job: BacklogJob; readonly readyRevision: number }[] = [];

  constructor(ready: ReadyJobs<BacklogJob>, random: () => number) {
    this.#ready = ready;
    this.#random = random;
  }

  /**
   * Takes note of the claim of an offered job. `isLost` says that another dispatcher's worker has written the claim.
   */
  onClaim(isLost: boolean, openOffers: number): void {
    this.#batchSize = Math.min(
      isLost ? 2 * this.#batchSize + 1 : Math.max(0, this.#batchSize - 1),
      BATCH_PER_OFFER * openOffers,
    );
  }

  /** Returns the job to offer instead of `first`, or `first` itself. */
  choose(first: BacklogJob, isEligible: (job: BacklogJob) => boolean): BacklogJob {
    // A worker may have drained its process to run this crashed job alone (crashing-jobs.ts).
    if (this.#batchSize === 0 || first.hasCrashed) return first;
    if (this.#batch.length === 0) {
      const front = this.#ready.front(Math.min(this.#batchSize + 1, this.#ready.size / 2));
      this.#batch = front.map((job) => ({ job, readyRevision: job.readyRevision }));
    }
    while (this.#batch.length > 0) {
      const [drawn] = this.#batch.splice(Math.floor(this.#random() * this.#batch.length), 1);
      if (drawn === undefined || drawn.job.heapIndex === NOT_READY) continue;
      const { job, readyRevision } = drawn;
      if (job.readyRevision === readyRevision && job.priority === first.priority && isEligible(job)) return job;
    }
    return first;
  }
}

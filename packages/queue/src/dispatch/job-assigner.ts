/**
 * Assigns a queue's ready jobs to the workers that ask for them, each job to one worker at a time. offer-table.ts shows
 * an offer's states.
 *
 * An *offer* is only advice. The worker writes the claim, which compares everything that the offer relied on. So an
 * offer that is lost, late or wrong costs time, and never an attempt.
 *
 * A worker has one *slot* for each job that it may run at a time. Free slots are served first. Busy slots then get a
 * prefetched job (`spare` in the protocol), all of one priority. A prefetched job is withdrawn for an idle worker, for
 * a more urgent job, or because too many jobs have overtaken it. The offer of a group's next job (`successor`) is
 * withdrawn once any other job is ready.
 */
import type { DispatchRequest, DispatchResponse, MessageInit } from '@quorate/proto';
import type { BasicStore } from '@quorate/store/basic-store';
import { crashesOf } from '../common/keys.js';
import type { Backlog, BacklogChanges } from './backlog.js';
import { BacklogJob } from './backlog-job.js';
import type { Groups } from './groups.js';
import { OfferShuffler } from './offer-shuffler.js';
import { type Offer, type OfferState, OfferTable, reservesJob, type WorkerState } from './offer-table.js';

/**
 * Milliseconds after which an unused offer expires, because its worker may be frozen. The check takes up to half as
 * long again.
 */
const OFFER_TIMEOUT_MS = 500;
/**
 * A prefetched job is overdue after this many milliseconds, if all offered jobs could have been claimed OVERDUE_ROUNDS
 * times meanwhile.
 */
const OVERDUE_MS = 100;
const OVERDUE_ROUNDS = 2;

/** The lists of a worker's next response. */
type PendingResponse = {
  readonly [List in 'claims' | 'withdrawn' | 'offers' | 'spares']: DispatchResponse[List][number][];
};

/** Changes the number of jobs that a worker waits for. */
function adjustDemand(waiting: Map<WorkerState, number>, worker: WorkerState, change: number): void {
  const jobs = (waiting.get(worker) ?? 0) + change;
  // A worker that gets a job goes to the back.
  if (change < 0) waiting.delete(worker);
  if (jobs > 0) waiting.set(worker, jobs);
}

export class JobAssigner {
  readonly #store: BasicStore;
  readonly #backlog: Backlog;
  readonly #groups: Groups;
  readonly #offers: OfferTable;
  readonly #shuffler: OfferShuffler;
  readonly #workers = new Set<WorkerState>();
  readonly #byLease = new Map<bigint, WorkerState>();
  /** The workers with free slots, longest waiting first, each with the number of jobs that it waits for. */
  readonly #jobDemand = new Map<WorkerState, number>();
  /**
   * The workers that want prefetched jobs for their busy slots, longest waiting first, each with the number that it
   * wants.
   */
  readonly #prefetchDemand = new Map<WorkerState, number>();
  /** The ready jobs that waited too long while prefetched. They now go only to a worker with a free slot. */
  readonly #overdue = new WeakSet<BacklogJob>();
  readonly #pendingResponses = new Map<WorkerState, PendingResponse>();
  #claimsSeen = 0;
  #hasTimer = false;

  constructor(store: BasicStore, backlog: Backlog, groups: Groups) {
    this.#store = store;
    this.#backlog = backlog;
    this.#groups = groups;
    this.#offers = new OfferTable(store, backlog);
    this.#shuffler = new OfferShuffler(backlog.ready, () => store.random());
  }

  /** Number of records in memory. */
  get size(): number {
    return this.#offers.size;
  }

  join(worker: WorkerState): void {
    this.#workers.add(worker);
    this.#byLease.set(worker.lease, worker);
    const { claims } = this.#responseFor(worker);
    for (const claim of this.#backlog.claimsOf(worker.lease)) claims.push(claim);
    this.#backlog.forgetSkips();
    this.#respond();
  }

  leave(worker: WorkerState): void {
    for (const workers of [this.#workers, this.#jobDemand, this.#prefetchDemand]) workers.delete(worker);
    if (this.#byLease.get(worker.lease) === worker) this.#byLease.delete(worker.lease);
    this.#offers.endAllOf(worker);
    this.#assignJobs();
    this.#respond();
  }

  applyChanges({ entries, claims, permits }: BacklogChanges): void {
    const { reservedCount: holding } = this.#offers;
    for (const { id, revision, lease } of claims) {
      const worker = this.#byLease.get(lease);
      if (worker !== undefined) this.#responseFor(worker).claims.push({ id, revision });
      if (revision === 0) continue;
      this.#claimsSeen += 1;
      const offer = this.#offers.reservingOfferOf(id);
      if (offer?.state === 'open') this.#shuffler.onClaim(worker === undefined, holding);
      if (offer !== undefined && offer.worker === worker) this.#offers.end(offer);
    }

    for (const job of entries) {
      for (const offer of this.#offers.ofJob(job.id)) this.#withdraw(offer);
      this.#overdue.delete(job);
      this.#backlog.updateReadiness(job);
    }

    for (const { periodMs, permit, isTaken } of permits) {
      const invalidatedJobId = this.#offers.permitsOf(periodMs).onChange(permit, isTaken);
      if (invalidatedJobId !== undefined) this.#withdraw(this.#offers.reservingOfferOf(invalidatedJobId));
    }

    this.#assignJobs();
    for (const claim of claims) this.#offerNextInGroup(claim);
    this.#respond();
  }

  #handleRequest(worker: WorkerState, request: MessageInit<DispatchRequest>): void {
    const { wanted = 0, spares = 0, taken = [], declined = [], returned = [], skipped = [] } = request;
    const offers = this.#offers;
    if (!this.#workers.has(worker)) return;

    worker.claimedRevision = request.claimedRevision ?? 0;
    worker.isUnresponsive = false;

    for (const { id = '', revision = 0 } of skipped) this.#backlog.skip(id, revision);
    for (const id of taken) {
      const offer = offers.get(id, worker);
      if (offer?.state === 'spare' || offer?.state === 'successor') offers.move(offer, 'open');
    }
    for (const id of declined) {
      const offer = offers.get(id, worker);
      if (offer !== undefined) offers.move(offer, 'declined');
    }
    for (const id of returned) {
      const offer = offers.get(id, worker);
      // A worker that drains its process to run a declined job alone (crashing-jobs.ts) must still learn that another
      // has claimed the job.
      if (offer?.state === 'declined') offers.move(offer, 'lapsed');
      else if (offer !== undefined && reservesJob(offer)) offers.end(offer);
    }

    adjustDemand(this.#jobDemand, worker, wanted);
    // A slot that has become free needs no prefetched job any more.
    adjustDemand(this.#prefetchDemand, worker, spares - wanted);

    this.#assignJobs();
    this.#respond();
  }

  #assignJobs(): void {
    if (this.#backlog.isPaused) return;
    this.#withdrawStalePrefetches();
    this.#serveFreeSlots();
    if (!this.#mayOfferNextInGroup) for (const successor of this.#offers.byState.successor) this.#withdraw(successor);
    this.#offerPrefetches();
  }

  /** Withdraws the prefetched jobs that wait behind a long job, and those that would start before a more urgent job. */
  #withdrawStalePrefetches(): void {
    for (const prefetch of this.#offers.byState.spare) {
      const { job, worker, sinceMs, claimsBefore } = prefetch;
      const isOvertaken = this.#claimsSeen - claimsBefore > OVERDUE_ROUNDS * this.#offers.reservedCount;
      if (isOvertaken && this.#store.clock.nowMs() - sinceMs >= OVERDUE_MS) {
        this.#overdue.add(job);
        this.#withdraw(prefetch);
        // The long job would keep another prefetched job waiting too, so send no replacement.
        adjustDemand(this.#prefetchDemand, worker, -1);
      } else if ((this.#firstFor(worker) ?? job).priority > job.priority) this.#withdraw(prefetch);
      else return;
    }
  }

  /** Offers jobs to the waiting workers, round-robin. Unresponsive workers get only what is left. */
  #serveFreeSlots(): void {
    for (const isUnresponsive of [false, true]) {
      for (const worker of this.#jobDemand.keys()) {
        if (this.#backlog.ready.size === 0 && this.#offers.byState.spare.size === 0) return;
        if (worker.isUnresponsive === isUnresponsive && this.#serve(worker)) adjustDemand(this.#jobDemand, worker, -1);
      }
    }
  }

  /**
   * Offers the next job. Takes another worker's prefetched job if that is more urgent, the only job, or holds the rate
   * limit's last permit.
   */
  #serve(worker: WorkerState): boolean {
    const next = this.#next(worker);
    if (next !== undefined && this.#priorityOverPrefetches(next) >= 0 && this.#offer(next, worker, 'open')) return true;
    if (next === undefined && worker.isUnresponsive) return false;
    const [successor] = this.#offers.byState.successor;
    // Withdrawing the offer of a group's next job frees no ready job, only its permit of the rate limit.
    this.#withdraw(this.#prefetchOfOtherWorker(worker) ?? (next && successor));
    const first = this.#firstFor(worker);
    return first !== undefined && this.#offer(first, worker, 'open');
  }

  /** Skips the worker's own prefetched jobs: they are already on their way, and its free slot will use one. */
  #prefetchOfOtherWorker(worker: WorkerState): Offer | undefined {
    for (const prefetch of this.#offers.byState.spare) if (prefetch.worker !== worker) return prefetch;
    return undefined;
  }

  #offerPrefetches(): void {
    for (const worker of this.#prefetchDemand.keys()) {
      if (this.#backlog.ready.size === 0) return;
      const job = worker.isUnresponsive ? undefined : this.#next(worker);
      if (job === undefined) continue;
      const urgency = this.#priorityOverPrefetches(job);
      if (urgency < 0 || job.hasCrashed || this.#overdue.has(job)) return;
      if (urgency === 0 && this.#offer(job, worker, 'spare')) adjustDemand(this.#prefetchDemand, worker, -1);
    }
  }

  /** Returns by how much a job's priority exceeds that of the prefetched jobs, or 0 if there are none. */
  #priorityOverPrefetches({ priority }: BacklogJob): number {
    const [prefetch] = this.#offers.byState.spare;
    return prefetch === undefined ? 0 : priority - prefetch.job.priority;
  }

  /** Whether a group's next job may start right after the previous one, because no other job waits. */
  get #mayOfferNextInGroup(): boolean {
    const { ready, hasUnloaded: hasUnknown, needsMorePages: isLacking, isPaused } = this.#backlog;
    return ready.size === 0 && this.#offers.byState.spare.size === 0 && !hasUnknown && !isLacking && !isPaused;
  }

  #offerNextInGroup({ id, revision, lease }: BacklogChanges['claims'][number]): void {
    const [worker, running] = [this.#byLease.get(lease), this.#backlog.get(id)];
    if (worker === undefined || running?.groupPrefix === undefined) return;
    const isWanted = (): boolean =>
      running.claim?.createRevision === revision && this.#workers.has(worker) && this.#mayOfferNextInGroup;
    if (!isWanted()) return;
    void this.#groups.successorIn(running.groupPrefix).then((position) => {
      if (position === undefined || !isWanted() || this.#offers.reservingOfferOf(position.id) !== undefined) return;
      // The job stays outside the backlog, because it is not ready. One write has added the job and its position key.
      const job = new BacklogJob(position.id, true);
      job.modRevision = position.revision;
      this.#offer(job, worker, 'successor', id);
      this.#respond();
    });
  }

  /** Offers a job to a worker. Returns false if the rate limit has no free permit. */
  #offer(job: BacklogJob, worker: WorkerState, state: OfferState, follows = ''): boolean {
    const offer = this.#offers.add(job, worker, state, this.#claimsSeen);
    if (offer === undefined) return false;
    const { offers, spares } = this.#responseFor(worker);
    const list = state === 'open' ? offers : spares;
    list.push({ id: job.id, modRevision: job.modRevision, ...crashesOf(job), permit: offer.permit, follows });
    return true;
  }

  /**
   * Excludes declined jobs, and an unresponsive worker's expired offers. It would get those back whenever the healthy
   * workers are busy.
   */
  #isEligible(worker: WorkerState, { id }: BacklogJob): boolean {
    const state = this.#offers.get(id, worker)?.state;
    return state !== 'declined' && !(state === 'lapsed' && worker.isUnresponsive);
  }

  #firstFor(worker: WorkerState): BacklogJob | undefined {
    return this.#backlog.ready.first((job) => this.#isEligible(worker, job));
  }

  /**
   * Returns the first ready job that the worker may get, or after races lost to other dispatchers, another near the
   * front.
   */
  #next(worker: WorkerState): BacklogJob | undefined {
    const first = this.#firstFor(worker);
    const lacksPermit = worker.permits > 0 && this.#offers.permitsOf(worker.periodMs).size >= worker.permits;
    if (first === undefined || lacksPermit || this.#overdue.has(first)) return first;
    return this.#shuffler.choose(first, (job) => this.#isEligible(worker, job));
  }

  /** Withdraws an offer and notifies its worker. A prefetched job will be replaced by another. */
  #withdraw(offer: Offer | undefined): void {
    if (offer === undefined) return;
    const { job, worker, state } = offer;
    if (state === 'spare') adjustDemand(this.#prefetchDemand, worker, 1);
    const { withdrawn, spares } = this.#responseFor(worker);
    const unsent = spares.findIndex(({ id }) => id === job.id);
    if (unsent === -1) withdrawn.push(job.id);
    else spares.splice(unsent, 1);
    this.#offers.end(offer);
  }

  #expireOffers(): void {
    this.#hasTimer = false;
    const dueMs = this.#store.clock.nowMs() - OFFER_TIMEOUT_MS;
    for (const offer of this.#offers.byState.open) {
      if (offer.sinceMs > dueMs) break;
      // The backlog lags while it reads a page. A worker that is ahead of it has probably used its offer.
      if (offer.worker.claimedRevision > this.#backlog.revision) continue;
      offer.worker.isUnresponsive = true;
      this.#offers.move(offer, 'lapsed');
    }
    this.#assignJobs();
    this.#respond();
  }

  #responseFor(worker: WorkerState): PendingResponse {
    const response = this.#pendingResponses.get(worker) ?? { claims: [], withdrawn: [], offers: [], spares: [] };
    this.#pendingResponses.set(worker, response);
    return response;
  }

  /** Call this last, because a worker in this process sends its next request from within receive(). */
  #respond(): void {
    if (!this.#hasTimer && this.#offers.byState.open.size > 0) {
      this.#hasTimer = true;
      this.#store.clock.after(OFFER_TIMEOUT_MS / 2, () => this.#expireOffers(), true);
    }
    for (const [worker, response] of this.#pendingResponses) {
      this.#pendingResponses.delete(worker);
      if (!this.#workers.has(worker)) continue;
      worker.receive({ revision: this.#backlog.revision, ...response }, (request) =>
        this.#handleRequest(worker, request),
      );
    }
  }
}

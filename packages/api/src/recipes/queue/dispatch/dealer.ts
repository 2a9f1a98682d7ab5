/**
 * Assigns a queue's ready jobs to the workers that ask for them, each job to one worker at a time. offer-book.ts shows an offer's states.
 *
 * An *offer* is only advice. The worker writes the claim, which compares everything that the offer relied on. So an offer that is lost,
 * late or wrong costs time, and never an attempt.
 *
 * A worker has one *slot* for each job that it may run at a time. Free slots are served first. Busy slots then get a prefetched job
 * (`spare` in the protocol), all of one priority. A prefetched job is withdrawn for an idle worker, for a more urgent job, or because too
 * many jobs have overtaken it. The offer of a group's next job (`successor`) is withdrawn once any other job is ready.
 */
import type { DispatchRequest, DispatchResponse, MessageInit } from '@quorate/proto';
import type { BasicStore } from '../../../store/basic-store.js';
import { crashesOf } from '../keys.js';
import type { Backlog, BacklogChanges } from './backlog.js';
import { BacklogJob } from './backlog-job.js';
import type { Groups } from './groups.js';
import { isHolding, type Offer, OfferBook, type OfferState, type Taker } from './offer-book.js';
import { Spread } from './spread.js';

/** Milliseconds after which an unused offer expires, because its worker may be frozen. The check takes up to half as long again. */
const OFFER_MS = 500;
/** A prefetched job is overdue after this many milliseconds, if all offered jobs could have been claimed OVERDUE_ROUNDS times meanwhile. */
const OVERDUE_MS = 100;
const OVERDUE_ROUNDS = 2;

/** The lists of a worker's next response. */
type News = { readonly [List in 'claims' | 'withdrawn' | 'offers' | 'spares']: DispatchResponse[List][number][] };

/** Changes the number of jobs that a worker waits for. */
function count(waiting: Map<Taker, number>, worker: Taker, change: number): void {
  const jobs = (waiting.get(worker) ?? 0) + change;
  // A worker that gets a job goes to the back.
  if (change < 0) waiting.delete(worker);
  if (jobs > 0) waiting.set(worker, jobs);
}

export class Dealer {
  readonly #store: BasicStore;
  readonly #backlog: Backlog;
  readonly #groups: Groups;
  readonly #offers: OfferBook;
  readonly #spread: Spread;
  readonly #workers = new Set<Taker>();
  readonly #byLease = new Map<bigint, Taker>();
  /** The workers with free slots, longest waiting first, each with the number of jobs that it waits for. */
  readonly #wantingJobs = new Map<Taker, number>();
  /** The workers that want prefetched jobs for their busy slots, longest waiting first, each with the number that it wants. */
  readonly #wantingSpares = new Map<Taker, number>();
  /** The ready jobs that waited too long while prefetched. They now go only to a worker with a free slot. */
  readonly #overdue = new WeakSet<BacklogJob>();
  readonly #news = new Map<Taker, News>();
  #claimsSeen = 0;
  #hasTimer = false;

  constructor(store: BasicStore, backlog: Backlog, groups: Groups) {
    this.#store = store;
    this.#backlog = backlog;
    this.#groups = groups;
    this.#offers = new OfferBook(store, backlog);
    this.#spread = new Spread(backlog.ready, () => store.random());
  }

  /** Number of records in memory. */
  get size(): number {
    return this.#offers.size;
  }

  join(worker: Taker): void {
    this.#workers.add(worker);
    this.#byLease.set(worker.lease, worker);
    const { claims } = this.#newsFor(worker);
    for (const claim of this.#backlog.claimsOf(worker.lease)) claims.push(claim);
    this.#backlog.forgetSkips();
    this.#respond();
  }

  leave(worker: Taker): void {
    for (const workers of [this.#workers, this.#wantingJobs, this.#wantingSpares]) workers.delete(worker);
    if (this.#byLease.get(worker.lease) === worker) this.#byLease.delete(worker.lease);
    this.#offers.endAllOf(worker);
    this.#deal();
    this.#respond();
  }

  see({ entries, claims, permits }: BacklogChanges): void {
    const { holding } = this.#offers;
    for (const { id, revision, lease } of claims) {
      const worker = this.#byLease.get(lease);
      if (worker !== undefined) this.#newsFor(worker).claims.push({ id, revision });
      if (revision === 0) continue;
      this.#claimsSeen += 1;
      const offer = this.#offers.holderOf(id);
      if (offer?.state === 'open') this.#spread.see(worker === undefined, holding);
      if (offer !== undefined && offer.worker === worker) this.#offers.end(offer);
    }
    for (const job of entries) {
      for (const offer of this.#offers.ofJob(job.id)) this.#recall(offer);
      this.#overdue.delete(job);
      this.#backlog.review(job);
    }
    for (const { periodMs, permit, isTaken } of permits) {
      const spoilt = this.#offers.permitsOf(periodMs).see(permit, isTaken);
      if (spoilt !== undefined) this.#recall(this.#offers.holderOf(spoilt));
    }
    this.#deal();
    for (const claim of claims) this.#seekSuccessor(claim);
    this.#respond();
  }

  #hear(worker: Taker, request: MessageInit<DispatchRequest>): void {
    const { wanted = 0, spares = 0, taken = [], declined = [], returned = [], skipped = [] } = request;
    const offers = this.#offers;
    if (!this.#workers.has(worker)) return;
    worker.claimedRevision = request.claimedRevision ?? 0;
    worker.keepsSpares = request.keepsSpares === true;
    worker.isSilent = false;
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
      // A worker that drains its process to run a declined job alone (suspects.ts) must still learn that another has claimed the job.
      if (offer?.state === 'declined') offers.move(offer, 'lapsed');
      else if (offer !== undefined && isHolding(offer)) offers.end(offer);
    }
    count(this.#wantingJobs, worker, wanted);
    // A slot that has become free needs no prefetched job any more.
    if (worker.keepsSpares) count(this.#wantingSpares, worker, spares - wanted);
    this.#deal();
    this.#respond();
  }

  #deal(): void {
    if (this.#backlog.isPaused) return;
    this.#recallSpares();
    this.#serveFreeSlots();
    if (!this.#maySucceed) for (const successor of this.#offers.in.successor) this.#recall(successor);
    this.#provideSpares();
  }

  /** Withdraws the prefetched jobs that wait behind a long job, and those that would start before a more urgent job. */
  #recallSpares(): void {
    for (const spare of this.#offers.in.spare) {
      const { job, worker, sinceMs, claimsBefore } = spare;
      const isOvertaken = this.#claimsSeen - claimsBefore > OVERDUE_ROUNDS * this.#offers.holding;
      if (isOvertaken && this.#store.clock.nowMs() - sinceMs >= OVERDUE_MS) {
        this.#overdue.add(job);
        this.#recall(spare);
        // The long job would keep another prefetched job waiting too, so send no replacement.
        count(this.#wantingSpares, worker, -1);
      } else if ((this.#firstFor(worker) ?? job).priority > job.priority) this.#recall(spare);
      else return;
    }
  }

  /** Offers jobs to the waiting workers, round-robin. Unresponsive workers get only what is left. */
  #serveFreeSlots(): void {
    for (const isSilent of [false, true]) {
      for (const worker of this.#wantingJobs.keys()) {
        if (this.#backlog.ready.size === 0 && this.#offers.in.spare.size === 0) return;
        if (worker.isSilent === isSilent && this.#serve(worker)) count(this.#wantingJobs, worker, -1);
      }
    }
  }

  /**
   * Offers the next job. Takes another worker's prefetched job if that is more urgent, the only job, or holds the rate limit's last permit.
   */
  #serve(worker: Taker): boolean {
    const next = this.#next(worker);
    if (next !== undefined && this.#comparedToSpares(next) >= 0 && this.#offer(next, worker, 'open')) return true;
    if (next === undefined && worker.isSilent) return false;
    const [successor] = this.#offers.in.successor;
    // Withdrawing the offer of a group's next job frees no ready job, only its permit of the rate limit.
    this.#recall(this.#spareOfAnother(worker) ?? (next && successor));
    const first = this.#firstFor(worker);
    return first !== undefined && this.#offer(first, worker, 'open');
  }

  /** Skips the worker's own prefetched jobs: they are already on their way, and its free slot will use one. */
  #spareOfAnother(worker: Taker): Offer | undefined {
    for (const spare of this.#offers.in.spare) if (spare.worker !== worker) return spare;
    return undefined;
  }

  #provideSpares(): void {
    for (const worker of this.#wantingSpares.keys()) {
      if (this.#backlog.ready.size === 0) return;
      const job = worker.isSilent ? undefined : this.#next(worker);
      if (job === undefined) continue;
      const urgency = this.#comparedToSpares(job);
      if (urgency < 0 || job.hasCrashed || this.#overdue.has(job)) return;
      if (urgency === 0 && this.#offer(job, worker, 'spare')) count(this.#wantingSpares, worker, -1);
    }
  }

  /** Returns by how much a job's priority exceeds that of the prefetched jobs, or 0 if there are none. */
  #comparedToSpares({ priority }: BacklogJob): number {
    const [spare] = this.#offers.in.spare;
    return spare === undefined ? 0 : priority - spare.job.priority;
  }

  /** Whether a group's next job may start right after the previous one, because no other job waits. */
  get #maySucceed(): boolean {
    const { ready, hasUnknown, isLacking, isPaused } = this.#backlog;
    return ready.size === 0 && this.#offers.in.spare.size === 0 && !hasUnknown && !isLacking && !isPaused;
  }

  #seekSuccessor({ id, revision, lease }: BacklogChanges['claims'][number]): void {
    const [worker, running] = [this.#byLease.get(lease), this.#backlog.get(id)];
    if (!worker?.keepsSpares || running?.line === undefined) return;
    const isWanted = (): boolean =>
      running.claim?.createRevision === revision && this.#workers.has(worker) && this.#maySucceed;
    if (!isWanted()) return;
    void this.#groups.successorIn(running.line).then((place) => {
      if (place === undefined || !isWanted() || this.#offers.holderOf(place.id) !== undefined) return;
      // The job stays outside the backlog, because it is not ready. One write has added the job and its position key.
      const job = new BacklogJob(place.id, true);
      job.modRevision = place.revision;
      this.#offer(job, worker, 'successor', id);
      this.#respond();
    });
  }

  /** Offers a job to a worker. Returns false if the rate limit has no free permit. */
  #offer(job: BacklogJob, worker: Taker, state: OfferState, follows = ''): boolean {
    const offer = this.#offers.add(job, worker, state, this.#claimsSeen);
    if (offer === undefined) return false;
    const { offers, spares } = this.#newsFor(worker);
    const list = state === 'open' ? offers : spares;
    list.push({ id: job.id, modRevision: job.modRevision, ...crashesOf(job), permit: offer.permit, follows });
    return true;
  }

  /** Excludes declined jobs, and an unresponsive worker's expired offers. It would get those back whenever the healthy workers are busy. */
  #suits(worker: Taker, { id }: BacklogJob): boolean {
    const state = this.#offers.get(id, worker)?.state;
    return state !== 'declined' && !(state === 'lapsed' && worker.isSilent);
  }

  #firstFor(worker: Taker): BacklogJob | undefined {
    return this.#backlog.ready.first((job) => this.#suits(worker, job));
  }

  /** Returns the first ready job that the worker may get, or after races lost to other dispatchers, another near the front. */
  #next(worker: Taker): BacklogJob | undefined {
    const first = this.#firstFor(worker);
    const lacksPermit = worker.permits > 0 && this.#offers.permitsOf(worker.periodMs).size >= worker.permits;
    if (first === undefined || lacksPermit || this.#overdue.has(first)) return first;
    return this.#spread.choose(first, (job) => this.#suits(worker, job));
  }

  /** Withdraws an offer and notifies its worker. A prefetched job will be replaced by another. */
  #recall(offer: Offer | undefined): void {
    if (offer === undefined) return;
    const { job, worker, state } = offer;
    if (state === 'spare') count(this.#wantingSpares, worker, 1);
    const { withdrawn, spares } = this.#newsFor(worker);
    const unsent = spares.findIndex(({ id }) => id === job.id);
    if (unsent === -1) withdrawn.push(job.id);
    else spares.splice(unsent, 1);
    this.#offers.end(offer);
  }

  #lapse(): void {
    this.#hasTimer = false;
    const dueMs = this.#store.clock.nowMs() - OFFER_MS;
    for (const offer of this.#offers.in.open) {
      if (offer.sinceMs > dueMs) break;
      // The backlog lags while it reads a page. A worker that is ahead of it has probably used its offer.
      if (offer.worker.claimedRevision > this.#backlog.revision) continue;
      offer.worker.isSilent = true;
      this.#offers.move(offer, 'lapsed');
    }
    this.#deal();
    this.#respond();
  }

  #newsFor(worker: Taker): News {
    const news = this.#news.get(worker) ?? { claims: [], withdrawn: [], offers: [], spares: [] };
    this.#news.set(worker, news);
    return news;
  }

  /** Call this last, because a worker in this process sends its next request from within receive(). */
  #respond(): void {
    if (!this.#hasTimer && this.#offers.in.open.size > 0) {
      this.#hasTimer = true;
      this.#store.clock.after(OFFER_MS / 2, () => this.#lapse(), true);
    }
    for (const [worker, news] of this.#news) {
      this.#news.delete(worker);
      if (!this.#workers.has(worker)) continue;
      worker.receive({ revision: this.#backlog.revision, ...news }, (request) => this.#hear(worker, request));
    }
  }
}

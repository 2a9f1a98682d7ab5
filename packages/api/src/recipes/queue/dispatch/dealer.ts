/**
 * Deals a queue's ready jobs out to the workers that ask for them, each job to one worker at a time.
 *
 * An *offer* is only advice. The worker writes the claim, which compares everything that the offer relied on. So an offer that is lost,
 * late or wrong costs time, and never an attempt.
 */
import type { DispatchRequest, JobOffer, JobRevision, MessageInit } from '@quorate/proto';
import type { Applicant } from '../../../store/backend.js';
import type { BasicStore } from '../../../store/basic-store.js';
import { crashesOf } from '../keys.js';
import type { Backlog, BacklogChanges, BacklogJob } from './backlog.js';
import { Permits } from './permits.js';

/** Milliseconds after which an unused offer lapses, because its worker may be frozen. The check takes up to half as long again. */
const OFFER_MS = 500;
/** Most ready jobs that are passed over, for each open offer. Other dispatchers probably have as many offers to stay clear of. */
const SPREAD_PER_OFFER = 64;
/** Number of workers in a set that take as much memory as one record. */
const WORKERS_PER_RECORD = 8;

interface Offer {
  readonly entry: BacklogJob;
  readonly worker: Applicant;
  readonly permit: number;
  readonly madeMs: number;
}

/** The parts of a worker's next response. */
interface News {
  readonly claims: JobRevision[];
  readonly withdrawn: string[];
  readonly offers: JobOffer[];
  readonly spares: JobOffer[];
}

function note(byJob: Map<string, Set<Applicant>>, id: string, worker: Applicant): void {
  byJob.set(id, (byJob.get(id) ?? new Set()).add(worker));
}

function forget(byJob: Map<string, Set<Applicant>>, id: string, worker: Applicant): void {
  const workers = byJob.get(id);
  if (workers?.delete(worker) && workers.size === 0) byJob.delete(id);
}

export class Dealer {
  readonly #store: BasicStore;
  readonly #backlog: Backlog;
  /** The permits of each `perMs`. Workers differ in it during a deploy that changes the limit. */
  readonly #permits = new Map<number, Permits>();
  /** The workers, each with the revision of its latest claim. */
  readonly #workers = new Map<Applicant, number>();
  readonly #byLease = new Map<bigint, Applicant>();
  /** The workers that wait, longest first, each with the number of jobs that it waits for. */
  readonly #wanted = new Map<Applicant, number>();
  /** The workers that have let an offer lapse, and have said nothing since. */
  readonly #silent = new WeakSet<Applicant>();
  /** The offers by their jobs' ids, oldest first. */
  readonly #offers = new Map<string, Offer>();
  /** The workers that may still count on a lapsed offer, by the job's id. */
  readonly #lapsed = new Map<string, Set<Applicant>>();
  /** The workers that have declined a job, by the job's id. */
  readonly #declined = new Map<string, Set<Applicant>>();
  readonly #news = new Map<Applicant, News>();
  /** Number of ready jobs that may be passed over. It grows when another dispatcher's workers win offered jobs, so that the two part ways. */
  #spread = 0;
  #hasTimer = false;

  constructor(store: BasicStore, backlog: Backlog) {
    this.#store = store;
    this.#backlog = backlog;
  }

  /** Number of records in memory. */
  get size(): number {
    const sets = this.#lapsed.size + this.#declined.size;
    let size = this.#offers.size + sets * Math.ceil(this.#workers.size / WORKERS_PER_RECORD);
    for (const permits of this.#permits.values()) size += 1 + permits.size;
    return size;
  }

  join(worker: Applicant): void {
    this.#workers.set(worker, 0);
    this.#byLease.set(worker.lease, worker);
    const { claims } = this.#newsFor(worker);
    for (const claim of this.#backlog.claimsOf(worker.lease)) claims.push(claim);
    this.#backlog.forgetSkips();
    this.#respond();
  }

  leave(worker: Applicant): void {
    this.#workers.delete(worker);
    this.#wanted.delete(worker);
    if (this.#byLease.get(worker.lease) === worker) this.#byLease.delete(worker.lease);
    for (const offer of this.#offers.values()) if (offer.worker === worker) this.#end(offer);
    for (const byJob of [this.#lapsed, this.#declined]) for (const id of byJob.keys()) forget(byJob, id, worker);
    this.#deal();
    this.#respond();
  }

  see({ entries, claims, permits }: BacklogChanges): void {
    const spreadMax = SPREAD_PER_OFFER * this.#offers.size;
    for (const { id, revision, lease } of claims) {
      const [worker, offer] = [this.#byLease.get(lease), this.#offers.get(id)];
      if (worker !== undefined) this.#newsFor(worker).claims.push({ id, revision });
      if (offer === undefined || revision === 0) continue;
      const spread = worker === undefined ? 2 * this.#spread + 1 : Math.max(0, this.#spread - 1);
      this.#spread = Math.min(spread, spreadMax);
      if (offer.worker === worker) this.#end(offer);
    }
    for (const entry of entries) {
      this.#withdraw(entry.id);
      this.#backlog.review(entry);
    }
    for (const { periodMs, permit, isTaken } of permits) {
      const spoilt = this.#permitsOf(periodMs).see(permit, isTaken);
      if (spoilt !== undefined) this.#withdraw(spoilt);
    }
    this.#deal();
    this.#respond();
  }

  #hear(worker: Applicant, request: MessageInit<DispatchRequest>): void {
    const { wanted = 0, spares = 0, declined = [], returned = [], skipped = [], claimedRevision = 0 } = request;
    if (!this.#workers.has(worker)) return;
    this.#workers.set(worker, claimedRevision);
    this.#silent.delete(worker);
    for (const { id = '', revision = 0 } of skipped) this.#backlog.skip(id, revision);
    for (const id of declined) {
      const offer = this.#offers.get(id);
      if (offer?.worker === worker) this.#end(offer);
      else if (!this.#lapsed.get(id)?.has(worker)) continue;
      note(this.#declined, id, worker);
    }
    for (const id of returned) {
      forget(this.#declined, id, worker);
      const offer = this.#offers.get(id);
      if (offer?.worker === worker) this.#end(offer);
    }
    if (wanted > 0) this.#wanted.set(worker, (this.#wanted.get(worker) ?? 0) + wanted);
    this.#deal();
    for (let made = 0; made < spares && this.#offer(worker, 'spares'); ) made += 1;
    this.#respond();
  }

  /** Offers one job to each waiting worker, and to silent ones only what is left. A worker that waits for more goes to the back. */
  #deal(): void {
    for (const takesSilent of [false, true]) {
      for (const [worker, wanted] of this.#wanted) {
        if (this.#backlog.isPaused || this.#backlog.ready.size === 0) return;
        if (this.#silent.has(worker) !== takesSilent || !this.#offer(worker, 'offers')) continue;
        this.#wanted.delete(worker);
        if (wanted > 1) this.#wanted.set(worker, wanted - 1);
      }
    }
  }

  #permitsOf(periodMs: number): Permits {
    const permits = this.#permits.get(periodMs) ?? new Permits(this.#store.random());
    this.#permits.set(periodMs, permits);
    return permits;
  }

  /** Returns false if no job may start at this worker now. */
  #offer(worker: Applicant, kind: 'offers' | 'spares'): boolean {
    const entry = this.#next(worker);
    if (entry === undefined) return false;
    const { id, modRevision } = entry;
    const permit = worker.permits === 0 ? 0 : this.#permitsOf(worker.periodMs).reserve(worker.permits, id);
    if (permit === undefined) return false;
    entry.isOffered = true;
    this.#backlog.review(entry);
    this.#offers.set(id, { entry, worker, permit, madeMs: this.#store.clock.nowMs() });
    const { alone, shared, wasAlone } = crashesOf(entry);
    this.#newsFor(worker)[kind].push({ id, modRevision, alone, shared, wasAlone, permit });
    this.#watchTime();
    return true;
  }

  /** Returns the first ready job that the worker may get, or after lost races, another of the same priority. */
  #next(worker: Applicant): BacklogJob | undefined {
    const { ready, isPaused } = this.#backlog;
    // A frozen worker would otherwise get its lapsed jobs back whenever the sound workers are busy for a moment.
    const suits = ({ id }: BacklogJob): boolean =>
      !this.#declined.get(id)?.has(worker) && !(this.#silent.has(worker) && this.#lapsed.get(id)?.has(worker));
    const first = isPaused ? undefined : ready.first(suits);
    if (first === undefined || this.#spread === 0) return first;
    const other = ready.at(Math.floor(this.#store.random() * Math.min(this.#spread + 1, ready.size)));
    return other?.priority === first.priority && suits(other) ? other : first;
  }

  #end({ entry, worker, permit }: Offer): void {
    this.#offers.delete(entry.id);
    this.#permits.get(worker.periodMs)?.release(permit);
    entry.isOffered = false;
    this.#backlog.review(entry);
  }

  #withdraw(id: string): void {
    for (const worker of this.#lapsed.get(id) ?? []) this.#newsFor(worker).withdrawn.push(id);
    this.#lapsed.delete(id);
    this.#declined.delete(id);
    const offer = this.#offers.get(id);
    if (offer === undefined) return;
    this.#newsFor(offer.worker).withdrawn.push(id);
    this.#end(offer);
  }

  #watchTime(): void {
    if (this.#hasTimer || this.#offers.size === 0) return;
    this.#hasTimer = true;
    this.#store.clock.after(OFFER_MS / 2, () => this.#lapse(), true);
  }

  #lapse(): void {
    this.#hasTimer = false;
    const dueMs = this.#store.clock.nowMs() - OFFER_MS;
    for (const offer of this.#offers.values()) {
      const { entry, worker, madeMs } = offer;
      if (madeMs > dueMs) break;
      // The backlog lags while it reads a page. A worker that is ahead of it has probably used its offer.
      if ((this.#workers.get(worker) ?? 0) > this.#backlog.revision) continue;
      this.#silent.add(worker);
      note(this.#lapsed, entry.id, worker);
      this.#end(offer);
    }
    this.#deal();
    this.#watchTime();
    this.#respond();
  }

  #newsFor(worker: Applicant): News {
    let news = this.#news.get(worker);
    if (news === undefined) {
      news = { claims: [], withdrawn: [], offers: [], spares: [] };
      this.#news.set(worker, news);
    }
    return news;
  }

  /** Call this last, because a worker in this process sends its next request from within receive(). */
  #respond(): void {
    for (const [worker, news] of this.#news) {
      this.#news.delete(worker);
      if (!this.#workers.has(worker)) continue;
      worker.receive({ revision: this.#backlog.revision, ...news }, (request) => this.#hear(worker, request));
    }
  }
}

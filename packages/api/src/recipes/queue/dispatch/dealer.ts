/**
 * Deals a queue's ready jobs out to the workers that ask for them, each job to one worker at a time.
 *
 * An *offer* is only advice. The worker writes the claim, which compares everything that the offer relied on. So an offer that is lost,
 * late or wrong costs time, and never an attempt.
 *
 * A busy slot gets a *spare*, which it claims in the write of its result. The dealer takes a spare back whenever it is in the way: for an
 * idle worker, for a more urgent job, or because too many jobs have overtaken it. If no job is ready, the spare may be a *successor*: the
 * next job in the group of the running one.
 */
import type { DispatchRequest, JobOffer, JobRevision, MessageInit } from '@quorate/proto';
import type { Applicant } from '../../../store/backend.js';
import type { BasicStore } from '../../../store/basic-store.js';
import { crashesOf } from '../keys.js';
import type { Backlog, BacklogChanges } from './backlog.js';
import { BacklogJob } from './backlog-job.js';
import type { GroupPlace } from './groups.js';
import { Permits } from './permits.js';
import { Spread } from './spread.js';

/** Milliseconds after which an unused offer lapses, because its worker may be frozen. The check takes up to half as long again. */
const OFFER_MS = 500;
/** A spare is overdue once it is this many milliseconds old, and all spares could have been replaced OVERDUE_ROUNDS times. */
const OVERDUE_MS = 100;
const OVERDUE_ROUNDS = 2;
/** The priority of a successor, which gives way to any ready job. */
const SUCCESSOR = Number.NEGATIVE_INFINITY;
/** Number of workers in a set that take as much memory as one record. */
const WORKERS_PER_RECORD = 8;

interface Offer {
  readonly entry: BacklogJob;
  readonly worker: Applicant;
  readonly permit: number;
  readonly madeMs: number;
  /** Number of claims that the dealer had seen by then. */
  readonly claimsBefore: number;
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

/** Changes the number of jobs that a worker waits for. */
function count(waiting: Map<Applicant, number>, worker: Applicant, change: number): void {
  const jobs = (waiting.get(worker) ?? 0) + change;
  // A worker that gets a job goes to the back.
  if (change < 0) waiting.delete(worker);
  if (jobs > 0) waiting.set(worker, jobs);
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
  /** The workers that wait for spares, likewise. */
  readonly #unprovided = new Map<Applicant, number>();
  /** The workers that keep their spares. Those of release 0.8.0 get ordinary offers instead. */
  readonly #keepers = new WeakSet<Applicant>();
  /** The workers that have let an offer lapse, and have said nothing since. */
  readonly #silent = new WeakSet<Applicant>();
  /** The offers by their jobs' ids, oldest first. */
  readonly #offers = new Map<string, Offer>();
  /** The spares by their jobs' ids, oldest first. All have the same priority. */
  readonly #spares = new Map<string, Offer>();
  /** The ready jobs that were overdue as spares, and now wait for a free slot. */
  readonly #overdue = new WeakSet<BacklogJob>();
  /** The workers that may still count on a lapsed or declined offer, by the job's id. */
  readonly #lapsed = new Map<string, Set<Applicant>>();
  /** The workers that have declined a job, by the job's id. */
  readonly #declined = new Map<string, Set<Applicant>>();
  readonly #news = new Map<Applicant, News>();
  readonly #spread: Spread;
  readonly #successorIn: (line: string) => Promise<GroupPlace | undefined>;
  #claimsSeen = 0;
  #hasTimer = false;

  constructor(store: BasicStore, backlog: Backlog, successorIn: (line: string) => Promise<GroupPlace | undefined>) {
    this.#successorIn = successorIn;
    this.#spread = new Spread(backlog.ready, () => store.random());
    this.#store = store;
    this.#backlog = backlog;
  }

  /** Number of records in memory. */
  get size(): number {
    const sets = this.#lapsed.size + this.#declined.size;
    let size = this.#offers.size + this.#spares.size + sets * Math.ceil(this.#workers.size / WORKERS_PER_RECORD);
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
    this.#unprovided.delete(worker);
    if (this.#byLease.get(worker.lease) === worker) this.#byLease.delete(worker.lease);
    for (const offer of [...this.#offers.values(), ...this.#spares.values()])
      if (offer.worker === worker) this.#end(offer);
    for (const byJob of [this.#lapsed, this.#declined]) for (const id of byJob.keys()) forget(byJob, id, worker);
    this.#deal();
    this.#respond();
  }

  see({ entries, claims, permits }: BacklogChanges): void {
    const open = this.#offers.size + this.#spares.size;
    for (const { id, revision, lease } of claims) {
      const [worker, offer] = [this.#byLease.get(lease), this.#offerOf(id)];
      if (worker !== undefined) this.#newsFor(worker).claims.push({ id, revision });
      if (revision === 0) continue;
      this.#claimsSeen += 1;
      if (this.#offers.has(id)) this.#spread.see(worker === undefined, open);
      if (offer !== undefined && offer.worker === worker) this.#end(offer);
    }
    for (const entry of entries) {
      this.#withdraw(entry.id);
      this.#overdue.delete(entry);
      this.#backlog.review(entry);
    }
    for (const { periodMs, permit, isTaken } of permits) {
      const spoilt = this.#permitsOf(periodMs).see(permit, isTaken);
      if (spoilt !== undefined) this.#recall(this.#offerOf(spoilt));
    }
    this.#deal();
    for (const claim of claims) this.#seekSuccessor(claim);
    this.#respond();
  }

  #hear(worker: Applicant, request: MessageInit<DispatchRequest>): void {
    const { wanted = 0, spares = 0, taken = [], declined = [], returned = [], skipped = [] } = request;
    if (!this.#workers.has(worker)) return;
    this.#workers.set(worker, request.claimedRevision ?? 0);
    this.#silent.delete(worker);
    for (const { id = '', revision = 0 } of skipped) this.#backlog.skip(id, revision);
    for (const id of taken) {
      const spare = this.#spares.get(id);
      if (spare?.worker !== worker) continue;
      this.#spares.delete(id);
      this.#offers.set(id, { ...spare, madeMs: this.#store.clock.nowMs() });
    }
    for (const id of declined) {
      if (!this.#endOwn(id, worker) && !this.#lapsed.get(id)?.has(worker)) continue;
      for (const byJob of [this.#declined, this.#lapsed]) note(byJob, id, worker);
    }
    for (const id of returned) {
      forget(this.#declined, id, worker);
      this.#endOwn(id, worker);
    }
    count(this.#wanted, worker, wanted);
    if (request.keepsSpares === true) {
      this.#keepers.add(worker);
      // A slot that has become free needs no spare any more.
      count(this.#unprovided, worker, spares - wanted);
    }
    this.#deal();
    for (
      let made = 0;
      made < spares && !this.#keepers.has(worker) && this.#offer(worker, 'spares', this.#next(worker));
    )
      made += 1;
    this.#respond();
  }

  #deal(): void {
    if (this.#backlog.isPaused) return;
    this.#recallSpares();
    this.#serveFreeSlots();
    this.#provideSpares();
  }

  /** Offers one job to each waiting worker, and to silent ones only what is left. */
  #serveFreeSlots(): void {
    for (const takesSilent of [false, true]) {
      for (const worker of this.#wanted.keys()) {
        if (this.#backlog.ready.size === 0 && this.#sparePriority === SUCCESSOR) return;
        if (this.#silent.has(worker) === takesSilent && this.#serve(worker)) count(this.#wanted, worker, -1);
      }
    }
  }

  /** Offers the next job. Takes another worker's spare if that is more urgent, the only job, or holds the last permit. */
  #serve(worker: Applicant): boolean {
    const next = this.#next(worker);
    if (next !== undefined && next.priority >= this.#sparePriority && this.#offer(worker, 'offers', next)) return true;
    if (this.#silent.has(worker) && next === undefined) return false;
    for (const spare of this.#spares.values()) {
      // The worker's own spare is on its way there, and the free slot will use it.
      const isOfUse = spare.entry.priority === SUCCESSOR ? next !== undefined : spare.worker !== worker;
      if (!isOfUse) continue;
      this.#recall(spare);
      break;
    }
    return this.#offer(worker, 'offers', this.#firstFor(worker));
  }

  #provideSpares(): void {
    // A job that no free slot has taken comes before the next job of any running group.
    if (this.#sparePriority === SUCCESSOR && !this.#maySucceed)
      for (const spare of this.#spares.values()) this.#recall(spare);
    for (const worker of this.#unprovided.keys()) {
      if (this.#backlog.ready.size === 0) return;
      if (this.#silent.has(worker)) continue;
      const entry = this.#next(worker);
      if (entry === undefined) continue;
      if (entry.priority < this.#sparePriority || entry.hasCrashed || this.#overdue.has(entry)) return;
      if (this.#spares.size > 0 && entry.priority > this.#sparePriority) continue;
      if (this.#offer(worker, 'spares', entry)) count(this.#unprovided, worker, -1);
    }
  }

  /** Takes back the spares that would start before a more urgent job, and those that a long job keeps waiting. */
  #recallSpares(): void {
    const nowMs = this.#store.clock.nowMs();
    for (const spare of this.#spares.values()) {
      const { entry, worker, madeMs, claimsBefore } = spare;
      if (entry.priority === SUCCESSOR) return;
      const overtaken = this.#claimsSeen - claimsBefore;
      if (nowMs - madeMs >= OVERDUE_MS && overtaken > OVERDUE_ROUNDS * (this.#spares.size + this.#offers.size)) {
        this.#overdue.add(entry);
        this.#recall(spare);
        // The slot would keep its next spare waiting too.
        count(this.#unprovided, worker, -1);
      } else if ((this.#firstFor(worker)?.priority ?? SUCCESSOR) > entry.priority) this.#recall(spare);
      else return;
    }
  }

  get #sparePriority(): number {
    return this.#spares.values().next().value?.entry.priority ?? SUCCESSOR;
  }

  /** Whether a group may go on at once, because no other job waits. */
  get #maySucceed(): boolean {
    const { ready, hasUnknown, isLacking, isPaused } = this.#backlog;
    return ready.size === 0 && !hasUnknown && !isLacking && !isPaused && this.#sparePriority === SUCCESSOR;
  }

  #seekSuccessor({ id, revision, lease }: BacklogChanges['claims'][number]): void {
    const [worker, running] = [this.#byLease.get(lease), this.#backlog.get(id)];
    if (worker === undefined || running?.line === undefined || !this.#keepers.has(worker)) return;
    const isWanted = (): boolean =>
      running.claim?.createRevision === revision && this.#workers.has(worker) && this.#maySucceed;
    if (!isWanted()) return;
    void this.#successorIn(running.line).then((place) => {
      if (place === undefined || !isWanted() || this.#offerOf(place.id) !== undefined) return;
      // One write has added the job and its place. The entry stays outside the backlog, because the job is not ready.
      const entry = Object.assign(new BacklogJob(place.id, true), { modRevision: place.revision, priority: SUCCESSOR });
      this.#offer(worker, 'spares', entry, id);
      this.#respond();
    });
  }

  #permitsOf(periodMs: number): Permits {
    const permits = this.#permits.get(periodMs) ?? new Permits(this.#store.random());
    this.#permits.set(periodMs, permits);
    return permits;
  }

  /** Returns false without a job, or without a permit for it. */
  #offer(worker: Applicant, kind: 'offers' | 'spares', entry: BacklogJob | undefined, follows = ''): boolean {
    if (entry === undefined) return false;
    const { id, modRevision } = entry;
    const permit = worker.permits === 0 ? 0 : this.#permitsOf(worker.periodMs).reserve(worker.permits, id);
    if (permit === undefined) return false;
    entry.isOffered = true;
    this.#backlog.review(entry);
    const open = kind === 'spares' && this.#keepers.has(worker) ? this.#spares : this.#offers;
    open.set(id, { entry, worker, permit, madeMs: this.#store.clock.nowMs(), claimsBefore: this.#claimsSeen });
    const { alone, shared, wasAlone } = crashesOf(entry);
    this.#newsFor(worker)[kind].push({ id, modRevision, alone, shared, wasAlone, permit, follows });
    return true;
  }

  /** A frozen worker would get its lapsed jobs back whenever the sound workers are busy for a moment, so those do not suit it. */
  #suits(worker: Applicant, { id }: BacklogJob): boolean {
    return !this.#declined.get(id)?.has(worker) && !(this.#silent.has(worker) && this.#lapsed.get(id)?.has(worker));
  }

  #firstFor(worker: Applicant): BacklogJob | undefined {
    const { ready, isPaused } = this.#backlog;
    return isPaused ? undefined : ready.first((job) => this.#suits(worker, job));
  }

  /** Returns the first ready job that the worker may get, or after lost races, another near the front. */
  #next(worker: Applicant): BacklogJob | undefined {
    const first = this.#firstFor(worker);
    const lacksPermit = worker.permits > 0 && this.#permitsOf(worker.periodMs).size >= worker.permits;
    if (first === undefined || lacksPermit || this.#overdue.has(first)) return first;
    return this.#spread.choose(first, (job) => this.#suits(worker, job));
  }

  #offerOf(id: string): Offer | undefined {
    return this.#offers.get(id) ?? this.#spares.get(id);
  }

  #end({ entry, worker, permit }: Offer): void {
    this.#offers.delete(entry.id);
    this.#spares.delete(entry.id);
    this.#permits.get(worker.periodMs)?.release(permit);
    entry.isOffered = false;
    this.#backlog.review(entry);
  }

  /** Ends the job's offer if this worker has it, and returns whether it had. */
  #endOwn(id: string, worker: Applicant): boolean {
    const offer = this.#offerOf(id);
    if (offer?.worker === worker) this.#end(offer);
    return offer?.worker === worker;
  }

  /** Ends an offer and tells its worker, which gets another spare in place of one. */
  #recall(offer: Offer | undefined): void {
    if (offer === undefined) return;
    const { entry, worker } = offer;
    if (this.#spares.has(entry.id) && entry.priority !== SUCCESSOR) count(this.#unprovided, worker, 1);
    const { withdrawn, spares } = this.#newsFor(worker);
    const unsent = spares.findIndex(({ id }) => id === entry.id);
    if (unsent === -1) withdrawn.push(entry.id);
    else spares.splice(unsent, 1);
    this.#end(offer);
  }

  /** Tells every worker that counts on a job that it has changed. */
  #withdraw(id: string): void {
    for (const worker of this.#lapsed.get(id) ?? []) this.#newsFor(worker).withdrawn.push(id);
    this.#lapsed.delete(id);
    this.#declined.delete(id);
    this.#recall(this.#offerOf(id));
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
    this.#watchTime();
    for (const [worker, news] of this.#news) {
      this.#news.delete(worker);
      if (!this.#workers.has(worker)) continue;
      worker.receive({ revision: this.#backlog.revision, ...news }, (request) => this.#hear(worker, request));
    }
  }
}

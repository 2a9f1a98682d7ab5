/**
 * A dispatcher's outstanding offers. An offer of one job to one worker has one record, in one of five states:
 *
 *     open        A free slot is about to claim the job.
 *     spare       Prefetched: a busy slot will claim the job in the write of its result.
 *     successor   Like a spare, but the job is not ready: it is next in the group of the slot's running job.
 *     lapsed      Expired: other workers may get the job, but this one may still count on it.
 *     declined    Like a lapsed offer, and this worker does not get the job again.
 *
 *     spare, successor -- taken --> open -- unused for too long --> lapsed
 *     any state -- declined --> declined -- returned --> lapsed
 *
 * An offer in the first three states *holds* its job and a permit, so that no other worker gets them. Such an offer
 * ends when the worker claims or returns the job, or the dispatcher withdraws it. Every offer ends when its job changes
 * or its worker leaves.
 */
import type { DispatchWorker } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import type { Backlog } from './backlog.js';
import type { BacklogJob } from './backlog-job.js';
import { Permits } from './permits.js';

export type OfferState = 'open' | 'spare' | 'successor' | 'lapsed' | 'declined';

/** A worker, as its dispatcher knows it. */
export interface WorkerState extends DispatchWorker {
  /** Revision of the worker's latest claim. */
  claimedRevision: number;
  /** True if the worker has let an offer expire, and has sent nothing since. */
  isUnresponsive: boolean;
}

export interface Offer {
  readonly job: BacklogJob;
  readonly worker: WorkerState;
  /** The permit of the rate limit, or 0. */
  readonly permit: number;
  /** Number of claims that the dispatcher had seen before this offer. */
  readonly claimsBefore: number;
  state: OfferState;
  /** Time at which the offer entered its state, in milliseconds. */
  sinceMs: number;
}

export function reservesJob({ state }: Offer): boolean {
  return state !== 'lapsed' && state !== 'declined';
}

export class OfferTable {
  /** The offers in each state, oldest first. */
  readonly byState: Readonly<Record<OfferState, Set<Offer>>> = {
    open: new Set(),
    spare: new Set(),
    successor: new Set(),
    lapsed: new Set(),
    declined: new Set(),
  };
  readonly #store: BasicStore;
  readonly #backlog: Backlog;
  readonly #byJob = new Map<string, Map<WorkerState, Offer>>();
  /** The permits of each `perMs`. Workers differ in it during a deploy that changes the limit. */
  readonly #permits = new Map<number, Permits>();

  constructor(store: BasicStore, backlog: Backlog) {
    this.#store = store;
    this.#backlog = backlog;
  }

  /** Number of records in memory. */
  get size(): number {
    let size = this.reservedCount + this.byState.lapsed.size + this.byState.declined.size;
    for (const permits of this.#permits.values()) size += 1 + permits.size;
    return size;
  }

  /** Number of offers that reserve their job, so that no other worker gets it. */
  get reservedCount(): number {
    return this.byState.open.size + this.byState.spare.size + this.byState.successor.size;
  }

  get(id: string, worker: WorkerState): Offer | undefined {
    return this.#byJob.get(id)?.get(worker);
  }

  ofJob(id: string): readonly Offer[] {
    return [...(this.#byJob.get(id)?.values() ?? [])];
  }

  reservingOfferOf(id: string): Offer | undefined {
    return this.ofJob(id).find(reservesJob);
  }

  permitsOf(periodMs: number): Permits {
    const permits = this.#permits.get(periodMs) ?? new Permits(this.#store.random());
    this.#permits.set(periodMs, permits);
    return permits;
  }

  /**
   * Makes an offer that reserves its job, replacing the worker's expired one. Returns undefined if no permit is free.
   */
  add(job: BacklogJob, worker: WorkerState, state: OfferState, claimsBefore: number): Offer | undefined {
    const permit = worker.permits === 0 ? 0 : this.permitsOf(worker.periodMs).reserve(worker.permits, job.id);
    if (permit === undefined) return undefined;
    const earlier = this.get(job.id, worker);
    if (earlier !== undefined) this.end(earlier);
    const offer = { job, worker, permit, claimsBefore, state, sinceMs: this.#store.clock.nowMs() };
    this.byState[state].add(offer);
    this.#byJob.set(job.id, (this.#byJob.get(job.id) ?? new Map<WorkerState, Offer>()).set(worker, offer));
    job.isOffered = true;
    this.#backlog.updateReadiness(job);
    return offer;
  }

  /** Changes an offer's state. An offer that has released its job must not reserve it again. */
  move(offer: Offer, state: OfferState): void {
    const wasHolding = reservesJob(offer);
    this.byState[offer.state].delete(offer);
    this.byState[state].add(offer);
    offer.state = state;
    offer.sinceMs = this.#store.clock.nowMs();
    if (wasHolding && !reservesJob(offer)) this.#release(offer);
  }

  end(offer: Offer): void {
    const others = this.#byJob.get(offer.job.id);
    if (others?.delete(offer.worker) && others.size === 0) this.#byJob.delete(offer.job.id);
    this.byState[offer.state].delete(offer);
    if (reservesJob(offer)) this.#release(offer);
  }

  endAllOf(worker: WorkerState): void {
    for (const offers of Object.values(this.byState)) {
      for (const offer of offers) if (offer.worker === worker) this.end(offer);
    }
  }

  #release({ job, worker, permit }: Offer): void {
    this.#permits.get(worker.periodMs)?.release(permit);
    job.isOffered = false;
    this.#backlog.updateReadiness(job);
  }
}

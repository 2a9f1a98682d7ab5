/**
 * A worker's side of the dispatch protocol: finds a dispatcher, asks it for jobs, and holds its offers until slots take
 * them.
 */

import { backoffMs, jittered } from '@quorate/common/backoff';
import type { DispatchResponse, JobOffer, JobRevision } from '@quorate/proto';
import type { DispatchWorker, SendToDispatcher } from '@quorate/store/backend/backend';
import { BasicStore } from '@quorate/store/basic-store';
import { pause } from '@quorate/store/common/clock';
import { type LinkedSignal, linkSignals } from '@quorate/store/common/signals';
import { dispatchLocally } from '../dispatch/dispatcher.js';

/**
 * Milliseconds for which an offer waits for a free slot, unless it is prefetched. Another worker may be idle by then.
 */
const OFFER_HOLD_MS = 100;
/** Pause in milliseconds before the member is asked again. It doubles with each failure. */
const PAUSE_MS = 25;
const PAUSE_MS_MAX = 5_000;
/**
 * Number of failures in a row after which a worker dispatches for itself. A proxy may forward only etcd's own services.
 */
const FAILURES_MAX = 8;
/**
 * Milliseconds after which a member that has refused is asked again. It may have been upgraded, or have capacity by
 * then.
 */
const RETRY_AFTER_REFUSAL_MS = 600_000;

export interface OffersDependencies {
  /** Whether a slot is still occupied with the job. */
  isBusyWith(id: string): boolean;
  /** Takes note of the claims in a response. */
  onResponse(response: DispatchResponse, isFirst: boolean): void;
  fill(): void;
  fail(error: unknown): void;
}

/** The state of the stream to one dispatcher. */
interface DispatcherStream {
  readonly ask: SendToDispatcher;
  readonly isRemote: boolean;
  /** Number of offers that were requested and have not arrived. */
  wanted: number;
  claimedRevision: number;
  unsent:
    | {
        wanted: number;
        spares: number;
        taken: string[];
        declined: string[];
        returned: string[];
        skipped: JobRevision[];
      }
    | undefined;
}

type WorkerRegistration = Omit<DispatchWorker, 'receive'>;

export class Offers {
  readonly #store: BasicStore;
  readonly #deps: OffersDependencies;
  /** The offers that wait for a slot, oldest first. */
  readonly #waitingOffers = new Map<
    string,
    { readonly offer: JobOffer; readonly sinceMs: number; readonly isSpare: boolean }
  >();
  /** The offers of jobs that are next in the group of a running job, by their own ids. */
  readonly #successors = new Map<string, JobOffer>();
  /** The ids of the jobs that the dispatcher does not offer to this worker for now. */
  readonly #declined = new Set<string>();
  #link: DispatcherStream | undefined;
  #isAsking = false;
  #hasTimer = false;

  constructor(store: BasicStore, deps: OffersDependencies) {
    this.#store = store;
    this.#deps = deps;
  }

  /**
   * Keeps in touch with a dispatcher until the signal is aborted: the member's if possible, and else one in this
   * process.
   */
  async follow(registration: WorkerRegistration, signal: AbortSignal): Promise<void> {
    const store = this.#store;
    const { dispatch } = BasicStore.backendOf(store);
    if (dispatch === undefined) return await this.#followLocal(registration, signal);

    let localDispatch: LinkedSignal | undefined;
    let failures = 0;
    const onConnected = (): void => {
      localDispatch?.abort();
      localDispatch?.end();
      localDispatch = undefined;
      failures = 0;
    };

    while (!signal.aborted) {
      const isRefused = await this.#runStream(registration, true, signal, dispatch, onConnected).then(
        () => false,
        () => true,
      );
      if (localDispatch === undefined && (isRefused || failures >= FAILURES_MAX)) {
        localDispatch = linkSignals(signal);
        this.#followLocal(registration, localDispatch.signal).catch((error: unknown) => this.#deps.fail(error));
      }

      const pauseMs = isRefused ? RETRY_AFTER_REFUSAL_MS : backoffMs(failures++, PAUSE_MS, PAUSE_MS_MAX);
      await pause(store.clock, jittered(pauseMs, store.random()), signal);
    }
  }

  /**
   * Returns the offer to use next. If there is none, asks for enough to fill `freeSlots`. A dispatcher in this process
   * responds at once.
   */
  first(freeSlots: number): JobOffer | undefined {
    const link = this.#link;
    if (link !== undefined && this.#waitingOffers.size === 0 && freeSlots > link.wanted) {
      this.#requestOf(link).wanted += freeSlots - link.wanted;
      link.wanted = freeSlots;
      this.#isAsking = true;
      if (!link.isRemote) this.#send(link);
      this.#isAsking = false;
    }
    return this.#waitingOffers.values().next().value?.offer;
  }

  /** Returns the offer of the job that follows a running one in its group, unless another job is on offer. */
  successorOf(id: string): JobOffer | undefined {
    if (this.#waitingOffers.size > 0) return undefined;
    for (const offer of this.#successors.values()) if (offer.follows === id) return offer;
    return undefined;
  }

  /**
   * Removes an offer that a slot claims. Asks a remote dispatcher to prefetch another job, so that the slot knows its
   * next job in time.
   */
  take({ id, follows }: JobOffer): void {
    const link = this.#link;
    if (link !== undefined && this.#waitingOffers.get(id)?.isSpare !== false) this.#requestOf(link).taken.push(id);
    if (link?.isRemote && follows === '') this.#requestOf(link).spares += 1;
    this.drop(id);
  }

  drop(id: string): void {
    this.#waitingOffers.delete(id);
    this.#successors.delete(id);
  }

  /** Gives an offer back, and gets other jobs instead until accept(). */
  decline(id: string): void {
    this.drop(id);
    this.#declined.add(id);
    if (this.#link === undefined) return;
    const request = this.#requestOf(this.#link);
    request.declined.push(id);
    request.returned = request.returned.filter((other) => other !== id);
  }

  accept(id: string): void {
    if (this.#declined.delete(id) && !this.#waitingOffers.has(id)) this.#return(id);
  }

  returnAll(): void {
    for (const id of [...this.#waitingOffers.keys(), ...this.#successors.keys()]) this.#return(id);
  }

  claimed(revision: number): void {
    if (this.#link !== undefined) this.#link.claimedRevision = revision;
  }

  /** Reports that no slot is occupied with the job any more. */
  release(id: string): void {
    this.accept(id);
    for (const offer of this.#successors.values()) if (offer.follows === id) this.#return(offer.id);
  }

  skip(job: JobRevision): void {
    if (this.#link !== undefined) this.#requestOf(this.#link).skipped.push(job);
  }

  async #followLocal(registration: WorkerRegistration, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#runStream(registration, false, signal, (worker) => dispatchLocally(this.#store, worker, signal));
    }
  }

  async #runStream(
    registration: WorkerRegistration,
    isRemote: boolean,
    signal: AbortSignal,
    dispatch: (worker: DispatchWorker, signal: AbortSignal) => Promise<void>,
    onConnected?: () => void,
  ): Promise<void> {
    let link: DispatcherStream | undefined;
    const receive = (response: DispatchResponse, ask: SendToDispatcher): void => {
      if (signal.aborted) return;
      const isFirst = link === undefined;
      link ??= { ask, isRemote, wanted: 0, claimedRevision: 0, unsent: undefined };
      if (isFirst) {
        onConnected?.();
        this.#switchTo(link);
      }

      link.wanted -= response.offers.length;
      this.#receive(response, isFirst);
    };

    try {
      await dispatch({ ...registration, receive }, signal);
    } finally {
      if (link === this.#link) this.#switchTo(undefined);
    }
  }

  #switchTo(link: DispatcherStream | undefined): void {
    this.#link = link;
    this.#waitingOffers.clear();
    this.#successors.clear();
    this.#declined.clear();
  }

  #receive(response: DispatchResponse, isFirst: boolean): void {
    for (const id of response.withdrawn) this.drop(id);
    for (const offer of response.offers) this.#hold(offer, false);
    for (const offer of response.spares) this.#hold(offer, true);
    this.#deps.onResponse(response, isFirst);
    // A local dispatcher responds while the worker is still choosing a job, so defer the call.
    if (this.#isAsking) void Promise.resolve().then(() => this.#deps.fill());
    else this.#deps.fill();
  }

  #hold(offer: JobOffer, isSpare: boolean): void {
    const { id, follows } = offer;
    // A handler may run on for hours after its job was lost, as in an outage. The worker's other slots need jobs
    // meanwhile.
    if (this.#deps.isBusyWith(id)) this.decline(id);
    else if (follows === '') this.#waitingOffers.set(id, { offer, sinceMs: this.#store.clock.nowMs(), isSpare });
    else if (this.#deps.isBusyWith(follows)) this.#successors.set(id, offer);
    else this.#return(id);
    if (!isSpare) this.#returnAfter(OFFER_HOLD_MS);
  }

  #return(id: string): void {
    this.drop(id);
    if (this.#link !== undefined) this.#requestOf(this.#link).returned.push(id);
  }

  #returnAfter(delayMs: number): void {
    if (this.#hasTimer) return;
    this.#hasTimer = true;
    this.#store.clock.after(delayMs, () => this.#returnStale(), true);
  }

  /** The offers go back together, so that they keep their order. Prefetched jobs stay, and may overtake them. */
  #returnStale(): void {
    this.#hasTimer = false;
    const waiting = [...this.#waitingOffers.values()].filter(({ isSpare }) => !isSpare);
    if (waiting[0] === undefined) return;
    const leftMs = Math.floor(waiting[0].sinceMs + OFFER_HOLD_MS - this.#store.clock.nowMs());
    if (leftMs > 0) return this.#returnAfter(leftMs);
    for (const { offer } of waiting) this.#return(offer.id);
  }

  /** Returns the pending request to the dispatcher. It collects all changes until the next microtask. */
  #requestOf(link: DispatcherStream): NonNullable<DispatcherStream['unsent']> {
    if (link.unsent === undefined) {
      link.unsent = { wanted: 0, spares: 0, taken: [], declined: [], returned: [], skipped: [] };
      void Promise.resolve().then(() => this.#send(link));
    }
    return link.unsent;
  }

  #send(link: DispatcherStream): void {
    const { unsent, claimedRevision } = link;
    link.unsent = undefined;
    // The previous release's dispatcher offers no job in advance without `keepsSpares`.
    if (unsent !== undefined) link.ask({ ...unsent, claimedRevision, keepsSpares: true });
  }
}

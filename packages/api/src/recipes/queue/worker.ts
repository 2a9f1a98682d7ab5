/**
 * A queue's worker. It claims the jobs that a dispatcher offers (offers.ts), and runs them in up to `parallel` *slots*. A slot that knows
 * its next job claims it in the transaction that records the last one's result.
 */
import type { DispatchResponse, JobOffer } from '@quorate/proto';
import { checks } from '../../arguments/kinds.js';
import { shown } from '../../arguments/values.js';
import { StoreError } from '../../common/errors.js';
import { type Linked, linked, onAbort } from '../../common/signals.js';
import type { BasicStore } from '../../store/basic-store.js';
import type { Lease } from '../../store/leases.js';
import { deadlineOf } from '../deadline.js';
import { warn } from '../retry.js';
import { Attempt, type Workplace } from './attempt.js';
import { type Choice, type Claim, Claims, type DoneJob } from './claims.js';
import { Isolation, type Neighbour } from './isolation.js';
import { type Company, jobIn } from './keys.js';
import { Offers, type OffersOwner } from './offers.js';
import { type JobHandler, WORK, type WorkedQueue, type WorkOptions } from './options.js';
import { OwnClaims } from './own-claims.js';
import { Presence } from './presence.js';
import { Steps, type Taken } from './steps.js';
import { Suspects } from './suspects.js';

export async function work<Type>(
  store: BasicStore,
  queue: WorkedQueue<Type>,
  given: JobHandler<Type>,
  options?: WorkOptions<Type>,
): Promise<void> {
  const taken = checks.optionsOf('work', options, WORK);
  const { parallel = 1, ttlMs = 10_000, graceMs = 0, signal, deadlineMs, onFailure } = taken;
  const handler = checks.callback<JobHandler<Type>>()('handler', given);
  const ends = linked(signal, store.draining);
  const interrupted = linked(store.closing);
  const cleanUps = [() => ends.end(), () => interrupted.end()];
  onAbort(ends.signal, () => {
    if (graceMs === 0) interrupted.abort(ends.signal.reason);
    else cleanUps.push(store.clock.after(graceMs, () => interrupted.abort(ends.signal.reason), true));
  });
  const deadline = deadlineOf(store, queue.keys.name, ends, deadlineMs);
  const claims = new Claims(store, queue);
  const place = {
    store,
    queue,
    claims,
    handler,
    onFailure,
    interrupted: interrupted.signal,
    hooks: new Set<Promise<void>>(),
  };
  try {
    await new Worker(place, parallel, ttlMs, ends).run(deadline.clear);
    deadline.throwIfMissed();
  } finally {
    for (const end of [deadline.clear, ...cleanUps]) end();
  }
}

/** Number of crashes after which a job runs alone. One crash is too common a thing to slow all of a process's jobs down for. */
const SUSPECT_CRASHES = 2;
/** Shortest pause in milliseconds for a job whose result could not be recorded. */
const DROPPED_MS = 10_000;

class Worker<Type> implements Neighbour, OffersOwner {
  readonly parallel: number;
  readonly periodMs: number;
  readonly #place: Workplace<Type>;
  readonly #ends: Linked;
  readonly #offers: Offers;
  readonly #ownClaims = new OwnClaims();
  readonly #presence: Presence;
  readonly #isolation: Isolation;
  readonly #suspects: Suspects;
  readonly #steps: Steps;
  readonly #slots = new Set<Promise<void>>();
  /** The jobs that slots are claiming, running or recording, by id. Isolation knows a job by the object that is kept here. */
  readonly #busy = new Map<string, object>();
  readonly #attempts = new Map<string, Attempt<Type>>();
  /** The jobs with this worker's claim that no slot knows of, because a response was lost. No other worker can run them. */
  readonly #orphans = new Set<string>();
  #problem: { readonly error: unknown } | undefined;

  constructor(place: Workplace<Type>, parallel: number, ttlMs: number, ends: Linked) {
    this.parallel = parallel;
    this.periodMs = Math.ceil(place.queue.rateLimit?.perMs ?? 0);
    this.#place = place;
    this.#ends = ends;
    this.#offers = new Offers(place.store, this);
    this.#presence = new Presence(place, { parallel, ttlMs });
    this.#suspects = new Suspects(place.store, place.queue.keys, this, this.#offers);
    this.#steps = new Steps(place.claims);
    this.#isolation = Isolation.of(place.store);
  }

  /** Runs jobs until the worker is stopped. Calls `reached` when the store has responded. */
  async run(reached: () => void): Promise<void> {
    const { store, queue, hooks } = this.#place;
    const { signal } = this.#ends;
    this.#isolation.join(this);
    const forget = store.hold(async () => {
      const abandoned = Array.from(this.#attempts.values(), (attempt) => attempt.abandon());
      // A handler that outlasts close() keeps this method from reaching its end.
      if (abandoned.length > 0) await Promise.all([...abandoned, this.#giveBackUnknown()]);
    });
    const onLease = ({ id: lease }: Lease, held: AbortSignal): void => {
      reached();
      const permits = queue.rateLimit?.count ?? 0;
      const application = { queue: queue.keys.name, lease, permits, periodMs: this.periodMs };
      this.#offers.follow(application, held).catch(this.fail);
    };
    await this.#presence.keep(signal, onLease).catch(this.fail);
    this.#isolation.withdraw(this);
    await Promise.all(this.#slots);
    forget();
    this.#isolation.leave(this);
    await this.#giveBackUnknown();
    await Promise.all([this.#presence.end(), ...hooks]);
    if (this.#problem !== undefined) throw this.#problem.error;
  }

  async #giveBackUnknown(): Promise<void> {
    const { lease } = this.#presence;
    // After an error, the claims end with the lease.
    if (lease === undefined || this.#problem !== undefined) return;
    await this.#place.claims.giveBackUnknown(lease, this.#busy).catch(() => {});
  }

  fill(): void {
    this.#arrange();
    while (this.#slots.size < this.parallel) {
      const claiming = this.#recover() ?? this.#takeNext();
      if (claiming === undefined) return;
      this.#isolation.enter();
      const slot = this.#occupy(claiming)
        .catch(this.fail)
        .then(() => {
          this.#slots.delete(slot);
          this.#isolation.exit();
          this.fill();
        });
      this.#slots.add(slot);
    }
  }

  readonly fail = (error: unknown): void => {
    this.#problem ??= { error };
    this.#ends.abort();
  };

  isBusyWith(id: string): boolean {
    return this.#busy.has(id);
  }

  see(response: DispatchResponse, isFirst: boolean): void {
    this.#ownClaims.apply(response, isFirst);
    if (isFirst) this.#suspects.forgetAll();
    for (const id of response.withdrawn) this.#suspects.forget(id);
    if (isFirst) for (const id of [...this.#attempts.keys(), ...this.#orphans]) this.#review(id);
    for (const { id } of response.claims) this.#review(id);
  }

  /** Compares what the slots know of a job's claim with what the dispatcher has reported. */
  #review(id: string): void {
    const attempt = this.#attempts.get(id);
    if (attempt !== undefined && this.#ownClaims.isLost(id, attempt.claim.revision)) attempt.onClaimLost();
    if (this.#ownClaims.revisionOf(id) === undefined || this.#busy.has(id)) this.#orphans.delete(id);
    else this.#orphans.add(id);
  }

  /** The lease for new jobs; undefined while none may start. */
  get #lease(): Lease | undefined {
    return this.#ends.signal.aborted ? undefined : this.#presence.lease;
  }

  /** Begins to read a claim whose response was lost, if there is one. */
  #recover(): Promise<Claim | undefined> | undefined {
    const [id] = this.#orphans;
    const lease = id !== undefined && this.#isolation.isOpen ? this.#lease : undefined;
    if (id === undefined || lease === undefined) return undefined;
    const revision = this.#ownClaims.revisionOf(id);
    this.#orphans.delete(id);
    this.#busy.set(id, {});
    this.#offers.drop(id);
    return this.#place.claims.recover(id, lease).then((claim) => {
      if (claim === undefined) this.#release(id, revision);
      return claim;
    });
  }

  /** Begins to claim the next job, if any may start now. */
  #takeNext(): Promise<Claim | undefined> | undefined {
    const choice = this.#choose(false);
    return choice && this.#take(choice);
  }

  /** Advances the isolation of crashing jobs, and returns whether a job may start. If none may, the offers go back for other workers. */
  #arrange(): boolean {
    const lease = this.#lease;
    if (lease !== undefined) this.#suspects.pursue(lease);
    const mayStart = this.#isolation.isOpen || this.#isolation.isClearedFor(this);
    if (!mayStart) this.#offers.returnAll();
    return mayStart;
  }

  /** Chooses the job for a free slot, or for one that `isRecording` its result. */
  #choose(isRecording: boolean, successor?: JobOffer): Choice | undefined {
    const [isolation, offers, lease] = [this.#isolation, this.#offers, this.#lease];
    if (lease === undefined) return undefined;
    while (this.#arrange()) {
      const freeSlots = isolation.isOpen ? this.parallel - this.#slots.size + Number(isRecording) : 1;
      const offer = successor ?? offers.first(freeSlots);
      if (offer === undefined) return undefined;
      if (!this.#isSuspect(offer)) {
        isolation.withdraw(this);
        return this.#choiceOf(offer, lease, isolation.isSingle ? 'alone' : 'shared');
      }
      // The process may be idle once this slot has recorded its result.
      if (isRecording) return undefined;
      if (isolation.mayRequest && isolation.isIdle) isolation.request(this);
      if (isolation.isClearedFor(this)) {
        isolation.hold(offer);
        return this.#choiceOf(offer, lease, 'alone');
      }
      this.#suspects.decline(offer.id);
    }
    return undefined;
  }

  #choiceOf(offer: JobOffer, lease: Lease, company: Company): Choice {
    const { id, modRevision, permit, follows } = offer;
    this.#offers.take(offer);
    this.#busy.set(id, offer);
    this.#orphans.delete(id);
    return { id, lease, company, crashes: offer, modRevision, permit, isSuccessor: follows !== '' };
  }

  #isSuspect({ alone, shared }: JobOffer): boolean {
    // The last attempt must run alone. A job with only one attempt does not run again, and so need not hold up the others.
    return alone + shared >= (this.#place.queue.attempts === SUSPECT_CRASHES ? SUSPECT_CRASHES - 1 : SUSPECT_CRASHES);
  }

  /** Runs jobs in one slot, as long as another is on offer. */
  async #occupy(first: Promise<Claim | undefined>): Promise<void> {
    let claim = await first;
    while (claim !== undefined) claim = await this.#advance(claim);
  }

  /** Runs a job, records its result, and claims the next one. */
  async #advance(claim: Claim): Promise<Claim | undefined> {
    const { claims } = this.#place;
    let next: Choice | undefined;
    let taken = 'apart' as Taken;
    this.#offers.claimed(claim.revision);
    const choose = (maySucceed: boolean): Choice | undefined => {
      claims.slots.delete(claim);
      // A job whose claim response was lost gets the slot first, or it would wait for the end of the backlog.
      if (this.#orphans.size === 0)
        next = this.#choose(true, maySucceed ? this.#offers.successorOf(claim.id) : undefined);
      return next;
    };
    claims.slots.set(claim, { choose, taken: (won) => (taken = won) });
    await this.#attempt(claim, async (done) => {
      // The write below deletes the claim. The dispatcher's report of that deletion must not count as the loss of the job.
      this.#attempts.delete(claim.id);
      const chosen = choose(true);
      if (chosen !== undefined) taken = await this.#steps.take({ ...done, next: chosen });
      if (taken === 'apart') await claims.finish(done);
    });
    claims.slots.delete(claim);
    this.#release(claim.id, claim.revision);
    if (next === undefined) return undefined;
    // The release may have revealed a claim whose response was lost, which another slot can run.
    this.fill();
    // Only the write of the result could pass the group lock to the group's next job.
    if (taken === 'apart' && next.isSuccessor) taken = undefined;
    if (taken === undefined) this.#release(next.id);
    return taken === 'apart' ? await this.#take(next) : taken;
  }

  async #take(choice: Choice): Promise<Claim | undefined> {
    const { claims } = this.#place;
    try {
      const claim = await claims.take(choice, this.#ends.signal);
      if (claim !== undefined) return claim;
    } catch (error) {
      const isInvalid = error instanceof StoreError && error.kind === 'invalid';
      if (isInvalid && error.code === 'lease-not-found') this.#presence.lose(choice.lease);
      else if (isInvalid) this.#skip(choice, error);
      else this.fail(error);
    }
    this.#release(choice.id);
    return undefined;
  }

  /** Runs a claimed job, and calls `finish` if it is done. */
  async #attempt(claim: Claim, finish: (done: DoneJob) => Promise<void>): Promise<void> {
    const { claims } = this.#place;
    const { id } = claim;
    const job = jobIn(claim.stored);
    try {
      if (job === undefined) this.#skip(claim, 'its value is not a job');
      if (job === undefined || this.#ends.signal.aborted) return await claims.giveBack(claim);
      const attempt = new Attempt(this.#place, claim, job, finish);
      this.#attempts.set(id, attempt);
      this.#review(id);
      await attempt.run();
    } catch (error) {
      await this.#drop(claim, error);
    } finally {
      this.#attempts.get(id)?.end();
      this.#attempts.delete(id);
    }
  }

  /** Leaves a key as it is, because it may belong to the application. */
  #skip({ id, modRevision }: Choice, reason: unknown): void {
    this.#offers.skip({ id, revision: modRevision });
    warn(`a worker skips the key ${shown(id)} below ${this.#place.queue.keys.of('jobs', '')}`, reason);
  }

  async #drop(claim: Claim, error: unknown): Promise<void> {
    const { queue, claims } = this.#place;
    warn(`the job ${shown(claim.id)} of ${queue.keys.name} could not be recorded`, error);
    await claims.drop(claim, Math.max(queue.retryAfterMs, DROPPED_MS)).catch(this.fail);
  }

  /** Forgets a job that no longer occupies a slot, and its claim that was written at `revision`. */
  #release(id: string, revision = 0): void {
    this.#isolation.release(this.#busy.get(id) as object);
    this.#busy.delete(id);
    this.#ownClaims.end(id, revision);
    this.#offers.release(id);
    this.#review(id);
  }
}

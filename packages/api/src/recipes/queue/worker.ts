/**
 * A queue's worker. It follows the queue's keys (backlog.ts) and runs jobs in up to `parallel` *slots*. A slot records one job as done and
 * claims the next in the same transaction, so a busy worker makes at most one request per job.
 */
import { checks } from '../../arguments/kinds.js';
import { prefixRange } from '../../arguments/selection.js';
import { shown } from '../../arguments/values.js';
import { StoreError } from '../../common/errors.js';
import { octets } from '../../common/octets.js';
import { type Linked, linked, onAbort } from '../../common/signals.js';
import { BasicStore } from '../../store/basic-store.js';
import type { Lease } from '../../store/leases.js';
import { deadlineOf } from '../deadline.js';
import { isGap, persist, warn } from '../retry.js';
import { Attempt, type Workplace } from './attempt.js';
import { Backlog, type Changes, type Entry } from './backlog.js';
import { type Choice, type Claim, Claims, type Crashes } from './claims.js';
import { Isolation, type Neighbour } from './isolation.js';
import { jobIn, type KeyState, type StoredJob } from './keys.js';
import { type JobHandler, WORK, type WorkedQueue, type WorkOptions } from './options.js';
import { Presence } from './presence.js';
import { Steps, type Taken } from './steps.js';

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
  const claims = new Claims(store, queue.keys, queue.memory);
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

/** Most ready jobs that a worker skips. A worker skips more after each race that it loses, so that workers want different jobs. */
const SKIPPED_MAX = 256;
/** Number of crashes after which a job runs alone. One crash is too common a thing to slow all of a process's jobs down for. */
const SUSPECT_CRASHES = 2;
/** Shortest pause in milliseconds for a job whose result could not be recorded. */
const DROPPED_MS = 10_000;
/** Number of leftover marks that one transaction deletes. etcd allows 128 operations. */
const SWEPT_MAX = 100;

const KEYS_ONLY = { keysOnly: true, previous: false, noPut: false, noDelete: false } as const;

class Worker<Type> implements Neighbour {
  readonly parallel: number;
  readonly #place: Workplace<Type>;
  readonly #ends: Linked;
  readonly #backlog: Backlog;
  readonly #presence: Presence;
  readonly #isolation: Isolation;
  readonly #steps: Steps;
  readonly #slots = new Set<Promise<void>>();
  readonly #attempts = new Map<Entry, Attempt<Type>>();
  #sweeping: Promise<void> = Promise.resolve();
  #skipped = 0;
  #problem: { readonly error: unknown } | undefined;

  constructor(place: Workplace<Type>, parallel: number, ttlMs: number, ends: Linked) {
    this.parallel = parallel;
    this.#place = place;
    this.#ends = ends;
    this.#backlog = new Backlog(place.queue.keys, (claim) => claim.lease === this.#presence.lease?.id);
    this.#presence = new Presence(place, { parallel, ttlMs });
    this.#steps = new Steps(place.claims);
    this.#isolation = Isolation.of(place.store);
  }

  /** Runs jobs until the worker is stopped. Calls `reached` when the store has responded. */
  async run(reached: () => void): Promise<void> {
    const { signal } = this.#ends;
    this.#isolation.join(this);
    const forget = this.#place.store.hold(async () => {
      await Promise.all(Array.from(this.#attempts.values(), (attempt) => attempt.abandon()));
    });
    const present = this.#presence.keep(signal, () => this.fill()).catch(this.#stop);
    await this.#follow(reached).catch(this.#stop);
    this.#isolation.withdraw(this);
    await Promise.all([...this.#slots, present, this.#sweeping]);
    forget();
    this.#isolation.leave(this);
    // After an error, the claims end with the lease.
    await this.#giveBackUnknown().catch(() => {});
    await Promise.all([this.#presence.end(), ...this.#place.hooks]);
    if (this.#problem !== undefined) throw this.#problem.error;
  }

  fill(): void {
    while (this.#slots.size < this.parallel) {
      const choice = this.#choose();
      if (choice === undefined) return;
      this.#isolation.enter();
      const slot = this.#occupy(choice)
        .catch(this.#stop)
        .then(() => {
          this.#slots.delete(slot);
          this.#isolation.exit();
          this.fill();
        });
      this.#slots.add(slot);
    }
  }

  /** Gives back the claims whose responses were lost. Their jobs have not started, but the end of the lease would count as their crash. */
  async #giveBackUnknown(): Promise<void> {
    const { store, claims } = this.#place;
    const { lease } = this.#presence;
    if (!claims.mayHoldUnknown || lease === undefined || this.#problem !== undefined) return;
    const { signal } = lease;
    const read = await persist(store, signal, async () => {
      const changes = await this.#backlog.read(store, { signal });
      await this.#backlog.lookUp(store, { signal }, () => {});
      return changes;
    });
    for (const entry of read?.entries ?? []) {
      const claim = entry.claim?.lease === lease.id && (await claims.take(choiceOf(entry, lease, false), signal));
      if (claim) await claims.giveBack(claim);
    }
  }

  readonly #stop = (error: unknown): void => {
    this.#problem ??= { error };
    this.#ends.abort();
  };

  /** Keeps the backlog up to date until the worker stops. */
  async #follow(reached: () => void): Promise<void> {
    const { store } = this.#place;
    const { signal } = this.#ends;
    const backlog = this.#backlog;
    while (!signal.aborted) {
      try {
        const read = await persist(store, signal, () => backlog.read(store, { signal }));
        if (read === undefined) return;
        reached();
        this.#see(read);
        await this.#watch();
      } catch (error) {
        if (!isGap(error)) throw error;
        backlog.forgetRevisions();
      }
    }
  }

  /** Watches the keys without their values, which store.watch() cannot do. */
  async #watch(): Promise<void> {
    const { store, queue } = this.#place;
    const backlog = this.#backlog;
    const ends = linked(this.#ends.signal);
    const settings = { ...KEYS_ONLY, startRevision: backlog.revision + 1, signal: ends.signal };
    try {
      for await (const { events } of BasicStore.backendOf(store).watch(
        prefixRange(octets(queue.keys.prefix)),
        settings,
      )) {
        const last = events.at(-1);
        if (last !== undefined) this.#see(backlog.apply(events, last.keyValue.modRevision));
        // The first pages are read once the watch has begun, so that a compaction meanwhile leaves no gap.
        if (backlog.isLacking) await this.#readMore();
      }
    } finally {
      ends.abort();
      ends.end();
    }
  }

  /** Reads what the backlog lacks of a long queue. The slots go on meanwhile, and the events wait. */
  async #readMore(): Promise<void> {
    const { store } = this.#place;
    const { signal } = this.#ends;
    const see = (changes: Changes): void => this.#see(changes);
    await persist(store, signal, async () => {
      await this.#backlog.lookUp(store, { signal }, see);
      while (this.#backlog.isLacking) await this.#backlog.extend(store, { signal }, see);
    });
  }

  #see({ entries, leftovers }: Changes): void {
    for (const entry of entries) this.#review(entry);
    for (let from = 0; from < leftovers.length; from += SWEPT_MAX) this.#sweep(leftovers.slice(from, from + SWEPT_MAX));
    this.fill();
  }

  #sweep(marks: readonly KeyState[]): void {
    this.#sweeping = this.#sweeping.then(() => this.#place.claims.sweep(marks, this.#ends.signal)).catch(this.#stop);
  }

  /** Decides whether a job is ready, or whether this worker has lost it. */
  #review(entry: Entry): void {
    const { claim } = entry;
    if (entry.isBusy) {
      const attempt = this.#attempts.get(entry);
      const revision = attempt?.claim.revision ?? Number.POSITIVE_INFINITY;
      if (this.#backlog.revision >= revision && claim?.createRevision !== revision) attempt?.lose();
      return;
    }
    // A claim with this worker's lease stems from a request whose response was lost. No other worker can run that job.
    const isFree = claim === undefined ? !entry.isDelayed : claim.lease === this.#presence.lease?.id;
    const isNew = entry.changedRevision > entry.afterRevision && entry.modRevision !== entry.skippedRevision;
    if (entry.isKnown && entry.addedRevision > 0 && isFree && isNew) this.#backlog.ready.add(entry);
    else this.#backlog.ready.delete(entry);
    this.#backlog.prune(entry);
  }

  /** Chooses the job to claim next, if any may start now. */
  #choose(): Choice | undefined {
    const isolation = this.#isolation;
    const { lease } = this.#presence;
    const isWorking = lease !== undefined && !this.#backlog.isPaused && !this.#ends.signal.aborted;
    const first = isWorking ? this.#backlog.ready.at(0) : undefined;
    const isSuspect = first !== undefined && this.#isSuspect(first);
    if (!isSuspect) isolation.withdraw(this);
    if (first === undefined || lease === undefined) return undefined;
    if (isSuspect ? !isolation.request(this, first) : !isolation.isOpen) return undefined;
    const entry = isSuspect ? first : this.#near(first);
    this.#backlog.ready.delete(entry);
    entry.isBusy = true;
    return choiceOf(entry, lease, isSuspect || isolation.isSingle);
  }

  /** Returns the first ready job, or another of the same priority if this worker has lost races. */
  #near(first: Entry): Entry {
    if (this.#skipped === 0) return first;
    const other = this.#backlog.ready.at(
      Math.floor(this.#place.store.random() * Math.min(this.#skipped + 1, this.#backlog.ready.size)),
    );
    return other?.priority === first.priority && !this.#isSuspect(other) ? other : first;
  }

  #isSuspect(entry: Entry): boolean {
    if (entry.alone === undefined && entry.shared === undefined) return false;
    const { alone, shared } = crashesOf(entry);
    // The last attempt must run alone. A job with only one attempt does not run again, and so need not hold up the others.
    return alone + shared >= (this.#place.queue.attempts === SUSPECT_CRASHES ? SUSPECT_CRASHES - 1 : SUSPECT_CRASHES);
  }

  /** Runs jobs in one slot, as long as each is done and another is ready. */
  async #occupy(first: Choice): Promise<void> {
    let claim = await this.#take(first);
    while (claim !== undefined) claim = await this.#advance(claim);
  }

  /** Runs a job. If it is done, records that and claims the next one. */
  async #advance(claim: Claim): Promise<Claim | undefined> {
    let next: Choice | undefined;
    let taken = 'apart' as Taken;
    await this.#attempt(claim, async (job) => {
      // The step ends the claim, which is no loss to the attempt.
      this.#attempts.delete(claim.entry);
      next = this.#choose();
      if (next !== undefined) taken = await this.#steps.take({ claim, job, next });
      if (taken === 'apart') await this.#place.claims.finish(claim, job);
    });
    this.#release(claim, claim.revision);
    if (next === undefined) return undefined;
    return taken === 'apart' ? await this.#take(next) : this.#raced(next, taken);
  }

  async #take(choice: Choice): Promise<Claim | undefined> {
    const { entry, lease } = choice;
    try {
      return this.#raced(choice, await this.#place.claims.take(choice, this.#ends.signal));
    } catch (error) {
      const isInvalid = error instanceof StoreError && error.kind === 'invalid';
      if (isInvalid && error.code === 'lease-not-found') this.#presence.lose(lease);
      else if (isInvalid) this.#skip(choice, error);
      else this.#stop(error);
      this.#release(choice, entry.afterRevision);
      return undefined;
    }
  }

  /** Takes note of the result of a claim. A job that the worker did not get is not tried again until it changes. */
  #raced(choice: Choice, claim: Claim | undefined): Claim | undefined {
    const skipped = claim === undefined ? 2 * this.#skipped + 1 : this.#skipped - 1;
    this.#skipped = Math.max(0, Math.min(skipped, SKIPPED_MAX));
    if (claim === undefined) this.#release(choice, choice.changedRevision);
    return claim;
  }

  /** Runs a claimed job, and calls `finish` if it is done. */
  async #attempt(claim: Claim, finish: (job: StoredJob) => Promise<void>): Promise<void> {
    const { claims } = this.#place;
    const { entry } = claim;
    const job = jobIn(claim.stored);
    try {
      if (job === undefined) this.#skip(claim, 'its value is not a job');
      if (job === undefined || this.#ends.signal.aborted) return await claims.giveBack(claim);
      const attempt = new Attempt(this.#place, claim);
      this.#attempts.set(entry, attempt);
      this.#review(entry);
      await attempt.run(job, () => finish(job));
    } catch (error) {
      await this.#drop(claim, error);
    } finally {
      this.#attempts.get(entry)?.end();
      this.#attempts.delete(entry);
    }
  }

  /** Leaves a key as it is, because it may belong to the application. */
  #skip({ entry, modRevision }: Choice, reason: unknown): void {
    entry.skippedRevision = modRevision;
    warn(`a worker skips the key ${shown(entry.id)} below ${this.#place.queue.keys.of('jobs', '')}`, reason);
  }

  async #drop(claim: Claim, error: unknown): Promise<void> {
    const { queue, claims } = this.#place;
    warn(`the job ${shown(claim.entry.id)} of ${queue.keys.name} could not be recorded`, error);
    await claims.drop(claim, Math.max(queue.retryAfterMs, DROPPED_MS)).catch(this.#stop);
  }

  /** Ends the worker's dealings with a job. The backlog may lag, so the job counts as ready only after a change later than `revision`. */
  #release({ entry }: Choice, revision: number): void {
    entry.isBusy = false;
    entry.afterRevision = revision;
    this.#isolation.release(entry);
    this.#review(entry);
  }
}

/** `runsAlone` applies to a new claim. A claim that the worker holds already has its mark. */
function choiceOf(entry: Entry, lease: Lease, runsAlone: boolean): Choice {
  const heldRevision = entry.claim?.createRevision ?? 0;
  const isAlone = heldRevision > 0 ? entry.alone?.modRevision === heldRevision : runsAlone;
  const { modRevision, changedRevision } = entry;
  const company = isAlone ? 'alone' : 'shared';
  return { entry, lease, company, crashes: crashesOf(entry), modRevision, changedRevision, heldRevision };
}

const NO_CRASHES: Crashes = { alone: 0, shared: 0, wasAlone: false };

/** Counts a job's crashes. The start that belongs to a present claim is none. */
function crashesOf({ alone, shared, claim }: Entry): Crashes {
  if (alone === undefined && shared === undefined) return NO_CRASHES;
  const count = (mark: KeyState | undefined): number =>
    mark === undefined ? 0 : mark.version - (mark.modRevision === claim?.createRevision ? 1 : 0);
  const wasAlone = count(alone) > 0 && (count(shared) === 0 || (alone?.modRevision ?? 0) > (shared?.modRevision ?? 0));
  return { alone: count(alone), shared: count(shared), wasAlone: wasAlone && claim === undefined };
}

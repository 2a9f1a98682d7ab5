/**
 * A copy of a queue's state without the jobs' values: which jobs exist, and which are claimed or delayed. A dispatcher offers jobs
 * from the copy, which lags behind the store.
 *
 * The copy holds only the front of a long queue: the waiting jobs before its *horizon*, and the jobs with a claim or a crash. The horizon
 * moves on when few jobs are ready (pages.ts), and back when many are. Any other job is read when an event shows that it may be ready.
 */
import type { JobRevision } from '@quorate/proto';
import type { CallOptions } from '../../../arguments/call-options.js';
import type { WatchEvent } from '../../../store/backend.js';
import type { BasicStore } from '../../../store/basic-store.js';
import { type KeyName, type KeyState, type QueueKeys, stateOf } from '../keys.js';
import { PAGES_MAX, Pages } from './pages.js';
import { byPriorityAndAge, NOT_READY, type Rank, type Ranked, ReadyJobs } from './ready-jobs.js';

/** Most jobs that are read at a time with their values. */
const LOOKUPS_MAX = 16;
/** The horizon before the first job. */
const FRONT: Rank = { priority: Number.MAX_SAFE_INTEGER, rankRevision: 0 };

/** The keys of one job. */
export class BacklogJob implements Ranked {
  readonly id: string;
  /** Revision at which the job was added; 0 if only other keys have this id. */
  addedRevision = 0;
  /** Revision at which the job's value was last written. */
  modRevision = 0;
  priority = 0;
  isDelayed = false;
  /** Whether the job waits for its turn in its group. */
  isBehind = false;
  claim: KeyState | undefined;
  ranked: KeyState | undefined;
  alone: KeyState | undefined;
  shared: KeyState | undefined;
  heapIndex: number = NOT_READY;
  /** The `modRevision` at which a worker has found that it cannot run this key. */
  skippedRevision = 0;
  isOffered = false;
  /** False if only the claim and the crashes are certain, because the job's other keys have not been read. */
  isKnown: boolean;

  constructor(id: string, isKnown: boolean) {
    this.id = id;
    this.isKnown = isKnown;
  }

  get rankRevision(): number {
    return this.ranked?.modRevision ?? this.addedRevision;
  }

  get isHeldBack(): boolean {
    return this.isDelayed || this.isBehind;
  }

  get isWaiting(): boolean {
    return this.addedRevision > 0 && this.claim === undefined && !this.isDelayed;
  }
}

/** The changes of one read or one batch of events. */
export interface BacklogChanges {
  readonly entries: Iterable<BacklogJob>;
  /** Marks that have outlived their job, because a process of release 0.3.0 has finished it. */
  readonly leftovers: KeyState[];
  /** The claims that have begun, and with the revision 0, those that have ended. */
  readonly claims: (JobRevision & { readonly lease: bigint })[];
  readonly permits: { readonly periodMs: number; readonly permit: number; readonly isTaken: boolean }[];
  readonly groups: { readonly line: string; readonly hasTurn: boolean }[];
}

type See = (changes: BacklogChanges) => Promise<void>;

function noChanges(): BacklogChanges {
  return { entries: [], leftovers: [], claims: [], permits: [], groups: [] };
}

export class Backlog {
  /** Fewest jobs in a page. Tests lower the number. */
  static pageJobs = 10_000;
  /** Revision up to which the copy is complete. */
  revision = 0;
  isPaused = false;
  /** The jobs that may be offered. An entry is taken out before it changes, because a change may alter its rank. */
  readonly ready: ReadyJobs<BacklogJob> = new ReadyJobs();
  readonly #keys: QueueKeys;
  #pageJobs: number;
  readonly #entries = new Map<string, BacklogJob>();
  /** The entries that must be read, because they may be ready. */
  readonly #unknown = new Set<BacklogJob>();
  #changes = noChanges();
  /** True once a job may have no entry. */
  #isPartial = false;
  /** The rank from which waiting jobs may have no entry. */
  #horizon: Rank | undefined;
  /** Number of ready jobs beyond which the horizon moves back. */
  #readyMax: number;

  /** With Infinity as `pageJobs`, the copy is always whole. */
  constructor(keys: QueueKeys, pageJobs: number = Backlog.pageJobs) {
    this.#keys = keys;
    this.#pageJobs = pageJobs;
    this.#readyMax = 2 * pageJobs;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Reads the present state. Call this once, before everything else. */
  async read(store: BasicStore, call: CallOptions): Promise<BacklogChanges> {
    const keys = this.#keys;
    const [claims, jobs] = await Promise.all([
      // The claims are read with their values, because etcd 3.7 leaves out the lease together with the value.
      store.kv.range({ prefix: keys.of('claims', ''), ...call }),
      store.kv.range({ prefix: keys.of('jobs', ''), countOnly: true, ...call }),
    ]);
    const { revision } = claims;
    const isLong = jobs.count > this.#pageJobs;
    const prefixes = [keys.mark('alone', ''), keys.mark('shared', ''), keys.paused, keys.permits];
    if (!isLong) prefixes.push(keys.of('jobs', ''), keys.of('delays', ''), keys.behind(''), keys.priorities);
    const others = await Promise.all(
      prefixes.map((prefix) => store.kv.range({ prefix, revision, keysOnly: true, ...call })),
    );
    this.#isPartial = isLong;
    this.#horizon = isLong ? FRONT : undefined;
    for (const { keyValues } of [claims, ...others]) for (const found of keyValues) this.#see(stateOf(found), true);
    return this.#changed(revision, undefined);
  }

  /** Whether lookUp() or extend() has something to read. */
  get isLacking(): boolean {
    return this.#unknown.size > 0 || (this.#horizon !== undefined && this.ready.size < this.#pageJobs / 4);
  }

  /** Reads the jobs that events have named. No event may be applied meanwhile. */
  async lookUp(store: BasicStore, call: CallOptions, see: See): Promise<void> {
    const pages = new Pages(store, this.#keys, this.#pageJobs, this.revision, call);
    while (this.#unknown.size > 0) {
      const entries: BacklogJob[] = [];
      for (const entry of this.#unknown) if (entries.push(entry) === LOOKUPS_MAX) break;
      const jobs = await Promise.all(entries.map(({ id }) => pages.job(id)));
      for (const entry of entries)
        Object.assign(entry, { addedRevision: 0, isDelayed: false, isBehind: false, isKnown: true });
      for (const found of jobs.flat()) this.#see(found, true);
      await see(this.#changed(this.revision, entries));
    }
  }

  /** Moves the horizon on until enough jobs are ready, if few are. No event may be applied meanwhile. */
  async extend(store: BasicStore, call: CallOptions, see: See): Promise<void> {
    if (this.#horizon === undefined || !this.isLacking) return;
    // The first page is short, so that the first job starts soon.
    if (this.#horizon !== FRONT) {
      const { count } = await store.kv.range({ prefix: this.#keys.of('jobs', ''), countOnly: true, ...call });
      this.#pageJobs = Math.max(this.#pageJobs, Math.floor(count / PAGES_MAX));
      this.#readyMax = 2 * this.#pageJobs;
    }
    const pages = new Pages(store, this.#keys, this.#pageJobs, this.revision, call);
    const priorities = await pages.priorities(this.#horizon.priority);
    for (const priority of priorities) {
      let from: number | undefined = this.#horizon.priority === priority ? this.#horizon.rankRevision : 0;
      while (from !== undefined) {
        if (this.ready.size >= this.#pageJobs / 2) return;
        const { jobs, next } = await pages.page(priority, from, priorities);
        this.#horizon =
          next === undefined ? { priority: priority - 1, rankRevision: 0 } : { priority, rankRevision: next };
        await see(
          this.#changed(
            this.revision,
            jobs.flatMap((job) => this.#admit(job) ?? []),
          ),
        );
        from = next;
      }
    }
    if (priorities.length < this.#pageJobs) this.#horizon = undefined;
  }

  *claimsOf(lease: bigint): Generator<JobRevision> {
    for (const { id, claim } of this.#entries.values())
      if (claim?.lease === lease) yield { id, revision: claim.createRevision };
  }

  /** Leaves a key alone until its value changes. */
  skip(id: string, modRevision: number): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.skippedRevision = modRevision;
    this.review(entry);
  }

  /** Lets a new worker try the skipped keys. It may be of a later release, or have other options. */
  forgetSkips(): void {
    for (const { id, skippedRevision } of this.#entries.values()) if (skippedRevision !== 0) this.skip(id, 0);
  }

  /** Decides whether a job is ready, and whether its entry is kept. */
  review(entry: BacklogJob): void {
    // A job that has been pruned and read again has a new entry.
    if (this.#entries.get(entry.id) !== entry) return;
    const isFree = entry.isKnown && entry.isWaiting && !entry.isBehind && !entry.isOffered;
    if (isFree && entry.modRevision !== entry.skippedRevision) this.ready.add(entry);
    else this.ready.delete(entry);
    this.prune(entry);
  }

  /** Applies the events of whole revisions. */
  apply(events: readonly WatchEvent[], revision: number): BacklogChanges {
    if (this.ready.size > this.#readyMax) this.#shorten();
    const changed = new Set<BacklogJob>();
    let hasPauseChanged = false;
    for (const { type, keyValue } of events) {
      const entry = this.#see(stateOf(keyValue), type === 'put');
      if (entry === 'pause') hasPauseChanged = true;
      else if (entry !== undefined) changed.add(entry);
    }
    return this.#changed(revision, hasPauseChanged ? undefined : changed);
  }

  /** Drops an entry that has no keys left, or that is far from the front. */
  prune(entry: BacklogJob): void {
    if (entry.isOffered || (entry.claim ?? entry.alone ?? entry.shared) !== undefined || this.#unknown.has(entry))
      return;
    if (entry.isKnown && (entry.addedRevision > 0 || entry.isHeldBack)) {
      const isBeyond = this.#horizon !== undefined && byPriorityAndAge(entry, this.#horizon) >= 0;
      if (!(entry.isHeldBack ? this.#entries.size > this.#pageJobs : isBeyond)) return;
      this.#isPartial = true;
    }
    this.ready.delete(entry);
    this.#entries.delete(entry.id);
  }

  /** Moves the horizon back, so that about one page of jobs is ready. */
  #shorten(): void {
    const ready = this.ready.sorted();
    const { priority, rankRevision } = ready[this.#pageJobs - 1] as BacklogJob;
    const horizon = { priority, rankRevision: rankRevision + 1 };
    if (this.#horizon === undefined || byPriorityAndAge(horizon, this.#horizon) < 0) this.#horizon = horizon;
    this.#isPartial = true;
    for (const entry of ready) this.prune(entry);
    this.#readyMax = this.ready.size + this.#pageJobs;
  }

  /** Makes the entry for the keys of a job in a page, unless the job has one. */
  #admit(job: readonly KeyState[]): BacklogJob | undefined {
    const id = this.#keys.parse(job[0]?.key ?? '')?.id;
    if (id === undefined || this.#entries.has(id)) return undefined;
    const entry = new BacklogJob(id, true);
    this.#entries.set(id, entry);
    for (const found of job) this.#see(found, true);
    return entry;
  }

  /** Completes a change of `some` entries, or of all. */
  #changed(revision: number, some: Iterable<BacklogJob> | undefined): BacklogChanges {
    this.revision = revision;
    const entries = some ?? [...this.#entries.values()];
    for (const entry of entries) {
      if (entry.isKnown) this.#dropLeftovers(entry);
      const mayRun = entry.claim === undefined && !entry.isHeldBack;
      if (!entry.isKnown && mayRun) this.#unknown.add(entry);
      else this.#unknown.delete(entry);
    }
    const changes = { ...this.#changes, entries };
    this.#changes = noChanges();
    return changes;
  }

  #see(found: KeyState, exists: boolean): BacklogJob | 'pause' | undefined {
    if (found.key === this.#keys.paused) {
      this.isPaused = exists;
      return 'pause';
    }
    const name = this.#keys.parse(found.key);
    if (name === undefined) {
      this.#seeOther(found.key, exists);
      return undefined;
    }
    let entry = this.#entries.get(name.id);
    if (entry === undefined) {
      entry = new BacklogJob(name.id, !this.#isPartial);
      this.#entries.set(name.id, entry);
    }
    this.ready.delete(entry);
    // The revision that adds or deletes a job writes all its other keys too.
    if (name.kind === 'jobs' && (!exists || found.version === 1)) entry.isKnown = true;
    // A page that was read after the wait had ended may have taken the job for one without a priority.
    const isMissed = name.kind === 'delays' ? !entry.isDelayed : name.kind === 'behind' && !entry.isBehind;
    if (isMissed && !exists && entry.addedRevision > 0) entry.isKnown = false;
    this.#record(entry, name, exists ? found : undefined);
    return entry;
  }

  #seeOther(key: string, exists: boolean): void {
    const { permits } = this.#keys;
    const line = this.#keys.lineIn(key);
    if (line !== undefined) this.#changes.groups.push({ line, hasTurn: exists && key === line });
    else if (key.startsWith(permits)) {
      const [periodMs = 0, permit = 0] = key.slice(permits.length).split('/', 2).map(Number);
      this.#changes.permits.push({ periodMs, permit, isTaken: exists });
    }
  }

  #claim(entry: BacklogJob, found: KeyState | undefined): void {
    const { id, claim } = entry;
    if (claim !== undefined) this.#changes.claims.push({ id, revision: 0, lease: claim.lease });
    if (found !== undefined) this.#changes.claims.push({ id, revision: found.createRevision, lease: found.lease });
    entry.claim = found;
  }

  #record(entry: BacklogJob, { kind, priority }: KeyName, found: KeyState | undefined): void {
    if (kind === 'jobs') {
      entry.addedRevision = found?.createRevision ?? 0;
      entry.modRevision = found?.modRevision ?? 0;
    } else if (kind === 'delays') entry.isDelayed = found !== undefined;
    else if (kind === 'behind') entry.isBehind = found !== undefined;
    else if (kind === 'claims') this.#claim(entry, found);
    else if (kind !== 'priority') entry[kind] = found;
    else if (priority === entry.priority) this.#rank(entry, found, found === undefined ? 0 : priority);
    else if (found !== undefined) {
      // A job has two such marks if its id was used before. The newer mark counts.
      const isNewer = found.modRevision > (entry.ranked?.modRevision ?? 0);
      const older = isNewer ? entry.ranked : found;
      if (older !== undefined) this.#changes.leftovers.push(older);
      if (isNewer) this.#rank(entry, found, priority);
    }
  }

  #rank(entry: BacklogJob, mark: KeyState | undefined, priority: number): void {
    entry.ranked = mark;
    entry.priority = priority;
  }

  /** Drops the marks that belong to an earlier job. A claim may fail until they are deleted, and that deletion counts as a change. */
  #dropLeftovers(entry: BacklogJob): void {
    const { ranked, alone, shared, addedRevision } = entry;
    const isLeft = (revision: number): boolean => addedRevision === 0 || revision < addedRevision;
    if (ranked !== undefined && addedRevision === 0) {
      this.#changes.leftovers.push(ranked);
      this.#rank(entry, undefined, 0);
    }
    if (alone !== undefined && isLeft(alone.createRevision)) {
      this.#changes.leftovers.push(alone);
      entry.alone = undefined;
    }
    if (shared !== undefined && isLeft(shared.createRevision)) {
      this.#changes.leftovers.push(shared);
      entry.shared = undefined;
    }
  }
}

/**
 * A copy of a queue's state without the jobs' values: which jobs exist, and which are claimed or delayed. A dispatcher offers jobs from the
 * copy, which lags behind the store.
 *
 * A job whose delay or claim ends is *requeued* at the back, and so is the next job of a group. That one rule makes the queue fair.
 *
 * The copy holds only the front of a long queue: the waiting jobs ranked before the *load boundary*, and the jobs that have a claim or a
 * crash, or were requeued. The boundary advances when few jobs are ready (pages.ts), and moves back when many are. Any other job is read
 * when an event shows that it may be ready.
 */
import type { JobRevision } from '@quorate/proto';
import type { CallOptions } from '../../../arguments/call-options.js';
import { textOf } from '../../../arguments/values.js';
import type { KeyValue, WatchEvent } from '../../../store/backend.js';
import type { BasicStore } from '../../../store/basic-store.js';
import { type KeyName, type KeyState, type QueueKeys, stateOf } from '../keys.js';
import { BacklogJob } from './backlog-job.js';
import { PAGES_MAX, Pages } from './pages.js';
import { byPriorityAndAge, hasRejoined, type Rank, ReadyJobs } from './ready-jobs.js';

/** Maximum jobs that are read at a time with their values. */
const LOOKUPS_MAX = 16;
/** Maximum pages of requeued jobs in memory, beside the queue's front. Further jobs fall back to the order in which they were added. */
const REJOINED_PAGES_MAX = 5;
/** Maximum number of remembered releases of group locks. Each is needed only until the group's next job gets the lock. */
const ENDED_TURNS_MAX = 2_000;
/** The rank before the first job: the load boundary while no page has been read. */
const FRONT: Rank = { priority: Number.MAX_SAFE_INTEGER, rankRevision: 0 };

/** The changes of one read or one batch of events. */
export interface BacklogChanges {
  readonly entries: Iterable<BacklogJob>;
  /** Marker keys that have outlived their job, because a process of an earlier release has finished it. */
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
  /** Minimum jobs in a page. Tests lower the number. */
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
  /** The revision at which each group's lock was last released, by group prefix, oldest first. */
  readonly #endedTurns = new Map<string, number>();
  /** The position key that was deleted last. If the same revision writes the group's lock key, that position's job holds the lock. */
  #leftPlace: KeyState | undefined;
  #changes = noChanges();
  /** True once a job may have no entry. */
  #isPartial = false;
  /** The rank from which waiting jobs may not have been loaded. Undefined once the queue has been read to its end. */
  #horizon: Rank | undefined;
  /** Number of ready jobs above which the last ones are dropped from memory. */
  #readyMax: number;

  /** With Infinity as `pageJobs`, the copy is always whole. */
  constructor(keys: QueueKeys, pageJobs: number = Backlog.pageJobs) {
    this.#keys = keys;
    this.#pageJobs = pageJobs;
    this.#readyMax = 2 * pageJobs;
  }

  get size(): number {
    return this.#entries.size + this.#endedTurns.size;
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
    if (!isLong)
      prefixes.push(
        keys.of('jobs', ''),
        keys.of('delays', ''),
        keys.behind(''),
        keys.mark('postponed', ''),
        keys.priorities,
      );
    const [others, lines] = await Promise.all([
      Promise.all(prefixes.map((prefix) => store.kv.range({ prefix, revision, keysOnly: true, ...call }))),
      isLong ? undefined : store.kv.range({ prefix: keys.groups, revision, ...call }),
    ]);
    this.#isPartial = isLong;
    this.#horizon = isLong ? FRONT : undefined;
    for (const { keyValues } of [claims, ...others]) for (const found of keyValues) this.#see(stateOf(found), true);
    for (const found of lines?.keyValues ?? []) this.#readTurn(found);
    return this.#changed(revision, undefined);
  }

  #readTurn({ key, value, modRevision }: KeyValue): void {
    const line = textOf(key);
    const entry = this.#keys.lineIn(line) === line ? this.#entries.get(textOf(value)) : undefined;
    if (entry === undefined) return;
    entry.line = line;
    entry.rejoinedRevision = modRevision;
  }

  /** Whether extend() has something to read. */
  get isLacking(): boolean {
    return this.#horizon !== undefined && this.#frontJobs < this.#pageJobs / 4;
  }

  /** Whether lookUp() has something to read. */
  get hasUnknown(): boolean {
    return this.#unknown.size > 0;
  }

  /** Number of ready jobs that come before the unread ones. */
  get #frontJobs(): number {
    return this.ready.size - Math.min(this.ready.rejoined, this.#rejoinedMax);
  }

  get #rejoinedMax(): number {
    return REJOINED_PAGES_MAX * Backlog.pageJobs;
  }

  get(id: string): BacklogJob | undefined {
    return this.#entries.get(id);
  }

  /** Reads a few of the jobs that events have named. Events go on meanwhile, and a job that they change is read again. */
  async lookUp(store: BasicStore, call: CallOptions, see: See): Promise<void> {
    const { revision } = this;
    const pages = new Pages(store, this.#keys, this.#pageJobs, revision, call);
    const entries: BacklogJob[] = [];
    for (const entry of this.#unknown) if (entries.push(entry) === LOOKUPS_MAX) break;
    const read = await Promise.all(entries.map(async (entry) => ({ entry, keys: await pages.job(entry.id) })));
    const current = read.filter(({ entry }) => entry.seenRevision <= revision);
    for (const { entry, keys } of current) {
      entry.addedRevision = 0;
      entry.isDelayed = false;
      entry.isBehind = false;
      entry.isKnown = true;
      for (const found of keys) this.#see(found, true);
    }
    await see(
      this.#changed(
        this.revision,
        current.map(({ entry }) => entry),
      ),
    );
  }

  /** Loads further pages until enough jobs are ready. No event may be applied meanwhile. */
  async extend(store: BasicStore, call: CallOptions, see: See): Promise<void> {
    if (this.#horizon === undefined) return;
    // The first page is short, so that the first job starts soon.
    const isFirst = this.#horizon === FRONT;
    if (!isFirst) {
      const { count } = await store.kv.range({ prefix: this.#keys.of('jobs', ''), countOnly: true, ...call });
      this.#pageJobs = Math.max(this.#pageJobs, Math.floor(count / PAGES_MAX));
      this.#readyMax = 2 * this.#pageJobs;
    }
    const pages = new Pages(store, this.#keys, this.#pageJobs, this.revision, call);
    const priorities = await pages.priorities(this.#horizon.priority);
    for (const priority of priorities) {
      let from: number | undefined = this.#horizon.priority === priority ? this.#horizon.rankRevision : 0;
      while (from !== undefined) {
        if (this.#frontJobs >= this.#pageJobs / 2) return;
        const { jobs, next } = await pages.page(priority, from, priorities);
        this.#horizon =
          next === undefined ? { priority: priority - 1, rankRevision: 0 } : { priority, rankRevision: next };
        await see(
          this.#changed(
            this.revision,
            jobs.flatMap((job) => this.#admit(job) ?? []),
          ),
        );
        // Workers may take the jobs as fast as they arrive. This loop would then read the whole queue in short pages.
        if (isFirst && next !== undefined) return;
        from = next;
      }
    }
    if (priorities.length < this.#pageJobs) this.#horizon = undefined;
  }

  *claimsOf(lease: bigint): Generator<JobRevision> {
    for (const { id, claim } of this.#entries.values())
      if (claim?.lease === lease) yield { id, revision: claim.createRevision };
  }

  /** Stops offering a job until its value changes. */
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
    if (this.#frontJobs > this.#readyMax) this.#shorten();
    const changed = new Set<BacklogJob>();
    let hasPauseChanged = false;
    for (const { type, keyValue } of events) {
      const entry = this.#see(stateOf(keyValue), type === 'put');
      if (entry === 'pause') hasPauseChanged = true;
      else if (entry !== undefined) {
        entry.seenRevision = keyValue.modRevision;
        changed.add(entry);
      }
    }
    return this.#changed(revision, hasPauseChanged ? undefined : changed);
  }

  /** Drops an entry that has no keys left, or that is far from the front. */
  prune(entry: BacklogJob): void {
    if (entry.isOffered || (entry.claim ?? entry.alone ?? entry.shared) !== undefined || this.#unknown.has(entry))
      return;
    if (entry.isKnown && (entry.addedRevision > 0 || entry.isHeldBack)) {
      const isBeyond = this.#horizon !== undefined && byPriorityAndAge(entry, this.#horizon) >= 0;
      const keepsTurn = hasRejoined(entry) && this.ready.rejoined <= this.#rejoinedMax;
      if (!(entry.isHeldBack ? this.#entries.size > this.#pageJobs : isBeyond && !keepsTurn)) return;
      this.#isPartial = true;
    }
    this.ready.delete(entry);
    this.#entries.delete(entry.id);
  }

  /** Moves the load boundary back, so that only about one page of ready jobs stays in memory. */
  #shorten(): void {
    const ready = this.ready.byAge();
    let rejoined = 0;
    const front = ready.filter((entry) => !hasRejoined(entry) || ++rejoined > this.#rejoinedMax);
    const { priority, rankRevision } = front[this.#pageJobs - 1] as BacklogJob;
    const horizon = { priority, rankRevision: rankRevision + 1 };
    if (this.#horizon === undefined || byPriorityAndAge(horizon, this.#horizon) < 0) this.#horizon = horizon;
    this.#isPartial = true;
    for (const entry of ready) this.prune(entry);
    this.#readyMax = this.#frontJobs + this.#pageJobs;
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

  /** Returns the collected changes, and notes which of `some` entries (default: all) must still be read. */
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
    if (name === undefined) return this.#seeOther(found, exists);
    const entry = this.#changing(name.id);
    // The revision that adds or deletes a job writes all its other keys too.
    if (name.kind === 'jobs' && (!exists || found.version === 1)) entry.isKnown = true;
    // The job's delay or group wait has ended, but its entry never knew of it. A page that was read since may have missed the job's
    // priority.
    const isMissed = name.kind === 'delays' ? !entry.isDelayed : name.kind === 'behind' && !entry.isBehind;
    if (isMissed && !exists && entry.addedRevision > 0) entry.isKnown = false;
    if (!exists && (name.kind === 'delays' || name.kind === 'claims')) entry.rejoinedRevision = found.modRevision;
    this.#record(entry, name, exists ? found : undefined);
    return entry;
  }

  /** Returns a job's entry, taken out of the ready jobs. */
  #changing(id: string): BacklogJob {
    let entry = this.#entries.get(id);
    if (entry === undefined) {
      entry = new BacklogJob(id, !this.#isPartial);
      this.#entries.set(id, entry);
    }
    this.ready.delete(entry);
    return entry;
  }

  #seeOther(found: KeyState, exists: boolean): BacklogJob | undefined {
    const { permits } = this.#keys;
    const line = this.#keys.lineIn(found.key);
    if (line !== undefined) {
      const entry = this.#seeLine(line, found, exists);
      this.#changes.groups.push({ line, hasTurn: entry !== undefined });
      return entry;
    }
    if (found.key.startsWith(permits)) {
      const [periodMs = 0, permit = 0] = found.key.slice(permits.length).split('/', 2).map(Number);
      this.#changes.permits.push({ periodMs, permit, isTaken: exists });
    }
    return undefined;
  }

  /** Applies an event on one of a group's keys. Returns the job that has acquired the group lock, if any. */
  #seeLine(line: string, found: KeyState, exists: boolean): BacklogJob | undefined {
    const [ended, place] = [this.#endedTurns, this.#leftPlace];
    if (found.key !== line) {
      if (!exists) this.#leftPlace = found;
    } else if (!exists) {
      ended.set(line, found.modRevision);
      if (ended.size > ENDED_TURNS_MAX) ended.delete(ended.keys().next().value as string);
    } else if (place?.modRevision === found.modRevision && place.key.startsWith(line)) {
      const entry = this.#changing(place.key.slice(line.length));
      entry.line = line;
      entry.rejoinedRevision = Math.max(entry.rejoinedRevision, ended.get(line) ?? 0);
      ended.delete(line);
      return entry;
    }
    return undefined;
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
      // A job has two priority markers if its id was used before. The newer one counts.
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

  /** Drops the markers of an earlier job with this id. A claim may fail until they are deleted, and that deletion counts as a change. */
  #dropLeftovers(entry: BacklogJob): void {
    const { ranked, addedRevision } = entry;
    if (ranked !== undefined && addedRevision === 0) {
      this.#changes.leftovers.push(ranked);
      this.#rank(entry, undefined, 0);
    }
    for (const kind of ['alone', 'shared', 'postponed'] as const) {
      const mark = entry[kind];
      // An import writes the `postponed` marker before its job.
      if (mark === undefined || (addedRevision > 0 && (kind === 'postponed' || mark.createRevision >= addedRevision)))
        continue;
      this.#changes.leftovers.push(mark);
      entry[kind] = undefined;
    }
  }
}

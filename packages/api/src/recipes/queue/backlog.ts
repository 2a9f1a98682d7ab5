/**
 * A copy of a queue's state without the jobs' values: which jobs exist, and which are claimed or delayed. A worker chooses its next job
 * from the copy. The copy lags behind the store, so a claim compares everything that the choice relied on.
 */
import type { CallOptions } from '../../arguments/call-options.js';
import { textOf } from '../../arguments/values.js';
import type { KeyValue, WatchEvent } from '../../store/backend.js';
import type { BasicStore } from '../../store/basic-store.js';
import type { KeyName, QueueKeys } from './keys.js';
import { NOT_READY, type Ranked, ReadyJobs } from './ready-jobs.js';

/** A claim or a mark. Unlike a KeyValue, it keeps no response in memory. */
export interface KeyState extends Omit<KeyValue, 'key' | 'value'> {
  readonly key: string;
}

/** The keys of one job. */
export class Entry implements Ranked {
  readonly id: string;
  /** Revision at which the job was added; 0 if only other keys have this id. */
  addedRevision = 0;
  /** Revision at which the job's value was last written. */
  modRevision = 0;
  /** Revision of the last change that could affect a claim of this job. */
  changedRevision = 0;
  priority = 0;
  isDelayed = false;
  claim: KeyState | undefined;
  ranked: KeyState | undefined;
  alone: KeyState | undefined;
  shared: KeyState | undefined;
  place: number = NOT_READY;
  /** The worker leaves the job alone until `changedRevision` exceeds this revision. */
  afterRevision = 0;
  /** The `modRevision` at which the worker has found that it cannot run this key. */
  skippedRevision = 0;
  /** True while the worker claims or runs the job. */
  isBusy = false;

  constructor(id: string) {
    this.id = id;
  }

  get isWaiting(): boolean {
    return this.addedRevision > 0 && this.claim === undefined && !this.isDelayed;
  }
}

/** The changes of one read or one batch of events. */
export interface Changes {
  readonly entries: Iterable<Entry>;
  /** Marks that have outlived their job, because a process of release 0.3.0 has finished it. */
  readonly leftovers: readonly KeyState[];
}

export class Backlog {
  /** Revision up to which the copy is complete. */
  revision = 0;
  isPaused = false;
  /** The jobs that the worker may claim. An entry is taken out before it changes, because a change may alter its rank. */
  readonly ready: ReadyJobs<Entry> = new ReadyJobs();
  readonly #keys: QueueKeys;
  readonly #entries = new Map<string, Entry>();
  #leftovers: KeyState[] = [];

  constructor(keys: QueueKeys) {
    this.#keys = keys;
  }

  /** Reads the present state. The entries keep their identity, so that a worker can read again while it runs jobs. */
  async read(store: BasicStore, call: CallOptions): Promise<Changes> {
    const keys = this.#keys;
    // The claims are read with their values, because etcd 3.7 leaves out the lease together with the value.
    const claims = await store.kv.range({ prefix: keys.of('claims', ''), ...call });
    const { revision } = claims;
    const others = await Promise.all(
      [keys.of('jobs', ''), keys.of('delays', ''), keys.own].map((prefix) =>
        store.kv.range({ prefix, revision, keysOnly: true, ...call }),
      ),
    );
    for (const entry of this.#entries.values()) {
      this.ready.delete(entry);
      Object.assign(entry, { addedRevision: 0, priority: 0, isDelayed: false });
      entry.claim = entry.ranked = entry.alone = entry.shared = undefined;
    }
    this.isPaused = false;
    for (const { keyValues } of [claims, ...others]) for (const found of keyValues) this.#see(found, true);
    return this.#changed(revision, undefined);
  }

  /** Forgets which jobs the worker leaves alone. After a restore, the revisions that say so may lie far in the future. */
  forgetRevisions(): void {
    for (const entry of this.#entries.values()) entry.afterRevision = entry.skippedRevision = 0;
  }

  /** Applies the events of whole revisions. */
  apply(events: readonly WatchEvent[], revision: number): Changes {
    const changed = new Set<Entry>();
    let hasPauseChanged = false;
    for (const { type, keyValue } of events) {
      const entry = this.#see(keyValue, type === 'put');
      if (entry === 'pause') hasPauseChanged = true;
      else if (entry !== undefined) changed.add(entry);
    }
    return this.#changed(revision, hasPauseChanged ? undefined : changed);
  }

  /** Drops an entry that has no keys left. */
  prune(entry: Entry): void {
    const isUsed = entry.addedRevision > 0 || entry.claim !== undefined || entry.isDelayed || entry.isBusy;
    if (!isUsed) this.#entries.delete(entry.id);
  }

  /** Completes a change of `some` entries, or of all. */
  #changed(revision: number, some: ReadonlySet<Entry> | undefined): Changes {
    this.revision = revision;
    const entries = some ?? [...this.#entries.values()];
    for (const entry of entries) {
      if (some === undefined) entry.changedRevision = revision;
      this.#dropLeftovers(entry);
    }
    const leftovers = this.#leftovers;
    this.#leftovers = [];
    return { entries, leftovers };
  }

  #see(found: KeyValue, exists: boolean): Entry | 'pause' | undefined {
    const key = textOf(found.key);
    if (key === this.#keys.paused) {
      this.isPaused = exists;
      return 'pause';
    }
    const name = this.#keys.parse(key);
    if (name === undefined) return undefined;
    let entry = this.#entries.get(name.id);
    if (entry === undefined) {
      entry = new Entry(name.id);
      this.#entries.set(name.id, entry);
    }
    this.ready.delete(entry);
    entry.changedRevision = found.modRevision;
    const { createRevision, modRevision, version, lease } = found;
    this.#record(entry, name, exists ? { key, createRevision, modRevision, version, lease } : undefined);
    return entry;
  }

  #record(entry: Entry, { kind, priority }: KeyName, found: KeyState | undefined): void {
    if (kind === 'jobs') {
      entry.addedRevision = found?.createRevision ?? 0;
      entry.modRevision = found?.modRevision ?? 0;
    } else if (kind === 'delays') entry.isDelayed = found !== undefined;
    else if (kind === 'claims') entry.claim = found;
    else if (kind !== 'priority') entry[kind] = found;
    else if (priority === entry.priority) this.#rank(entry, found, found === undefined ? 0 : priority);
    else if (found !== undefined) {
      // A job has two such marks if its id was used before. The newer mark counts.
      const isNewer = found.modRevision > (entry.ranked?.modRevision ?? 0);
      const older = isNewer ? entry.ranked : found;
      if (older !== undefined) this.#leftovers.push(older);
      if (isNewer) this.#rank(entry, found, priority);
    }
  }

  #rank(entry: Entry, mark: KeyState | undefined, priority: number): void {
    entry.ranked = mark;
    entry.priority = priority;
  }

  /** Drops the marks that belong to an earlier job. A claim may fail until they are deleted, and that deletion counts as a change. */
  #dropLeftovers(entry: Entry): void {
    const { ranked, alone, shared, addedRevision } = entry;
    const isLeft = (revision: number): boolean => addedRevision === 0 || revision < addedRevision;
    if (ranked !== undefined && addedRevision === 0) {
      this.#leftovers.push(ranked);
      this.#rank(entry, undefined, 0);
    }
    if (alone !== undefined && isLeft(alone.createRevision)) {
      this.#leftovers.push(alone);
      entry.alone = undefined;
    }
    if (shared !== undefined && isLeft(shared.createRevision)) {
      this.#leftovers.push(shared);
      entry.shared = undefined;
    }
  }
}

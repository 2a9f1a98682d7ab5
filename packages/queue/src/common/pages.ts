/**
 * Reads a long queue in the order in which its jobs start, one page at a time. The store has no index for that order,
 * because an index would cost each job another key. So the store sorts: the marker keys of one priority, or the jobs'
 * own keys for the priority 0.
 *
 * Quorate leaves out the delayed jobs, those behind others of their group, and those with a negative priority as it
 * sorts. etcd ignores that filter, so each page is filtered here too.
 */

import type { CallOptions } from '@quorate/store/arguments/call-options';
import { prefixRange } from '@quorate/store/arguments/selection';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue, RangeResult } from '@quorate/store/backend/backend';
import { Extension } from '@quorate/store/backend/extension';
import type { BasicStore } from '@quorate/store/basic-store';
import { keyIdOf, octets } from '@quorate/store/common/octets';
import { type KeyState, type QueueKeys, stateOf, unparsedJobIn } from './keys.js';
import { QueueReader } from './reader.js';

/**
 * Deadline of a read in milliseconds. Sorting a long queue may outlast a client's default, and would then be repeated
 * for ever.
 */
export const SORT_DEADLINE_MS = 120_000;
/**
 * Maximum pages into which a long queue is cut. The store sorts all jobs for each page, so this number bounds the cost
 * of one job.
 */
export const PAGES_MAX = 32;
/** Minimum keys in one read of the priorities. */
const MARKERS_PER_READ_MIN = 16;
/** Number of pages of jobs to skip, beyond which one scan of the queue costs less than sorting it for each page. */
const SKIPPED_PAGES_MAX = 8;
/** Maximum number of negative priorities whose jobs the store's filter, or a scan, can exclude at once. */
const EXCLUDED_PRIORITIES_MAX = 16;

/** Jobs of one priority, from one revision up to another. */
export interface JobPage {
  /** The keys of each job that has no delay: its own, and its markers. A marker may have outlived its job. */
  readonly jobs: readonly (readonly KeyState[])[];
  /** Revision from which the next page begins; undefined for the last page. */
  readonly next: number | undefined;
}

/** Keys in the order of their revisions. */
interface SortedKeys {
  readonly found: readonly KeyState[];
  readonly more: boolean;
}

/** The prefixes below which a job's id keeps the job out of a page, and the number of keys there. */
interface Exclusions {
  readonly prefixes: readonly string[];
  readonly count: number;
}

function mergeExclusions(one: Exclusions, other: Exclusions): Exclusions {
  return { prefixes: [...one.prefixes, ...other.prefixes], count: one.count + other.count };
}

/**
 * The reads of the jobs that one queue had at one revision. They see those jobs as they are now, because a compaction
 * may pass the revision long before the reads end. The events after the revision bring every later job, and repeat
 * every later change.
 */
export class PageReader {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #size: number;
  readonly #call: CallOptions;
  readonly #revision: number;
  readonly #filter: Extension;
  readonly #reader: QueueReader;

  constructor(store: BasicStore, keys: QueueKeys, size: number, revision: number, call: CallOptions) {
    this.#store = store;
    this.#filter = new Extension(store.clock);
    this.#keys = keys;
    this.#size = size;
    this.#revision = revision;
    this.#call = { deadlineMs: SORT_DEADLINE_MS, ...call };
    this.#reader = new QueueReader(store, keys, () => this.#call);
  }

  /** Returns the priorities in use from `highest` downwards, as many as a page has jobs. */
  async priorities(highest: number): Promise<readonly number[]> {
    const range = prefixRange(octets(this.#keys.priorities));
    let found = highest < 0 ? [] : [0];
    const cut = (): number[] => found.toSorted((one, other) => other - one).slice(0, this.#size);

    for (let [key, limit] = [range.key, MARKERS_PER_READ_MIN]; ; ) {
      const { keyValues, more } = await this.#reader.range({ ...range, key, limit });
      const names = keyValues.map((marker) => this.#keys.parse(decodeUtf8(marker.key)));
      const seen = new Set(names.map((name) => name?.priority ?? 0));
      for (const priority of seen) if (priority !== 0 && priority <= highest) found.push(priority);
      if (found.length > 2 * this.#size) found = cut();

      const last = keyValues.at(-1);
      if (!more || last === undefined) return cut();
      key = keyAfterPrefix(last.key, range.key.length);
      limit = Math.min(Math.max(MARKERS_PER_READ_MIN, 2 * seen.size), this.#size);
    }
  }

  /** Reads the oldest jobs of a priority, from a revision on. `priorities` is the result of priorities(). */
  async page(priority: number, from: number, priorities: readonly number[]): Promise<JobPage> {
    const lower = priority === 0 ? priorities.filter((each) => each < 0) : [];
    const canExclude = lower.length <= EXCLUDED_PRIORITIES_MAX && priorities.length < this.#size;
    const delays = await this.#exclusionsOf([this.#keys.of('delays', ''), this.#keys.behind('')]);
    const markers = await this.#exclusionsOf(canExclude ? lower.map((each) => this.#keys.priority(each, '')) : []);
    // A few priority markers are cheaper to read all at once than to look up for each job.
    const excludesLower = markers.count >= this.#size;
    const excluded = excludesLower ? mergeExclusions(delays, markers) : delays;

    const sorted = await this.#sortInStore(priority, from, this.#size, excluded);
    const page = await this.#pageOf(priority, sorted, excluded, priority === 0 && !excludesLower);

    const all = mergeExclusions(delays, markers);
    if (page.jobs.length > 0 || page.next === undefined || !canExclude || all.count <= SKIPPED_PAGES_MAX * this.#size) {
      return page;
    }
    return await this.#pageOf(priority, await this.#sortLocally(priority, page.next, all.prefixes), delays, false);
  }

  async #exclusionsOf(prefixes: readonly string[]): Promise<Exclusions> {
    const counts = await Promise.all(prefixes.map((prefix) => this.#count(prefix)));
    return { prefixes: prefixes.filter((_, at) => counts[at] !== 0), count: counts.reduce((sum, one) => sum + one, 0) };
  }

  /**
   * Reads the keys of one job, except for its claim and its crashes. Only the job's value gives the key of its priority
   * marker.
   */
  async job(id: string): Promise<readonly KeyState[]> {
    const keys = this.#keys;
    const job = await this.#store.kv.get(keys.of('jobs', id), this.#call);
    if (job === undefined || job.createRevision > this.#revision) return [];
    const priority = unparsedJobIn(job.value)?.priority ?? 0;
    const others = await this.#get([
      keys.of('delays', id),
      keys.behind(id),
      keys.marker('postponed', id),
      ...(priority === 0 ? [] : [keys.priority(priority, id)]),
    ]);
    return [stateOf(job), ...others.flatMap((found) => (found && found.modRevision <= this.#revision ? [found] : []))];
  }

  async #pageOf(
    priority: number,
    { found, more }: SortedKeys,
    excluded: Exclusions,
    mayHaveLower: boolean,
  ): Promise<JobPage> {
    const keys = this.#keys;
    const [first, last] = [found[0], found.at(-1)].map((state) => state && rankRevisionOf(priority, state));
    if (first === undefined || last === undefined) return { jobs: [], next: undefined };

    if (more && first === last) {
      // One transaction has added more jobs than a page holds.
      const all = await this.#sortInStore(priority, first, 0, excluded, last);
      const whole = await this.#pageOf(priority, all, excluded, priority === 0);
      return { jobs: whole.jobs, next: last + 1 };
    }

    const lower = mayHaveLower ? await this.#lowerBetween(first, last) : undefined;
    const start = this.#prefixOf(priority).length;
    let own = found.map((state) => ({ id: state.key.slice(start), state })).filter(({ id }) => !lower?.has(id));
    for (const prefix of excluded.prefixes) {
      const excludingKeys = await this.#get(own.map(({ id }) => prefix + id));
      own = own.filter((_, index) => excludingKeys[index] === undefined);
    }

    const jobs = priority === 0 ? [] : await this.#get(own.map(({ id }) => keys.of('jobs', id)));
    const hasPostponed = (await this.#count(keys.marker('postponed', ''))) > 0;
    const postponed = hasPostponed ? await this.#get(own.map(({ id }) => keys.marker('postponed', id))) : [];
    return {
      jobs: own.map(({ state }, index) => [state, jobs[index], postponed[index]].filter((key) => key !== undefined)),
      next: more ? last : undefined,
    };
  }

  /**
   * Returns the ids of the jobs with a negative priority that were added between two revisions. Higher priorities are
   * already loaded.
   */
  async #lowerBetween(minModRevision: number, maxModRevision: number): Promise<ReadonlySet<string | undefined>> {
    const range = prefixRange(octets(`${this.#keys.priorities}-`));
    const { keyValues } = await this.#reader.range({ ...range, minModRevision, maxModRevision });
    return new Set(keyValues.map(({ key }) => this.#keys.parse(decodeUtf8(key))?.id));
  }

  async #sortInStore(
    priority: number,
    from: number,
    limit: number,
    excluded: Exclusions,
    to = this.#revision,
  ): Promise<SortedKeys> {
    const order =
      priority === 0
        ? ({ sortTarget: 'CREATE', minCreateRevision: from, maxCreateRevision: to } as const)
        : ({ sortTarget: 'MOD', minModRevision: from, maxModRevision: to } as const);
    const range = prefixRange(octets(this.#prefixOf(priority)));
    const request = { ...range, ...order, sortOrder: 'ASCEND', limit } as const;

    // The filter costs the store a lookup for each job, so it pays only if the jobs to skip could fill a page.
    const others = (): Promise<RangeResult> =>
      this.#reader.range({ ...request, unlessUnder: excluded.prefixes.map(octets) });
    const filtered = excluded.count < this.#size ? undefined : await this.#filter.use(others);
    const { keyValues, more } = filtered ?? (await this.#reader.range(request));
    return { found: keyValues.map(stateOf), more };
  }

  /**
   * Like #sortInStore(), but sorts in this process, and leaves out each job whose id is also found below an `excluded`
   * prefix.
   */
  async #sortLocally(priority: number, from: number, excluded: readonly string[]): Promise<SortedKeys> {
    const others = excluded.map((prefix) => ({ ids: this.#ids(prefix), id: '' as string | undefined }));
    let [found, more] = [[] as KeyState[], false];
    const cut = (): void => {
      more ||= found.length > this.#size;
      found = found
        .toSorted((one, other) => rankRevisionOf(priority, one) - rankRevisionOf(priority, other))
        .slice(0, this.#size);
    };

    for await (const { id, keyValue } of this.#ids(this.#prefixOf(priority))) {
      for (const other of others) {
        while (other.id !== undefined && other.id < id) other.id = (await other.ids.next()).value?.id;
      }
      const rankRevision = rankRevisionOf(priority, keyValue);
      if (rankRevision < from || rankRevision > this.#revision || others.some((other) => other.id === id)) continue;
      if (found.push(stateOf(keyValue)) > 2 * this.#size) cut();
    }

    cut();
    return { found, more };
  }

  /** Yields the keys below a prefix. The ids have one character for each byte, so that they compare as the keys do. */
  async *#ids(prefix: string): AsyncGenerator<{ readonly id: string; readonly keyValue: KeyValue }, undefined> {
    const range = prefixRange(octets(prefix));
    for (let { key } = range; ; ) {
      const { keyValues, more } = await this.#reader.range({ ...range, key, limit: this.#size });
      for (const keyValue of keyValues) yield { id: keyIdOf(keyValue.key).slice(range.key.length), keyValue };
      const last = keyValues.at(-1);
      if (!more || last === undefined) return;
      key = Uint8Array.of(...last.key, 0);
    }
  }

  async #get(names: readonly string[]): Promise<readonly (KeyState | undefined)[]> {
    return (await this.#reader.get(names)).map((found) => found && stateOf(found));
  }

  async #count(prefix: string): Promise<number> {
    return (await this.#store.kv.range({ prefix, countOnly: true, ...this.#call })).count;
  }

  #prefixOf(priority: number): string {
    return priority === 0 ? this.#keys.of('jobs', '') : this.#keys.priority(priority, '');
  }
}

/** Returns the first key after all keys that share this key's prefix, up to its next slash from the index `from` on. */
export function keyAfterPrefix(key: Uint8Array, from: number): Uint8Array {
  const slash = key.indexOf(0x2f, from);
  if (slash !== -1) return prefixRange(key.subarray(0, slash + 1)).rangeEnd;
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Returns the revision that decides a job's rank within its priority. */
function rankRevisionOf(priority: number, found: Pick<KeyValue, 'createRevision' | 'modRevision'>): number {
  return priority === 0 ? found.createRevision : found.modRevision;
}

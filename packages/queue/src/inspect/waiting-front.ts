/**
 * Finds the first waiting jobs of a long queue without reading the others. The store has no index of their order, so
 * this file reads the jobs that are likely to be first: the oldest of the highest priorities, and the first of each
 * group. It orders them as it would the whole queue. Each read that was cut short gives a *bound*, which no unread job
 * can precede, and only the jobs before all bounds are returned.
 *
 * The result may be short or even empty, for example if all old jobs have been postponed. It is never out of order.
 */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { prefixRange } from '@quorate/store/arguments/selection';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import { Extension } from '@quorate/store/backend/extension';
import type { BasicStore } from '@quorate/store/basic-store';
import { octets } from '@quorate/store/common/octets';
import { type KeyState, type QueueKeys, stateOf, unparsedJobIn } from '../common/keys.js';
import { keyAfterPrefix, PageReader } from '../common/pages.js';
import { QueueReader } from '../common/reader.js';
import { frontsOf } from './group-jobs.js';
import { markerPrefixesOf, orderWaiting, type WaitingJob } from './waiting-order.js';

/** Number of keys in one read of the search for groups, and of jobs in one read with their values. */
const READ_KEYS = 16;
/** Number of held jobs, as a share of the limit, from which it pays that the store looks each job up to skip those. */
const SKIPPED_SHARE = 1 / 4;
/** Maximum number of groups, as a share of the limit, that are all read. */
const GROUPS_SHARE = 1 / 4;

/** Unread jobs have a lower priority, a later round, or have been ready only since `revision`. */
interface Bound {
  readonly priority: number;
  readonly round: number;
  readonly revision: number;
}

interface JobRecord {
  readonly id: string;
  readonly state: KeyState;
  readonly priority: number;
  readonly group: string | undefined;
}

function isBefore({ priority, round, job }: WaitingJob, bound: Bound): boolean {
  if (priority !== bound.priority) return priority > bound.priority;
  return round <= bound.round && job.readyRevision < bound.revision;
}

export class WaitingFront {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #limit: number;
  readonly #call: CallOptions;
  readonly #reader: QueueReader;

  /** `limit` is the rough number of jobs to read. */
  constructor(store: BasicStore, keys: QueueKeys, limit: number, call: CallOptions) {
    this.#store = store;
    this.#keys = keys;
    this.#limit = limit;
    this.#call = call;
    this.#reader = new QueueReader(store, keys, () => call);
  }

  async read(): Promise<{ readonly jobs: readonly WaitingJob[]; readonly isWhole: boolean }> {
    const [store, keys, limit] = [this.#store, this.#keys, this.#limit];
    const prefixes = markerPrefixesOf(keys);
    const [counts, priorities, allGroups] = await Promise.all([
      this.#reader.read(prefixes.map((prefix) => ({ ...prefixRange(octets(prefix)), countOnly: true }))),
      new PageReader(store, keys, limit, 0, this.#call).priorities(Number.POSITIVE_INFINITY),
      this.#allGroups(),
    ]);
    const withKeys = (least: number): string[] => prefixes.filter((_, at) => (counts[at]?.count ?? 0) >= least);

    // If there are too many groups to read them all, the oldest jobs must lead to the first ones.
    const [claims, delays, behind] = prefixes;
    const held = allGroups === undefined ? [claims, delays] : [claims, delays, behind];
    const skipped = withKeys(SKIPPED_SHARE * limit).filter((prefix) => held.includes(prefix));
    const oldest = await this.#oldest(priorities, skipped);

    // Only a job's value names its group and its priority.
    const needsValues = allGroups === undefined || priorities.some((priority) => priority !== 0);
    const candidates = await this.#records([...oldest.ids], needsValues);
    const groups = allGroups ?? new Set(candidates.flatMap(({ group }) => (group ? keys.groupPrefix(group) : [])));
    const fronts = await frontsOf(this.#reader, [...groups], limit);
    const members = fronts.flatMap((front) => front.members);
    const memberIds = new Set(members.map(({ id }) => id));
    const otherIds = [...memberIds].filter((id) => !oldest.ids.has(id));
    const records = [...candidates, ...(await this.#records(otherIds, needsValues))];

    const { jobs, lastByGroup } = orderWaiting(keys, await this.#statesOf(records, withKeys(1)), members);
    const bounds = [...oldest.bounds];
    for (const front of fronts.filter((one) => one.members.length < one.count)) {
      const { priority = Infinity, round = 0 } = lastByGroup.get(front.groupPrefix) ?? {};
      bounds.push({ priority: Math.min(priority, priorities[0] ?? 0), round, revision: Infinity });
    }

    // A job beyond the front of its group has an unknown turn, but that turn is past the group's bound.
    const known = jobs.filter(({ job }) => !job.isBlockedByGroup || memberIds.has(job.id));
    const [first] = bounds.toSorted(
      (one, other) => other.priority - one.priority || one.round - other.round || one.revision - other.revision,
    );
    return { jobs: first ? known.filter((job) => isBefore(job, first)) : known, isWhole: first === undefined };
  }

  /** Returns the prefixes of all groups, or undefined if there are too many. The reads jump over long groups. */
  async #allGroups(): Promise<ReadonlySet<string> | undefined> {
    const all = prefixRange(octets(this.#keys.groups));
    const groups = new Set<string>();
    for (let { key } = all; groups.size <= GROUPS_SHARE * this.#limit; ) {
      const { keyValues, more } = await this.#reader.range({ ...all, key, limit: READ_KEYS });
      for (const found of keyValues) {
        const groupPrefix = this.#keys.groupPrefixIn(decodeUtf8(found.key));
        if (groupPrefix !== undefined) groups.add(groupPrefix);
      }

      const last = keyValues.at(-1);
      if (!more || last === undefined) return groups;
      key = keyAfterPrefix(last.key, all.key.length);
    }
    return undefined;
  }

  /** Returns the oldest jobs of the highest priorities. The store may leave out the ids that are below `skipped`. */
  async #oldest(
    priorities: readonly number[],
    skipped: readonly string[],
  ): Promise<{ readonly ids: ReadonlySet<string>; readonly bounds: readonly Bound[] }> {
    const [keys, limit, filter] = [this.#keys, this.#limit, new Extension(this.#store.clock)];
    const ids = new Set<string>();

    for (const [at, priority] of priorities.entries()) {
      // The priority 0 has no markers, so its jobs are found among all jobs.
      const prefix = priority === 0 ? keys.of('jobs', '') : keys.priority(priority, '');
      const lower = priority === 0 ? priorities.slice(at + 1).map((each) => keys.priority(each, '')) : [];
      const sorted = { ...prefixRange(octets(prefix)), sortTarget: 'MOD', sortOrder: 'ASCEND', limit } as const;
      const unlessUnder = [...skipped, ...lower].map(octets);
      const { keyValues, more } =
        (await filter.use(() => this.#reader.range({ ...sorted, unlessUnder }))) ?? (await this.#reader.range(sorted));
      for (const { key } of keyValues) ids.add(decodeUtf8(key).slice(prefix.length));

      if (more) return { ids, bounds: [{ priority, round: 0, revision: keyValues.at(-1)?.modRevision ?? 0 }] };
      // The list of priorities ends at the limit, too.
      if (ids.size >= limit || at + 1 >= limit) {
        return { ids, bounds: [{ priority, round: Infinity, revision: Infinity }] };
      }
    }
    return { ids, bounds: [] };
  }

  async #records(ids: readonly string[], withValues: boolean): Promise<readonly JobRecord[]> {
    const records: JobRecord[] = [];
    const step = withValues ? READ_KEYS : ids.length;
    for (let from = 0; from < ids.length; from += step) {
      const names = ids.slice(from, from + step).map((id) => this.#keys.of('jobs', id));
      for (const [at, found] of (await this.#reader.get(names, { keysOnly: !withValues })).entries()) {
        if (found === undefined) continue;
        const { priority = 0, group } = unparsedJobIn(found.value) ?? {};
        records.push({ id: ids[from + at] as string, state: stateOf(found), priority, group });
      }
    }
    return records;
  }

  /** Returns all keys that decide the order of these jobs, apart from those of their groups. */
  async #statesOf(records: readonly JobRecord[], prefixes: readonly string[]): Promise<readonly KeyState[]> {
    const keys = this.#keys;
    const names = records.flatMap(({ id, priority }) => [
      ...prefixes.map((prefix) => prefix + id),
      ...(priority === 0 ? [] : [keys.priority(priority, id)]),
    ]);
    const markers = (await this.#reader.get(names)).flatMap((found) => (found ? stateOf(found) : []));

    // An order key matters only to jobs that share a revision.
    const jobs = records.map(({ state }) => state);
    const revisions = jobs.map(({ createRevision }) => createRevision).toSorted((one, other) => one - other);
    const shared = revisions.filter((revision, at) => revision === revisions[at + 1]);
    const span = { ...prefixRange(octets(keys.orders)), minModRevision: shared[0], maxModRevision: shared.at(-1) };
    const orders = shared.length === 0 ? [] : (await this.#reader.range(span)).keyValues.map(stateOf);
    return [...orders, ...jobs, ...markers];
  }
}

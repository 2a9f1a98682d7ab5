/**
 * Finds locks, semaphores, barriers and elections, including those of etcd's clients. Nothing lists them, but each holder or waiter has a
 * lock key `NAME/<lease in hex>` that is attached to that lease. So a walk over the leases finds all lock keys, however many other keys
 * there are.
 */
import { participantIn } from '@quorate/api/internal';
import type { Key, KeyValue, LeaseId } from '@quorate/store';
import { type BrowseView, BYTES_PER_WORK, RESULT_KEY_BYTES_MAX, type Sliced } from '@quorate/store/browse/view';
import type { Interval } from '@quorate/store/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/store/keyspace/versions';
import type { Lock, LockWaiter, NamesRequest, Paged } from '@quorate/ui/protocol/work';
import { jsonBytes, jsonKey } from '../common/bytes.js';
import type { PageCallContext } from '../common/call.js';
import { timesOf } from './leases.js';
import { keyOf, matcherOf, mayRead, PAGE_ROWS } from './pages.js';
import { inSlices } from './slices.js';

/** Maximum number of holders and waiters shown for one lock. */
const PLACES_MAX = 100;
/** Bytes that are shown of a candidate's name. */
const NAME_BYTES_MAX = 1024;
/** Matches the keys of queue workers and schedules, which look like lock keys but are shown on their own pages. */
const OF_RECIPES = /\/\.queue\/workers$|^quorate\/schedules\//;

function placesOf(name: Key): Interval {
  return { from: `${name}/0`, end: `${name}/g` };
}

function endingOf(lease: LeaseId): string {
  return `/${lease.toString(16)}`;
}

/** The first entries of a lock's wait queue, and its total length. */
class Line {
  length = 0;
  readonly first: { readonly id: LeaseId; readonly revision: number }[] = [];
  readonly #placesMax: number;

  constructor(placesMax: number) {
    this.#placesMax = placesMax;
  }

  add({ lease: id, createRevision: revision }: KeyValue): void {
    this.length += 1;
    const at = this.first.findLastIndex((place) => place.revision <= revision) + 1;
    this.first.splice(at, 0, { id, revision });
    if (this.first.length > this.#placesMax) this.first.pop();
  }
}

/** Calls `visit` for each lock key that the caller may read, if `isWanted` accepts its lock's name. */
function* walk(
  view: BrowseView,
  context: PageCallContext,
  isWanted: (name: Key) => boolean,
  visit: (name: Key, place: KeyValue) => void,
): Sliced<void> {
  const { leases } = view.keyspace;
  const look = (key: Key, name: Key, lease: LeaseId): void => {
    // A caller who could read only some of the lock keys would see the wrong holder.
    if (OF_RECIPES.test(name) || !mayRead(context, placesOf(name))) return;
    const found = context.door.store().get(key);
    if (found?.lease === lease) visit(name, found);
    view.work += 8;
  };
  for (const { lease, ttlMs } of leases.freeze()) {
    if (view.spend(1)) yield;
    if (ttlMs !== undefined || lease < 0n) continue;
    const ending = endingOf(lease);
    for (const key of leases.keysNow(lease)) {
      const name = key.endsWith(ending) ? key.slice(0, -ending.length) : undefined;
      if (name !== undefined && isWanted(name)) look(key, name, lease);
      if (view.spend(1 + key.length / BYTES_PER_WORK)) yield;
    }
  }
}

function lockOf(name: Key, line: Line, context: PageCallContext): Lock | undefined {
  const places: LockWaiter[] = [];
  let { length } = line;
  let nature: Pick<Lock, 'kind' | 'count'> | undefined;
  for (const { id, revision } of line.first) {
    const found = context.door.store().get(name + endingOf(id));
    const lease = found?.createRevision === revision ? timesOf(found.lease, context) : undefined;
    if (found === undefined || lease === undefined) {
      length -= 1;
      continue;
    }
    const participant = participantIn(found.value);
    const who = participant === undefined ? found.value : Buffer.from(participant.process);
    if (participant !== undefined) nature ??= { kind: participant.kind, count: participant.count ?? 1 };
    else if (who.length > 0) nature ??= { kind: 'election', count: 1 };
    const process = who.length === 0 ? undefined : jsonBytes(who.subarray(0, NAME_BYTES_MAX));
    places.push({ process, askedAt: participant?.askedAt, revision, lease });
  }
  return length === 0 ? undefined : { name: jsonKey(name), kind: 'lock', count: 1, ...nature, length, places };
}

function countFitting(names: readonly Key[]): number {
  let bytes = 0;
  return names.slice(0, PAGE_ROWS).filter(({ length }) => (bytes += length) - length < RESULT_KEY_BYTES_MAX).length;
}

/** The cursor is a name with one character per byte. */
export function listLocks({ filter = '', after }: NamesRequest, context: PageCallContext): Promise<Paged<Lock>> {
  const matches = matcherOf(keyOf(filter));
  return inSlices(context, function* (view) {
    const lines = new Map<Key, Line>();
    /** The smallest names so far, in order: those of the page, and one more. */
    const names: Key[] = [];
    /** Number of names that fit the page. */
    let fitting = 0;
    const isWanted = (name: Key): boolean =>
      (after === undefined || name > after) && name <= (names[fitting] ?? name) && matches(name);
    yield* walk(view, context, isWanted, (name, place) => {
      if (!lines.has(name)) {
        // Keep the next two waiters too, in case the holder releases the lock during the scan.
        lines.set(name, new Line(3));
        names.splice(names.findLastIndex((other) => other < name) + 1, 0, name);
        fitting = countFitting(names);
        for (const dropped of names.splice(fitting + 1)) lines.delete(dropped);
      }
      lines.get(name)?.add(place);
    });
    const listed = names.slice(0, fitting);
    const rows = listed.flatMap((name) => lockOf(name, lines.get(name) as Line, context) ?? []);
    const next = names.length > listed.length ? listed.at(-1) : undefined;
    return { rows, next, total: (next ?? after) === undefined ? rows.length : undefined };
  });
}

/** Reads the keys below the name, which is cheaper than a walk over all leases, and shows the wait queue at one revision. */
export async function showLock(name: Key, context: PageCallContext): Promise<Lock | undefined> {
  if (!mayRead(context, placesOf(name))) return undefined;
  return await inSlices(context, function* (view) {
    const line = new Line(PLACES_MAX);
    for (const keys = view.walk(view.shown([placesOf(name)]), view.revision); keys.head !== NO_VERSION; keys.next()) {
      const version = view.headAt(keys.head, view.revision) ?? NO_VERSION;
      const found = version === NO_VERSION ? undefined : view.keyValue(version);
      if (found !== undefined && found.lease > 0n && found.key === name + endingOf(found.lease)) line.add(found);
      if (view.spend(4)) yield;
    }
    return lockOf(name, line, context);
  });
}

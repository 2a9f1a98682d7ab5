/**
 * Finds locks, semaphores, barriers and elections, including those of etcd's clients. Nothing lists them, but each
 * holder or waiter has a lock key `NAME/<lease in hex>` that is attached to that lease. So a walk over the leases finds
 * all lock keys, however many other keys there are.
 */
import { parseParticipant } from '@quorate/recipes/internal';
import type { Key, KeyValue, LeaseId } from '@quorate/state-machine';
import {
  type BrowseView,
  BYTES_PER_WORK,
  type IncrementalTask,
  RESULT_KEY_BYTES_MAX,
} from '@quorate/state-machine/browse/view';
import { type Interval, keyRangeOf } from '@quorate/state-machine/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { Lock, LockWaiter, NamesRequest, Paged } from '@quorate/ui/protocol/work';
import { jsonBytes, jsonKey } from '../common/bytes.js';
import type { PageCallContext } from '../common/call.js';
import { conflict } from '../common/errors.js';
import { deleteLeasedKey, leaseTimesOf } from './leases.js';
import { keyMatcherOf, mayRead, PAGE_ROWS } from './pages.js';
import { inSlices } from './slices.js';

/** Maximum number of holders and waiters shown for one lock. */
const WAITERS_MAX = 100;
/** Bytes that are shown of a candidate's name. */
const NAME_BYTES_MAX = 1024;
/** Matches the keys of queue workers and schedules, which look like lock keys but are shown on their own pages. */
const NON_LOCK_NAMES = /\/\.queue\/workers$|^quorate\/schedules\//;

function lockKeyRangeOf(name: Key): Interval {
  return { from: `${name}/0`, end: `${name}/g` };
}

function leaseSuffixOf(lease: LeaseId): string {
  return `/${lease.toString(16)}`;
}

/** The first entries of a lock's wait queue, and its total length. */
class LockQueue {
  length = 0;
  readonly first: { readonly id: LeaseId; readonly revision: number }[] = [];
  readonly #entriesMax: number;

  constructor(entriesMax: number) {
    this.#entriesMax = entriesMax;
  }

  add({ lease: id, createRevision: revision }: KeyValue): void {
    this.length += 1;
    const at = this.first.findLastIndex((entry) => entry.revision <= revision) + 1;
    this.first.splice(at, 0, { id, revision });
    if (this.first.length > this.#entriesMax) this.first.pop();
  }
}

/** Calls `visit` for each lock key that the caller may read, if `isWanted` accepts its lock's name. */
function* scanLockKeys(
  view: BrowseView,
  context: PageCallContext,
  isWanted: (name: Key) => boolean,
  visit: (name: Key, entry: KeyValue) => void,
): IncrementalTask<void> {
  const { leases } = view.keyspace;
  const checkKey = (key: Key, name: Key, lease: LeaseId): void => {
    // A caller who could read only some of the lock keys would see the wrong holder.
    if (NON_LOCK_NAMES.test(name) || !mayRead(context, lockKeyRangeOf(name))) return;
    const found = context.executor.store().get(key);
    if (found?.lease === lease) visit(name, found);
    view.work += 8;
  };

  for (const { lease, ttlMs } of leases.freeze()) {
    if (view.spend(1)) yield;
    if (ttlMs !== undefined || lease < 0n) continue;
    for (const key of leases.attachedKeys(lease)) {
      const name = key.slice(0, key.lastIndexOf('/'));
      if (isWanted(name) && key.endsWith(leaseSuffixOf(lease))) checkKey(key, name, lease);
      if (view.spend(1 + key.length / BYTES_PER_WORK)) yield;
    }
  }
}

function lockOf(name: Key, queue: LockQueue, context: PageCallContext): Lock | undefined {
  const places: LockWaiter[] = [];
  let { length } = queue;
  let lockType: Pick<Lock, 'kind' | 'count'> | undefined;
  for (const { id, revision } of queue.first) {
    const found = context.executor.store().get(name + leaseSuffixOf(id));
    const lease = found?.createRevision === revision ? leaseTimesOf(found.lease, context) : undefined;
    if (found === undefined || lease === undefined) {
      length -= 1;
      continue;
    }

    const participant = parseParticipant(found.value);
    const who = participant === undefined ? found.value : Buffer.from(participant.process);
    if (participant !== undefined) lockType ??= { kind: participant.kind, count: participant.count ?? 1 };
    else if (who.length > 0) lockType ??= { kind: 'election', count: 1 };
    const process = who.length === 0 ? undefined : jsonBytes(who.subarray(0, NAME_BYTES_MAX));
    places.push({ process, askedAt: participant?.askedAt, revision, lease });
  }

  return length === 0 ? undefined : { name: jsonKey(name), kind: 'lock', count: 1, ...lockType, length, places };
}

function countFitting(names: readonly Key[]): number {
  let bytes = 0;
  return names.slice(0, PAGE_ROWS).filter(({ length }) => (bytes += length) - length < RESULT_KEY_BYTES_MAX).length;
}

/** The cursor is a name with one character per byte. */
export function listLocks({ filter = '', after }: NamesRequest, context: PageCallContext): Promise<Paged<Lock>> {
  const matches = keyMatcherOf(filter);
  return inSlices(context, function* (view) {
    const queues = new Map<Key, LockQueue>();
    /** The smallest names so far, in order: those of the page, and one more. */
    const names: Key[] = [];
    /** Number of names that fit the page. */
    let fitting = 0;
    const isWanted = (name: Key): boolean =>
      (after === undefined || name > after) && name <= (names[fitting] ?? name) && matches(name);

    yield* scanLockKeys(view, context, isWanted, (name, entry) => {
      if (!queues.has(name)) {
        // Keep the next two waiters too, in case the holder releases the lock during the scan.
        queues.set(name, new LockQueue(3));
        names.splice(names.findLastIndex((other) => other < name) + 1, 0, name);
        fitting = countFitting(names);
        for (const dropped of names.splice(fitting + 1)) queues.delete(dropped);
      }
      queues.get(name)?.add(entry);
    });

    const listed = names.slice(0, fitting);
    const rows = listed.flatMap((name) => lockOf(name, queues.get(name) as LockQueue, context) ?? []);
    const next = names.length > listed.length ? listed.at(-1) : undefined;
    return { rows, next, total: (next ?? after) === undefined ? rows.length : undefined };
  });
}

/**
 * Reads the keys below the name, which is cheaper than a walk over all leases, and shows the wait queue at one
 * revision.
 */
export async function showLock(name: Key, context: PageCallContext): Promise<Lock | undefined> {
  context.requirePermission({ kind: 'watch', ...keyRangeOf(lockKeyRangeOf(name)) });
  return await inSlices(context, function* (view) {
    const queue = new LockQueue(WAITERS_MAX);
    for (
      const keys = view.walk(view.visibleIntervals([lockKeyRangeOf(name)]), view.revision);
      keys.head !== NO_VERSION;
      keys.next()
    ) {
      const version = view.headAt(keys.head, view.revision) ?? NO_VERSION;
      const found = version === NO_VERSION ? undefined : view.keyValue(version);
      if (found !== undefined && found.lease > 0n && found.key === name + leaseSuffixOf(found.lease)) queue.add(found);
      if (view.spend(4)) yield;
    }

    return lockOf(name, queue, context);
  });
}

/** Leaves the holder's lease alone, because an etcd client holds all its locks with one lease. */
export async function breakLock(
  { name, ...holder }: { readonly name: Buffer; readonly lease: LeaseId; readonly revision: number },
  context: PageCallContext,
): Promise<void> {
  const key = Buffer.concat([name, Buffer.from(leaseSuffixOf(holder.lease))]);
  if (!(await deleteLeasedKey(key, holder, context))) {
    throw conflict('nothing was broken, because this holder has left');
  }
}

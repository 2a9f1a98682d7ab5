/**
 * Lets the jobs of each group run one at a time, in order. A job with a group is added with a `behind` key, which blocks it like a delay,
 * and a *position key* in its group. When the group has no *lock key*, one transaction writes that key and unblocks the first job. The job
 * is then like any other, and its end deletes the lock key, or passes it to the group's next job (dealer.ts). keys.ts lists the keys.
 *
 * New jobs join at the back of their group. A dispatcher that lags is therefore late, but never wrong about which job is first.
 */
import type { MessageInit, RangeRequest } from '@quorate/proto';
import { prefixRange } from '../../../arguments/selection.js';
import { textOf } from '../../../arguments/values.js';
import { isTooLarge } from '../../../common/errors.js';
import { octets } from '../../../common/octets.js';
import { onAbort } from '../../../common/signals.js';
import type { KeyValue, Operation, RangeResult } from '../../../store/backend.js';
import { BasicStore } from '../../../store/basic-store.js';
import { op, when } from '../../../store/operations.js';
import { commit } from '../../reserve.js';
import { isRetryable, persist } from '../../retry.js';
import type { QueueKeys } from '../keys.js';
import { afterFolder, PAGES_MAX, SORT_DEADLINE_MS } from './pages.js';

/** Maximum groups in one transaction, and the maximum that a scan contributes. etcd allows 128 operations. */
const BATCH_MAX = 100;
const SCANNED_MAX = 50;
/** Maximum keys in one read of a scan, and maximum groups that a scan sorts by their age. */
const SCAN_KEYS_MAX = 2_000;
const SORTED_LINES_MAX = 50_000;
/** Maximum changed groups that are remembered. A scan finds the others. */
const CHANGED_MAX = 10_000;
/** A group with at most this many waiting jobs is read whole each time its next job is needed. */
const SHORT_PLACES_MAX = 8;
/** Maximum number of groups whose first positions are cached. Beyond that, only those of very long groups are. */
const FRONTS_MAX = 1_000;
/** Shortest pause in milliseconds between two scans of all groups, and the pause as a multiple of a scan's duration. */
const SCAN_PAUSE_MS = 60_000;
const SCAN_PAUSE_FACTOR = 20;
/** Milliseconds between checks of a worker whose removed job still holds a group lock, and the maximum number of checks. */
const KEPT_LOOK_MS = 2_000;
const KEPT_LOOKS_MAX = 300;

export interface GroupPlace {
  readonly id: string;
  readonly revision: number;
}

export class Groups {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #signal: AbortSignal;
  /** The prefixes of the groups whose lock may be free. */
  readonly #changed = new Set<string>();
  /** The cached first positions of long groups, in reverse order. Some may have been deleted since. */
  readonly #fronts = new Map<string, GroupPlace[]>();
  #frontPlaces = 0;
  /** The key at which the running scan goes on. */
  #scanFrom: Uint8Array | undefined;
  /** The groups that the scan has found and not yet served, oldest last. */
  #scanned: string[] = [];
  /** The groups whose lock a removed job still holds, each with the revision of its lock key and the number of checks so far. */
  readonly #kept = new Map<string, { readonly revision: number; looks: number; isAwaited: boolean }>();
  #isScanDue = true;
  #scanBegunMs = 0;
  #scanPauseMs = SCAN_PAUSE_MS;
  #stopTimer: (() => void) | undefined;
  #wake: () => void = () => {};

  constructor(store: BasicStore, keys: QueueKeys, signal: AbortSignal) {
    this.#store = store;
    this.#keys = keys;
    this.#signal = signal;
  }

  /** Number of records in memory. */
  get size(): number {
    return this.#changed.size + this.#frontPlaces + this.#scanned.length + this.#kept.size;
  }

  /** Records a change to a group's keys. `isLocked` says that the change has given a job the group lock. */
  see(line: string, hasTurn: boolean): void {
    if (hasTurn) this.#changed.delete(line);
    else if (this.#changed.size < CHANGED_MAX) this.#changed.add(line);
    else this.#isScanDue = true;
    this.#wake();
  }

  async run(): Promise<void> {
    const [store, signal] = [this.#store, this.#signal];
    onAbort(signal, () => this.#wake());
    let hasLines = false;
    while (!signal.aborted) {
      if (this.#scanned.length === 0) await persist(store, signal, () => this.#scan());
      const lines = new Set(this.#scanned.splice(-SCANNED_MAX));
      if (lines.size > 0)
        this.#scanPauseMs = Math.max(SCAN_PAUSE_MS, SCAN_PAUSE_FACTOR * (store.clock.nowMs() - this.#scanBegunMs));
      for (const line of this.#changed) {
        this.#changed.delete(line);
        if (lines.add(line).size === BATCH_MAX) break;
      }
      hasLines ||= lines.size > 0;
      await persist(store, signal, () => this.#advance([...lines]), isRetryable);
      if (this.#scanned.length > 0 || this.#scanFrom !== undefined || this.#isScanDue) continue;
      if (hasLines) this.#scanLater();
      hasLines = false;
      if (this.#changed.size === 0 && !signal.aborted) await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    this.#stopTimer?.();
  }

  /**
   * An earlier release's remove() deletes a job but not its group lock, and that deletion names no group. Only a scan finds such a lock.
   */
  #scanLater(): void {
    const scan = (): void => {
      this.#stopTimer = undefined;
      this.#isScanDue = true;
      this.#wake();
    };
    this.#stopTimer ??= this.#store.clock.after(this.#scanPauseMs, scan, true);
  }

  /** Finds the next groups of the scan, if one is running or due. The scan jumps over the rest of a long group. */
  async #scan(): Promise<void> {
    const all = prefixRange(octets(this.#keys.groups));
    if (this.#scanFrom === undefined) {
      if (!this.#isScanDue) return;
      this.#isScanDue = false;
      this.#scanFrom = all.key;
      this.#scanBegunMs = this.#store.clock.nowMs();
    }
    const ages = new Map<string, number>();
    let key: Uint8Array | undefined = this.#scanFrom;
    for (let limit = SCANNED_MAX; key !== undefined && ages.size < SORTED_LINES_MAX; ) {
      const { keyValues, more }: RangeResult = await this.#range({ ...all, key, limit, keysOnly: true });
      const before = ages.size;
      for (const found of keyValues) {
        const line = this.#keys.lineIn(textOf(found.key));
        if (line !== undefined) ages.set(line, Math.min(found.modRevision, ages.get(line) ?? Infinity));
      }
      const last = more ? keyValues.at(-1)?.key : undefined;
      key = last && afterFolder(last, all.key.length);
      limit = Math.min(Math.max(SCANNED_MAX, SHORT_PLACES_MAX * (ages.size - before)), SCAN_KEYS_MAX);
    }
    this.#scanFrom = key;
    this.#scanned = [...ages].toSorted(([, one], [, other]) => other - one).map(([line]) => line);
  }

  /** Unblocks each group's next job. A write whose condition is false needs no retry: onChange() gets the change that made it false. */
  async #advance(lines: readonly string[]): Promise<void> {
    const steps = (await Promise.all(lines.map((line) => this.#stepOf(line)))).filter((step) => step !== undefined);
    if (steps.length === 0) return;
    await commit(this.#store, [], steps).catch(async (error: unknown) => {
      // The server may have lower limits than etcd's defaults.
      if (!isTooLarge(error)) throw error;
      for (const step of steps) await commit(this.#store, [], [step]);
    });
  }

  /**
   * Returns the write that gives the group lock to the next job, or frees a stale lock. Undefined if the group is empty or its lock in use.
   */
  async #stepOf(line: string): Promise<Operation | undefined> {
    const keys = this.#keys;
    const read = await this.#range({ ...prefixRange(octets(line)), limit: SHORT_PLACES_MAX });
    const [turn] = read.keyValues;
    if (turn !== undefined && textOf(turn.key) === line) {
      if (await this.#isInUse(line, turn)) return undefined;
      return op.txn([when.modRevision(line, '=', turn.modRevision)], [op.delete(line)]);
    }
    this.#kept.delete(line);
    const first = await this.#firstOf(line, read, false);
    if (first === undefined) return undefined;
    const { id, revision } = first;
    return op.txn(
      [when.absent(line), when.modRevision(line + id, '=', revision)],
      [
        op.delete(line + id),
        op.delete(keys.behind(id)),
        op.txn([when.exists(keys.of('jobs', id))], [op.put(line, id)]),
      ],
    );
  }

  async #isInUse(line: string, turn: KeyValue): Promise<boolean> {
    const keys = this.#keys;
    const holder = textOf(turn.value);
    const worker = keys.keeperIn(holder);
    if (worker !== undefined) return (await this.#revisionOf(worker)) !== 0 && this.#looksAgain(line, turn.modRevision);
    const [job, behind] = await Promise.all([
      this.#revisionOf(keys.of('jobs', holder)),
      this.#revisionOf(keys.behind(holder)),
    ]);
    return job !== 0 && behind === 0;
  }

  /**
   * Schedules the next check of a group lock that a removed job holds (removal.ts), because its worker may die. Returns false after the
   * last check: a worker that never got the response to its claim does not know that it must release the lock.
   */
  #looksAgain(line: string, revision: number): boolean {
    const known = this.#kept.get(line);
    const kept = known?.revision === revision ? known : { revision, looks: 0, isAwaited: false };
    this.#kept.set(line, kept);
    if (kept.isAwaited) return true;
    kept.isAwaited = true;
    const look = (): void => {
      kept.isAwaited = false;
      this.see(line, false);
    };
    this.#store.clock.after(KEPT_LOOK_MS, look, true);
    return ++kept.looks <= KEPT_LOOKS_MAX;
  }

  /** Returns the first job that waits in a group. The reads ask no quorum, and an error means none, because the result is only advice. */
  successorIn(line: string): Promise<GroupPlace | undefined> {
    return this.#range({ ...placesOf(line), limit: SHORT_PLACES_MAX, serializable: true })
      .then((read) => this.#firstOf(line, read, true))
      .catch(() => undefined);
  }

  /** Finds a group's first position, given a `read` of a few. The store sorts the group for each page, so a page is a fixed share of it. */
  async #firstOf(
    line: string,
    { keyValues, more, count }: RangeResult,
    serializable: boolean,
  ): Promise<GroupPlace | undefined> {
    if (!more) {
      this.#keepFront(line, []);
      return inOrder(line, keyValues)[0];
    }
    const kept = this.#fronts.get(line) ?? [];
    for (let first = kept.at(-1); first !== undefined; first = kept.at(-1)) {
      const read = await this.#range({ key: octets(line + first.id), keysOnly: true, serializable });
      if (read.keyValues[0]?.modRevision === first.revision) return first;
      // A member that lags may not have the position key yet.
      if (read.revision < first.revision) return undefined;
      // Another call may have changed the cached positions meanwhile.
      if (kept.at(-1) !== first || this.#fronts.get(line) !== kept) break;
      kept.pop();
      this.#frontPlaces -= 1;
    }
    const places = { ...placesOf(line), serializable };
    const limit = SHORT_PLACES_MAX + Math.floor(count / PAGES_MAX);
    const oldest = await this.#range({ ...places, sortTarget: 'MOD', sortOrder: 'ASCEND', limit, keysOnly: true });
    const maxModRevision = oldest.keyValues.at(-1)?.modRevision;
    if (maxModRevision === undefined) return undefined;
    // The limit may have cut through the jobs of one transaction, which only their values put in order.
    const front = inOrder(line, (await this.#range({ ...places, maxModRevision })).keyValues).slice(0, limit);
    this.#keepFront(line, this.#fronts.size < FRONTS_MAX || count > FRONTS_MAX ? front.toReversed() : []);
    return front[0];
  }

  #keepFront(line: string, front: GroupPlace[]): void {
    this.#frontPlaces += front.length - (this.#fronts.get(line)?.length ?? 0);
    if (front.length === 0) this.#fronts.delete(line);
    else this.#fronts.set(line, front);
  }

  readonly #revisionOf = async (key: string): Promise<number> =>
    (await this.#range({ key: octets(key), keysOnly: true })).keyValues[0]?.modRevision ?? 0;

  #range(request: MessageInit<RangeRequest>): Promise<RangeResult> {
    return BasicStore.backendOf(this.#store).range(request, { signal: this.#signal, deadlineMs: SORT_DEADLINE_MS });
  }
}

/** Returns the range of a group's position keys, which excludes its lock key. */
function placesOf(line: string): MessageInit<RangeRequest> {
  return { ...prefixRange(octets(line)), key: octets(`${line}\0`) };
}

function inOrder(line: string, places: readonly KeyValue[]): readonly GroupPlace[] {
  return places
    .map(({ key, modRevision, value }) => ({
      id: textOf(key).slice(line.length),
      revision: modRevision,
      sequence: Number(textOf(value)),
    }))
    .toSorted((one, other) => one.revision - other.revision || one.sequence - other.sequence);
}

/**
 * The entries of a memo or of Keyv, which stay below a number of bytes, whichever processes write them.
 *
 * New keys go into one of two halves. When that half is full, the other is emptied and takes its turn. Each write adds
 * its size to a bounded counter in the same transaction, so no crash or lost response can make the count too low.
 *
 *     PREFIX#memo/turn             its version counts the turns
 *     PREFIX#memo/bytes            the bytes written in this turn
 *     PREFIX#memo/HALF/value/KEY   an entry, in the half 0 or 1
 *     PREFIX#memo/HALF/gone/KEY    a tombstone, which stops loads that began before the entry's deletion
 */
import type { CallOptions } from '../arguments/call-options.js';
import type { Check } from '../arguments/checks.js';
import { checks } from '../arguments/store-checks.js';
import type { Bytes } from '../arguments/values.js';
import { StoreError } from '../common/errors.js';
import { withFallback } from '../common/fallback.js';
import { octets } from '../common/octets.js';
import { warnOfMistake } from '../common/warnings.js';
import type { Condition, KeyValue, Operation, TxnResult } from '../store/backend.js';
import { BasicStore } from '../store/basic-store.js';
import { isOutOfBounds } from '../store/bounded-increments.js';
import type { Kv } from '../store/kv.js';
import { op, when } from '../store/operations.js';
import type { Transaction } from '../store/writes.js';
import { commit } from './reserve.js';
import { firstKeyValueOf } from './results.js';
import { usageOf } from './usage.js';

/** Upper bound on the bytes that the quota counts for a key and its lease, beyond the key and the value. */
const ENTRY_OVERHEAD_BYTES = 512;
const MEMO_BYTES_MIN = 4_096;
/** Share of the quota that one cache may take, whatever its `bytesMax`. A cache that nobody calls cannot evict. */
const OWN_SHARE_MAX = 0.25;
/** Share of the quota that live data may take before entries are evicted. The history takes up to a quarter more. */
const LIVE_SHARE_MAX = 0.6;
/** Share of the quota, with history, above which no entry is stored. A burst of writes can outrun the compaction. */
const USED_SHARE_MAX = 0.9;
/** The store's size is read again after this time, or after this share of the quota was written. */
const USAGE_AGE_MS_MAX = 1_000;
const USAGE_WRITTEN_SHARE_MAX = 1 / 64;

export const checkBytesMax: Check<number> = checks.integer(MEMO_BYTES_MIN);

/** The deletions of a key, as one read has seen them. */
export interface Deletions {
  readonly turn: number;
  /** Revision of the key's newest tombstone, or 0. */
  readonly revision: number;
}

/** Whether the key was surely not deleted between two reads. The second turn after a deletion evicts its tombstone. */
export function isUndeleted(before: Deletions, after: Deletions): boolean {
  return after.revision <= before.revision && (after.turn === before.turn || after.turn === before.turn + 1);
}

interface Lookup {
  readonly stored?: Buffer | undefined;
  readonly deletions?: Deletions;
}

type Found = readonly (KeyValue | undefined)[];
type Send = (transaction: Transaction) => Promise<TxnResult>;

/** A program may call `store.memo()` for each request, and the writes in flight must still be counted together. */
const INSTANCES = new WeakMap<BasicStore, Map<string, BoundedEntries>>();

export class BoundedEntries {
  readonly #store: BasicStore;
  readonly #prefix: string;
  readonly #root: string;
  readonly #turnKey: string;
  readonly #bytesKey: string;
  readonly #halfBytes: number;
  /** The reads that are about to be sent. */
  readonly #lookups = new Map<string, Promise<Lookup>>();
  /** The latest turn that this object has seen. Each write checks it. */
  #turn = 0;
  /** The bytes that may still be added to the store, as of the latest read of its size. */
  #room: { readonly bytes: Promise<number>; readonly untilMs: number; writtenBytes: number } | undefined;
  #quotaBytes = Infinity;
  #bytesInFlight = 0;
  #hasWarned = false;

  static of(store: BasicStore, prefix: string, bytesMax: number): BoundedEntries {
    const id = `${bytesMax} ${prefix}`;
    const instances = INSTANCES.get(store) ?? new Map<string, BoundedEntries>();
    const entries = instances.get(id) ?? new BoundedEntries(store, prefix, bytesMax);
    INSTANCES.set(store, instances.set(id, entries));
    return entries;
  }

  private constructor(store: BasicStore, prefix: string, bytesMax: number) {
    this.#store = store;
    this.#prefix = prefix;
    this.#root = `${prefix}#memo/`;
    this.#turnKey = `${this.#root}turn`;
    this.#bytesKey = `${this.#root}bytes`;
    this.#halfBytes = Math.floor(bytesMax / 2) - this.#sizeOf('', '');
  }

  async get(key: string, reads: Pick<Kv, 'getMany'>): Promise<Buffer | undefined> {
    return this.#valueIn(await reads.getMany(this.#inBothHalves('value', key)));
  }

  /**
   * Reads an entry, or the key's deletions if there is none. The calls of one tick share a request. A later call must
   * not share it, because the request may have passed a deletion that has been acknowledged since.
   */
  lookUp(key: string, deadlineMs: number): Promise<Lookup> {
    const name = `${deadlineMs} ${key}`;
    const lookup =
      this.#lookups.get(name) ??
      Promise.resolve().then(() => {
        this.#lookups.delete(name);
        return this.#lookUp(key, deadlineMs);
      });
    this.#lookups.set(name, lookup);
    return lookup;
  }

  async #lookUp(key: string, deadlineMs: number): Promise<Lookup> {
    const entries = this.#inBothHalves('value', key);
    const { succeeded: isMiss, results } = await BasicStore.backendOf(this.#store).txn(
      {
        compare: entries.map((entry) => when.absent(entry)),
        success: this.#deletionKeys(key).map((name) => op.get(name)),
        failure: entries.map((entry) => op.get(entry)),
      },
      { deadlineMs },
    );
    const found = results.map(firstKeyValueOf);
    return isMiss ? { deletions: this.#deletionsIn(found) } : { stored: this.#valueIn(found) };
  }

  async deletionsOf(key: string, call: CallOptions): Promise<Deletions> {
    return this.#deletionsIn(await this.#store.kv.getMany(this.#deletionKeys(key), call));
  }

  #valueIn([one, other]: Found): Buffer | undefined {
    const entry = one ?? other;
    // A cache that gets only hits must yield to other data too.
    if (entry !== undefined) void this.#roomFor(0);
    return entry?.value;
  }

  #deletionKeys(key: string): string[] {
    return [this.#turnKey, ...this.#inBothHalves('gone', key)];
  }

  #deletionsIn([turn, ...gone]: Found): Deletions {
    this.#turn = turn?.version ?? 0;
    return { turn: this.#turn, revision: Math.max(...gone.map((tombstone) => tombstone?.modRevision ?? 0)) };
  }

  /** Returns the bytes that an entry counts as, and throws if it can never be stored. */
  checkSize(key: string, value: Bytes): number {
    const bytes = this.#sizeOf(key, value);
    if (bytes <= this.#halfBytes) return bytes;
    const message =
      `an entry of ${bytes} bytes is too large for the cache ${this.#prefix}, whose entries may have ` +
      `${this.#halfBytes} bytes, just under half of bytesMax; raise bytesMax, or cache a smaller value`;
    throw new StoreError('request-too-large', 'invalid', message);
  }

  /**
   * Stores an entry, and resolves with whether it replaced one. With `since`, a deletion after that read prevents the
   * write. If the store has little room, the entry is evicted at once.
   */
  async put(
    key: string,
    value: Bytes,
    ttl: { readonly ttlMs?: number | undefined },
    since?: Deletions,
  ): Promise<boolean> {
    const bytes = this.checkSize(key, value);
    const inFlight = (this.#bytesInFlight += bytes);
    try {
      const fits = inFlight <= (await this.#roomFor(bytes)) && bytes <= this.#turnBytesMax;
      if (!fits) return since === undefined && (await this.delete(key));

      const tombstones = this.#inBothHalves('gone', key);
      const undeleted = since ? tombstones.map((gone) => when.modRevision(gone, '<', since.revision + 1)) : [];
      const written = await this.#add(bytes, undeleted, this.#send, (turn) => {
        if (since !== undefined && !isUndeleted(since, { ...since, turn })) return undefined;
        const [here, there] = [this.#keyOf(turn, 'value', key), this.#keyOf(turn + 1, 'value', key)];
        return [op.range({ key: here, countOnly: true }), op.delete(there), op.put(here, value, ttl)];
      });
      return hasFound(written);
    } finally {
      this.#bytesInFlight -= bytes;
    }
  }

  /** Deletes an entry, and resolves with whether it existed. */
  async delete(key: string, call: CallOptions = {}): Promise<boolean> {
    return hasFound(await this.#send({ compare: [], success: this.#deletionOf(key), failure: [] }, call));
  }

  /** Deletes an entry, and leaves a tombstone. */
  async invalidate(key: string, call: CallOptions): Promise<void> {
    const bytes = this.checkSize(key, '');
    // Tombstones take room too, so a program that only deletes must also start evictions.
    void this.#roomFor(bytes);
    const writes = (turn: number): Operation[] => [
      ...this.#deletionOf(key),
      op.put(this.#keyOf(turn, 'gone', key), ''),
    ];
    try {
      await withFallback(BasicStore.backendOf(this.#store), call, (bounds) =>
        this.#add(bytes, [], (transaction) => this.#sendEvenIfFull(transaction, bounds), writes),
      );
    } catch (error) {
      // A full etcd takes no tombstone. The call must fail, but the old value need not stay.
      if (error instanceof StoreError && error.code === 'no-space') await this.delete(key, call);
      throw error;
    }
  }

  /** Deletes the entries whose keys begin with `start`. */
  async clear(start: string): Promise<void> {
    const success = this.#inBothHalves('value', start).map((prefix) => op.delete({ prefix }));
    await this.#send({ compare: [], success, failure: [] });
  }

  /** Yields the entries whose keys begin with `start`, at one revision, because a write may move an entry. */
  async *scan(start: string): AsyncGenerator<[string, Buffer], void, undefined> {
    const { revision } = await this.#store.kv.range({ key: this.#turnKey, countOnly: true });
    for (const prefix of this.#inBothHalves('value', start)) {
      for await (const { key, value } of this.#store.kv.scan({ prefix, revision })) {
        yield [start + key.toString().slice(prefix.length), value];
      }
    }
  }

  /** Counts `bytes` and runs the writes in a half that has room, unless a condition is false or there are no writes. */
  async #add(
    bytes: number,
    conditions: readonly Condition[],
    send: Send,
    writesIn: (turn: number) => readonly Operation[] | undefined,
  ): Promise<Pick<TxnResult, 'results'>> {
    const count = op.increment(this.#bytesKey, { by: bytes, max: Math.max(bytes, this.#turnBytesMax) });
    for (;;) {
      const turn = this.#turn;
      const writes = writesIn(turn);
      if (writes === undefined) return { results: [] };
      try {
        const result = await this.#inTurn(turn, [op.txn(conditions, [count, ...writes])], send);
        if (result.succeeded) return result;
      } catch (error) {
        if (!isOutOfBounds(error)) throw error;
        await this.#endTurn(turn, send);
      }
    }
  }

  async #endTurn(turn: number, send: Send): Promise<void> {
    const evict = op.delete({ prefix: `${this.#root}${(turn + 1) % 2}/` });
    const { succeeded } = await this.#inTurn(
      turn,
      [evict, op.put(this.#bytesKey, '0'), op.put(this.#turnKey, '')],
      send,
    );
    if (succeeded) this.#turn = turn + 1;
  }

  /** Runs the operations if `turn` is the present turn, and otherwise learns that turn. */
  async #inTurn(turn: number, success: readonly Operation[], send: Send): Promise<TxnResult> {
    const compare = [when.version(this.#turnKey, '=', turn)];
    const result = await send({ compare, success, failure: [op.get(this.#turnKey)] });
    const [read] = result.results;
    if (!result.succeeded && read?.kind === 'range') this.#turn = read.keyValues[0]?.version ?? 0;
    return result;
  }

  readonly #send = (transaction: Transaction, call: CallOptions = {}): Promise<TxnResult> =>
    BasicStore.writesOf(this.#store).run(transaction, call);

  /** Uses the reserve above the quota if the store is full. Only writes that evict or delete may do so. */
  #sendEvenIfFull({ compare, success, failure }: Transaction, call: CallOptions = {}): Promise<TxnResult> {
    return commit(this.#store, compare, success, failure, call);
  }

  /** Returns the bytes that the store has room for. `bytesMax` alone would not do: it may be more than is free. */
  #roomFor(bytes: number): Promise<number> {
    const nowMs = this.#store.clock.nowMs();
    const writtenBytesMax = USAGE_WRITTEN_SHARE_MAX * this.#quotaBytes;
    if (this.#room === undefined || nowMs >= this.#room.untilMs || this.#room.writtenBytes > writtenBytesMax) {
      // etcd may report its size only to root. Any other failure will show in the write itself.
      const room = this.#makeRoom().catch(() => Infinity);
      this.#room = { bytes: room, untilMs: nowMs + USAGE_AGE_MS_MAX, writtenBytes: 0 };
    }
    this.#room.writtenBytes += bytes;
    return this.#room.bytes;
  }

  /** Reads the store's size, and evicts the older half if live data takes too much of the quota. */
  async #makeRoom(): Promise<number> {
    const usage = await usageOf(this.#store, {});
    if (usage === undefined) return Infinity;
    const { quotaBytes, usedBytes, liveBytes } = usage;
    this.#quotaBytes = quotaBytes;
    if (liveBytes <= LIVE_SHARE_MAX * quotaBytes) return USED_SHARE_MAX * quotaBytes - usedBytes;

    if (!this.#hasWarned) {
      const problem = `the store's data takes over ${100 * LIVE_SHARE_MAX} % of its quota`;
      warnOfMistake('QUORATE_MEMO', `${problem}, so the cache ${this.#prefix} evicts its entries: raise the quota`);
    }
    this.#hasWarned = true;
    const evict = async (): Promise<void> => {
      const { count } = await this.#store.kv.range({ from: `${this.#root}0`, to: `${this.#root}2`, countOnly: true });
      if (count > 0) await this.#endTurn(this.#turn, (transaction) => this.#sendEvenIfFull(transaction));
    };
    // The next read of the size repeats a failed eviction.
    await evict().catch(() => {});
    return 0;
  }

  get #turnBytesMax(): number {
    return Math.min(this.#halfBytes, Math.floor((OWN_SHARE_MAX * this.#quotaBytes) / 2));
  }

  #keyOf(turn: number, kind: 'value' | 'gone', key: string): string {
    return `${this.#root}${turn % 2}/${kind}/${key}`;
  }

  #inBothHalves(kind: 'value' | 'gone', key: string): string[] {
    return [this.#keyOf(0, kind, key), this.#keyOf(1, kind, key)];
  }

  #deletionOf(key: string): Operation[] {
    return this.#inBothHalves('value', key).map((entry) => op.delete(entry));
  }

  #sizeOf(key: string, value: Bytes): number {
    return ENTRY_OVERHEAD_BYTES + octets(this.#keyOf(0, 'value', key)).length + octets(value).length;
  }
}

/** Whether a transaction has counted or deleted a key. */
function hasFound({ results }: Pick<TxnResult, 'results'>): boolean {
  return results.some((result) => {
    if (result.kind === 'txn') return hasFound(result);
    return result.kind === 'range' ? result.count > 0 : result.kind === 'delete' && result.deleted > 0;
  });
}

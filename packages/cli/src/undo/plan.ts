/**
 * The difference between the present and a past state of a prefix.
 *
 * The whole difference is read before the first write, because the writes make history themselves, and may cause the
 * compaction of the state that they come from. It is packed into buffers, so that a million keys take little more
 * memory than their bytes.
 */
import { dueMsOf, groupPrefixOf, inGroupOrder } from '@quorate/queue/internal';
import { hasRecipePrefix, reasonToSkip, TransactionPacker } from '@quorate/server/common';

/** A key in one of the two states. */
export interface StoredKey {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly modRevision: number;
  readonly lease: bigint;
}

/** The keys of one state, in ascending order. */
export type OrderedKeys = AsyncIterable<StoredKey>;

const KINDS = ['create', 'change', 'delete', 'leased', 'recipe'] as const;
/**
 * The kind of write that reverts a key, or why the key is skipped: `leased`, or `recipe` for an internal record of
 * Quorate's recipes, such as queues.
 */
export type UndoKind = (typeof KINDS)[number];

export interface UndoWrite {
  readonly kind: UndoKind;
  readonly key: Buffer;
  /** The value to write. Empty unless the key is created or changed. */
  readonly value: Buffer;
  /** The part of the present value that begins at `shownFrom`. */
  readonly present: Buffer;
  /** Offset in bytes from which the values are displayed, so that their first difference is visible. */
  readonly shownFrom: number;
  /** The key's present revision, or 0 if the key does not exist. */
  readonly modRevision: number;
  /** For the key that delays a queue's job: when the delay ends, in milliseconds since 1970. Otherwise 0. */
  readonly dueMs: number;
}

export interface UndoScope {
  readonly prefix: Buffer;
  readonly isOnlyMissing: boolean;
}

/** Keys in one transaction. Servers allow 128 operations by default. */
const BATCH_KEYS_MAX = 100;
/** Bytes in one batch, unless it has a single key. Its transaction has each key twice, and must stay below 1.5 MiB. */
const BATCH_BYTES_MAX = 512 * 1024;
/** Bytes of a present value that are kept for display. */
export const SHOWN_BYTES = 160;
/** Bytes that are displayed before the first difference between two values. */
const CONTEXT_BYTES = 16;
/**
 * Fixed bytes of a packed difference: kind u8 | revision f64 | dueMs f64 | shownFrom u32 | key, value and present
 * value, each after its length u32.
 */
const HEAD_BYTES = 33;
const EMPTY = Buffer.alloc(0);

export function isWrite({ kind }: UndoWrite): boolean {
  return kind !== 'leased' && kind !== 'recipe';
}

export class UndoPlan {
  readonly counts: Record<UndoKind, number> = { create: 0, change: 0, delete: 0, leased: 0, recipe: 0 };
  /** Whether the batches must be written one after another. */
  isOrdered = false;
  readonly #packedBatches: Buffer[] = [];
  readonly #packer = new TransactionPacker<UndoWrite>({
    writesMax: BATCH_KEYS_MAX,
    bytesMax: BATCH_BYTES_MAX,
    bytesOf: ({ key, value, present }) => HEAD_BYTES + key.length + value.length + present.length,
    putOf: (difference) => difference,
  });

  /** Compares two states. `compared` is called for each key. */
  static async of(past: OrderedKeys, present: OrderedKeys, scope: UndoScope, compared: () => void): Promise<UndoPlan> {
    const plan = new UndoPlan();
    // Write the keys of queues' job groups last, because a queue's dispatcher deletes such a key if its job is missing.
    const jobGroupKeys: { readonly difference: UndoWrite; readonly modRevision: number }[] = [];
    const [pastKeys, presentKeys] = [past[Symbol.asyncIterator](), present[Symbol.asyncIterator]()];
    let [then, now] = [await next(pastKeys), await next(presentKeys)];

    while (then !== undefined || now !== undefined) {
      const order = then === undefined ? 1 : now === undefined ? -1 : then.key.compare(now.key);
      const difference = differenceOf(order <= 0 ? then : undefined, order >= 0 ? now : undefined, scope);
      if (difference?.kind === 'create' && groupPrefixOf(difference.key) !== undefined) {
        jobGroupKeys.push({ difference, modRevision: (then as StoredKey).modRevision });
      } else if (difference !== undefined) plan.#add(difference);

      compared();
      if (order <= 0) then = await next(pastKeys);
      if (order >= 0) now = await next(presentKeys);
    }

    const ordered = inGroupOrder(jobGroupKeys, ({ difference, modRevision }) => ({ ...difference, modRevision }));
    for (const { difference } of ordered) plan.#add(difference);
    plan.isOrdered ||= jobGroupKeys.length > 0;
    plan.#pack();
    return plan;
  }

  /** Number of keys to write. */
  get writes(): number {
    return this.counts.create + this.counts.change + this.counts.delete;
  }

  /**
   * Yields the differences in batches that each fit a transaction. They are in key order, except that recreated keys of
   * job groups come last.
   */
  *batches(): Generator<readonly UndoWrite[], undefined> {
    for (const packed of this.#packedBatches) yield unpack(packed);
  }

  *[Symbol.iterator](): Generator<UndoWrite> {
    for (const batch of this.batches()) yield* batch;
  }

  /** All differences in ascending order of keys, including those of queues' job groups. */
  *inKeyOrder(): Generator<UndoWrite> {
    const jobGroupKeys: UndoWrite[] = [];
    for (const one of this) if (groupPrefixOf(one.key) !== undefined) jobGroupKeys.push(one);
    jobGroupKeys.sort((one, other) => other.key.compare(one.key));
    for (const one of this) {
      if (groupPrefixOf(one.key) !== undefined) continue;
      while (jobGroupKeys.at(-1)?.key.compare(one.key) === -1) yield jobGroupKeys.pop() as UndoWrite;
      yield one;
    }
    yield* jobGroupKeys.toReversed();
  }

  #add(difference: UndoWrite): void {
    if (!this.#packer.fits(difference)) this.#pack();
    this.#packer.add(difference);
    this.counts[difference.kind] += 1;
    this.isOrdered ||= difference.dueMs > 0;
  }

  #pack(): void {
    if (this.#packer.writes.length === 0) return;
    const packed = Buffer.allocUnsafeSlow(this.#packer.bytes);
    let at = 0;
    for (const { kind, key, value, present, modRevision, dueMs, shownFrom } of this.#packer.take()) {
      at = packed.writeDoubleLE(modRevision, packed.writeUInt8(KINDS.indexOf(kind), at));
      at = packed.writeUInt32LE(shownFrom, packed.writeDoubleLE(dueMs, at));
      for (const part of [key, value, present]) {
        at = packed.writeUInt32LE(part.length, at);
        at += part.copy(packed, at);
      }
    }
    this.#packedBatches.push(packed);
  }
}

async function next(keys: AsyncIterator<StoredKey, unknown>): Promise<StoredKey | undefined> {
  const step = await keys.next();
  return step.done === true ? undefined : step.value;
}

function unpack(packed: Buffer): UndoWrite[] {
  const differences: UndoWrite[] = [];
  let at = 0;
  const part = (): Buffer => {
    const start = at + 4;
    at = start + packed.readUInt32LE(at);
    return packed.subarray(start, at);
  };

  while (at < packed.length) {
    const [kind, modRevision] = [KINDS[packed.readUInt8(at)] as UndoKind, packed.readDoubleLE(at + 1)];
    const [dueMs, shownFrom] = [packed.readDoubleLE(at + 9), packed.readUInt32LE(at + 17)];
    at += 21;
    differences.push({ kind, modRevision, dueMs, shownFrom, key: part(), value: part(), present: part() });
  }
  return differences;
}

function differenceOf(
  then: StoredKey | undefined,
  now: StoredKey | undefined,
  scope: UndoScope,
): UndoWrite | undefined {
  const isSame = then !== undefined && now?.lease === then.lease && now.value.equals(then.value);
  if (isSame || (scope.isOnlyMissing && now !== undefined)) return undefined;

  const { key } = (then ?? now) as StoredKey;
  const skipped = { key, value: EMPTY, present: EMPTY, shownFrom: 0, modRevision: now?.modRevision ?? 0, dueMs: 0 };
  const dueMs = (then && dueMsOf(then)) ?? 0;
  if (now === undefined && then !== undefined && dueMs > Date.now()) {
    return { ...skipped, kind: 'create', value: then.value, dueMs };
  }

  const reason = reasonToSkip({
    isRecord: hasRecipePrefix(key) && !hasRecipePrefix(scope.prefix),
    hadLease: (then?.lease ?? 0n) !== 0n,
    hasLease: (now?.lease ?? 0n) !== 0n,
  });
  if (reason !== undefined) return { ...skipped, kind: reason };

  const kind = now === undefined ? 'create' : then === undefined ? 'delete' : 'change';
  const [value, present] = [then?.value ?? EMPTY, now?.value ?? EMPTY];
  const shownFrom = shownFromOf(value, present);
  return { ...skipped, kind, value, present: present.subarray(shownFrom, shownFrom + SHOWN_BYTES), shownFrom };
}

function shownFromOf(one: Buffer, other: Buffer): number {
  let same = 0;
  while (same < one.length && one[same] === other[same]) same += 1;
  let from = Math.max(0, same - CONTEXT_BYTES);
  // The display must not begin in the middle of a UTF-8 character.
  while (from > 0 && from < same && (one.readUInt8(from) & 0xc0) === 0x80) from += 1;
  return from;
}

/**
 * Decides a check of a rate limit: a put with PutUpdate.slots. Each allowed call holds one slot (keyspace/slots.ts) for the put's TTL, so
 * no window of that length has more calls than the limit has slots.
 */
import { PACKED_BYTES_MAX } from '../keyspace/key-table.js';
import { KEY_OVERHEAD_BYTES, type Keyspace, VERSION_OVERHEAD_BYTES } from '../keyspace/keyspace.js';
import { PACKED_LEASE_BYTES, PACKED_LEASE_HEAP_BYTES } from '../keyspace/leases.js';
import type { SlotIndex } from '../keyspace/slots.js';
import { type Key, type PutOperation, putOf } from '../model/types.js';
import { countLatest } from '../read/read-view.js';
import type { Control } from './control.js';

/** Approximate memory of a slot without its key. Its record, with the lease and a TTL as the value, takes about 20 bytes. */
const TAKEN_BYTES: number = KEY_OVERHEAD_BYTES + VERSION_OVERHEAD_BYTES + 20 + PACKED_LEASE_BYTES;
const TAKEN_HEAP_BYTES: number = KEY_OVERHEAD_BYTES + PACKED_LEASE_HEAP_BYTES;

interface Usage {
  readonly bytes: number;
  readonly heapBytes: number;
}

export interface LimitDecision {
  /** The put that takes a slot or a token, or undefined if the call is refused. */
  readonly put: PutOperation | undefined;
  /** The response's value: the number of calls that are still allowed, or the negated milliseconds until the next one is. */
  readonly value: Uint8Array;
}

export function textBytes(value: number | bigint | string): Uint8Array {
  const text = String(value);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

export function decideSlot(
  keyspace: Keyspace,
  time: Pick<Control, 'leftMs'>,
  { key: prefix, lease }: PutOperation,
  { slots, ttlMs }: { readonly slots: number; readonly ttlMs: number },
  { size, oldest, lowestFree }: SlotIndex,
): LimitDecision {
  // A slot's value is its TTL, from which clients without this operation tell how long to wait.
  const take = (key: Key, free: number): LimitDecision => ({
    put: putOf(key, textBytes(ttlMs), { lease, update: { computation: undefined, ttlMs } }),
    value: textBytes(free),
  });
  if (size < slots || oldest === undefined) return take(`${prefix}${lowestFree}`, slots - size - 1);
  const key = `${prefix}${oldest}`;
  keyspace.record.read(keyspace.tree.find(key));
  const holder = keyspace.leases.get(keyspace.record.lease);
  const leftMs = holder === undefined ? ttlMs : time.leftMs(holder);
  // The leader deletes keys only at its ticks. Taking over a slot whose time has passed keeps the limit exact to the millisecond.
  if (leftMs <= 0 && size === slots && oldest < slots) return take(key, 0);
  return { put: undefined, value: textBytes(-Math.max(1, leftMs)) };
}

/**
 * Returns false if the put would add a slot or a bucket although the keys of all limits already take more memory than is `free`. Limits thus get at
 * most half of the room that other data leaves. Only the leader asks, before it proposes the put.
 */
export function hasRoomForSlot(
  store: Usage & { readonly keyspace: Keyspace; readonly historyBytes: number },
  { key, update }: PutOperation,
  free: Usage,
): boolean {
  const usedBytes = store.bytes - store.historyBytes;
  if (usedBytes <= free.bytes && store.heapBytes <= free.heapBytes) return true;
  const { tree, versions, slots, keys } = store.keyspace;
  const count = slots.keyCount;
  // The put's key stands in for the keys of all slots. The store's totals bound the error if it is much longer than the others.
  const bytes = Math.min(count * (TAKEN_BYTES + key.length), usedBytes);
  const stringBytes = key.length > PACKED_BYTES_MAX ? Math.min(count * key.length, keys.stringBytes) : 0;
  const heapBytes = count * TAKEN_HEAP_BYTES + slots.reservedBytes + stringBytes;
  if (count === 0 || (bytes <= free.bytes && heapBytes <= free.heapBytes)) return true;
  if (update?.tokens !== undefined) return countLatest(tree.root, versions, { key, rangeEnd: `${key}\0` }) > 0;
  // A limit that is reached gains no slot, and its caller needs the answer. Applying the check builds an index that is not at hand.
  return update?.slots !== undefined && (slots.atHand(key)?.size ?? update.slots) >= update.slots;
}

/**
 * Evaluates a sliding-window rate limit: a put with PutUpdate.slots. Each allowed call holds one slot
 * (keyspace/rate-limit-slots.ts) for the put's TTL, so no window of that length has more calls than the limit has
 * slots.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { SlotIndex } from '../keyspace/rate-limit-slots.js';
import { type Key, type PutOperation, putOf } from '../model/types.js';
import type { Control } from './control.js';

export interface RateLimitDecision {
  /** The put that takes a slot or a token, or undefined if the call is refused. */
  readonly put: PutOperation | undefined;
  /**
   * The response's value: the number of calls that are still allowed, or the negated milliseconds until the next one
   * is.
   */
  readonly value: Uint8Array;
}

export function textBytes(value: number | bigint | string): Uint8Array {
  const text = String(value);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

export function evaluateSlidingWindow(
  keyspace: Keyspace,
  time: Pick<Control, 'leftMs'>,
  { key: prefix, lease }: PutOperation,
  { slots, ttlMs }: { readonly slots: number; readonly ttlMs: number },
  { size, oldest, lowestFree }: SlotIndex,
): RateLimitDecision {
  // A slot's value is its TTL, from which clients without this operation compute how long to wait.
  const take = (key: Key, free: number): RateLimitDecision => ({
    put: putOf(key, textBytes(ttlMs), { lease, update: { computation: undefined, ttlMs } }),
    value: textBytes(free),
  });
  if (size < slots || oldest === undefined) return take(`${prefix}${lowestFree}`, slots - size - 1);

  const key = `${prefix}${oldest}`;
  keyspace.record.read(keyspace.tree.find(key));
  const holder = keyspace.leases.get(keyspace.record.lease);
  const leftMs = holder === undefined ? ttlMs : time.leftMs(holder);

  // The leader deletes expired keys only periodically. Reusing an expired slot keeps the limit exact to the
  // millisecond.
  if (leftMs <= 0 && size === slots && oldest < slots) return take(key, 0);
  return { put: undefined, value: textBytes(-Math.max(1, leftMs)) };
}

/**
 * Decides a check of a rate limit: a put with PutUpdate.slots. Each allowed call holds one slot (keyspace/slots.ts) for the put's TTL, so
 * no window of that length has more calls than the limit has slots.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import { type Key, type PutOperation, putOf } from '../model/types.js';
import type { Control } from './control.js';

export interface SlotDecision {
  /** The put that takes a slot, or undefined if the call is refused. */
  readonly put: PutOperation | undefined;
  /** The response's value: the number of slots that stay free, or the negated milliseconds until the oldest slot ends. */
  readonly value: Uint8Array;
}

function digitsOf(number: number): Uint8Array {
  const text = String(number);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

export function decideSlot(
  keyspace: Keyspace,
  time: Pick<Control, 'leftMs'>,
  { key: prefix, lease }: PutOperation,
  { slots, ttlMs }: { readonly slots: number; readonly ttlMs: number },
): SlotDecision {
  const { size, oldest, lowestFree } = keyspace.slots.of(prefix);
  // A slot's value is its TTL, from which clients without this operation tell how long to wait.
  const take = (key: Key, free: number): SlotDecision => ({
    put: putOf(key, digitsOf(ttlMs), { lease, update: { computation: undefined, ttlMs } }),
    value: digitsOf(free),
  });
  if (size < slots || oldest === undefined) return take(`${prefix}${lowestFree}`, slots - size - 1);
  const key = `${prefix}${oldest}`;
  keyspace.record.read(keyspace.tree.find(key));
  const holder = keyspace.leases.get(keyspace.record.lease);
  const leftMs = holder === undefined ? ttlMs : time.leftMs(holder);
  // The leader deletes keys only at its ticks. Taking over a slot whose time has passed keeps the limit exact to the millisecond.
  if (leftMs <= 0 && size === slots && oldest < slots) return take(key, 0);
  return { put: undefined, value: digitsOf(-Math.max(1, leftMs)) };
}

/**
 * Bounds the memory of rate limits, which would otherwise fill any quota. The leader applies this bound before it
 * proposes a rate-limit check.
 *
 * A check may add a key while all limits together take less than a share of the space that other data leaves. The share
 * depends on the algorithm and the user, so that callers who exhaust one share leave space for the others.
 *
 * The size of all limits is estimated from the new key's length, so an unusually long name is refused sooner.
 */
import type { Author, PutOperation, StateMachine } from '@quorate/state-machine';
import { keyRangeOf, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { PACKED_BYTES_MAX } from '@quorate/state-machine/keyspace/key-table';
import { KEY_OVERHEAD_BYTES, VERSION_OVERHEAD_BYTES } from '@quorate/state-machine/keyspace/keyspace';
import { PACKED_LEASE_BYTES, PACKED_LEASE_HEAP_BYTES } from '@quorate/state-machine/keyspace/leases';
import { LIMITS_PREFIX } from '@quorate/state-machine/keyspace/rate-limit-slots';
import { countLatest } from '@quorate/state-machine/read/read-view';
import type { Memory } from './quota.js';

const SLIDING_WINDOW_SHARE = 0.5;
const SINGLE_KEY_LIMIT_SHARE = 0.55;
const LIGHT_USER_SHARE = 0.65;
/** A user counts as light, and gets the largest share, with at most this fraction of all rate-limit keys. */
const LIGHT_USER_KEYS: number = 1 / 16;

/**
 * Approximate memory of a slot (one call counted by a sliding window), without its key. Its record, with the lease and
 * a TTL as the value, takes about 20 bytes.
 */
const BYTES_PER_SLOT: number = KEY_OVERHEAD_BYTES + VERSION_OVERHEAD_BYTES + 20 + PACKED_LEASE_BYTES;
const HEAP_BYTES_PER_SLOT: number = KEY_OVERHEAD_BYTES + PACKED_LEASE_HEAP_BYTES;

/** Whether the keys that these rate-limit checks add fit into their share. `free` is the unused part of the quota. */
export function hasSpaceForRateLimits(
  store: StateMachine,
  puts: readonly PutOperation[],
  free: Memory,
  author?: Author,
): boolean {
  const beyond = puts.filter((put) => {
    const share = hasOneKey(put) ? SINGLE_KEY_LIMIT_SHARE : SLIDING_WINDOW_SHARE;
    return !isWithinShare(share, store, put, free) && addsKey(store, put);
  });
  if (beyond.length === 0) return true;
  return beyond.every((put) => isWithinShare(LIGHT_USER_SHARE, store, put, free)) && isLightUser(store, author);
}

function isWithinShare(share: number, store: StateMachine, { key }: PutOperation, free: Memory): boolean {
  const fits = (bytes: number, heapBytes: number): boolean =>
    bytes <= share * (bytes + free.bytes) && heapBytes <= share * (heapBytes + free.heapBytes);
  const usedBytes = store.bytes - store.historyBytes;
  if (fits(usedBytes, store.heapBytes)) return true;
  const { slots, keys } = store.keyspace;
  const count = slots.keyCount;
  // Estimate all rate-limit keys by the length of this key. The store's totals bound the error if this key is much
  // longer than the others.
  const bytes = Math.min(count * (BYTES_PER_SLOT + key.length), usedBytes);
  const stringBytes = key.length > PACKED_BYTES_MAX ? Math.min(count * key.length, keys.stringBytes) : 0;
  return count === 0 || fits(bytes, count * HEAP_BYTES_PER_SLOT + slots.reservedBytes + stringBytes);
}

/** Whether the put checks a token bucket or a fixed window. */
function hasOneKey({ update }: PutOperation): boolean {
  return update?.tokens !== undefined || update?.bounds !== undefined;
}

function addsKey({ keyspace }: StateMachine, put: PutOperation): boolean {
  const { key, update } = put;
  const { tree, versions, slots } = keyspace;
  if (hasOneKey(put)) return countLatest(tree.root, versions, { key, rangeEnd: `${key}\0` }) === 0;
  // An exhausted rate limit adds no key, and its caller needs the response. If the limit's index is not cached,
  // applying the check builds it.
  return update?.slots === undefined || (slots.atHand(key)?.size ?? update.slots) < update.slots;
}

/** A key records no owner, so all rate-limit keys that a user may read count as that user's. */
function isLightUser(store: StateMachine, author: Author | undefined): boolean {
  const intervals = store.readableBy(author)?.within(prefixInterval(LIMITS_PREFIX));
  if (intervals === undefined) return false;
  const { tree, versions, slots } = store.keyspace;
  const count = intervals.reduce((sum, interval) => sum + countLatest(tree.root, versions, keyRangeOf(interval)), 0);
  return count <= LIGHT_USER_KEYS * slots.keyCount;
}

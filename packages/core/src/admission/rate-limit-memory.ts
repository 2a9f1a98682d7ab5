/**
 * Bounds the memory of rate limits, which would otherwise fill any quota. Only the leader asks, before it proposes a check.
 *
 * A check may add a key while all limits together take less than a share of the room that other data leaves. The share depends on the
 * check, so that those who use up one share leave a reserve to the others.
 */
import type { Author, PutOperation, Store } from '@quorate/store';
import { keyRangeOf, prefixInterval } from '@quorate/store/keyspace/key-ranges';
import { PACKED_BYTES_MAX } from '@quorate/store/keyspace/key-table';
import { KEY_OVERHEAD_BYTES, VERSION_OVERHEAD_BYTES } from '@quorate/store/keyspace/keyspace';
import { PACKED_LEASE_BYTES, PACKED_LEASE_HEAP_BYTES } from '@quorate/store/keyspace/leases';
import { LIMITS_PREFIX } from '@quorate/store/keyspace/slots';
import { countLatest } from '@quorate/store/read/read-view';

const WINDOW_SHARE = 0.5;
const ONE_KEY_SHARE = 0.55;
const LIGHT_USER_SHARE = 0.65;
/** Largest fraction of the keys of all limits that a light user has. */
const LIGHT_USER_KEYS: number = 1 / 16;

/** Approximate memory of a slot without its key. Its record, with the lease and a TTL as the value, takes about 20 bytes. */
const TAKEN_BYTES: number = KEY_OVERHEAD_BYTES + VERSION_OVERHEAD_BYTES + 20 + PACKED_LEASE_BYTES;
const TAKEN_HEAP_BYTES: number = KEY_OVERHEAD_BYTES + PACKED_LEASE_HEAP_BYTES;

interface Usage {
  readonly bytes: number;
  readonly heapBytes: number;
}

/** Whether a command's checks fit, if the quota has so much `free`. */
export function hasRoomForLimits(store: Store, puts: readonly PutOperation[], free: Usage, author?: Author): boolean {
  const beyond = puts.filter((put) => {
    const share = hasOneKey(put) ? ONE_KEY_SHARE : WINDOW_SHARE;
    return !isWithin(share, store, put, free) && addsKey(store, put);
  });
  if (beyond.length === 0) return true;
  return beyond.every((put) => isWithin(LIGHT_USER_SHARE, store, put, free)) && isLightUser(store, author);
}

function isWithin(share: number, store: Store, { key }: PutOperation, free: Usage): boolean {
  const fits = (bytes: number, heapBytes: number): boolean =>
    bytes <= share * (bytes + free.bytes) && heapBytes <= share * (heapBytes + free.heapBytes);
  const usedBytes = store.bytes - store.historyBytes;
  if (fits(usedBytes, store.heapBytes)) return true;
  const { slots, keys } = store.keyspace;
  const count = slots.keyCount;
  // The put's key stands in for the keys of all slots. The store's totals bound the error if it is much longer than the others.
  const bytes = Math.min(count * (TAKEN_BYTES + key.length), usedBytes);
  const stringBytes = key.length > PACKED_BYTES_MAX ? Math.min(count * key.length, keys.stringBytes) : 0;
  return count === 0 || fits(bytes, count * TAKEN_HEAP_BYTES + slots.reservedBytes + stringBytes);
}

/** Whether the put checks a token bucket or a fixed window. */
function hasOneKey({ update }: PutOperation): boolean {
  return update?.tokens !== undefined || update?.bounds !== undefined;
}

function addsKey({ keyspace }: Store, put: PutOperation): boolean {
  const { key, update } = put;
  const { tree, versions, slots } = keyspace;
  if (hasOneKey(put)) return countLatest(tree.root, versions, { key, rangeEnd: `${key}\0` }) === 0;
  // A limit that is reached gains no slot, and its caller needs the answer. Applying the check builds an index that is not at hand.
  return update?.slots === undefined || (slots.atHand(key)?.size ?? update.slots) < update.slots;
}

/** A key records no owner, so all keys of limits that a user may read count as that user's. */
function isLightUser(store: Store, author: Author | undefined): boolean {
  const intervals = store.readableBy(author)?.within(prefixInterval(LIMITS_PREFIX));
  if (intervals === undefined) return false;
  const { tree, versions, slots } = store.keyspace;
  const count = intervals.reduce((sum, interval) => sum + countLatest(tree.root, versions, keyRangeOf(interval)), 0);
  return count <= LIGHT_USER_KEYS * slots.keyCount;
}

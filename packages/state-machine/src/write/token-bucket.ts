/**
 * Evaluates a token-bucket rate limit: a put with PutUpdate.tokens. The bucket holds `tokens` tokens, and refills
 * evenly in the put's TTL.
 *
 * The bucket is one key that expires when the bucket is full again, so the time left on its lease says how many tokens
 * are missing (the generic cell rate algorithm). Its value is `TOKENS/MS/SPARE`: the limit of the last allowed check,
 * and what rounding the TTL up has added.
 *
 * The missing amount is an integer, scaled so that a token is MS units and each millisecond refills TOKENS units. No
 * rounding error can thus add up.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import { type Key, type LeaseInfo, type PutOperation, putOf } from '../model/types.js';
import type { Control } from './control.js';
import { type RateLimitDecision, textBytes } from './sliding-window.js';

/** Length of the longest value: three safe integers and two slashes. */
export const BUCKET_BYTES_MAX = 50;
const BUCKET_VALUE_PATTERN = /^([1-9]\d*)\/([1-9]\d*)\/(\d+)$/;

interface Bucket {
  readonly perMs: bigint;
  readonly perToken: bigint;
  readonly missing: bigint;
}

function divideUp(amount: bigint, by: bigint): bigint {
  return (amount + by - 1n) / by;
}

interface StoredBucket {
  readonly lease: LeaseInfo;
  readonly tokens: string;
  readonly ms: string;
  readonly roundingExcess: string;
}

/** Returns the lease of a bucket and the parts of its value, or undefined if the key is not a token bucket. */
export function storedBucket({ tree, record, leases }: Keyspace, key: Key): StoredBucket | undefined {
  const head = tree.find(key);
  if (head === NO_VERSION || isTombstone(head)) return undefined;
  record.read(head);
  const lease = leases.get(record.lease);
  const value = record.value(head);
  if (lease === undefined || value.length > BUCKET_BYTES_MAX) return undefined;
  let text = '';
  for (const byte of value) text += String.fromCharCode(byte);
  const [, tokens, ms, roundingExcess] = BUCKET_VALUE_PATTERN.exec(text) ?? [];
  if (tokens === undefined || ms === undefined || roundingExcess === undefined) return undefined;
  return { lease, tokens, ms, roundingExcess };
}

export function bucketPeriod(keyspace: Keyspace, key: Key): number | undefined {
  const stored = storedBucket(keyspace, key);
  return stored && Number(stored.ms);
}

/** Returns undefined for a full bucket. A key that is not a token bucket counts as a full one. */
function bucketAt(keyspace: Keyspace, time: Pick<Control, 'leftMs'>, key: Key): Bucket | undefined {
  const stored = storedBucket(keyspace, key);
  if (stored === undefined) return undefined;
  const { lease, tokens, ms, roundingExcess } = stored;
  const perMs = BigInt(tokens);
  const missing = BigInt(time.leftMs(lease)) * perMs - BigInt(roundingExcess);
  return missing > 0n ? { perMs, perToken: BigInt(ms), missing } : undefined;
}

export function evaluateTokenBucket(
  keyspace: Keyspace,
  time: Pick<Control, 'leftMs'>,
  { key, lease }: PutOperation,
  { tokens, ttlMs }: { readonly tokens: number; readonly ttlMs: number },
): RateLimitDecision {
  const size = BigInt(tokens);
  const perToken = BigInt(ttlMs);
  const bucket = bucketAt(keyspace, time, key);

  let missing = perToken;
  if (bucket !== undefined) {
    // A refusal writes nothing, so the bucket goes on refilling at its stored rate, which may differ from this check's.
    const excess = bucket.missing - (size - 1n) * bucket.perToken;
    if (excess > 0n) return { put: undefined, value: textBytes(-divideUp(excess, bucket.perMs)) };
    missing += divideUp(bucket.missing * perToken, bucket.perToken);
  }

  const fullInMs = divideUp(missing, size);
  const value = textBytes(`${tokens}/${ttlMs}/${fullInMs * size - missing}`);
  return {
    put: putOf(key, value, { lease, update: { computation: undefined, ttlMs: Number(fullInMs) } }),
    value: textBytes(size - divideUp(missing, perToken)),
  };
}

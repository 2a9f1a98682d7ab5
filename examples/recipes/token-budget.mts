// Budgets of units, such as a language model's tokens, which all processes share.
import { op, open, type RateLimitResult, type Store } from 'quorate';

/**
 * Allows at most `count` units in any `perMs` milliseconds. Each allowed call has one key, which
 * expires. Its name is the total before the call, and its value is the total after it.
 */
export async function spend(
  store: Store,
  name: string,
  { count, perMs, cost }: { count: number; perMs: number; cost: number },
): Promise<RateLimitResult> {
  if (!(Number.isSafeInteger(cost) && cost >= 1 && cost <= count)) {
    throw new RangeError(`cost must be a whole number from 1 to ${count}, but is ${cost}`);
  }
  const prefix = `spent/${encodeURIComponent(name)}/`;
  const keyOf = (total: number) => prefix + String(total).padStart(16, '0'); // keys sort as text

  const { remaining, blocker } = await store.transact(async (tx) => {
    const first = async (options: { descending?: boolean; after?: string; guard?: boolean }) =>
      (await tx.range({ prefix, limit: 1, ...options })).keyValues.at(0);
    // The oldest key can only expire, which frees units, so its read needs no guard.
    const [oldest, newest] = await Promise.all([
      first({ guard: false }),
      first({ descending: true }),
    ]);
    const total = Number(newest?.value ?? 0);
    const remaining = count - total + Number(oldest?.key.subarray(prefix.length) ?? 0);
    if (cost <= remaining) {
      tx.put(keyOf(total), String(total + cost), { ttlMs: perMs });
      return { remaining: remaining - cost };
    }
    // The call fits once this key and all older ones have expired.
    const blocker = await first({ descending: true, after: keyOf(total + cost - count) });
    return { remaining: Math.max(0, remaining), blocker: blocker!.lease };
  });
  if (blocker === undefined) return { allowed: true, remaining, retryAfterMs: 0 };

  const { remainingSeconds } = await store.leases.timeToLive(blocker);
  return { allowed: false, remaining, retryAfterMs: Math.max(1, remainingSeconds + 1) * 1_000 };
}

/**
 * Returns an operation for your transaction, which fails as `out-of-bounds` beyond `count` units
 * until `resetAt`, a fixed time such as the next midnight. A negative cost gives units back.
 */
export function spendUntil(
  store: Store,
  name: string,
  { count, resetAt, cost }: { count: number; resetAt: number; cost: number },
) {
  const key = `spent-until/${encodeURIComponent(name)}/${resetAt}`;
  // The key outlasts the reset, because another process's clock may be behind.
  const ttlMs = Math.max(0, resetAt - store.clock.dateMs()) + 120_000;
  return op.increment(key, { by: cost, max: count, ttlMs });
}

const store = await open({ dir: './data' });

for (const cost of [6_000, 5_000, 4_000]) {
  const { allowed, remaining } = await spend(store, 'acme', { count: 10_000, perMs: 60_000, cost });
  console.log(allowed, remaining);
}
// => true 4000
// => false 4000
// => true 0

const resetAt = new Date(store.clock.dateMs()).setUTCHours(24, 0, 0, 0); // the next midnight
const tokens = spendUntil(store, 'acme', { count: 50_000, resetAt, cost: 60_000 });
const request = store.txn().do(tokens, await store.queue('prompts').prepare('a long text'));
await request.commit().catch((error) => console.log(error.code)); // => out-of-bounds
await store.close();

/**
 * A sample shop application for leak tests. It uses every kind of key that should expire by itself: sessions, rate
 * limits, idempotency records, jobs, a schedule and a lock. Each visit has a new customer, so any leaked key makes the
 * store grow.
 */
import type { Store } from '@quorate/api';

export interface ShopOptions {
  /** Lifetime of sessions, limits, and failed and finished jobs, in milliseconds. */
  readonly lifetimeMs: number;
  /** Time to live of the leases of locks, the worker and the schedule, in milliseconds. */
  readonly leaseMs: number;
  /** Cron pattern of the report. */
  readonly reports: string;
  /** One order in this many is paid with the `once` option, whose idempotency records always last 20 minutes. */
  readonly onceEvery: number;
  /** Receives the errors of jobs and reports, except those that the shop causes on purpose. */
  readonly onError: (error: unknown) => void;
}

export interface Shop {
  /** A customer logs in, looks around and orders. `customer` must be a new number. */
  visit(customer: number): Promise<void>;
  /** Settles when the worker and the schedule have ended, which they do when the store closes. */
  readonly ended: Promise<unknown>;
}

const PRODUCTS = 50;
const SESSION = JSON.stringify({ cart: 'x'.repeat(200) });
/** One job in this many fails at every attempt. */
const FAILING_EVERY = 10;
const NO_ADDRESS = new Error('no such address');

export function openShop(store: Store, { lifetimeMs, leaseMs: ttlMs, reports, onceEvery, onError }: ShopOptions): Shop {
  const mails = store.queue<number>('mails', {
    attempts: 2,
    retryAfterMs: lifetimeMs / 10,
    rememberMs: lifetimeMs,
    keepFailedMs: lifetimeMs,
    keepDoneMs: lifetimeMs,
  });

  const send = async ({ value }: { readonly value: number }): Promise<string> => {
    if (value % FAILING_EVERY === 0) throw NO_ADDRESS;
    await store.kv.increment('mails-sent');
    return `sent to ${value}`;
  };
  const ended = Promise.all([
    mails.work(send, { parallel: 64, ttlMs, onFailure: (error) => error === NO_ADDRESS || onError(error) }),
    store.schedule('report', reports, () => store.kv.increment('reports'), { ttlMs, catchUp: true, onError }),
  ]);

  const visit = async (customer: number): Promise<void> => {
    const session = `sessions/${customer}`;
    await store.rateLimit(`logins/${customer}`, { count: 5, perMs: lifetimeMs });
    for (let page = 0; page < 3; page++) {
      const limit = { count: 2, perMs: lifetimeMs, algorithm: 'token-bucket' } as const;
      if (!(await store.rateLimit(`pages/${customer}`, limit)).allowed) continue;
      await store.kv.get(session);
      await store.kv.put(session, SESSION, { ttlMs: lifetimeMs });
    }

    const product = customer % PRODUCTS;
    await store.lock(`stock/${product}`, { ttlMs }, (fence) => store.kv.increment(`sold/${product}`, { fence }));
    if (customer % onceEvery === 0) await store.kv.put('last-payment', `${customer}`, { once: `order-${customer}` });
    await mails.add(customer, customer % 2 === 0 ? { id: `order-${customer}` } : { group: `customer-${customer}` });
    if (customer % 4 === 0) await store.kv.delete(session);
  };
  return { visit, ended };
}

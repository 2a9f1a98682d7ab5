import { op, open, StoreError, when } from 'quorate';

const SEATS_PER_BUYER = 4;
const RESERVATION_MS = 600_000;

const keyOf = (id) => `sale/orders/${id}`;
const put = (order, state) => op.put(keyOf(order.id), JSON.stringify({ ...order, state }));

/** @param {import('quorate').Store} store */
export function shopOf(store) {
  const options = { timeoutMs: 30_000, attempts: 100, retryAfterMaxMs: 600_000 };
  const payments = store.queue('sale/payments', options);
  const expiries = store.queue('sale/expiries', options);

  async function read(id) {
    const entry = await store.kv.get(keyOf(id));
    if (!entry) throw new Error(`there is no order ${id}`);
    const unchanged = when.modRevision(keyOf(id), '=', entry.modRevision);
    return { order: JSON.parse(String(entry.value)), unchanged };
  }

  async function buy(id, buyer, seats) {
    if (![id, buyer].every((text) => typeof text === 'string' && /^.{1,200}$/.test(text))) {
      throw new Error('the id and the buyer must be strings of 1 to 200 characters');
    }
    if (!Number.isSafeInteger(seats) || seats <= 0) {
      throw new Error('the number of seats must be a positive integer');
    }
    try {
      const { succeeded } = await store
        .txn()
        .when(when.absent(keyOf(id))) // a repeated request takes no more seats
        .do(
          op.increment('sale/stock', { by: -seats, min: 0 }),
          op.increment(`sale/buyers/${buyer}`, { by: seats, max: SEATS_PER_BUYER }),
          put({ id, buyer, seats }, 'reserved'),
          await payments.prepare(id, { id, group: id, attempts: 5 }),
          await expiries.prepare(id, { id, delayMs: RESERVATION_MS }),
        )
        .commit();
      if (succeeded) return 'reserved';
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== 'out-of-bounds') throw error;
      return error.key === 'sale/stock' ? 'sold-out' : 'over-cap';
    }
    const { order } = await read(id);
    if (order.buyer !== buyer || order.seats !== seats) throw new Error(`the id ${id} is taken`);
    return order.state;
  }

  async function expire(job, { completion }) {
    const { order, unchanged } = await read(job.value);
    if (order.state !== 'reserved') return;
    completion.when(unchanged).do(
      put(order, 'cancelled'),
      op.increment('sale/stock', { by: order.seats }),
      op.increment(`sale/buyers/${order.buyer}`, { by: -order.seats }),
      // A charge may have gone through unnoticed. The group makes its refund wait for the charge.
      await payments.prepare(order.id, { group: order.id }),
    );
  }

  function work(provider) {
    async function settle(job, { signal, completion }) {
      const { order, unchanged } = await read(job.value);
      if (order.state === 'reserved') {
        try {
          await provider.charge(order, signal);
        } catch (error) {
          if (!(error instanceof Error) || error.message !== 'declined') throw error;
          await expiries.promote(order.id);
          return;
        }
        completion.when(unchanged).do(put(order, 'paid'));
        completion.do(op.increment('sale/sold', { by: order.seats }));
      } else if (order.state === 'cancelled') await provider.cancel(order, signal);
    }
    async function onFailure(error, job) {
      const wasLastAttempt = job.retryAfterMs === undefined;
      if (wasLastAttempt) await expiries.promote(job.value);
    }
    return Promise.all([
      payments.work(settle, { parallel: 32, onFailure }),
      expiries.work(expire, { parallel: 8 }),
    ]);
  }

  return { payments, expiries, buy, read, work };
}

const store = await open({ dir: './data' });
await store.txn().when(when.absent('sale/stock')).do(op.put('sale/stock', '5')).commit();
const shop = shopOf(store);
const working = shop.work({ async charge() {}, async cancel() {} });

console.log(await shop.buy('order-1', 'ada', 3)); // => reserved
console.log(await shop.buy('order-2', 'ada', 2)); // => over-cap
console.log(await shop.buy('order-3', 'bob', 3)); // => sold-out
await shop.payments.finished('order-1');
console.log(await shop.buy('order-1', 'ada', 3)); // => paid
await Promise.all([store.close(), working]);

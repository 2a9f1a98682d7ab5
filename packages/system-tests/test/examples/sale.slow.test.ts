/** Runs examples/sale/sale.mjs on the virtual clock, and once at real members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError, type Queue, type Store, StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { HOUR_MS, hang, imported, MINUTE_MS, SEED, sleep, threeMembers, upTo } from './support.js';

interface Order {
  readonly id: string;
  readonly buyer: string;
  readonly seats: number;
  readonly state: string;
}

interface Shop {
  readonly payments: Queue<string>;
  readonly expiries: Queue<string>;
  buy(id: unknown, buyer: unknown, seats: unknown): Promise<string>;
  work(provider: Provider): Promise<unknown>;
}

interface Example {
  shopOf(store: Store): Shop;
}

/** A provider's reaction to a charge. `take` takes the buyer's money. */
type Charge = (take: () => void, signal: AbortSignal, order: Order) => unknown;

const FILE = 'sale/sale.mjs';
const STOCK = 100;
const example = await imported<Example>(FILE);

const CHARGES = {
  succeeds: (take) => take(),
  'is declined': () => Promise.reject(new Error('declined')),
  'fails for good': () => Promise.reject(new JobError('HTTP 400', { retry: false })),
  'keeps failing': () => Promise.reject(new Error('HTTP 503')),
  'is postponed for ever': () => Promise.reject(new JobError('HTTP 429', { postponeMs: MINUTE_MS })),
  'takes the money and hangs': (take, signal) => {
    take();
    return hang(signal);
  },
} satisfies Record<string, Charge>;

class Provider {
  /** The orders whose money the shop has. */
  readonly charged = new Set<string>();
  canCancel = true;
  readonly #charge: Charge;

  constructor(charge: Charge) {
    this.#charge = charge;
  }

  async charge(order: Order, signal: AbortSignal): Promise<void> {
    await this.#charge(() => this.charged.add(order.id), signal, order);
  }

  cancel({ id }: Order): void {
    if (!this.canCancel) throw new Error('HTTP 503');
    this.charged.delete(id);
  }
}

async function opened(charge: Charge) {
  const store = testStore({ seed: SEED });
  await store.kv.put('sale/stock', String(STOCK));
  return { store, shop: example.shopOf(store), provider: new Provider(charge) };
}

/** Checks that the counters agree with the orders at one revision, and returns the orders. */
async function checkedOrders(store: Store): Promise<Order[]> {
  const { keyValues } = await store.kv.range({ prefix: 'sale/' });
  const values = new Map(keyValues.map(({ key, value }) => [String(key).slice('sale/'.length), String(value)]));
  const orders = [...values].flatMap(([key, value]) => (key.startsWith('orders/') ? [JSON.parse(value) as Order] : []));
  const count = (key: string): number => Number(values.get(key) ?? 0);
  const seats = (counts: (order: Order) => boolean): number =>
    orders.filter(counts).reduce((sum, order) => sum + order.seats, 0);
  const [paid, reserved] = [seats(({ state }) => state === 'paid'), seats(({ state }) => state === 'reserved')];
  assert.deepEqual([count('sold'), count('stock') + paid + reserved], [paid, STOCK]);
  assert.ok(count('stock') >= 0);
  for (const { buyer } of orders) {
    const held = seats((order) => order.buyer === buyer && order.state !== 'cancelled');
    assert.equal(count(`buyers/${buyer}`), held);
    assert.ok(held <= 4);
  }
  return orders;
}

/** Also checks that no seat is still reserved, and that exactly the paid orders are charged. Returns their states. */
async function settledStates(store: Store, { charged }: Provider): Promise<string[]> {
  const orders = await checkedOrders(store);
  for (const { id, state } of orders) assert.equal(state, charged.has(id) ? 'paid' : 'cancelled', `order ${id}`);
  return orders.map(({ state }) => state);
}

async function retryDeadLetters({ payments }: Shop): Promise<void> {
  for (const { id } of await payments.failed()) await payments.retry(id);
}

test('duplicate, oversized and malformed orders reserve no seats', async () => {
  const { store, shop } = await opened(CHARGES.succeeds);
  const id = '%/ü '.repeat(50);
  assert.deepEqual(await Promise.all(upTo(3).map(() => shop.buy(id, 'ada', 3))), Array(3).fill('reserved'));
  assert.equal(await shop.buy('2', 'ada', 2), 'over-cap');
  await assert.rejects(shop.buy(id, 'bob', 3), /is taken/);
  await assert.rejects(shop.buy(id, 'ada', 1), /is taken/);
  for (const seats of [0, -1, 0.5, NaN, '1', undefined]) await assert.rejects(shop.buy('2', 'bob', seats), /positive/);
  for (const text of ['', `${id}a`, undefined, ['a']]) {
    await assert.rejects(shop.buy(text, 'bob', 1), /1 to 200/);
    await assert.rejects(shop.buy('2', text, 1), /1 to 200/);
  }
  assert.equal((await checkedOrders(store)).length, 1);
});

for (const [charge, state, withinMs] of [
  ['succeeds', 'paid', 1_000],
  ['is declined', 'cancelled', 1_000],
  ['fails for good', 'cancelled', 1_000],
  ['keeps failing', 'cancelled', 3 * MINUTE_MS],
  ['takes the money and hangs', 'cancelled', 6 * MINUTE_MS],
  ['is postponed for ever', 'cancelled', 11 * MINUTE_MS],
] as const) {
  test(`an order ends up ${state} if its charge ${charge}`, async () => {
    const { store, shop, provider } = await opened(CHARGES[charge]);
    void shop.work(provider);
    await shop.buy('1', 'ada', 4);
    await store.clock.advance(withinMs);
    assert.deepEqual(await settledStates(store, provider), [state]);
    if (charge === 'is declined') assert.deepEqual(await shop.payments.failed(), []);
    await retryDeadLetters(shop);
    await store.clock.advance(11 * MINUTE_MS);
    assert.equal(await shop.buy('1', 'ada', 4), state);
    assert.deepEqual([await settledStates(store, provider), await shop.payments.failed()], [[state], []]);
  });
}

test('a charge is eventually refunded if it completes after the reservation has expired', async () => {
  const { store, shop, provider } = await opened((take): Promise<void> => sleep(store, 20_000).then(take));
  await shop.buy('1', 'ada', 1);
  await store.clock.advance(10 * MINUTE_MS - 5_000);
  provider.canCancel = false;
  void shop.work(provider);
  await store.clock.advance(HOUR_MS);
  assert.ok(provider.charged.has('1'));
  provider.canCancel = true;
  await store.clock.advance(11 * MINUTE_MS);
  assert.deepEqual(await settledStates(store, provider), ['cancelled']);
});

for (const [minutes, state] of [
  [5, 'paid'],
  [15, 'cancelled'],
] as const) {
  test(`backlogged orders are ${state} after payments were paused for ${minutes} minutes`, async () => {
    const { store, shop, provider } = await opened(CHARGES.succeeds);
    void shop.work(provider);
    await shop.payments.pause();
    const endings = await Promise.all(upTo(STOCK + 50).map((at) => shop.buy(`${at}`, `buyer-${at}`, 1)));
    assert.equal(endings.filter((ending) => ending === 'sold-out').length, 50);
    await store.clock.advance(minutes * MINUTE_MS);
    await shop.payments.resume();
    await store.clock.advance(1_000);
    assert.deepEqual(await settledStates(store, provider), Array(STOCK).fill(state));
  });
}

test("after a restore from backup, the documented steps reconcile orders with the payment provider's records", async () => {
  // The provider knows all three idempotency keys, so a charge succeeds and takes nothing.
  const { store, shop, provider } = await opened(() => {});
  for (const id of ['paid', 'refunded']) await shop.buy(id, 'ada', 2);
  provider.charged.add('paid').add('lost');
  await store.clock.advance(HOUR_MS);
  await shop.expiries.pause();
  await shop.payments.remove('refunded');
  await shop.expiries.promote('refunded');
  void shop.work(provider);
  await store.clock.advance(1_000);
  await shop.expiries.resume();
  await store.clock.advance(1_000);
  await shop.buy('lost', 'ada', 2);
  await store.clock.advance(1_000);
  assert.deepEqual(await settledStates(store, provider), ['paid', 'paid', 'cancelled']);
});

/** Repeats an order until the store responds, as a buyer would. */
function insist(shop: Shop, id: string, buyer: string, seats: number): Promise<string> {
  return shop.buy(id, buyer, seats).catch((error: unknown) => {
    if (!(error instanceof StoreError) || !['unavailable', 'outcome-unknown'].includes(error.kind)) throw error;
    return insist(shop, id, buyer, seats);
  });
}

test('remaining and sold seats add up to the initial stock despite crashes, pauses and lost responses', async () => {
  const charges: Charge[] = Object.values(CHARGES);
  const below = (limit: number): number => Math.floor(store.random() * limit);
  const charge: Charge = async (take, signal, order) => {
    await sleep(store, below(5_000));
    await charges[Number(order.id) % charges.length]?.(take, signal, order);
  };
  const { store, shop, provider } = await opened(charge);
  const network = { delayMs: 20, losses: 0.02 };
  const front = example.shopOf(store.another(network));
  const startWorker = () => {
    const worker = store.another(network);
    void example.shopOf(worker).work(provider);
    return worker;
  };
  const workers = [startWorker(), startWorker()];
  for (const at of upTo(150)) {
    await insist(front, `${at}`, `buyer-${below(50)}`, 1 + below(3));
    await store.clock.advance(below(10_000));
    if (below(15) === 0) {
      workers.shift()?.crash();
      workers.push(startWorker());
    }
    if (below(10) === 0) await shop.expiries.promote(`${at}`);
    if (below(30) === 0) await retryDeadLetters(shop);
    if (at % 50 === 20) await shop.payments.pause();
    if (at % 50 === 30) await shop.payments.resume();
    await checkedOrders(store);
  }
  await store.clock.advance(30 * MINUTE_MS);
  await settledStates(store, provider);
});

test('remaining and sold seats add up to the initial stock after the cluster leader is killed', async (t) => {
  const { store, workers, leader } = await threeMembers(t);
  const hasty = await imported<Example>(FILE, (text) => text.replace(/(RESERVATION_MS =) \w+/, '$1 5_000'));
  const provider = new Provider((take, _, { id }) => {
    if (Number(id) % 3 === 1) throw new JobError('declined', { retry: false });
    take();
    if (Number(id) % 3 === 2) throw new JobError('still pending', { postponeMs: 1_000 });
  });
  await store.kv.put('sale/stock', String(STOCK));
  for (const worker of workers) void hasty.shopOf(worker).work(provider);
  const shop = hasty.shopOf(store);
  const accepted = new Set<string>();
  let killing: Promise<unknown> | undefined;
  await Promise.all(
    upTo(40).map(async (buyer) => {
      for (const id of upTo(8).map((at) => `${8 * buyer + at}`)) {
        if (!['sold-out', 'over-cap'].includes(await insist(shop, id, `buyer-${buyer}`, 1))) accepted.add(id);
        if (accepted.size >= 50) killing ??= leader.kill('SIGKILL');
      }
    }),
  );
  await killing;
  const call = { deadlineMs: 2 * MINUTE_MS };
  for (const id of accepted) await shop.expiries.finished(id, call);
  // One range read misses no job, unlike a listing of one state after another.
  const prefix = 'sale/payments/jobs/';
  for (const { key } of (await store.kv.range({ prefix })).keyValues) {
    await shop.payments.finished(String(key).slice(prefix.length), call);
  }
  assert.ok(accepted.size >= STOCK);
  assert.deepEqual(new Set((await checkedOrders(store)).map(({ id }) => id)), accepted);
  await settledStates(store, provider);
});

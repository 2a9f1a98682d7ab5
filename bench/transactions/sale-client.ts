/** A process of sale.ts. Its arguments are the way of selling, and the endpoints or Redis's port. */
import { op, StoreError } from '@quorate/api';
import { ROOT } from '../etcd/systems.js';
import { clientOf } from '../jobs/quorate.js';
import { redisClient } from '../jobs/redis.js';

export type Way = 'increment' | 'update' | 'etcd3' | 'lua';

export type Order =
  | { readonly step: 'open' | 'audit' }
  | { readonly step: 'sell'; readonly buyers: number; readonly forMs: number };

export interface Report {
  /** Number of orders that have committed within the round's time. */
  readonly orders: number;
}

interface Shop {
  open(): Promise<unknown>;
  /** Takes a seat, and writes the order. Calls `begin` at the start of each run of a transaction's function. */
  buy(order: string, begin: () => void): Promise<unknown>;
  count(): Promise<{ readonly left: number; readonly orders: number }>;
}

/** The stock outlasts the measurement, so every call is a sale. */
const SEATS = 1_000_000_000;
const [STOCK, ORDERS, BUYER] = ['stock', 'orders/', 'reader@example.com'];
const TIME_IS_UP = new Error('the time is up');
const SOLD_OUT = new Error('sold out');

const SCRIPT = `
if tonumber(redis.call('GET', KEYS[1])) < 1 then return 0 end
redis.call('DECR', KEYS[1])
redis.call('SET', KEYS[2], ARGV[1])
return 1`;

async function quorateShop(endpoints: readonly string[], way: Way): Promise<Shop> {
  const store = await (await clientOf(ROOT)).connect(endpoints);
  const stock = store.value(STOCK).json<number>();

  return {
    open: () => stock.put(SEATS),
    buy: (order, begin) =>
      way === 'increment'
        ? store
            .txn()
            .do(op.increment(STOCK, -1, { min: 0 }), op.put(order, BUYER))
            .commit()
        : store.transact(async (tx) => {
            begin();
            if ((await tx.update(stock, (left) => left - 1)) < 0) throw SOLD_OUT;
            tx.put(order, BUYER);
          }),
    count: async () => ({
      left: Number(await stock.get()),
      orders: (await store.kv.range({ prefix: ORDERS, countOnly: true })).count,
    }),
  };
}

async function etcdShop(hosts: string[]): Promise<Shop> {
  const client = new (await import('etcd3')).Etcd3({ hosts });
  // Level 1, `Serializable`, guards the keys that were read, as transact() does.
  const options = { isolation: 1, retries: Number.MAX_SAFE_INTEGER };

  return {
    open: () => client.put(STOCK).value(SEATS).exec(),
    buy: (order, begin) =>
      client.stm(options).transact(async (tx) => {
        begin();
        const left = (await tx.get(STOCK).number()) ?? 0;
        if (left < 1) throw SOLD_OUT;
        await tx.put(STOCK).value(left - 1);
        await tx.put(order).value(BUYER);
      }),
    count: async () => ({
      left: Number(await client.get(STOCK).number()),
      orders: await client.getAll().prefix(ORDERS).count(),
    }),
  };
}

async function redisShop(port: number): Promise<Shop> {
  const client = redisClient(port);
  const script = await client.script('LOAD', SCRIPT);
  return {
    open: () => client.set(STOCK, SEATS),
    buy: (order) => client.evalsha(script, 2, STOCK, order, BUYER),
    count: async () => ({ left: Number(await client.get(STOCK)), orders: Number(await client.dbsize()) - 1 }),
  };
}

const [way, ...endpoints] = process.argv.slice(2) as [Way, ...string[]];
const shop = await (way === 'lua'
  ? redisShop(Number(endpoints[0]))
  : way === 'etcd3'
    ? etcdShop(endpoints)
    : quorateShop(endpoints, way));
let begun = 0;

async function sell(buyers: number, forMs: number): Promise<number> {
  const endMs = performance.now() + forMs;
  let orders = 0;
  const begin = (): void => {
    if (performance.now() > endMs) throw TIME_IS_UP;
  };

  const buyer = async (): Promise<void> => {
    while (performance.now() <= endMs) {
      try {
        await shop.buy(`${ORDERS}${process.pid}-${begun++}`, begin);
        if (performance.now() <= endMs) orders += 1;
      } catch (error) {
        if (error !== TIME_IS_UP && !(error instanceof StoreError && error.kind === 'conflict')) throw error;
      }
    }
  };

  await Promise.all(Array.from({ length: buyers }, buyer));
  return orders;
}

async function carryOut(order: Order): Promise<Report> {
  if (order.step === 'sell') return { orders: await sell(order.buyers, order.forMs) };
  if (order.step === 'open') await shop.open();
  const { left, orders } = await shop.count();
  if (left + orders !== SEATS) throw new Error(`${SEATS - left} seats are gone, for ${orders} orders`);
  return { orders };
}

process.on('message', (order: Order) => void carryOut(order).then((report) => process.send?.(report)));
process.on('disconnect', () => process.exit());
process.send?.('ready');

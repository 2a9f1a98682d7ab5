/** One round of each public call and recipe, for the test for leaks. A round must leave no key behind but its own. */
import { op, type Store, when } from '@quorate/api';

type Round = (store: Store, key: string) => Promise<unknown>;

/** A signal that outlives all calls, as a program's signal for its shutdown does. */
const { signal } = new AbortController();

async function first(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items) break;
}

export const ROUNDS: Readonly<Record<string, Round>> = {
  reads: async ({ kv }, key) => {
    await Promise.all([kv.get(key, { signal }), kv.getMany([key]), kv.range({ key }), first(kv.scan({ key }))]);
  },
  writes: async ({ kv }, key) => {
    const { revision } = await kv.create(key, '1');
    await kv.compareAndSet(key, revision, '2', { signal, deadlineMs: 60_000 });
    await Promise.all([kv.increment(key), kv.append(key, '0'), kv.merge(`${key}/json`, { a: 1 })]);
    await Promise.all([kv.delete(key), kv.deleteRange({ prefix: `${key}/` })]);
  },
  'writes with a time to live or once': ({ kv }, key) =>
    Promise.all([kv.put(key, '', { ttlMs: 600_000 }), kv.increment(`${key}/count`, { once: 'one' })]),
  'failed calls': ({ kv }, key) =>
    Promise.allSettled([kv.put(key, '', { lease: 5n, signal }), kv.compact(2 ** 40), kv.get(key, { deadlineMs: 0 })]),
  transactions: async (store, key) => {
    await store.txn().when(when.exists(key)).do(op.put(key, '')).commit({ signal });
    await store.transact(async (tx) => tx.put(key, String((await tx.get(key))?.version)), { signal });
  },
  values: async (store, key) => {
    const value = store.value(key).json<number>({ initial: 0 });
    await value.put(await value.update((count) => count + 1));
    await Promise.all([value.get(), first(value.follow({ signal }))]);
    await value.delete();
  },
  leases: async ({ leases }) => {
    const { id } = await leases.grant(60, { signal });
    await Promise.all([leases.keepAliveOnce(id), leases.timeToLive(id), leases.list()]);
    await leases.revoke(id);
  },
  watches: (store, key) => first(store.watch({ key, signal }).batches()),
  caches: async (store, key) => {
    const cache = await store.cache({ prefix: key, signal });
    await cache.current();
    await cache.close();
  },
  locks: (store, key) => Promise.all([1, 2].map(() => store.lock(key, { signal }, () => {}))),
  semaphores: (store, key) => store.semaphore(key, { count: 2, signal }, () => {}),
  barriers: async (store, key) => (await store.barrier(key, { count: 1, signal })).release(),
  elections: (store, key) => store.lead(key, () => first(store.leader(key, { signal })), { signal }),
  'rate limits': (store, key) =>
    Promise.all([
      store.rateLimit(key, { count: 1, perMs: 600_000 }),
      store.rateLimit(`${key}-bucket`, { count: 1, perMs: 600_000, algorithm: 'token-bucket' }),
    ]),
  subscriptions: async (store, key) => (await store.channel(key).subscribe(() => {}, { signal })).close(),
  'messages to a lasting subscriber': async (store, key) => {
    const channel = store.channel(`lasting/${key}`);
    await Promise.all([
      channel.publish('a', { signal }),
      store
        .txn()
        .do(await channel.prepare('b'))
        .commit(),
    ]);
  },
  'jobs of a lasting worker': async (store, id) => {
    const queue = store.queue('lasting-queue');
    await queue.add('a', { id: id.replace('/', '-') });
    await queue.finished(id.replace('/', '-'), { signal });
  },
  workers: async (store, key) => {
    const [queue, stop] = [store.queue(key, { rememberMs: 0 }), new AbortController()];
    await store
      .txn()
      .do(await queue.prepare('a', { id: 'a' }))
      .commit();
    await queue.work(() => stop.abort(), { signal: stop.signal });
  },
  'queue administration': async (store, key) => {
    const queue = store.queue(key);
    await Promise.all([queue.addMany([{ value: 'a', id: 'a' }]), queue.pause(), store.queues({ prefix: key })]);
    await Promise.all([queue.counts(), queue.get('a'), queue.failed(), queue.workers(), first(queue.jobs())]);
    await Promise.all([queue.promote('a'), queue.retry('a'), queue.remove('a'), queue.resume()]);
    await queue.destroy();
  },
  schedules: async (store, key) => {
    const [schedule, stop] = [store.scheduled(key), new AbortController()];
    const running = store.schedule(key, '0 0 29 2 *', () => stop.abort(), { signal: stop.signal });
    while (!(await schedule.trigger()));
    await running;
    await Promise.all([schedule.status(), schedule.pause(), schedule.resume(), store.schedules({ prefix: key })]);
    await schedule.destroy();
  },
};

/** The rows of leases, locks, elections, barriers, rate limits and schedules. */
import { redis } from '../../jobs/redis.js';
import { type Jobs, TTL_MS, WINDOW_MS } from '../../jobs/rows.js';
import {
  all,
  allPages,
  countdown,
  each,
  often,
  type RedisRun,
  type Row,
  type Rows,
  read,
  type StoreRun,
  VALUE,
} from '../row.js';

const ttlMs = TTL_MS;
/** A pattern that is not due during a run. */
const YEARLY = '0 3 1 7 *';
/** A waiter's time limit, which must outlast all the waiters before it. */
const PATIENT = { waitMs: Infinity };

function redisJobs({ port, defer }: RedisRun): Jobs {
  const jobs = redis(port);
  defer(jobs.disconnect);
  return jobs;
}

function grantAll({ store, names }: StoreRun): Promise<void> {
  return each(names, () => store.leases.grant({ ttlMs }));
}

function limitRow(nameOf: (name: string) => string, options: () => { perMs: number } | { resetAt: number }): Row {
  return {
    size: 300,
    store: ({ store, names, size }) => {
      const limit = { count: size, ...options() };
      return each(names, (name) => store.rateLimit(nameOf(name), limit));
    },
    redis: (run) => {
      const jobs = redisJobs(run);
      return each(run.names, (name) => jobs.limit(nameOf(name), run.size));
    },
  };
}

const LIMITS = {
  'sliding window': () => ({ perMs: WINDOW_MS }),
  'token bucket': () => ({ perMs: WINDOW_MS, algorithm: 'token-bucket' }),
  'fixed window': () => ({ resetAt: new Date().setUTCHours(48, 0, 0, 0) }),
};

/** Starts a schedule for each name, and triggers a run of each. */
async function runSchedules({ store, names, size }: StoreRun): Promise<void> {
  const { tick, done } = countdown(size);
  const ended = all(names, (name) => store.schedule(name, YEARLY, tick));
  await each(names, async (name) => {
    while ((await store.scheduled(name).status())?.pattern === undefined);
    await store.scheduled(name).trigger();
  });
  await Promise.race([done, ended]);
}

export const COORDINATION_ROWS: Rows = {
  'leases: grant and revoke': {
    size: 200,
    async store({ store, names, atPeak }) {
      const leases = await all(names, () => store.leases.grant({ ttlMs }));
      await atPeak();
      await each(leases, (lease) => lease.revoke());
    },
    etcd: true,
  },
  'leases: many keys on one': {
    size: 300,
    async store({ store, names }) {
      const lease = await store.leases.grant({ ttlMs });
      await each(names, (name) => store.kv.put(name, VALUE, { lease: lease.id }));
      await lease.timeToLive({ keys: true });
      await lease.revoke();
    },
    etcd: true,
  },
  'leases: keepAliveOnce': {
    size: 200,
    given: ({ store, names }) => each(names, () => store.leases.grant({ ttlMs, keepAlive: false })),
    store: async ({ store: { leases } }) => each(await leases.list(), (id) => leases.keepAliveOnce(id)),
    etcd: true,
  },
  'leases: list': {
    size: 500,
    given: grantAll,
    store: ({ store }) => often(() => store.leases.list()),
    page: (run) => allPages(run, 'leases', {}),
  },
  'locks: many names': {
    size: 150,
    store: ({ store, names }) => each(names, (name) => store.lock(name, () => {})),
    redis(run) {
      const jobs = redisJobs(run);
      return each(run.names, (name) => jobs.lockAndRelease(name));
    },
    etcd: true,
  },
  'locks: hold many, and close the store': {
    size: 150,
    async store({ another, names, atPeak }) {
      const store = await another();
      await each(names, (name) => store.lock(name));
      await atPeak();
      await store.close();
    },
  },
  'locks: many waiters': {
    size: 60,
    store: ({ store, names }) => all(names, () => store.lock('a', PATIENT, () => {})),
    etcd: true,
  },
  'locks: many waiting processes': {
    size: 15,
    async store({ another, names, restart }) {
      const stores = await all(names, another);
      await restart();
      await all(stores, (store) => store.lock('a', PATIENT, () => {}));
    },
  },
  'locks: list': {
    size: 200,
    given: ({ store, names }) => each(names, (name) => store.lock(name)),
    page: (run) => allPages(run, 'locks', {}),
  },
  'semaphores: many waiters': {
    size: 60,
    store: ({ store, names }) => all(names, () => store.semaphore('a', { count: 8, ...PATIENT }, () => {})),
  },
  'semaphores: many permits': {
    size: 60,
    async store({ store, names, size, atPeak }) {
      const permits = await all(names, () => store.semaphore('a', { count: size }));
      await atPeak();
      await each(permits, (permit) => permit.release());
    },
  },
  'elections: many candidates': {
    size: 50,
    store: ({ store, names }) => all(names, (as) => store.lead('a', () => {}, { as })),
  },
  'elections: many observers': {
    size: 100,
    store: ({ store, names }) => store.lead('a', () => all(names, () => read(store.leader('a'), 1))),
  },
  'barriers: many parties': {
    size: 40,
    async store({ store, names, size, atPeak }) {
      const arrivals = await all(names, () => store.barrier('a', { count: size }));
      await atPeak();
      await each(arrivals, (arrival) => arrival.release());
    },
  },
  ...Object.fromEntries(
    Object.entries(LIMITS).flatMap(([kind, options]) => [
      [`rate limits: ${kind}, many names`, limitRow((name) => name, options)],
      [`rate limits: ${kind}, one name`, limitRow(() => 'a', options)],
    ]),
  ),
  'schedules: start, and run each once': { size: 20, store: runSchedules },
  'schedules: list': {
    size: 20,
    given: runSchedules,
    store: async ({ store }) => each(await store.schedules(), (name) => store.scheduled(name).status()),
    cli: ({ cli }) => cli('schedule list'),
    page: (run) => allPages(run, 'schedules', {}),
  },
};

/** The rows of keys, their history, typed values and transactions. */
import { z } from 'zod';
import { PAYLOAD, TTL_MS } from '../../jobs/rows.js';
import { all, allPages, each, fill, fillRedis, often, type Rows, read, revisionOf, VALUE } from '../row.js';

const prefix = 'k/';
const Mail = z.object({ to: z.string(), text: z.string() });

export const KEY_ROWS: Rows = {
  'keys: put': {
    size: 300,
    store: ({ store, names }) => each(names, (name) => store.kv.put(name, VALUE)),
    redis: ({ redis, names }) => each(names, (name) => redis.set(name, VALUE)),
    etcd: true,
  },
  'keys: get': {
    size: 300,
    given: fill,
    store: ({ store, names }) => each(names, (name) => store.kv.get(prefix + name)),
    redis: (run) => fillRedis(run).then(() => each(run.names, (name) => run.redis.get(prefix + name))),
    etcd: true,
  },
  'keys: put, get and delete one among many': {
    size: 2_000,
    outputGrowth: 1,
    given: fill,
    store: ({ store: { kv } }) => often(() => Promise.all([kv.put('a', VALUE), kv.get('a'), kv.delete('b')])),
    cli: ({ cli }) => cli('put a b').then(() => cli('get a')),
    page: ({ page, names }) => often(() => page('keys/get', { key: prefix + names[0] })),
  },
  'keys: getMany': {
    size: 2_000,
    given: fill,
    store: ({ store, names }) => store.kv.getMany(names.map((name) => prefix + name)),
    redis: (run) =>
      fillRedis(run).then(() =>
        run.redis.call(
          'mget',
          run.names.map((name) => prefix + name),
        ),
      ),
    etcd: true,
  },
  'keys: create, compareAndSet and delete': {
    size: 100,
    store: ({ store: { kv }, names }) =>
      each(names, async (name) => {
        await kv.compareAndSet(name, (await kv.create(name, VALUE)).revision, VALUE);
        await kv.delete(name);
      }),
    etcd: true,
  },
  'ranges: read all': {
    size: 2_000,
    given: fill,
    store: ({ store }) => store.kv.range({ prefix }),
    cli: ({ cli }) => cli('get --prefix', prefix),
    etcd: true,
  },
  'ranges: the first page': {
    size: 2_000,
    outputGrowth: 1,
    given: fill,
    store: ({ store }) => often(() => store.kv.range({ prefix, limit: 20 })),
    page: ({ page }) => often(() => page('keys/children', { prefix, separators: ['/'], limit: 20 })),
    etcd: true,
  },
  'ranges: scan': {
    size: 3_000,
    given: fill,
    store: ({ store }) => read(store.kv.scan({ prefix })),
    cli: ({ cli }) => cli('ls', prefix),
    page: (run) => allPages(run, 'keys/children', { prefix, separators: ['/'] }, 'from'),
    etcd: true,
  },
  'ranges: search, and add up sizes': {
    size: 3_000,
    given: fill,
    page: async (run) => {
      await allPages(run, 'keys/search', { prefix, text: 'absent', in: 'both' }, 'from');
      await allPages(run, 'keys/sizes', { prefixes: [prefix] }, 'from');
    },
  },
  'ranges: delete': {
    size: 3_000,
    given: fill,
    store: ({ store }) => store.kv.deleteRange({ prefix }),
    cli: ({ cli }) => cli('del --prefix', prefix),
    page: async (run) => run.page('keys/delete-prefix', { prefix, seenRevision: await revisionOf(run) }),
    etcd: true,
  },
  'history: the changes of a key': {
    size: 500,
    given: ({ store, names }) => each(names, (name) => store.kv.put('a', name)),
    cli: ({ cli }) => cli('history a'),
    page: (run) => allPages(run, 'keys/changes', { key: 'a' }, 'through'),
  },
  'history: compact': {
    size: 2_000,
    given: (run) => fill(run).then(() => fill(run)),
    store: async (run) => run.store.kv.compact(await revisionOf(run)),
    cli: ({ cli }) => cli('compact'),
  },
  'history: undo': {
    size: 1_000,
    async cli(run) {
      const [revision] = [await fill(run), await fill(run, 'a mistake')];
      await run.restart();
      await run.cli(`undo --yes --prefix ${prefix} --revision ${revision}`);
    },
    async page(run) {
      const request = { prefix, revision: await fill(run), seenRevision: await fill(run, 'a mistake') };
      await run.restart();
      await run.page('keys/restore-preview', request);
      await allPages(run, 'keys/restore', request, 'from');
    },
  },
  'counters: increment one key': {
    size: 300,
    store: ({ store, names }) => each(names, () => store.kv.increment('a')),
    redis: ({ redis, names }) => each(names, () => redis.call('incr', 'a')),
  },
  'counters: append and merge': {
    size: 200,
    store: ({ store: { kv }, names }) =>
      each(names, (name) => kv.append(name, VALUE).then(() => kv.merge(name, { name }))),
  },
  'expiry: put with ttlMs': {
    size: 300,
    store: ({ store, names }) => each(names, (name) => store.kv.put(name, VALUE, { ttlMs: TTL_MS })),
    redis: ({ redis, names }) => each(names, (name) => redis.set(name, VALUE, 'PX', TTL_MS)),
  },
  'expiry: expire and ttl': {
    size: 200,
    given: fill,
    store: ({ store: { kv }, names }) =>
      each(names, (name) => kv.expire(prefix + name, TTL_MS).then(() => kv.ttl(prefix + name))),
    async redis(run) {
      const { redis, names } = run;
      await fillRedis(run);
      await each(names, (name) =>
        redis.call('pexpire', prefix + name, TTL_MS).then(() => redis.call('pttl', prefix + name)),
      );
    },
  },
  'typed values: put and get': {
    size: 200,
    store: ({ store, names }) =>
      each(names, (name) =>
        store
          .value(name, Mail)
          .put(PAYLOAD)
          .then(() => store.value(name, Mail).get()),
      ),
  },
  'typed values: update a value with many fields': {
    size: 500,
    async store({ store, names }) {
      const value = store.value('a', z.record(z.string(), z.object({ seats: z.number() })));
      await value.put(Object.fromEntries(names.map((name) => [name, { seats: 1 }])));
      await often(() => value.update((old) => ({ ...old, last: { seats: 2 } })), 5);
    },
  },
  'typed values: concurrent updates of one key': {
    size: 50,
    store: ({ store, names }) =>
      all(names, () =>
        store
          .value('a')
          .json({ initial: 0 })
          .update((old) => old + 1),
      ),
  },
  'txn: conditional writes': {
    size: 300,
    store: ({ store, names, op, when }) =>
      each(names, (name) => store.txn().when(when.absent(name)).do(op.put(name, VALUE)).commit()),
    etcd: true,
  },
  'txn: many operations': {
    size: 100,
    store: ({ store, names, op }) =>
      often(
        () =>
          store
            .txn()
            .do(...names.map((name) => op.put(name, VALUE)))
            .commit(),
        10,
      ),
    cli: ({ cli, names }) => cli('txn', ...names.flatMap((name) => ['--then', `put ${name} a`])),
  },
  'transact: separate keys': {
    size: 150,
    store: ({ store, names }) =>
      each(names, (name) => store.transact((tx) => tx.get(name).then(() => tx.put(name, VALUE)))),
    etcd: true,
  },
  'transact: concurrent updates of one key': {
    size: 50,
    store: ({ store, names }) =>
      all(names, () => store.transact((tx) => tx.update(store.value('a').json({ initial: 0 }), (old) => old + 1))),
  },
  'transact: read and write many keys': {
    size: 100,
    given: fill,
    store: ({ store, names }) =>
      often(
        () =>
          store.transact((tx) => all(names, (name) => tx.get(prefix + name).then(() => tx.put(prefix + name, name)))),
        5,
      ),
  },
  'transact: read a range, and write its keys': {
    size: 100,
    given: fill,
    store: ({ store }) =>
      often(
        () => store.transact(async (tx) => all((await tx.range({ prefix })).keyValues, ({ key }) => tx.put(key, 'a'))),
        5,
      ),
  },
  'once: a write and its repetition': {
    size: 100,
    store: ({ store, names }) => each(names, (once) => often(() => store.kv.put(once, VALUE, { once }), 2)),
  },
  'once: concurrent increments of one key': {
    size: 40,
    store: ({ store, names }) => all(names, (once) => store.kv.increment('a', { once })),
  },
  'once: a transaction and its repetition': {
    size: 100,
    store: ({ store, names }) =>
      each(names, (id) => often(() => store.transact((tx) => tx.put(id, VALUE), { once: { id, input: PAYLOAD } }), 2)),
  },
};

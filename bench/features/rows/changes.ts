/** The rows of the features that follow changes: watches, caches, memos and channels. */
import type { StoreWatch } from '@quorate/api';
import { channelOn } from '../../jobs/quorate.js';
import { redisChannel } from '../../jobs/redis.js';
import { MESSAGE, type Messaging, PAYLOAD } from '../../jobs/rows.js';
import {
  all,
  countdown,
  each,
  fill,
  often,
  type RedisRun,
  type Row,
  type Rows,
  type Run,
  read,
  revisionOf,
  type StoreRun,
  VALUE,
} from '../row.js';

const prefix = 'k/';
const ROOMY = { bytesMax: 2 ** 26 };

/** Opens a watch for each name, and waits until each has had an event of `write`. */
async function watchAll(
  run: StoreRun,
  open: (name: string) => StoreWatch,
  write: () => Promise<unknown>,
): Promise<void> {
  const firsts = all(run.names, (name) => open(name)[Symbol.asyncIterator]().next());
  await write();
  await firsts;
}

async function followAll(run: StoreRun, keyOf: (name: string) => string, write: () => Promise<unknown>): Promise<void> {
  const followers = run.names.map((name) => run.store.value(keyOf(name)).text().follow());
  await all(followers, (follower) => follower.next());
  await write();
  await all(followers, (follower) => follower.next());
}

async function memoAtRedis({ redis }: RedisRun, key: string): Promise<unknown> {
  const stored = await redis.get(key);
  return stored === null ? await redis.set(key, JSON.stringify(PAYLOAD)) : JSON.parse(stored as string);
}

function channelRow(size: number, use: (run: Run, channel: Messaging) => Promise<unknown>): Row {
  const measure = (run: Run, channel: Messaging): Promise<unknown> => {
    run.defer(() => channel.close());
    return use(run, channel);
  };
  return {
    size,
    store: (run) => measure(run, channelOn(run.store, 'news')),
    redis: (run) => measure(run, redisChannel('news', { host: '127.0.0.1', port: run.port })),
  };
}

export const CHANGE_ROWS: Rows = {
  'watches: one for each key': {
    size: 200,
    store: (run) =>
      watchAll(
        run,
        (name) => run.store.watch({ key: prefix + name }),
        () => fill(run),
      ),
    etcd: true,
  },
  'watches: many on one key': {
    size: 200,
    store: (run) =>
      watchAll(
        run,
        () => run.store.watch({ key: 'a' }),
        () => run.store.kv.put('a', VALUE),
      ),
    etcd: true,
  },
  'watches: one for each prefix, from the past': {
    size: 200,
    async store(run) {
      const startRevision = (await revisionOf(run)) + 1;
      await fill(run);
      await all(run.names, (name) => read(run.store.watch({ prefix: prefix + name, startRevision }), 1));
    },
    etcd: true,
  },
  'watches: writes beside idle watches': {
    size: 200,
    outputGrowth: 1,
    async store(run) {
      await watchAll(
        run,
        (name) => run.store.watch({ prefix: prefix + name }),
        () => fill(run),
      );
      await run.restart();
      await often(() => run.store.kv.put('k/other', VALUE), 50);
    },
  },
  'watches: many events': {
    size: 2_000,
    store: (run) => Promise.all([read(run.store.watch({ prefix }), run.size), fill(run)]),
    etcd: true,
  },
  'follow: one for each key': {
    size: 100,
    given: fill,
    store: (run) =>
      followAll(
        run,
        (name) => prefix + name,
        () => fill(run, 'new'),
      ),
  },
  'follow: many on one key': {
    size: 200,
    given: ({ store }) => store.kv.put('a', VALUE),
    store: (run) =>
      followAll(
        run,
        () => 'a',
        () => run.store.kv.put('a', 'new'),
      ),
  },
  'cache: load, and change all keys': {
    size: 1_000,
    given: fill,
    async store(run) {
      const cache = await run.store.cache({ prefix });
      await fill(run, 'new');
      await cache.current();
    },
  },
  'cache: current()': {
    size: 2_000,
    outputGrowth: 1,
    given: fill,
    async store({ store, restart }) {
      const cache = await store.cache({ prefix });
      await restart();
      await often(() => store.kv.put('other', VALUE).then(() => cache.current()));
    },
  },
  'memo: a miss and a hit': {
    size: 100,
    store({ store, names }) {
      const memo = store.memo('m/', ROOMY);
      return each(names, (name) => often(() => memo.get(name, () => PAYLOAD), 2));
    },
    redis: (run) => each(run.names, (name) => often(() => memoAtRedis(run, name), 2)),
  },
  'memo: evict': {
    size: 100,
    store({ store, names, size }) {
      const memo = store.memo('m/', { bytesMax: 4_096 + 200 * size });
      return each(names, (name) => memo.get(name, () => PAYLOAD));
    },
  },
  'memo: many callers of one key': {
    size: 300,
    store({ store, names }) {
      const memo = store.memo('m/', ROOMY);
      return all(names, () => memo.get('a', () => PAYLOAD));
    },
    redis: (run) => all(run.names, () => memoAtRedis(run, 'a')),
  },
  'channels: many messages': channelRow(1_000, async ({ names, size }, channel) => {
    const { tick, done } = countdown(size);
    await channel.subscribe(tick);
    await Promise.all([done, each(names, () => channel.publish(MESSAGE))]);
  }),
  'channels: many subscribers': channelRow(100, async ({ names, size }, channel) => {
    const { tick, done } = countdown(10 * size);
    await each(names, () => channel.subscribe(tick));
    await Promise.all([done, often(() => channel.publish(MESSAGE), 10)]);
  }),
  'channels: many names': {
    size: 100,
    async store({ store, names, size }) {
      const { tick, done } = countdown(size);
      await each(names, (name) => store.channel(name).subscribe(tick));
      await Promise.all([done, each(names, (name) => store.channel(name).publish(MESSAGE))]);
    },
  },
};

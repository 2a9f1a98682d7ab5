/** The rows of queues. BullMQ does the same jobs on Redis. */
import type { NewJob, QueueOptions } from '@quorate/api';
import { PAYLOAD, TTL_MS } from '../../jobs/rows.js';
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
  revisionOf,
  type ServerRun,
  type StoreRun,
} from '../row.js';

const YEARLY = { pattern: '0 3 1 7 *', timeZone: 'Europe/Berlin', value: PAYLOAD };

type Settings = (name: string, at: number) => Omit<NewJob<unknown>, 'value'>;
type Handler = (attempt: number) => unknown;

const inGroups: Settings = (name, at) => (at % 3 === 0 ? { group: name.slice(0, 2) } : {});

function add({ store, names }: StoreRun, settings: Settings = () => ({})): Promise<unknown> {
  return store.queue('q').addMany(names.map((name, at) => ({ value: PAYLOAD, ...settings(name, at) })));
}

function addToBull({ bull, names }: RedisRun, options: (name: string) => object = () => ({})): Promise<unknown> {
  return bull.queue.addBulk(
    names.map((name) => ({ name: 'job', data: PAYLOAD, opts: { removeOnComplete: true, ...options(name) } })),
  );
}

function fail(): never {
  throw new Error('the mail server is down');
}

interface Working {
  /** The number of attempts to wait for. Default: the size. */
  readonly count?: number;
  readonly workers?: number;
  readonly parallel?: number;
  readonly handle?: Handler;
  readonly options?: Omit<QueueOptions<unknown>, 'schema'>;
}

async function work(
  { store, size }: StoreRun,
  { count = size, workers = 1, parallel = 32, handle, options }: Working = {},
): Promise<void> {
  const { tick, done } = countdown(count);
  const stopping = new AbortController();
  const handler = ({ attempt }: { attempt: number }): unknown => (tick(), handle?.(attempt));
  const settings = { parallel, signal: stopping.signal, onFailure() {} };
  const ended = all(Array.from({ length: workers }), () => store.queue('q', options).work(handler, settings));

  await Promise.race([done, ended]);
  // A handler that throws after the abort would not count as failed.
  setImmediate(() => stopping.abort());
  await ended;
}

async function workAtBull(
  { bull, size }: RedisRun,
  { count = size, parallel = 32, handle }: Working = {},
): Promise<void> {
  const { tick, done } = countdown(count);
  const worker = bull.worker(async () => (tick(), await handle?.(1)), parallel);
  await done;
  await worker.close();
}

function workRow(size: number, settings?: Settings, working: (size: number) => Working = () => ({})): Row {
  return { size, given: (run) => add(run, settings), store: (run) => work(run, working(run.size)) };
}

function bullWork(options?: (name: string) => object): Pick<Row, 'redis'> {
  return {
    redis: (run) =>
      addToBull(run, options)
        .then(run.restart)
        .then(() => workAtBull(run)),
  };
}

function failedRow(change: 'retry' | 'remove', words: string, atBull: (run: RedisRun) => Promise<unknown>): Row {
  return {
    size: 600,
    given: (run) => add(run).then(() => work(run, { handle: fail, options: { attempts: 1 } })),
    cli: ({ cli }) => cli(words),
    page: async (run) =>
      allPages(run, 'jobs/change-failed', { queue: 'q', change, seenRevision: await revisionOf(run) }),
    async redis(run) {
      await addToBull(run);
      await workAtBull(run, { handle: fail });
      await run.restart();
      await atBull(run);
    },
  };
}

function addQueues({ store, names }: StoreRun): Promise<void> {
  return each(names, (name) => store.queue(name).add(PAYLOAD));
}

function addRepeats({ store, names }: StoreRun): Promise<void> {
  return each(names, (name) => store.queue('q').repeat(name, YEARLY));
}

function priorityOf(name: string): number {
  return 1 + (Number.parseInt(name, 16) % 1_000);
}

async function scrape({ origin }: ServerRun): Promise<void> {
  await (await fetch(`${origin}/metrics`)).text();
}

export const QUEUE_ROWS: Rows = {
  'queues: add': {
    size: 200,
    store: ({ store, names }) => each(names, () => store.queue('q').add(PAYLOAD)),
    redis: ({ bull, names }) => each(names, () => bull.queue.add('job', PAYLOAD)),
  },
  'queues: addMany': { size: 1_000, store: (run) => add(run), redis: (run) => addToBull(run) },
  'queues: addMany with ids and groups': {
    size: 500,
    store: (run) => add(run, (id, at) => ({ id, ...inGroups(id, at) })),
  },
  'queues: work': { ...workRow(100), ...bullWork() },
  'queues: work with priorities': {
    ...workRow(100, (name) => ({ priority: priorityOf(name) })),
    ...bullWork((name) => ({ priority: priorityOf(name) })),
  },
  'queues: work on delayed jobs': { ...workRow(100, () => ({ delayMs: 1 })), ...bullWork(() => ({ delay: 1 })) },
  'queues: work on many groups': workRow(100, (group) => ({ group })),
  'queues: work on one group': workRow(30, () => ({ group: 'a' })),
  'queues: work with retries': workRow(60, undefined, (size) => ({
    count: 2 * size,
    handle: (attempt) => attempt === 1 && fail(),
    options: { retryAfterMs: 1 },
  })),
  'queues: work with a rate limit': workRow(100, undefined, (count) => ({
    options: { rateLimit: { count, perMs: TTL_MS } },
  })),
  'queues: work on all jobs at once': workRow(100, undefined, (parallel) => {
    const { tick, done } = countdown(parallel);
    return { parallel, handle: () => (tick(), done) };
  }),
  'queues: many workers': workRow(20, undefined, (workers) => ({ workers, parallel: 1 })),
  'queues: work on the first jobs of many': {
    ...workRow(1_000, inGroups, (size) => ({ count: Math.min(size, 100), parallel: 4 })),
    outputGrowth: 1,
  },
  'queues: wait for results': {
    size: 60,
    given: (run) => add(run, (id) => ({ id })),
    store: (run) =>
      Promise.all([
        all(run.names, (id) => run.store.queue('q').finished(id, { deadlineMs: Infinity })),
        work(run, { handle: () => PAYLOAD, options: { keepDoneMs: TTL_MS } }),
      ]),
  },
  'queues: a job with many parts': {
    size: 150,
    async store(run) {
      const queue = run.store.queue('q');
      await queue.add(PAYLOAD, { parts: await all(run.names, () => queue.prepare(PAYLOAD)) });
      await work(run, { count: run.size + 1 });
    },
    async redis(run) {
      const job = { name: 'job', queueName: 'q', data: PAYLOAD, opts: { removeOnComplete: true } };
      await run.bull.flows.add({ ...job, children: run.names.map(() => job) });
      await workAtBull(run, { count: run.size + 1 });
    },
  },
  'queues: the first page of jobs': {
    size: 600,
    outputGrowth: 1,
    given: (run) => add(run, inGroups),
    store: ({ store }) => often(() => read(store.queue('q').jobs({ state: 'waiting' }), 20), 3),
    cli: ({ cli }) => cli('queue jobs q --state waiting --limit 20'),
    page: ({ page }) => often(() => page('jobs', { queue: 'q', state: 'waiting' }), 3),
  },
  'queues: list all jobs': {
    size: 600,
    given: (run) => add(run, inGroups),
    store: ({ store }) => read(store.queue('q').jobs()),
    cli: ({ cli }) => cli('queue jobs q --limit 0'),
    page: (run) => allPages(run, 'jobs', { queue: 'q', state: 'waiting' }),
    redis: (run) =>
      addToBull(run)
        .then(run.restart)
        .then(() => run.bull.queue.getJobs(['waiting'])),
  },
  'queues: counts': {
    size: 600,
    outputGrowth: 1,
    given: (run) => add(run, inGroups),
    store: ({ store }) => often(() => store.queue('q').counts(), 5),
    cli: ({ cli }) => cli('queue show q'),
    page: (run) => often(() => run.page('queue', { name: 'q' }).then(() => scrape(run)), 5),
  },
  'queues: the largest groups': {
    size: 500,
    given: (run) => add(run, (group) => ({ group })),
    page: ({ page }) => page('queue/groups', { name: 'q' }),
  },
  'queues: list many queues': {
    size: 50,
    given: addQueues,
    store: ({ store }) => store.queues(),
    cli: ({ cli }) => cli('queue list'),
    page: (run) =>
      allPages(run, 'queues', {})
        .then(() => run.page('work/problems'))
        .then(() => scrape(run)),
  },
  'queues: retry all': failedRow('retry', 'queue retry q --all', ({ bull }) => bull.queue.retryJobs()),
  'queues: remove all': failedRow('remove', 'queue remove q --all failed', ({ bull }) =>
    bull.queue.clean(0, 0, 'failed'),
  ),
  'queues: promote all': {
    size: 600,
    given: (run) => add(run, () => ({ delayMs: TTL_MS })),
    cli: ({ cli }) => cli('queue promote q --all'),
    redis: (run) =>
      addToBull(run, () => ({ delay: TTL_MS }))
        .then(run.restart)
        .then(() => run.bull.queue.promoteJobs()),
  },
  'queues: get and remove by id': {
    size: 100,
    given: (run) => add(run, (id) => ({ id })),
    store: ({ store, names }) =>
      each(names, (id) =>
        store
          .queue('q')
          .get(id)
          .then(() => store.queue('q').remove(id)),
      ),
    async redis(run) {
      await addToBull(run, (name) => ({ jobId: `j${name}` })).then(run.restart);
      await each(run.names, (name) => run.bull.queue.getJob(`j${name}`).then(() => run.bull.queue.remove(`j${name}`)));
    },
  },
  'queues: destroy': {
    size: 600,
    given: (run) => add(run),
    store: ({ store }) => store.queue('q').destroy(),
    cli: ({ cli }) => cli('queue destroy q'),
    redis: (run) =>
      addToBull(run)
        .then(run.restart)
        .then(() => run.bull.queue.obliterate()),
  },
  'repeats: add': {
    size: 50,
    store: addRepeats,
    redis: ({ bull, names }) =>
      each(names, (name) =>
        bull.queue.upsertJobScheduler(name, { pattern: YEARLY.pattern, tz: YEARLY.timeZone }, { data: PAYLOAD }),
      ),
  },
  'repeats: list': {
    size: 100,
    given: addRepeats,
    store: ({ store }) => store.queue('q').repeats(),
    cli: ({ cli }) => cli('queue repeats q'),
    page: (run) => allPages(run, 'repeats', { queue: 'q' }),
  },
};

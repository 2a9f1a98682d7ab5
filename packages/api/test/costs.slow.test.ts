/**
 * Measures the tables of docs/internals/costs.md, and compares them with the page. With `REWRITE=1`, it writes the
 * page.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { JobError, op, type Store, when } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { type Cost, CostMeter, VALUE, WITH_TIMERS } from './cost-meter.js';

const PAGE = new URL('../../../../docs/internals/costs.md', import.meta.url);
const [ROUNDS_MIN, ROUNDS_MAX] = [2, 8];
const HOUR_MS = 3_600_000;
const JSON_VALUE = JSON.stringify(VALUE);

type Row = readonly [name: string, cost: Cost];
type Rows = Row[];

const lineOf = ([name, cost]: Row): string => `| ${[name, ...cost].join(' | ')} |\n`;

const RESET_AT = new Date().setUTCHours(48, 0, 0, 0);

/** Each call finds VALUE at the key `a`. */
const CALLS: Record<string, (store: Store, round: number) => Promise<unknown>> = {
  '`kv.get()`': ({ kv }) => kv.get('a'),
  '`kv.getMany()`': ({ kv }) => kv.getMany(['a', 'missing']),
  '`kv.range()`': ({ kv }) => kv.range({ prefix: 'a' }),
  '`kv.scan()`, one page': ({ kv }) => kv.scan({ prefix: 'a' }).next(),
  '`kv.put()`': ({ kv }) => kv.put('a', VALUE),
  '`kv.put()` with `ttlMs`': ({ kv }) => kv.put('a', VALUE, { ttlMs: HOUR_MS }),
  '`kv.put()` with `once`': ({ kv }, round) => kv.put('a', VALUE, { once: String(round) }),
  '`kv.create()`': ({ kv }, round) => kv.create(`new/${round}`, VALUE),
  '`kv.increment()`': ({ kv }) => kv.increment('count'),
  '`kv.increment()` with `max`': ({ kv }) => kv.increment('count', { max: 1_000 }),
  '`kv.expire()` of a small value': ({ kv }) => kv.expire('count', HOUR_MS),
  '`kv.expire()` of a large value, after the first': ({ kv }) => kv.expire('a', HOUR_MS),
  '`kv.delete()`': ({ kv }) => kv.delete('a'),
  '`txn()` with only a condition': (store) => store.txn().when(when.exists('a')).commit(),
  '`txn()` with a condition and a put': (store) => store.txn().when(when.exists('a')).do(op.put('a', VALUE)).commit(),
  '`transact()` that reads': (store) => store.transact((tx) => tx.get('a')),
  '`transact()` that reads and writes': (store) =>
    store.transact(async (tx) => (await tx.get('a')) && tx.put('a', VALUE)),
  '`value().update()`': (store) =>
    store
      .value('a')
      .json({ initial: '' })
      .update((text) => `${text}!`),
  '`channel().publish()`': (store) => store.channel('news').publish(VALUE),
  '`txn()` with a put and a prepared message': async (store) =>
    store
      .txn()
      .do(op.put('a', VALUE), await store.channel('news').prepare(VALUE))
      .commit(),
  '`lock()` with its release': (store) => store.lock('lock', () => {}),
  '`semaphore()` with its release': async (store) => (await store.semaphore('slots', { count: 2 })).release(),
  '`rateLimit()`': (store) => store.rateLimit('limit', { count: 100, perMs: HOUR_MS }),
  '`rateLimit()` with `resetAt`': (store) => store.rateLimit('quota', { count: 100, resetAt: RESET_AT }),
  '`rateLimit()` with `resetAt`, refused again': (store) => store.rateLimit('used', { count: 1, resetAt: RESET_AT }),
};

/** The ways in which a handler ends, with the options of its queue. */
const ENDINGS: Record<string, readonly [error?: Error | undefined, options?: { keepDoneMs: number }]> = {
  'the handler returns': [],
  'the handler returns, with `keepDoneMs`': [undefined, { keepDoneMs: HOUR_MS }],
  'the handler postpones the job': [new JobError('busy', { postponeMs: HOUR_MS })],
  'the handler throws, and the job waits for its retry': [new JobError('failed', { retryAfterMs: HOUR_MS })],
  'the handler throws for the last time': [new JobError('failed', { retry: false })],
};

/** Each function starts something that lasts. The method is that of its stream. */
const LASTING: Record<string, readonly [method: string, start: (store: Store) => Promise<unknown>]> = {
  'a watch': ['Watch', async (store) => void store.watch({ prefix: 'a' })[Symbol.asyncIterator]().next()],
  'a cache': ['Watch', (store) => store.cache({ prefix: 'a' })],
  'a subscription': ['Watch', (store) => store.channel('news').subscribe(() => {})],
  'a held lock': ['LeaseKeepAlive', (store) => store.lock('lock')],
  'a process with ten schedules': [
    'Watch',
    async (store) => {
      for (let at = 0; at < 10; at += 1) void store.schedule(`s${at}`, '0 0 29 2 *', () => {});
    },
  ],
  'a worker': ['Dispatch', async (store) => void store.queue('q').work(() => {})],
};

/** One-time work and retries only add to a count, so the lowest is the call's. A busy machine may need more rounds. */
async function lowest(name: string, measure: (round: number) => Promise<Cost>): Promise<Row> {
  const page = readFileSync(PAGE, 'utf8');
  let cost = await measure(0);
  for (let round = 1; round < (page.includes(lineOf([name, cost])) ? ROUNDS_MIN : ROUNDS_MAX); round += 1) {
    const next = await measure(round);
    cost = cost.map((count, at) => Math.min(count, next[at] ?? 0));
  }
  return [name, cost];
}

async function callRows(t: TestContext): Promise<Rows> {
  const [meter, rows] = [await CostMeter.start(t), [] as Rows];
  await meter.store.rateLimit('used', { count: 1, resetAt: RESET_AT });
  for (const [name, call] of Object.entries(CALLS)) {
    const measure = async (round: number): Promise<Cost> => {
      await meter.store.kv.put('a', JSON_VALUE);
      return await meter.costOf(() => call(meter.store, round));
    };
    rows.push(await lowest(name, measure));
  }
  return rows;
}

async function jobRows(t: TestContext): Promise<Rows> {
  const meter = await CostMeter.start(t);
  const rows: Rows = [await lowest('`add()`', () => meter.costOf(() => meter.store.queue('unworked').add(VALUE)))];
  for (const [name, [error, options]] of Object.entries(ENDINGS)) {
    const [queue, stop] = [meter.store.queue(`q${rows.length}`, options), new AbortController()];
    const claims = meter.store
      .watch({ prefix: `q${rows.length}/claims/`, noPut: true, startRevision: 1, signal: stop.signal })
      .batches();
    await claims.next();
    const running: (() => void)[] = [];
    const handler = () =>
      new Promise<void>((resolve, reject) => void running.push(() => (error ? reject(error) : resolve())));
    const working = queue.work(handler, { signal: stop.signal, ttlMs: HOUR_MS, onFailure: () => {} });
    const start = () => meter.costOf(() => queue.add(VALUE).then(() => waitUntil(() => running.length > 0)));
    const end = () =>
      meter.costOf(async () => {
        running.pop()?.();
        while ((await claims.next()).value?.events.length === 0);
      });
    if (rows.length === 1) {
      rows.push(
        await lowest('`add()`, and a worker starts the job', () => start().then((cost) => end().then(() => cost))),
      );
    }
    rows.push(await lowest(name, () => start().then(end)));
    stop.abort();
    await working;
  }
  return rows;
}

async function lastingRows(t: TestContext, [name, [method, start]]: [string, (typeof LASTING)[string]]): Promise<Rows> {
  const meter = await CostMeter.start(t);
  const pattern = new RegExp(`^grpc_server_started_total.*grpc_method="${method}".* (\\d+)$`, 'gm');
  const streams = async (): Promise<number> => (await meter.metrics(pattern))[0] ?? 0;
  /** The pause lets the client do whatever follows on a new stream. */
  const settled = (before: number) =>
    waitUntil(async () => (await sleep(250).then(streams)) > before).then(() => sleep(1_000));
  await meter.store.kv.put('a', VALUE);
  await start(meter.store);
  await settled(0);
  // The server notes the date of the last write a little later.
  await sleep(5_000);
  const idle = await meter.costOf(() => sleep(60_000), WITH_TIMERS);
  const reconnect = await lowest(`${name} reconnects`, () =>
    meter.costOf(async () => {
      const before = await streams();
      meter.link.cut();
      await settled(before);
    }),
  );
  return [
    [`${name}, idle for a minute`, idle.map((count) => (count > 5 ? 10 * Math.round(count / 10) : count))],
    reconnect,
  ];
}

function section(title: string, rows: Rows): string {
  const lines = rows.map(lineOf);
  return `\n## ${title}\n\n| | requests | entries | copies logged | copies returned |\n|---|--:|--:|--:|--:|\n${lines.join('')}`;
}

test('the costs of calls, jobs and idle programs match the manual', { timeout: 600_000 }, async (t) => {
  const [calls, jobs, ...lasting] = await Promise.all([
    callRows(t),
    jobRows(t),
    ...Object.entries(LASTING).map((one) => lastingRows(t, one)),
  ]);
  const tables = section('Calls', calls) + section('Jobs', jobs) + section('Waiting', lasting.flat());
  const measured = readFileSync(PAGE, 'utf8').replace(/(?<=<!-- costs -->\n).*(?=<!-- end -->)/s, `${tables}\n`);
  if (process.env['REWRITE'] === '1') writeFileSync(PAGE, measured);
  assert.equal(measured, readFileSync(PAGE, 'utf8'));
});

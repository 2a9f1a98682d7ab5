/** Runs examples/webhooks/webhooks.mjs on the virtual clock, and once at real members. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import type { Queue, Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { HOUR_MS, hang, imported, MINUTE_MS, SEED, sleep, threeMembers, upTo } from './support.js';

type Post = (url: string, event: number, signal: AbortSignal) => Promise<unknown>;

interface Example {
  webhooksOf(store: Store): {
    readonly queue: Queue<unknown>;
    send(tenant: string, url: string, event: number, eventId?: string): Promise<{ id: string }>;
    deliver(post?: Post): Promise<void>;
    redeliver(tenant: string, url: string): Promise<void>;
  };
}

const FILE = 'webhooks/webhooks.mjs';
const HOOK = 'http://localhost/hook';
const example = await imported<Example>(FILE);

/** The events of each endpoint, in order. */
class Events extends Map<string, number[]> {
  add(url: string, event: number): void {
    this.set(url, [...(this.get(url) ?? []), event]);
  }

  /** Drops only an immediate repetition, because a later one would break the order. */
  addUnlessRepeated(url: string, event: number): void {
    if (this.get(url)?.at(-1) !== event) this.add(url, event);
  }
}

function serviceAt(store: Store) {
  const webhooks = example.webhooksOf(store);
  const [sent, delivered] = [new Events(), new Events()];
  const sendToAll = async (tenant: string, endpoints: number, events: number): Promise<void> => {
    for (const event of upTo(events)) {
      for (const endpoint of upTo(endpoints)) {
        sent.add(`${tenant}/${endpoint}`, event);
        await webhooks.send(tenant, `${tenant}/${endpoint}`, event);
      }
    }
  };
  return { webhooks, sent, delivered, sendToAll };
}

/** Runs the example's own HTTP code, with `respond` in the place of the network. */
function serviceWith(t: TestContext, respond: (event: number, signal: AbortSignal) => ResponseInit | Promise<never>) {
  const store = testStore({ seed: SEED });
  const posted: number[] = [];
  t.mock.method(globalThis, 'fetch', async (_: string, { body, signal }: { body: string; signal: AbortSignal }) => {
    posted.push(Number(body));
    return new Response(null, await respond(Number(body), signal));
  });
  const webhooks = example.webhooksOf(store);
  void webhooks.deliver();
  const errors = async (): Promise<string[]> => (await webhooks.queue.failed()).map(({ error }) => error);
  return { store, webhooks, posted, errors };
}

/** Lets one tenant's 200 endpoints hang for two minutes, while twenty other tenants send five webhooks a second. */
async function outage(t: TestContext, worker: Example) {
  const store = testStore({ seed: 1 });
  const { webhooks, sent, delivered, sendToAll } = serviceAt(store);
  const sentMs: number[] = [];
  const waitsMs = upTo(600).fill(Number.POSITIVE_INFINITY);
  let isHanging = true;
  await sendToAll('hanging', 200, 5);
  const before = await store.kv.range({ countOnly: true });
  void worker.webhooksOf(store.another({ delayMs: 2 })).deliver(async (url, event, signal) => {
    if (!url.startsWith('hanging')) waitsMs[event] = store.clock.nowMs() - (sentMs[event] ?? 0);
    else if (isHanging) await hang(signal);
    await sleep(store, 20 + 200 * store.random());
    delivered.add(url, event);
  });
  for (const event of waitsMs.keys()) {
    sentMs.push(store.clock.nowMs());
    sent.add(`endpoint/${event % 40}`, event);
    await webhooks.send(`tenant-${event % 20}`, `endpoint/${event % 40}`, event);
    await store.clock.advance(200);
  }
  const p99Ms = waitsMs.toSorted((one, other) => one - other)[0.99 * waitsMs.length - 1] ?? Number.NaN;
  const writes = (await store.kv.range({ countOnly: true })).revision - before.revision;
  t.diagnostic(`p99 wait ${Math.round(p99Ms)} ms, ${writes} writes`);
  isHanging = false;
  return { store, p99Ms, writes, sent, delivered };
}

test('a tenant with unresponsive endpoints does not block other tenants', async (t) => {
  const { store, p99Ms, writes, sent, delivered } = await outage(t, example);
  assert.ok(p99Ms < 1_000, `the p99 wait is ${p99Ms} ms`);
  assert.ok(writes < 8_000, `${writes} writes`);
  await store.clock.advance(2 * MINUTE_MS);
  assert.deepEqual(delivered, sent);
});

test('a tenant with unresponsive endpoints blocks other tenants if there is no per-tenant limit', async (t) => {
  const uncapped = await imported<Example>(FILE, (text) => text.replace(/(RUNNING_PER_TENANT =) \d+/, '$1 1_000'));
  const { p99Ms } = await outage(t, uncapped);
  // The hanging requests fill every slot, and each frees its slot only at its time limit of ten seconds.
  assert.ok(p99Ms > 5_000, `the p99 wait is ${p99Ms} ms`);
});

test('a resumed queue delivers its backlog promptly without exceeding the limit of all workers', async () => {
  const store = testStore({ seed: SEED });
  const { webhooks, sent, delivered, sendToAll } = serviceAt(store);
  let [running, most] = [0, 0];
  const post: Post = async (url, event) => {
    most = Math.max(most, ++running);
    await sleep(store, 100);
    running -= 1;
    delivered.add(url, event);
  };
  for (const worker of [store, store.another()]) void example.webhooksOf(worker).deliver(post);
  await webhooks.queue.pause();
  await sendToAll('acme', 20, 10);
  await store.clock.advance(5 * MINUTE_MS);
  assert.equal(delivered.size, 0);
  await webhooks.queue.resume();
  await store.clock.advance(15_000);
  assert.deepEqual([delivered, most], [sent, 4]);
});

test("endpoints that wait for a retry do not hold up their tenant's other endpoints", async () => {
  const store = testStore({ seed: SEED });
  const { webhooks, delivered, sendToAll } = serviceAt(store);
  await sendToAll('acme', 9, 2);
  void webhooks.deliver(async (url, event) => (url === 'acme/8' ? delivered.add(url, event) : assert.fail('down')));
  await store.clock.advance(1_000);
  assert.deepEqual([...delivered], [['acme/8', [0, 1]]]);
});

test("a crashed worker's webhooks are delivered in order by another worker", async () => {
  const store = testStore({ seed: SEED });
  const { webhooks, sent, delivered, sendToAll } = serviceAt(store);
  const post: Post = async (url, event) => {
    delivered.addUnlessRepeated(url, event);
    await sleep(store, 100);
  };
  await sendToAll('acme', 10, 10);
  const doomed = store.another();
  void example.webhooksOf(doomed).deliver(post);
  await store.clock.advance(250);
  doomed.crash();
  assert.ok((await webhooks.queue.counts()).running > 0);
  void webhooks.deliver(post);
  await store.clock.advance(MINUTE_MS);
  assert.deepEqual(delivered, sent);
});

test('a webhook that is removed while it waits for its tenant is not sent', async () => {
  const store = testStore({ seed: SEED });
  const { webhooks, delivered, sendToAll } = serviceAt(store);
  void webhooks.deliver(async (url, event) => (url === HOOK ? delivered.add(url, event) : await sleep(store, 8_000)));
  await sendToAll('acme', 8, 1);
  const { id } = await webhooks.send('acme', HOOK, 0);
  const wrong = await webhooks.send('acme', HOOK, 1, 'event');
  await store.clock.advance(1_000);
  await webhooks.queue.remove(id);
  await store.clock.advance(1_000);
  await webhooks.queue.remove(wrong.id);
  await webhooks.send('acme', HOOK, 2, 'event');
  await store.clock.advance(2 * MINUTE_MS);
  assert.deepEqual([...delivered], [[HOOK, [2]]]);
});

test('a graceful stop uses up no attempt', async () => {
  const store = testStore({ seed: SEED });
  const { webhooks, sent, delivered, sendToAll } = serviceAt(store);
  await sendToAll('acme', 8, 1);
  const stopping = store.another();
  void example.webhooksOf(stopping).deliver(async (url, event, signal) => {
    await Promise.race([sleep(store, 1_000), hang(signal)]);
    delivered.add(url, event);
  });
  await store.clock.advance(500);
  await Promise.all([stopping.close({ timeoutMs: 30_000 }), store.clock.advance(MINUTE_MS)]);
  const failures: number[] = [];
  void webhooks.deliver(async (url, event) => {
    for await (const job of webhooks.queue.jobs()) failures.push(job.failures);
    delivered.add(url, event);
  });
  await store.clock.advance(MINUTE_MS);
  assert.deepEqual([delivered, Math.max(...failures)], [sent, 0]);
});

test('a duplicate event is delivered to each endpoint only once', async (t) => {
  const { store, webhooks, posted } = serviceWith(t, () => ({ status: 204 }));
  const urls = [HOOK, HOOK.padEnd(8_000, 'a'), `${HOOK}/%/ü \ud800`];
  for (const _ of upTo(2)) {
    for (const [at, url] of urls.entries()) await webhooks.send('acme', url, at, 'event-1');
    await store.clock.advance(1_000);
  }
  assert.deepEqual(posted, [0, 1, 2]);
});

test('a 429 response delays the next delivery without counting as a failed attempt', async (t) => {
  t.mock.method(Date, 'now', () => Date.UTC(2030, 0, 1));
  const cases: [retryAfter: string | undefined, seconds: number][] = [
    ['120', 120],
    ['Tue, 01 Jan 2030 00:05:00 GMT', 300],
    ['Mon, 31 Dec 2029 00:00:00 GMT', 1],
    ['-5', 1],
    ['9'.repeat(400), 3_600],
    ['soon', 60],
    [undefined, 60],
    ...upTo(30).map((): [string, number] => ['0', 1]),
  ];
  const timesMs: number[] = [];
  const { store, webhooks, errors } = serviceWith(t, (): ResponseInit => {
    const next = cases[timesMs.length];
    timesMs.push(store.clock.nowMs());
    return { status: next ? 429 : 200, headers: next?.[0] ? { 'retry-after': next[0] } : {} };
  });
  await webhooks.send('acme', HOOK, 0);
  await store.clock.advance(HOUR_MS + 15 * MINUTE_MS);
  const pauses = timesMs.slice(1).map((ms, at) => Math.round((ms - (timesMs[at] ?? 0)) / 1_000));
  assert.deepEqual([pauses, await errors()], [cases.map(([, seconds]) => seconds), []]);
});

test('an event that the endpoint rejects becomes a dead letter and does not block later events', async (t) => {
  let refused = 1;
  const { store, webhooks, posted, errors } = serviceWith(t, (event) => ({ status: event === refused ? 422 : 200 }));
  for (const event of upTo(4)) await webhooks.send('acme', HOOK, event);
  await store.clock.advance(MINUTE_MS);
  assert.deepEqual([posted, await errors()], [upTo(4), ['HTTP 422']]);
  refused = -1;
  await webhooks.redeliver('acme', HOOK);
  await store.clock.advance(1_000);
  assert.deepEqual([posted, await errors()], [[...upTo(4), 1], []]);
});

for (const failure of [410, 503, 'no response'] as const) {
  test(`an endpoint that keeps failing with ${failure} is disabled until redeliver() is called`, async (t) => {
    let status: number | 'no response' = failure;
    const { store, webhooks, posted, errors } = serviceWith(t, (_, signal) =>
      status === 'no response' ? hang(signal) : { status },
    );
    for (const event of upTo(20)) await webhooks.send('acme', HOOK, event);
    // The pauses between the attempts are cut short, because simulating their 21 hours is slow.
    for (const _ of upTo(failure === 410 ? 1 : 32)) {
      await store.clock.advance(11_000);
      for await (const { id } of webhooks.queue.jobs({ state: 'delayed' })) await webhooks.queue.promote(id);
    }
    assert.deepEqual((await errors()).slice(2), Array(18).fill('the endpoint is disabled'));
    assert.ok(posted.splice(0).every((event) => event < 2));
    status = 200;
    await webhooks.redeliver('acme', HOOK);
    await store.clock.advance(1_000);
    assert.deepEqual([posted, await errors()], [upTo(20), []]);
  });
}

test('HTTP endpoints receive every webhook in order even if the cluster leader is killed', async (t) => {
  const { store, workers, leader } = await threeMembers(t);
  const { webhooks, sent, delivered } = serviceAt(store);
  const seenIds = new Set<unknown>();
  let requests = 0;
  let killing: Promise<unknown> | undefined;
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const event = (await json(request)) as number;
    if (++requests === 50) killing = leader.kill('SIGKILL');
    if (requests % 40 === 0) response.writeHead(429, { 'retry-after': '1' });
    else delivered.addUnlessRepeated(request.url ?? '', event);
    seenIds.add(request.headers['webhook-id']);
    response.end('thanks');
  };
  const server = createServer((request, response) => void respond(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const worker of workers) void example.webhooksOf(worker).deliver();
  const ids = new Set<string>();
  await Promise.all(
    upTo(20).map(async (endpoint) => {
      for (const event of upTo(15)) {
        sent.add(`/${endpoint}`, event);
        ids.add((await webhooks.send(`tenant-${endpoint % 2}`, `${origin}/${endpoint}`, event)).id);
      }
    }),
  );
  for (const id of ids) await webhooks.queue.finished(id, { deadlineMs: 2 * MINUTE_MS });
  await killing;
  assert.deepEqual([delivered, seenIds], [sent, ids]);
});

test('empty event ids and invalid URLs fail immediately, and errors do not reveal URL passwords', async (t) => {
  const { store, webhooks, posted, errors } = serviceWith(t, () => ({ status: 200 }));
  for (const id of ['', null, {}]) {
    await assert.rejects(webhooks.send('acme', HOOK, 1, id as string), /event id must be text/);
  }
  for (const url of ['http://ada:secret@localhost/hook', 'no url', 'data:,x']) await webhooks.send('acme', url, 1);
  await store.clock.advance(1_000);
  assert.deepEqual([posted, await errors()], [[], upTo(3).map(() => 'the URL is not HTTP, or contains a login')]);
  await store.close();
});

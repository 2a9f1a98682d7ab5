/**
 * Tests the browser client against an in-process member. A wrapper around fetch() counts requests and can make them
 * fail.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect } from '@quorate/client/browser';
import { waitUntil } from '@quorate/testkit';
import { runEtcd } from '@quorate/testkit/servers/server';

async function setUp(t: TestContext, auth?: { user: string; password: string }) {
  const { address } = await runEtcd(t);
  const real = globalThis.fetch;
  const network = {
    /** One function per open watch request. Calling the function makes that request fail with a network error. */
    watches: new Set<() => void>(),
    intercept: (_url: string): Response | Promise<Response> | undefined => undefined,
  };
  t.mock.method(globalThis, 'fetch', async (url: string, init: RequestInit) => {
    if (url.endsWith('/authenticate')) return Response.json({ token: '' });
    const response = await (network.intercept(url) ?? real(url.replace('/second', ''), { ...init, headers: {} }));
    if (!url.endsWith('/watch')) return response;
    const link = new TransformStream({
      start(controller) {
        const cut = (): void => controller.error(new TypeError('network error'));
        network.watches.add(cut);
        init.signal?.addEventListener('abort', () => network.watches.delete(cut));
      },
    });
    return new Response(response.body?.pipeThrough(link), { status: response.status });
  });
  const store = await connect({ endpoints: [address, `${address}/second`], ...(auth && { auth }) });
  t.after(() => store.close());
  /** Starts a watch. Returns a function that waits for at least `count` events and returns their revisions. */
  const watch = async (key: string, startRevision = 0) => {
    const batches = store.watch({ key, ...(startRevision > 0 && { startRevision }) }).batches();
    await batches.next();
    return async (count = 1) => {
      const seen: number[] = [];
      while (seen.length < count) {
        const { value } = await batches.next();
        assert.ok(value);
        seen.push(...value.events.map(({ keyValue }) => keyValue.modRevision));
      }
      return seen;
    };
  };
  const put = async (key: string, value = '') => (await store.kv.put(key, value)).revision;
  return { network, store, watch, put };
}

function refusal(reason: string): Response {
  const result = { watch_id: '-1', created: true, canceled: true, cancel_reason: reason };
  return new Response(`${JSON.stringify({ result })}\n`);
}

test('a watch resumes after its connection breaks and its token expires', async (t) => {
  const { network, watch, put } = await setUp(t, { user: 'a', password: 'b' });
  const read = await watch('a');
  const answers = [refusal('etcdserver: invalid auth token')];
  network.intercept = (url) => (url.endsWith('/watch') ? answers.pop() : undefined);
  for (const cut of network.watches) cut();
  assert.deepEqual([await put('a'), await put('a')], await read(2));
});

test('a watch fails when the server denies permission', async (t) => {
  const { network, watch } = await setUp(t);
  const message = 'etcdserver: permission denied';
  const answers = [
    refusal(`rpc error: code = PermissionDenied desc = ${message}`),
    Response.json({ error: { code: 7, message } }, { status: 403 }),
  ];
  network.intercept = () => answers.pop();
  await assert.rejects(watch('a'), { kind: 'denied' });
  await assert.rejects(watch('a'), { kind: 'denied' });
});

test('a failed write is not retried, and the next write goes to another member', async (t) => {
  const { network, store } = await setUp(t);
  network.intercept = (url) => {
    if (!url.includes('/second')) throw new TypeError('Failed to fetch');
    return undefined;
  };
  await Promise.all(['a', 'b'].map((key) => assert.rejects(store.kv.put(key, ''), { outcome: 'unknown' })));
  await store.kv.put('c', '');
  assert.equal((await store.kv.range({ prefix: '' })).count, 1);
});

test('no events are lost or duplicated when several watches share one HTTP stream', async (t) => {
  const { network, watch, put } = await setUp(t);
  const written = [await put('a')];
  const readers = [];
  for (let count = 0; count < 8; count += 1) {
    const [read, revision] = await Promise.all([watch('a', written[0]), put('a')]);
    readers.push(read);
    written.push(revision);
  }
  written.push(await put('a'));
  for (const read of readers) assert.deepEqual(await read(written.length), written);
  assert.equal(network.watches.size, 1);
});

test('starting a watch at a compacted revision does not break the other watches', async (t) => {
  const { store, watch, put } = await setUp(t);
  const idle = await watch('idle');
  await put('a');
  await put('a');
  await store.kv.compact(await put('a'));
  const [late, fresh] = await Promise.all([watch('a', 1), watch('a')]);
  await assert.rejects(late(), { code: 'compacted' });
  assert.deepEqual([await put('a')], await fresh());
  assert.deepEqual([await put('idle')], await idle());
});

test('a slow watch consumer receives every event without delaying other watches', async (t) => {
  const { watch, put } = await setUp(t);
  const [slow, quick] = await Promise.all([watch('a'), watch('a')]);
  const written = [];
  for (let count = 0; count < 6; count += 1) {
    written.push(await put('a', 'x'.repeat(300_000)));
    assert.deepEqual(await quick(), written.slice(-1));
  }
  assert.deepEqual(await slow(6), written);
});

test('idle watches still receive events after repeated compactions', async (t) => {
  const { network, store, watch, put } = await setUp(t);
  const readers = [];
  for (let count = 0; count < 4; count += 1) {
    readers.push(await watch('idle', await put('a')));
    await store.kv.compact(await put('a'));
  }
  network.intercept = (url) => (url.endsWith('/range') ? new Response('', { status: 503 }) : undefined);
  await watch('a', await put('a'));
  const written = [await put('idle')];
  for (const read of readers) assert.deepEqual(await read(), written);
});

test('a new watch misses no writes while an earlier watch is still connecting', async (t) => {
  const { network, store, watch, put } = await setUp(t);
  const held = new Promise<(response: Response) => void>((resolve) => {
    network.intercept = () => new Promise(resolve);
  });
  const first = watch('a');
  const answer = await held;
  network.intercept = () => undefined;
  const second = watch('b');
  // The client holds these writes until their keys' watches have begun.
  const writes = Promise.all([put('b'), put('a')]);
  await store.kv.get('b');
  answer(new Response(''));
  const [read, [revision]] = await Promise.all([second, writes, first]);
  await put('b');
  assert.equal((await read())[0], revision);
});

test('a page that adds many watches creates each a few times, and ends with one request', async (t) => {
  const { network, watch, put } = await setUp(t);
  const { mock } = t.mock.method(globalThis, 'fetch');
  const readers = [];
  for (let count = 0; count < 200; count += 1) readers.push(await watch(`row/${count}`));
  const bodies = mock.calls.map((call) => call.arguments[1]?.body as string);
  const creations = bodies.join().match(/create_?request/gi)?.length ?? 0;
  // One request for all would create 20,100.
  assert.ok(creations >= 200 && creations < 5_000, `${creations} creations`);

  await waitUntil(() => network.watches.size === 1, 'the requests are merged');
  for (const at of [0, 100, 199]) assert.deepEqual([await put(`row/${at}`)], await readers[at]?.());
});

const { mkdtempSync } = require('node:fs');
const { createLog, open, StoreError, op, when } = require('quorate');
const { connect } = require('quorate/client');
const { testStore } = require('quorate/testing');

jest.setTimeout(60_000);

describe.each([
  ['open()', () => open({ dir: mkdtempSync('data-') })],
  ['connect()', () => connect(process.env.ENDPOINT)],
  ['testStore()', () => testStore()],
])('%s', (_name, create) => {
  let store;
  beforeAll(async () => {
    store = await create();
  });
  afterAll(() => store.close());

  test('stores text, buffers and arrays', async () => {
    await store.kv.put(Buffer.from('a'), new Uint8Array([1, 2]));
    await store
      .txn()
      .when(when.absent('b'))
      .do(op.put('b', new TextEncoder().encode('text')))
      .commit();
    expect((await store.kv.get('a')).value).toEqual(Buffer.from([1, 2]));
    expect(String((await store.kv.get('b')).value)).toBe('text');
  });

  test('throws errors that are instances of the exported error class', async () => {
    const error = await store.kv.put('a', 'b', { lease: 7n }).catch((thrown) => thrown);
    expect(error).toBeInstanceOf(StoreError);
    expect(error).toBeInstanceOf(Error);
    expect(error.kind).toBe('invalid');
  });

  test('processes a job while holding a lock', async () => {
    const queue = store.queue('mail');
    await store.lock('sender', () => queue.add({ to: ['ada'] }));
    const stop = new AbortController();
    await queue.work((job) => stop.abort(job.value), { signal: stop.signal });
    expect(stop.signal.reason).toStrictEqual({ to: ['ada'] });
  });

  test('loads the cron library on demand', async () => {
    await expect(store.schedule('nightly', 'at night', () => {})).rejects.toThrow('invalid schedule "at night"');
  });
});

test('open() recovers existing data and rejects a directory that is in use', async () => {
  const dir = `${mkdtempSync('data-')}/new/directory`;
  const first = await open({ dir });
  await first.kv.put('a', 'kept');
  await expect(open({ dir })).rejects.toMatchObject({ code: 'data-folder' });
  await first.close();
  const second = await open({ dir });
  expect(String((await second.kv.get('a')).value)).toBe('kept');
  await second.close();
});

test('createLog() loads the logging library on demand', () => {
  const lines = [];
  createLog({ level: 'info', format: 'json', write: (line) => lines.push(JSON.parse(line).msg) }).info('hello');
  expect(lines).toEqual(['hello']);
});

test('testStore() uses its own clock under fake timers', async () => {
  jest.useFakeTimers();
  const store = testStore();
  await store.kv.put('a', 'b', { ttlMs: 5_000 });
  await store.clock.advance(6_000);
  expect(await store.kv.get('a')).toBeUndefined();
  expect(jest.getTimerCount()).toBe(0);
  await store.close();
  jest.useRealTimers();
});

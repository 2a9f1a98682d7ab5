/** Runs examples/log/log.mts with crashes, lost responses, compactions and restores. */
import assert from 'node:assert/strict';
import { createReadStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { type Store, StoreError, type Tx } from '@quorate/api';
import { connect } from '@quorate/client';
import { open, restore } from '@quorate/library';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { waitUntil } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';
import { runEtcd } from '@quorate/testkit/servers/server';
import { HOUR_MS, MINUTE_MS, SEED, sleep, upTo } from './support.js';
import { importedTypeScript } from './typescript.js';

interface Log {
  append(tx: Tx, value: string): Promise<string>;
  follow(seen?: string, options?: object): AsyncGenerator<{ isReset?: true; id: string; value: string }>;
}

const example = await importedTypeScript<{ logOf(store: Store, name: string, options: object): Log }>('log/log.mts');
const logOf = (store: Store): Log => example.logOf(store, 'task', { keepMs: 10 * HOUR_MS });

function append(store: Store, value: string): Promise<string> {
  return store.transact((tx) => logOf(store).append(tx, value), { once: value });
}

/** The state that a browser keeps across its connections. */
class Reader {
  /** The values since the last reset. */
  values: string[] = [];
  resets = 0;
  lastId: string | undefined;

  async read(store: Store): Promise<void> {
    for await (const { isReset, id, value } of logOf(store).follow(this.lastId)) {
      if (isReset) [this.values, this.resets] = [[], this.resets + 1];
      else this.values.push(value);
      this.lastId = id;
    }
  }
}

/** Runs `work` in one process after another, each of which crashes soon, until `work` has ended. */
async function despiteCrashes(store: TestStore, work: (process: TestStore) => Promise<unknown>): Promise<number> {
  for (let crashes = 0; ; crashes += 1) {
    const process = store.another({ delayMs: 50, losses: 0.05 });
    const ended = work(process).then(
      () => true,
      (error: unknown) => (error instanceof StoreError ? false : Promise.reject(error)),
    );
    if (await Promise.race([ended, sleep(store, 3_000 * store.random())])) return crashes;
    process.crash();
  }
}

/** Three writers append 15 values each. Returns the values in the order of the numbers that the writers were given. */
async function write(store: TestStore, name: string, firstNumber: number): Promise<string[]> {
  const values: string[] = [];
  const writers = upTo(3).map(async (writer) => {
    for (const value of upTo(15).map((at) => `${name} ${writer}.${at}`)) {
      let id = '';
      await despiteCrashes(store, async (process) => (id = await append(process, value)));
      values[Number.parseInt(id, 10) - firstNumber] = value;
    }
  });
  await store.clock.advance(9 * MINUTE_MS);
  await Promise.all(writers);
  assert.deepEqual([values.length, new Set(values).size], [45, 45], 'the numbers have no gaps');
  return values;
}

async function play(seed: number): Promise<number> {
  const store = testStore({ seed });
  const [moving, paused, left] = [new Reader(), new Reader(), new Reader()];
  const keepReading = (at: TestStore, reader: Reader, isOver: () => boolean) =>
    despiteCrashes(at, async (process) => isOver() || (await reader.read(process)));
  let isLost = false;
  const crashes = keepReading(store, moving, () => isLost);
  const [sleeper, leaver] = [store.another(), store.another()];
  void paused.read(sleeper);
  void left.read(leaver);

  const kept = await write(store, 'kept', 1);
  const backup = (await store.kv.range({ prefix: '' })).keyValues;
  await leaver.close();
  sleeper.pause();
  const lost = await write(store, 'lost', 46);
  await store.kv.compact((await store.kv.put('other', '')).revision);
  sleeper.resume();
  await store.clock.advance(MINUTE_MS);
  isLost = true;
  await store.clock.advance(MINUTE_MS);
  for (const { values, resets } of [moving, paused]) assert.deepEqual([values, resets], [[...kept, ...lost], 0]);

  // A test store has no backups. The restored store gives the lost numbers to other entries.
  const restored = testStore({ seed: seed + 1_000_000 });
  for (const { key, value } of backup) await restored.kv.put(key, value);
  const later = await write(restored, 'later', 46);
  for (const reader of [moving, left]) void keepReading(restored, reader, () => false);
  await restored.clock.advance(MINUTE_MS);
  assert.deepEqual([moving.values, moving.resets], [[...kept, ...later], 1]);
  assert.deepEqual([left.values, left.resets], [[...kept, ...later], 0]);
  return await crashes;
}

test('a reader gets each entry once and in order, and notices only a restore that undoes its entries', async () => {
  for (const seed of upTo(Number(process.env['TEST_RUNS'] ?? 20)).map((run) => SEED + run)) {
    const crashes = await play(seed).catch((cause: unknown) => Promise.reject(new Error(`seed ${seed}`, { cause })));
    assert.ok(crashes > 0);
  }
});

test('a reader goes on after a compaction has ended its watch', async (t) => {
  const store = testStore();
  await append(store, 'first');
  const watch = store.watch.bind(store);
  const compacted: typeof watch = (options) => watch({ ...options, startRevision: 1 });
  const watches = t.mock.method(store, 'watch').mock;
  watches.mockImplementationOnce(compacted);
  await store.kv.compact((await store.kv.put('other', '')).revision);

  const reader = new Reader();
  const reading = reader.read(store);
  await append(store, 'second');
  await store.clock.advance(1_000);
  await Promise.all([store.close(), reading]);
  assert.deepEqual([reader.values, reader.resets, watches.callCount()], [['first', 'second'], 0, 2]);
});

test('a reader with an expired or a made-up id starts anew, and an idle log leaves no key', async () => {
  const store = testStore();
  const expired = await append(store, 'old');
  await store.clock.advance(11 * HOUR_MS);
  assert.equal((await store.kv.range({ prefix: 'log' })).count, 0);

  const values = upTo(250).map(String);
  for (const value of values) await append(store, value);
  for (const lastId of [expired, 'nonsense', '-1', '9'.repeat(400)]) {
    const reader = Object.assign(new Reader(), { lastId });
    void reader.read(store);
    await store.clock.advance(1_000);
    assert.deepEqual([reader.values, reader.resets], [values, 1]);
  }
});

test('a reader notices the restore of a real backup', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-log-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const [file, dir] = [path.join(folder, 'backup'), path.join(folder, 'restored')];
  await using original = await open({ dir: path.join(folder, 'original') });
  await append(original, 'kept');
  await original.saveSnapshot(file);
  const reader = Object.assign(new Reader(), { lastId: await append(original, 'lost') });

  await restore({ source: createReadStream(file), dir, name: 'a' });
  await using restored = await open({ dir, name: 'a' });
  await append(restored, 'later');
  void reader.read(restored);
  await waitUntil(() => reader.values.length === 2, 'the reader has both entries');
  assert.deepEqual([reader.values, reader.resets], [['kept', 'later'], 1]);
});

test('a connected reader starts anew when its address leads to another store', async (t) => {
  const [first, second] = [await runEtcd(t), await runEtcd(t)];
  let target = first;
  const link = await Link.to(() => target.address);
  t.after(() => link.close());
  await using store = await connect({ endpoints: [link.endpoint] });
  const reader = new Reader();
  const reading = reader.read(store);
  for (const value of ['lost 1', 'lost 2']) await append(store, value);
  await waitUntil(() => reader.values.length === 2, 'the reader has both entries');

  await using other = await connect({ endpoints: [second.address] });
  await append(other, 'later');
  target = second;
  link.cut();
  await Promise.race([reading, waitUntil(() => reader.values.includes('later'), 'the reader has the new entry')]);
  assert.deepEqual([reader.values, reader.resets], [['later'], 1]);
});

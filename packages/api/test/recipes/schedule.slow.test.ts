/** Tests which runs of a schedule happen when its processes come and go, and what is recorded about them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Run, type ScheduleOptions, StoreError } from '@quorate/api';
import { TestProcess } from '@quorate/member/serving';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { pause } from '@quorate/store/common/clock';
import { waitUntil } from '@quorate/testkit';
import { openMember } from '../local-stores.js';
import { shareOfStores } from '../store-shares.js';

const START = Date.UTC(2030, 0, 1);
const MINUTE_MS = 60_000;

/** Processes that take part in one schedule, which is due every minute. */
class Deployment {
  readonly store = testStore();
  readonly schedule = this.store.scheduled('s');
  /** `planned second/attempt` of each start, and of each run whose fenced write succeeded. */
  readonly started: string[] = [];
  readonly finished: string[] = [];
  readonly errors: string[] = [];

  /** Starts a process whose runs take `durationMs`. */
  start(durationMs: number, options: ScheduleOptions = {}, store: TestStore = this.store.another()): TestStore {
    const work = async (run: Run): Promise<void> => {
      const label = `${(run.plannedAt.getTime() - START) / 1_000}/${run.attempt}`;
      this.started.push(label);
      await pause(store.clock, durationMs, run.signal);
      run.signal.throwIfAborted();
      await store.kv.put('result', label, { fence: run });
      this.finished.push(label);
    };
    void store.schedule('s', '* * * * *', work, { onError: (error) => this.errors.push(String(error)), ...options });
    return store;
  }

  async until(second: number): Promise<void> {
    await this.store.clock.advance(START + 1_000 * second - this.store.clock.dateMs());
  }
}

test('a process started after the scheduled time retries the run of a crashed process', async () => {
  const all = new Deployment();
  const first = all.start(20_000);
  await all.until(65);
  all.start(1_000);
  await all.until(70);
  first.crash();
  await all.until(125);
  assert.deepEqual(all.finished, ['60/2', '120/1']);
});

test('an interrupted run is retried by the next process, no matter how much later that process starts', async () => {
  const all = new Deployment();
  const first = all.start(20_000);
  await all.until(65);
  first.crash();
  await all.until(610);
  const { interrupted, running, processes } = (await all.schedule.status()) ?? assert.fail();
  assert.deepEqual([interrupted?.plannedAt, running, processes], [START + MINUTE_MS, undefined, []]);
  all.start(1_000);
  await all.until(665);
  assert.deepEqual(all.finished, ['60/2', '660/1']);
});

for (const minutes of [[1], [1, 2, 3]]) {
  test(`an interrupted run is not retried if only the key "last" records its end (${minutes.length} runs)`, async () => {
    const all = new Deployment();
    const first = all.start(20_000);
    await all.until(65);
    first.crash();
    await all.until(200);
    for (const minute of minutes) {
      await all.store.kv.put('quorate/schedules/s/last', new Date(START + minute * MINUTE_MS).toISOString());
    }
    assert.equal((await all.schedule.status())?.interrupted, undefined);
    all.start(1_000);
    await all.until(245);
    assert.deepEqual(all.finished, ['240/1']);
  });
}

test('a single process retries a run after losing its lock during a stall', async () => {
  const all = new Deployment();
  const only = all.start(5_000);
  await all.until(61);
  only.pause();
  await all.until(76);
  only.resume();
  await all.until(119);
  assert.deepEqual([all.finished, all.errors], [['60/2'], []]);
});

test('a scheduled run that loses its lock is retried only if the handler uses the abort signal', async () => {
  for (const [readsSignal, expected] of [
    [false, [1]],
    [true, [1, 2]],
  ] as const) {
    const store = testStore();
    const attempts: number[] = [];
    void store.schedule('s', '* * * * *', async (run) => {
      attempts.push(run.attempt);
      await pause(store.clock, 5_000, readsSignal ? run.signal : undefined);
    });
    await store.clock.advance(61_000);
    store.pause();
    await store.clock.advance(15_000);
    store.resume();
    await store.clock.advance(30_000);
    assert.deepEqual([attempts, (await store.scheduled('s').status())?.runs.length], [expected, 1]);
    await store.close();
  }
});

test('a finished run is not repeated if its lock expires in an outage before the result is recorded', async (t) => {
  const store = testStore();
  const attempts: number[] = [];
  void store.schedule('s', '* * * * *', ({ attempt, signal }) => {
    signal.throwIfAborted();
    if (attempts.push(attempt) > 1) return;
    t.mock.method(TestProcess.prototype, 'txn', () =>
      Promise.reject(new StoreError('unavailable', 'rejected', 'no leader')),
    );
    store.pause();
  });
  await store.clock.advance(80_000);
  t.mock.restoreAll();
  store.resume();
  await store.clock.advance(30_000);
  assert.deepEqual([attempts, (await store.scheduled('s').status())?.runs.length], [[1], 1]);
  await store.close();
});

test("a run that blocks its process for longer than the lock's TTL still counts as complete", async () => {
  const store = testStore();
  const attempts: number[] = [];
  const errors: unknown[] = [];
  for (const process of [store.another(), store.another()]) {
    const block = async ({ attempt }: Run): Promise<void> => {
      attempts.push(attempt);
      process.pause();
      await pause(store.clock, 15_000);
      process.resume();
    };
    void process.schedule('s', '5 * * * *', block, { onError: (error) => errors.push(error) });
  }
  await store.clock.advance(10 * MINUTE_MS);
  const { runs, interrupted } = (await store.scheduled('s').status()) ?? assert.fail();
  assert.deepEqual([attempts, errors, runs.length, interrupted], [[1, 2], [], 1, undefined]);
});

test('trigger() does not repeat a run already completed by a process with a faster clock', async (t) => {
  const all = new Deployment();
  const fast = all.store.another();
  t.mock.method(fast.clock, 'dateMs', () => all.store.clock.dateMs() + 20_000);
  all.start(0, {}, fast);
  all.start(0);
  await all.until(45);
  await fast.close();
  await all.schedule.trigger();
  await all.until(125);
  assert.deepEqual(all.started, ['60/1', '45/1', '120/1']);
});

test('stopping a process just as it claims a scheduled run does not consume an attempt', async () => {
  const all = new Deployment();
  const stopping = new AbortController();
  all.start(0, { attempts: 1, signal: stopping.signal }, all.store.another({ delayMs: 500 }));
  const begun = all.store.watch({ key: 'quorate/schedules/s/.schedule/begun' })[Symbol.asyncIterator]();
  void begun.next().then(() => stopping.abort());
  await all.until(65);
  all.start(0, { attempts: 1 });
  await all.until(80);
  assert.deepEqual([all.finished, all.errors], [['60/2'], []]);
});

test('a run whose lock is deleted is aborted immediately and retried', async () => {
  const all = new Deployment();
  all.start(30_000);
  await all.until(61);
  await all.store.kv.deleteRange({ prefix: 'quorate/schedules/s/run/' });
  await all.until(62);
  assert.deepEqual(all.started, ['60/1', '60/2']);
});

test('runs that become due during another run are skipped, even by newly started processes', async () => {
  const all = new Deployment();
  for (const second of [0, 70, 130, 209]) {
    await all.until(second);
    all.start(150_000);
  }
  await all.until(430);
  assert.deepEqual(all.started, ['60/1', '240/1', '420/1']);
});

test('a run that keeps crashing its process is abandoned, and the schedule continues', async () => {
  const all = new Deployment();
  for (const second of [61, 75]) {
    const process = all.start(20_000, { attempts: 2 });
    await all.until(second);
    process.crash();
  }
  all.start(0, { attempts: 2 });
  await all.until(121);
  assert.deepEqual(all.started, ['60/1', '60/2', '120/1']);
  assert.match(all.errors.join('\n'), /^Error: .* after 2 attempts: the process ended before the run did$/);
  assert.equal((await all.schedule.status())?.runs[1]?.error, 'the process ended before the run did');
});

test('a process that shuts down hands over its run immediately without consuming an attempt', async () => {
  const all = new Deployment();
  for (const second of [61, 62, 63]) {
    const stopping = new AbortController();
    all.start(20_000, { attempts: 1, signal: stopping.signal });
    await all.until(second);
    stopping.abort();
  }
  all.start(0, { attempts: 1 });
  await all.until(64);
  assert.deepEqual([all.finished, all.errors], [['60/4'], []]);
});

test('close() waits for the current run, and hands it over to another process on timeout', async () => {
  for (const [timeoutMs, finished] of [
    [30_000, '60/1'],
    [5_000, '60/2'],
  ] as const) {
    const all = new Deployment();
    const first = all.start(20_000, { attempts: 1 });
    await all.until(61);
    all.start(0, { attempts: 1 });
    const closed = first.close({ timeoutMs });
    await all.until(81);
    await closed;
    assert.deepEqual([all.finished, (await all.schedule.status())?.processes.length], [[finished], 1]);
  }
});

test('a run is recorded as complete even if its handler releases the lock early', async () => {
  const store = testStore();
  let runs = 0;
  void store.schedule('s', '* * * * *', async (run) => {
    runs += 1;
    await run.release();
    assert.equal(run.signal.aborted, true);
  });
  await store.clock.advance(119_000);
  const status = await store.scheduled('s').status();
  assert.deepEqual([runs, status?.runs.map(({ error }) => error)], [1, [undefined]]);
  await store.close();
});

test('every run happens exactly once despite lost responses', async () => {
  const all = new Deployment();
  for (const _ of [1, 2, 3]) all.start(0, {}, all.store.another({ losses: 0.2 }));
  await all.until(30 * 60 + 59);
  assert.deepEqual(
    all.started,
    Array.from({ length: 30 }, (_, index) => `${60 * (index + 1)}/1`),
  );
});

test('several trigger() calls during a run result in a single extra run', async () => {
  const all = new Deployment();
  assert.deepEqual([await all.schedule.trigger(), await all.schedule.pause()], [false, false]);
  const stopping = new AbortController();
  for (const _ of [1, 2]) all.start(10_000, { signal: stopping.signal });
  for (const second of [61, 62]) {
    await all.until(second);
    assert.equal(await all.schedule.trigger(), true);
  }
  await all.schedule.pause();
  await all.until(130);
  await all.schedule.trigger();
  await all.until(190);
  await all.schedule.resume();
  await all.until(255);
  stopping.abort();
  await all.until(260);
  await all.schedule.trigger();
  all.start(0);
  await all.until(261);
  assert.deepEqual(all.finished, ['60/1', '62/1', '130/1', '240/1', '260/1']);
});

test('status() reports the settings, the processes, the next run and the last ten runs', async () => {
  const store = testStore();
  const work = async ({ plannedAt }: Run): Promise<void> => {
    await pause(store.clock, 1_500);
    if (plannedAt.getUTCMinutes() === 11) throw new Error('x'.repeat(5_000));
  };
  const settings = { timeZone: 'Asia/Tokyo', ttlMs: 5_000, attempts: 3 };
  void store.schedule('s', '* 9 * * *', work, { ...settings, onError: () => {} });
  await store.clock.advance(12 * MINUTE_MS + 500);
  const at = (minute: number): number => START + minute * MINUTE_MS;
  const process = store.processName;
  const run = (minute: number): object => ({
    plannedAt: at(minute),
    startedAt: at(minute),
    process,
    attempt: 1,
    triggered: false,
  });
  assert.deepEqual(await store.scheduled('s').status(), {
    name: 's',
    pattern: '* 9 * * *',
    timeZone: 'Asia/Tokyo',
    paused: false,
    nextAt: at(13),
    running: run(12),
    runs: [11, 10, 9, 8, 7, 6, 5, 4, 3, 2].map((minute) => ({
      ...run(minute),
      durationMs: 1_500,
      ...(minute === 11 && { error: 'x'.repeat(500) }),
    })),
    processes: [{ process, startedAt: START, pattern: '* 9 * * *', ...settings }],
  });
});

test('status() reports the first missed run when no process is running the schedule', async () => {
  const all = new Deployment();
  const stopping = new AbortController();
  all.start(0, { signal: stopping.signal });
  const missedAt = async (second: number): Promise<number | undefined> => {
    await all.until(second);
    return (await all.schedule.status())?.missedAt;
  };
  assert.equal(await missedAt(70), undefined);
  stopping.abort();
  assert.deepEqual([await missedAt(119), await missedAt(400)], [undefined, START + 2 * MINUTE_MS]);
  all.start(0);
  assert.equal(await missedAt(401), undefined);
});

test('a schedule runs even if its key prefix contains malformed values and other schedules', async () => {
  const store = testStore();
  for (const key of [
    'last',
    'run/ab',
    ...['begun', 'runs', 'trigger', 'processes/1'].map((own) => `.schedule/${own}`),
  ]) {
    await store.kv.put(`quorate/schedules/a/${key}`, key.endsWith('s') ? '[null]' : '{');
  }
  const names = ['a', 'a/last', 'a/run', 'a/run/b'];
  const ran: string[] = [];
  for (const name of names) void store.schedule(name, '* * * * *', () => ran.push(name));
  await store.clock.advance(MINUTE_MS);
  assert.deepEqual([ran.toSorted(), await store.schedules()], [names, names]);
  assert.equal((await store.scheduled('a').status())?.runs.length, 1);
  await store.close();
});

test('a run starts and is recorded even if the store is full', async (t) => {
  const opened = await openMember('with users', { quotaBytes: 4 * 2 ** 20 });
  const { store } = opened;
  t.after(() => opened.close());
  const fill = async (): Promise<void> => {
    for (let key = 0; ; key += 1) await store.kv.put(`app/old/${key}`, 'x'.repeat(200_000));
  };
  await assert.rejects(fill, { kind: 'no-space' });
  const schedule = store.scheduled('app/clean');
  void store.schedule('app/clean', '0 3 29 2 *', async (run) => {
    await assert.rejects(store.kv.put('app/more', 'x'), { kind: 'no-space' });
    await store.kv.deleteRange({ prefix: 'app/old/', fence: run });
  });
  await waitUntil(() => schedule.trigger(), 'the schedule is recorded');
  await waitUntil(async () => (await schedule.status())?.runs.length === 1, 'the run ends');
  const { count } = await store.kv.range({ prefix: 'app/old/', countOnly: true });
  assert.deepEqual([(await schedule.status())?.runs[0]?.error, count], [undefined, 0]);
});

for (const kind of shareOfStores(0)) {
  test(`a schedule can be listed, triggered and destroyed on ${kind.name}`, { skip: kind.skip }, async (t) => {
    const opened = await kind.open();
    const { store, other } = opened;
    t.after(() => opened.close());
    const schedule = other.scheduled('app/report');
    const stopping = new AbortController();
    const work = (run: Run): Promise<unknown> => store.kv.put('app/ran', String(run.triggered), { fence: run });
    const scheduled = store.schedule('app/report', '0 3 29 2 *', work, { signal: stopping.signal });
    await waitUntil(() => schedule.trigger(), 'the schedule is recorded');
    await waitUntil(async () => (await schedule.status())?.runs.length === 1, 'the run ends');
    assert.equal(String((await other.kv.get('app/ran'))?.value), 'true');
    assert.deepEqual(await other.schedules({ prefix: 'app/' }), ['app/report']);
    await assert.rejects(schedule.destroy(), { kind: 'conflict' });
    stopping.abort();
    await scheduled;
    await waitUntil(async () => (await schedule.status())?.processes.length === 0, 'the process has left');
    await schedule.destroy();
    assert.deepEqual([await schedule.status(), await other.schedules({ prefix: 'app/' })], [undefined, []]);
  });
}

/** Returns a deployment whose only process ended at second 58, two seconds before the first run. */
async function deserted(end: 'close' | 'crash' = 'close'): Promise<Deployment> {
  const all = new Deployment();
  const first = all.start(0);
  await all.until(58);
  await first[end]();
  await all.until(62);
  return all;
}

/** Returns `planned second/attempt` of the recorded runs, oldest first. */
async function recorded({ schedule }: Deployment): Promise<string[]> {
  const { runs } = (await schedule.status()) ?? assert.fail();
  return runs.map(({ plannedAt, attempt }) => `${(plannedAt - START) / 1_000}/${attempt}`).toReversed();
}

for (const end of ['close', 'crash'] as const) {
  test(`if all processes ${end} and a run is missed, the missed run is reported only once`, async () => {
    const all = await deserted(end);
    const brief = [all.start(0), all.start(0)];
    await all.until(64);
    for (const process of brief) await process[end]();
    for (const _ of [1, 2]) all.start(0);
    await all.until(125);
    assert.deepEqual([all.started, await recorded(all)], [['120/1'], ['60/0', '120/1']]);
    assert.deepEqual(all.errors, [
      'Error: schedule s missed its run at 2030-01-01T00:01:00.000Z: no process was up when the run was due',
    ]);
  });

  test(`catchUp makes up for missed runs with a single run after all processes ${end}`, async () => {
    const all = await deserted(end);
    await all.until(end === 'crash' ? 62 : 200);
    for (const _ of [1, 2]) all.start(1_000, { catchUp: true });
    await all.store.clock.advance(5_000);
    all.start(0, { catchUp: true });
    await all.store.clock.advance(5_000);
    assert.deepEqual([all.started, await recorded(all), all.errors], [['60/1'], ['60/1'], []]);
  });
}

test('a run is not reported as missed if a process with a slower clock is about to start it', async (t) => {
  const all = new Deployment();
  const slow = all.store.another();
  await all.until(30);
  t.mock.method(slow.clock, 'dateMs', () => all.store.clock.dateMs() - 20_000);
  all.start(0, {}, slow);
  await all.until(62);
  all.start(0);
  await all.until(150);
  assert.deepEqual([await recorded(all), all.errors], [['60/1', '120/1'], []]);
});

test('runs that were due during a pause or before a pattern change are not reported as missed', async () => {
  const paused = new Deployment();
  const first = paused.start(0);
  await paused.until(1);
  await paused.schedule.pause();
  await paused.until(70);
  await first.close();
  await paused.schedule.resume();
  assert.equal((await paused.schedule.status())?.missedAt, undefined);
  const changed = new Deployment();
  void changed.store.schedule('s', '0 3 * * *', () => {});
  await changed.until(70);
  for (const all of [paused, changed]) {
    all.start(0, { catchUp: true });
    await all.until(80);
    all.start(0);
    await all.until(125);
    assert.deepEqual([await recorded(all), all.errors], [['120/1'], []]);
  }
});

test('a schedule continues after its clock is set back, between runs or during one', async (t) => {
  t.mock.method(process, 'emitWarning', () => {});
  for (const second of [30, 62, 90]) {
    const all = new Deployment();
    const wrong = all.store.another();
    const { mock } = t.mock.method(wrong.clock, 'dateMs', () => all.store.clock.dateMs() + 86_400_000);
    all.start(5_000, {}, wrong);
    await all.until(second);
    mock.restore();
    await all.until(190);
    assert.deepEqual([all.started, all.errors], [[second < 60 ? '60/1' : '86460/1', '120/1', '180/1'], []]);
  }
});

test('setting the clock back does not repeat a recorded run', async (t) => {
  t.mock.method(process, 'emitWarning', () => {});
  const store = testStore();
  const work = t.mock.fn(() => pause(store.clock, 2 * MINUTE_MS));
  void store.schedule('s', '5 0 * * *', work);
  await store.clock.advance(8 * MINUTE_MS);
  t.mock.method(store.clock, 'dateMs', () => START + store.clock.nowMs() - 6 * MINUTE_MS);
  await store.clock.advance(10 * MINUTE_MS);
  assert.equal(work.mock.callCount(), 1);
});

/** The policy of retries, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { MemoryBucket } from '../src/bucket/memory-bucket.js';
import { RETRY_POLICY, RetryingBucket } from '../src/bucket/retrying-bucket.js';
import { BucketError } from '../src/common/errors.js';
import { namesIn } from './bucket-contract.js';
import { range } from './history.js';

const REFUSED = new BucketError('unavailable', 'ECONNREFUSED');

class Bench {
  nowMs = 0;
  readonly problems: string[] = [];
  readonly timers = new Set<{ readonly atMs: number; readonly fire: () => void }>();
  readonly memory = new MemoryBucket();
  readonly bucket = new RetryingBucket(this.memory, RETRY_POLICY, {
    nowMs: () => this.nowMs,
    after: (forMs, fire) => this.after(forMs, fire),
    onDelay: (_request, problem) => void this.problems.push(problem),
  });

  after(forMs: number, fire: () => void): () => void {
    const timer = { atMs: this.nowMs + forMs, fire };
    this.timers.add(timer);
    return () => void this.timers.delete(timer);
  }

  /** Lets time pass until the request has ended. */
  async finish<Result>(request: Promise<Result>): Promise<Result> {
    const ended = Promise.allSettled([request]).then(() => true);
    while (!(await Promise.race([ended, setImmediate(false)]))) {
      const [next = assert.fail('the request waits for nothing')] = [...this.timers].toSorted(
        (a, b) => a.atMs - b.atMs,
      );
      this.timers.delete(next);
      this.nowMs = next.atMs;
      next.fire();
    }
    return request;
  }
}

test('a request fails fast if the endpoint has never responded or the error is permanent', async () => {
  for (const [error, limitMs] of [
    [REFUSED, 2_000],
    [new BucketError('no-bucket', 'NoSuchBucket', true), 0],
    [new BucketError('denied', 'AccessDenied', true), 0],
  ] as const) {
    const bench = new Bench();
    bench.memory.intercept = () => Promise.reject(error);
    await assert.rejects(bench.finish(namesIn(bench.bucket)), error);
    assert.deepEqual([bench.nowMs <= limitMs, bench.problems, bench.timers.size], [true, [], 0]);
  }
});

test('a listing resumes where it left off after an outage of less than five minutes', async () => {
  const bench = new Bench();
  const names = range(1_000, 3_500).map(String);
  for (const name of names) bench.memory.files.set(name, Uint8Array.of(1));
  bench.memory.intercept = async (_operation, _name, perform) => {
    if (bench.memory.requests.list > 1 && bench.nowMs < 240_000) throw REFUSED;
    return perform();
  };
  assert.deepEqual(await bench.finish(namesIn(bench.bucket)), names);
  assert.equal(bench.memory.requests.list, 3 + bench.problems.length);
  bench.memory.intercept = () => Promise.reject(REFUSED);
  await assert.rejects(bench.finish(bench.bucket.get('1000', 1)), REFUSED);
  assert.equal(Math.floor(bench.nowMs / 60_000), 4 + 5);
});

test('an upload that gets no response is retried within two seconds, without reporting a failure', async () => {
  for (const [firstMs, secondMs, tookSeconds] of [
    [1e9, 0, 2],
    [5_000, 5_000, 5],
  ] as const) {
    const bench = new Bench();
    bench.memory.intercept = (_operation, _name, perform) =>
      new Promise((resolve) => bench.after(bench.nowMs === 0 ? firstMs : secondMs, () => resolve(perform())));
    await bench.finish(bench.bucket.put('a', Uint8Array.of(1)));
    assert.deepEqual([Math.ceil(bench.nowMs / 1000), bench.problems], [tookSeconds, []]);
  }
});

test('an abort signal immediately cancels a read that is hanging or waiting to retry', async () => {
  for (const fault of [() => new Promise<never>(() => {}), () => Promise.reject(REFUSED)]) {
    const bench = new Bench();
    await bench.bucket.has('a');
    bench.memory.intercept = fault;
    const stop = new AbortController();
    bench.after(40_001, () => stop.abort(new Error('stopped')));
    await assert.rejects(bench.finish(bench.bucket.get('a', 1, stop.signal)), { message: 'stopped' });
    assert.deepEqual([bench.nowMs, bench.timers.size], [40_001, 0]);
    assert.match(bench.problems[0] ?? '', /ECONNREFUSED|did not respond within 30 s/);
  }
});

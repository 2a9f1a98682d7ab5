/** Tests the waiters of locks and semaphores: who is woken, when, and at what cost. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { putOf, type Watcher } from '../../src/index.js';
import { Bench, type Recorder, watchOf } from './support.js';

interface Place {
  readonly key: string;
  readonly lease: bigint;
  readonly revision: number;
}

class Queue extends Bench {
  #leases = 0n;

  join(name = 'lock'): Place {
    // The order of the keys differs from the order of arrival.
    const lease = 1n + ((this.#leases++ * 7919n) % 65_521n);
    const key = `${name}/${lease.toString(16)}`;
    this.apply({ kind: 'lease-grant', lease, ttlSeconds: 60, timeMs: 0 });
    this.apply(putOf(key, new Uint8Array(0), { lease }));
    return { key, lease, revision: this.store.revision };
  }

  wait(startRevision: number, holdersMax = 1): { sink: Recorder; watcher: Watcher } {
    return this.watch(watchOf('lock/', 'lock0', { startRevision, holdersMax }));
  }

  leave({ key }: Place): void {
    this.apply({ kind: 'delete', key, rangeEnd: undefined, returnPrevious: false });
  }
}

function isWoken({ arrays }: Recorder): boolean {
  return arrays.some(([event]) => event?.type === 'put' && event.keyValue.version === 0);
}

test('releasing a lock wakes only the oldest waiter', (t) => {
  for (const holdersMax of [1, 5, 100]) {
    const queue = new Queue();
    const holders = Array.from({ length: holdersMax }, () => queue.join());
    const range = t.mock.method(queue.store, 'range');
    const waiting = Array.from({ length: 300 }, () => {
      const place = queue.join();
      return { place, ...queue.wait(place.revision, holdersMax) };
    });
    const before = queue.hub.eventsDelivered;
    for (const [at, { place, sink, watcher }] of waiting.entries()) {
      queue.leave(holders.splice((at * 3) % holdersMax, 1, place)[0] as Place);
      assert.deepEqual(sink.take(), [`put ${place.key}= @${queue.store.revision}`]);
      assert.ok(waiting.every((other) => other.sink.lines.length === 0));
      watcher.close();
    }
    assert.equal(queue.hub.eventsDelivered - before, waiting.length);
    assert.deepEqual(
      range.mock.calls.map(({ result }) => (result?.kind === 'range' ? result.keyValues.length : -1)),
      [0, holdersMax + 1],
    );
    for (const place of holders) queue.leave(place);
    assert.equal(queue.hub.stats.watchers, 0);
  }
});

test('a waiter is woken exactly when it becomes a lock holder', () => {
  let seed = 1;
  const below = (limit: number): number => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  for (const holdersMax of [1, 3]) {
    const queue = new Queue();
    const places: (Place & { sink?: Recorder; watcher?: Watcher })[] = [];
    for (let step = 0; step < 2_000; step += 1) {
      if (below(2) === 0) queue.hub.gather();
      for (let changes = 1 + below(3); changes > 0; changes -= 1) {
        const place = places[below(places.length + 1)];
        const action = below(5);
        if (place === undefined || action === 0) places.push(queue.join());
        else if (action < 3) {
          place.watcher?.close();
          Object.assign(place, queue.wait(place.revision, holdersMax));
        } else {
          if (action === 3) queue.leave(place);
          else queue.apply({ kind: 'lease-revoke', lease: place.lease });
          places.splice(places.indexOf(place), 1)[0]?.watcher?.close();
        }
      }
      queue.hub.deliver();
      queue.poll();
      for (const [at, { sink }] of places.entries()) if (sink) assert.equal(isWoken(sink), at < holdersMax);
    }
    assert.deepEqual(queue.faults, []);
  }
});

test("unrelated keys under a lock's prefix do not block a waiter", () => {
  const queue = new Queue();
  const { lease } = queue.join('lock/a');
  for (const key of ['lock/0', 'lock/00', 'lock/7']) queue.apply(putOf(key, new Uint8Array(0)));
  queue.apply(putOf('lock/abc', new Uint8Array(0), { lease }));
  const { sink } = queue.wait(queue.join().revision);
  assert.equal(isWoken(sink), false);
  queue.poll();
  assert.equal(isWoken(sink), true);
});

test('a waiter is notified if its lock key was deleted before it started watching', () => {
  const queue = new Queue();
  const [, second, third] = [queue.join(), queue.join(), queue.join()] as const;
  const { sink } = queue.wait(second.revision);
  queue.leave(second);
  assert.match(sink.take().join(), new RegExp(`^delete ${second.key} `));
  queue.leave(third);
  const late = queue.wait(third.revision);
  queue.poll();
  assert.equal(late.sink.compactedAt, queue.store.revision + 1);
});

test('a lock waiter can start watching from a compacted or future revision', () => {
  const queue = new Queue();
  const [first, second] = [queue.join(), queue.join()] as const;
  queue.join('other');
  queue.compact(queue.store.revision);
  const [old, early] = [queue.wait(second.revision), queue.wait(queue.store.revision + 1)];
  queue.poll();
  queue.join();
  queue.leave(first);
  assert.deepEqual([isWoken(old.sink), isWoken(early.sink)], [true, false]);
  queue.leave(second);
  assert.equal(isWoken(early.sink), true);
});

test('a lock waiter uses an ordinary watch if its limit on lock holders differs from that of other waiters', () => {
  const queue = new Queue();
  const [, second, third] = [queue.join(), queue.join(), queue.join()] as const;
  const { watcher } = queue.wait(second.revision);
  const ordinary = queue.wait(third.revision, 3);
  queue.poll();
  assert.deepEqual([ordinary.sink.arrays.length, isWoken(ordinary.sink)], [1, false]);
  watcher.close();
  const { sink } = queue.wait(third.revision, 3);
  queue.poll();
  assert.equal(isWoken(sink), true);
});

test('waiters count towards the watcher limit', () => {
  const queue = new Queue({ watchersMax: 3 });
  queue.join();
  for (let waiters = 0; waiters < 2; waiters += 1) queue.wait(queue.join().revision);
  assert.equal(queue.hub.isFull, true);
});

test('abandoned attempts to acquire a long-held lock do not leak memory', () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const heapBytes = (): number => {
    collect();
    return process.memoryUsage().heapUsed;
  };
  const queue = new Queue();
  queue.join();
  queue.wait(queue.join().revision);
  // The events bypass the store, whose history would grow too.
  let { revision } = queue.store;
  const publish = (type: 'put' | 'delete', createRevision: number): void => {
    revision += 1;
    const place = { key: 'lock/ffffff', lease: 0xff_ff_ffn, value: new Uint8Array(0), version: 1 };
    const keyValue = { ...place, createRevision, modRevision: revision };
    queue.hub.publish([{ type, keyValue, previous: undefined }], revision);
  };
  const before = heapBytes();
  for (let tries = 0; tries < 50_000; tries += 1) {
    publish('put', revision + 1);
    publish('delete', 0);
  }
  const grownBytes = heapBytes() - before;
  assert.ok(grownBytes < 1_000_000, `${grownBytes} bytes`);
  assert.deepEqual([queue.hub.eventsDelivered, queue.faults], [100_000, []]);
});

test('wait queues are evicted when they use too much memory', () => {
  const queue = new Queue();
  Object.assign(queue.store.keyspace, { heapLimitBytes: 16 * 25_000 });
  const waitAt = (name: string) =>
    queue.watch(watchOf(`${name}/`, `${name}0`, { startRevision: queue.join(name).revision, holdersMax: 1 }));
  for (let name = 0; name < 100; name++) waitAt(`idle${name}`).watcher.close();
  assert.ok(queue.hub.stats.watchers <= 10, String(queue.hub.stats.watchers));
  queue.join();
  const { sink } = waitAt('lock');
  for (let place = 0; place < 50; place++) queue.join();
  assert.equal(sink.compactedAt, undefined);
  for (let place = 0; place < 50; place++) queue.join();
  assert.notEqual(sink.compactedAt, undefined);
  assert.equal(queue.hub.stats.watchers, 0);
});

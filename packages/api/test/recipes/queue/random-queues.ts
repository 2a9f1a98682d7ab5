/** Fills a queue with jobs of every kind, from a seed, and counts what a store is asked. */
import type { TestContext } from 'node:test';
import { JobError, type NewJob, Store } from '@quorate/api';
import type { TestStore } from '@quorate/member/test-store';

/** Adds about 200 jobs to the queue `q`, and may let a worker run some of them. The queue is paused afterwards. */
export async function fillQueue(store: TestStore): Promise<void> {
  const below = (count: number): number => Math.floor(store.random() * count);
  const pick = <Item>(...items: Item[]): Item => items[below(items.length)] as Item;
  const queue = store.queue<number>('q', { attempts: 2, retryAfterMs: 1_000, keepDoneMs: 3_600_000 });

  // Each queue has its own mix, so that some have no groups or priorities, and some have nothing else.
  const [groups, priorities] = [pick(0, 1, 3, 30), pick(0, 0, 1, 20)];
  const [grouped, ranked, delayed] = [pick(2, 6, 10), pick(1, 5, 10), pick(0, 2, 8)];
  let added = 0;
  const newJob = (): NewJob<number> => ({
    value: added++,
    id: `${below(1_000)}-${added}`,
    group: groups > 0 && below(10) < grouped ? `g/${below(groups)}` : undefined,
    priority: below(10) < ranked ? below(2 * priorities + 1) - priorities : 0,
    delayMs: below(10) < delayed ? pick(500, 60_000, 60_000 + below(5)) : 0,
  });
  const prepare = ({ value, ...options }: NewJob<number>) => queue.prepare(value, options);
  const addSome = async (count: number): Promise<void> => {
    for (const end = added + count; added < end; ) {
      const kind = below(8);
      if (kind === 0) await queue.addMany([{ ...newJob(), parts: [await prepare(newJob()), await prepare(newJob())] }]);
      else if (kind === 1) await queue.add(added++);
      else await queue.addMany(Array.from({ length: pick(1, 1, 3, 12) }, newJob));
    }
  };

  await queue.repeat('hourly', { pattern: '0 * * * *', value: 0 });
  await addSome(130);
  let starts = pick(0, 5, 60);
  if (starts > 0) {
    const handle = (): unknown => {
      if (starts-- <= 0) return new Promise(() => {});
      const error = pick(undefined, {}, { retry: false }, { retry: false }, { postponeMs: 100 });
      if (error !== undefined) throw new JobError('no', error);
      return undefined;
    };
    void queue.work(handle, { parallel: 2, onFailure() {} });
  }
  await store.clock.advance(100);
  await queue.pause();
  for (const { id } of await queue.failed()) if (below(3) === 0) await queue.retry(id);
  await addSome(70);
  await store.clock.advance(2_000);
}

/** Counts a store's requests, the operations in them, and the keys in their responses. */
export function meter(t: TestContext, store: Store): { requests: number; operations: number; keys: number } {
  const counts = { requests: 0, operations: 0, keys: 0 };
  const backend = Store.backendOf(store);
  const [range, txn] = [backend.range.bind(backend), backend.txn.bind(backend)];

  t.mock.method(backend, 'range', async (...given: Parameters<typeof range>) => {
    const result = await range(...given);
    counts.requests += 1;
    counts.keys += result.keyValues.length;
    return result;
  });
  t.mock.method(backend, 'txn', async (...given: Parameters<typeof txn>) => {
    const result = await txn(...given);
    const visit = (results: typeof result.results): void => {
      for (const one of results) {
        counts.operations += 1;
        if (one.kind === 'range') counts.keys += one.keyValues.length;
        if (one.kind === 'txn') visit(one.results);
      }
    };
    counts.requests += 1;
    visit(result.results);
    return result;
  });
  return counts;
}

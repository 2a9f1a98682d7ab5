/** The setup that the tests of ready jobs share. */
import type { TestContext } from 'node:test';
import { JobError, type NewJob, type Queue, Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;

interface Scene {
  readonly store: TestStore;
  readonly queue: Queue<number>;
  /** Returns the number of ready jobs and the age in whole minutes. */
  readonly figures: () => Promise<readonly (number | undefined)[]>;
  /** Runs a worker until it has started `count` jobs, and recorded their results. */
  readonly work: (count: number, handler?: () => unknown) => Promise<void>;
}

export function sceneOf(t: TestContext, hasDates = true): Scene {
  const store = testStore();
  t.after(() => store.close());
  if (!hasDates) Object.assign(Store.backendOf(store), { dateOf: undefined });
  const queue = store.queue<number>('q', { attempts: 1 });
  return {
    store,
    queue,
    async figures() {
      const { ready, oldestReadyMs } = await queue.counts();
      return [ready, oldestReadyMs === undefined ? undefined : Math.floor(oldestReadyMs / MINUTE_MS)];
    },
    async work(count, handler = () => {}) {
      const stopping = new AbortController();
      let left = count;
      const run = (): unknown => {
        if (--left === 0) stopping.abort();
        return handler();
      };
      await Promise.all([queue.work(run, { signal: stopping.signal, onFailure: () => {} }), store.clock.advance(100)]);
    },
  };
}

export function many(count: number, settings: (at: number) => Omit<NewJob<number>, 'value'>): NewJob<number>[] {
  return Array.from({ length: count }, (_, value) => ({ value, ...settings(value) }));
}

export function postpone(): never {
  throw new JobError('HTTP 429', { postponeMs: 5 * HOUR_MS });
}

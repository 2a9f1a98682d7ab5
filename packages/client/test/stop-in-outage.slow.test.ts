/** Tests that a recipe's stop in an outage waits for its lease at most, however long `callTimeoutMs` is. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import type { Store } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { connect } from '../src/index.js';
import { startServers } from './servers.js';

const HOUR_MS = 3_600_000;

type Options = { readonly ttlMs: number; readonly signal: AbortSignal };

const RECIPES: Readonly<Record<string, (store: Store, options: Options, onBegun: () => void) => Promise<void>>> = {
  async 'an idle worker'(store, options, onBegun) {
    const queue = store.queue('q');
    const hasWorker = async (): Promise<boolean> => (await queue.counts()).workers === 1;
    await Promise.all([queue.work(() => {}, options), waitUntil(hasWorker).then(onBegun)]);
  },
  'a schedule during a run': (store, options, onBegun) => {
    const work = async (): Promise<void> => {
      onBegun();
      await once(options.signal, 'abort');
    };
    return store.schedule('s', '* * * * * *', work, options);
  },
};

describe('a stop in an outage', { concurrency: true, timeout: 30_000 }, () => {
  for (const [name, run] of Object.entries(RECIPES)) {
    test(`${name} does not wait for callTimeoutMs`, async (t) => {
      const servers = await startServers('quorate');
      t.after(() => servers.stop());
      const store = await connect(servers.endpoints, { callTimeoutMs: HOUR_MS });
      t.after(() => store.close({ timeoutMs: 0 }));
      const stopping = new AbortController();
      let running: Promise<void> | undefined;
      await new Promise<void>((onBegun) => {
        running = run(store, { ttlMs: 2_000, signal: stopping.signal }, onBegun);
      });

      await servers.stop();
      stopping.abort();

      await running;
    });
  }
});

test("a schedule records a run's error after an outage that outlasts its lease", async (t) => {
  const servers = await startServers('quorate');
  t.after(() => servers.stop());
  const store = await connect(servers.endpoints, { callTimeoutMs: HOUR_MS });
  t.after(() => store.close({ timeoutMs: 0 }));
  const stopping = new AbortController();
  const attempts: number[] = [];
  const errors: unknown[] = [];

  const work = async ({ attempt, signal }: { attempt: number; signal: AbortSignal }): Promise<void> => {
    if (attempts.push(attempt) > 1) return stopping.abort();
    await servers.kill(0);
    signal.addEventListener('abort', () => servers.run(0));
    throw new Error('the report failed');
  };
  await store.schedule('s', '* * * * * *', work, {
    ttlMs: 3_000,
    signal: stopping.signal,
    onError: (error) => errors.push(error),
  });

  assert.deepEqual(attempts, [1, 1]);
  assert.match(String(errors[0]), /the report failed/);
});

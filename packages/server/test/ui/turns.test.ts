import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FairQueue } from '../../src/ui/guards/slots.js';

test('expensive calls are scheduled fairly between callers, and cancelled calls are skipped', async () => {
  const queue = new FairQueue();
  const ran: string[] = [];
  const left = new AbortController();
  const ask = (name: string, { signal } = new AbortController()): Promise<void> =>
    queue.run(name.slice(0, 1), signal, async () => void ran.push(name));
  const calls = [ask('a1'), ask('a2'), ask('a3'), ask('c1', left), ask('b1'), ask('b2')];
  left.abort();
  const rejected = (await Promise.allSettled(calls)).filter(({ status }) => status === 'rejected');
  assert.deepEqual([ran, rejected.length], [['a1', 'b1', 'a2', 'b2', 'a3'], 1]);
});

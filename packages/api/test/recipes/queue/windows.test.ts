/** Tests the reads that look at a limited part of a queue. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { JobState } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { QueueKeys } from '@quorate/queue/common/keys';
import { windowOf } from '@quorate/queue/inspect/windows';

test('listing jobs by state returns each job exactly once for any page size', async () => {
  const store = testStore();
  const keys = new QueueKeys('q');
  const ids = ['a', 'a/b', 'b', 'c', 'd', 'e', 'é'];
  for (const id of ids) await store.queue('q').add(0, { id, delayMs: 'bce'.includes(id) ? 60_000 : 0 });
  await store.kv.put(keys.of('claims', 'a/b'), 'somebody');
  await store.kv.put('q/jobs0', 'no job');
  const found = async (state: JobState, keysMax: number): Promise<readonly string[]> => {
    const all: string[] = [];
    let after: string | undefined;
    do {
      const { jobs, next } = await windowOf(store, keys, { state, after, keysMax });
      all.push(...jobs.map(({ id }) => id));
      after = next;
    } while (after !== undefined);
    return all;
  };
  for (const keysMax of [1, 2, 3, 100]) {
    const lists = await Promise.all((['waiting', 'delayed', 'running'] as const).map((state) => found(state, keysMax)));
    assert.deepEqual(lists, [['a', 'd', 'é'], ['b', 'c', 'e'], ['a/b']]);
  }
  await store.close();
});

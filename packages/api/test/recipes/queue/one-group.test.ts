/** Tests the listing and the retry of one group's jobs. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import type { JobState } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

test('retrying jobs in the order returned by failed() preserves their order within the group', async () => {
  await using store = testStore();
  const queue = store.queue('q', { attempts: 1, keepDoneMs: 60_000 });
  const listed = async (options: { group: string; state?: JobState }): Promise<string> =>
    (await Readable.from(queue.jobs(options)).toArray()).map(({ id }) => id).join('');
  for (const id of 'cab') await queue.add(0, { id, group: 'g' });
  await queue.add(0, { id: 'x', group: 'g/other' });
  await queue.add(0, { id: 'y' });
  await queue.add(0, { id: 'z', group: 'late', delayMs: 60_000 });
  assert.deepEqual([await listed({ group: 'g' }), await listed({ group: 'late' })], ['cab', 'z']);
  const groups: Record<string, unknown> = {};
  let isUp = false;
  void queue.work(() => assert.equal(isUp, true), { onFailure: (_, { id, group }) => (groups[id] = group) });
  await store.clock.advance(1_000);
  assert.deepEqual(groups, { a: 'g', b: 'g', c: 'g', x: 'g/other', y: undefined });
  const failed = await queue.failed({ group: 'g' });
  assert.deepEqual(
    [failed.map(({ id, group }) => id + group), await listed({ group: 'g' })],
    [['cg', 'ag', 'bg'], 'cab'],
  );
  isUp = true;
  for (const { id } of await queue.failed()) await queue.retry(id);
  await store.clock.advance(1_000);
  assert.equal(await listed({ group: 'g', state: 'done' }), 'cab');
  await assert.rejects(queue.failed({ group: '' }), /group.*1 to 256/);
});

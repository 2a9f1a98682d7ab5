/** Tests the list of the watchers that are furthest behind. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { put } from '@quorate/testkit/common/store';
import { Bench, Recorder, watchOf } from './support.js';

test('the watcher list is bounded, and starts with the watchers that are furthest behind', () => {
  const bench = new Bench();
  bench.watch(watchOf('live'));
  // Each of these watchers takes one event and then pauses. They pause in another order than they were opened in.
  const order = Array.from({ length: 20 }, (_, index) => (index * 7) % 20);
  for (let index = 0; index < 20; index += 1) bench.hub.watch(watchOf(`key${index}`), new Recorder(1));
  for (const index of order) bench.apply(put(`key${index}`, 'v'));
  const client = { address: '10.0.0.1:5000', user: 'ann' };
  bench.hub.watch(watchOf('old/', 'old0', { startRevision: 2 }), Object.assign(new Recorder(), { client }));
  assert.deepEqual(bench.hub.listSlowest(3), [
    { key: 'old/', rangeEnd: 'old0', behind: 20, isPaused: false, client },
    { key: 'key0', rangeEnd: undefined, behind: 19, isPaused: true, client: undefined },
    { key: 'key7', rangeEnd: undefined, behind: 18, isPaused: true, client: undefined },
  ]);
  const all = bench.hub.listSlowest(100);
  assert.deepEqual([all.length, all.at(-1)?.key, all.at(-1)?.behind], [22, 'live', 0]);
});

/** Tests when gathered writes are sent while an earlier one has no response. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WriteBatcher } from '@quorate/store/contention/write-batcher';

test('a write batch is flushed when a key repeats, the batch is full, or the store starts closing', () => {
  const sent: string[] = [];
  const draining = new AbortController();
  const send = (items: readonly string[]): Promise<never> => new Promise(() => sent.push(items.join('')));
  const gatherer = new WriteBatcher<string, never>(send, 3, draining.signal);
  for (const item of 'abcbdefg') void gatherer.add(item);
  assert.deepEqual(sent.splice(0), ['a', 'bc', 'bde']);
  draining.abort();
  void gatherer.add('h');
  assert.deepEqual(sent, ['fg', 'h']);
});

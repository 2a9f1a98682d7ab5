/** Tests the estimated length of a snapshot against its real length. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { apply, platform, put } from '@quorate/testkit/common/store';
import { StateMachine } from '../../src/index.js';

const KEYS = 2_000;

function weightOf(store: StateMachine): number {
  const frozen = store.freeze();
  const chunks = frozen.chunks();
  let bytes = 0;
  for (let chunk = chunks.next(100_000); chunk !== undefined; chunk = chunks.next(100_000)) bytes += chunk.length;
  frozen.release();
  return bytes;
}

describe('the snapshot size estimate', () => {
  for (const valueBytes of [0, 10, 256, 5_000]) {
    test(`is within 10% of the actual size for ${valueBytes}-byte values`, () => {
      const store = new StateMachine(platform, { collectEvents: false });
      for (let i = 0; i < KEYS; i++) apply(store, put(`key-${i}`.padEnd(32, 'k'), 'v'.repeat(valueBytes)));
      const weight = weightOf(store);
      assert.ok(Math.abs(store.streamBytes - weight) < weight / 10, `${store.streamBytes} for ${weight}`);
      for (let i = 0; i < KEYS; i += 2) apply(store, put(`key-${i}`.padEnd(32, 'k'), 'w'.repeat(valueBytes)));
      assert.ok(store.streamBytes > 0.9 * weightOf(store));
      assert.ok(store.streamBytes < store.bytes);
    });
  }
});

/** Tests which readers lose their responses while a caller has more unread bytes than its share. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UnreadResponses } from '../../src/budget/unread.js';

for (const [bytesPerStep, isDropped] of [
  [10_000, false],
  [0, true],
] as const) {
  test(
    isDropped ? 'a stalled reader is dropped' : 'a slow but steady reader of a large response is not dropped',
    (t) => {
      let nowMs = 0;
      const clock = t.mock.method(performance, 'now', () => nowMs);
      const unread = new UnreadResponses(1_000_000);
      const reasons: string[] = [];
      const reader = { drop: (reason: string) => void reasons.push(reason), nextResponseKind: () => 'any' as const };
      let bytes = 4_000_000;
      unread.set('caller', reader, bytes);
      for (; nowMs < 10_000; nowMs += 100) {
        bytes -= bytesPerStep;
        if (bytesPerStep > 0) unread.set('caller', reader, bytes);
        unread.dropStalled(nowMs);
      }
      // Other test files share this process, and must not see the mock.
      clock.mock.restore();
      assert.equal(reasons.length > 0, isDropped);
    },
  );
}

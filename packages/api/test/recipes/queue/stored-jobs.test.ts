/** Tests the reading of a stored job. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textOfJob, unparsedJobIn } from '@quorate/queue/common/keys';

test("a job's value is found after any mix of quotes, backslashes and brackets in strings", () => {
  const pieces = ['', '"', '\\', '\\\\', '},', '"value":'];
  for (const text of pieces.flatMap((one) => pieces.flatMap((two) => pieces.map((three) => one + two + three)))) {
    const value = JSON.stringify([text, { [text]: text }]);
    const job = unparsedJobIn(Buffer.from(textOfJob(value, { failures: 1, error: text })));
    assert.deepEqual(job, { value, failures: 1, error: text });
  }
  assert.equal(unparsedJobIn(Buffer.from('{"value":"no end')), undefined);
});

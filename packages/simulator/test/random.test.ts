/** Tests the seeded random number generator. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../src/index.js';

function draw(seed: number, name: string): readonly number[] {
  const random = new SeededRandom(seed);
  random.stream('another').integer(10);
  const stream = random.stream(name);
  return Array.from({ length: 5 }, () => stream.integer(1_000_000));
}

test('random streams are determined by seed and name, and are independent of each other', () => {
  assert.deepEqual(draw(1, 'a'), draw(1, 'a'));
  assert.notDeepEqual(draw(1, 'a'), draw(1, 'b'));
  assert.notDeepEqual(draw(1, 'a'), draw(2, 'a'));
});

test('random integers are evenly distributed, even for ranges beyond 32 bits', () => {
  const stream = new SeededRandom(1).stream('a');
  const counts = Array.from({ length: 10 }, () => 0);
  for (let i = 0; i < 100_000; i += 1) counts[stream.integer(10)]! += 1;
  for (const count of counts) assert.ok(Math.abs(count - 10_000) < 500, counts.join());
  let high = 0;
  for (let i = 0; i < 1_000; i += 1) {
    const drawn = stream.integer(2 ** 52);
    assert.ok(Number.isSafeInteger(drawn) && drawn >= 0 && drawn < 2 ** 52);
    if (drawn >= 2 ** 51) high += 1;
  }
  assert.ok(high > 400 && high < 600, `${high} of 1000 in the upper half`);
});

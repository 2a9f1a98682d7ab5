/** Contract tests that every implementation of the Random interface must pass. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Random } from '@quorate/io';

const BOUNDS: readonly number[] = [1, 2, 7, 2 ** 16, 2 ** 32, 2 ** 32 + 1, 2 ** 48, Number.MAX_SAFE_INTEGER];
const INVALID_BOUNDS: readonly number[] = [0, -1, 1.5, Number.NaN];
/** Number of dice rolls. With this many, every face is almost certain to appear. */
const DICE_ROLLS = 1000;
const FACES = 6;

export function randomContract(name: string, open: () => Random): void {
  describe(`random contract: ${name}`, () => {
    test('streams with the same name produce the same values', () => {
      const random = open();
      assert.equal(random.stream('a'), random.stream('a'));
    });

    test('values are integers from 0 up to but excluding the bound', () => {
      const stream = open().stream('a');
      for (const bound of BOUNDS) {
        for (let i = 0; i < 100; i += 1) {
          const drawn = stream.integer(bound);
          assert.ok(Number.isSafeInteger(drawn) && drawn >= 0 && drawn < bound, `${drawn} of ${bound}`);
        }
      }
    });

    test('every integer below the bound is eventually produced', () => {
      const stream = open().stream('a');
      const drawn = new Set(Array.from({ length: DICE_ROLLS }, () => stream.integer(FACES)));
      assert.equal(drawn.size, FACES);
    });

    test('values can exceed 32 bits when the bound is large enough', () => {
      const stream = open().stream('a');
      const drawn = Array.from({ length: DICE_ROLLS }, () => stream.integer(Number.MAX_SAFE_INTEGER));
      assert.ok(drawn.some((number) => number > 2 ** 52));
      assert.ok(drawn.some((number) => number % 2 === 1) && drawn.some((number) => number % 2 === 0));
      assert.equal(new Set(drawn).size, DICE_ROLLS);
    });

    test('an invalid bound is rejected', () => {
      const stream = open().stream('a');
      for (const bound of INVALID_BOUNDS) assert.throws(() => stream.integer(bound));
    });
  });
}

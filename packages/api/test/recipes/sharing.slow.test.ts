/** Loops that share a watch, in random orders. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { countWatches, times } from './sharing-setup.js';

test('loops that begin at any time and read at any pace get every later value once', async (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    await using store = testStore({ seed, delayMs: 5 });
    const watches = countWatches(t, store);
    const text = store.value('text').text({ initial: '0' });
    const last = 60;
    let written = 0;

    const loops = times(12, async (at) => {
      await new Promise<void>((resolve) => store.clock.after(store.random() * 400, resolve));
      const [floor, values] = [written, [] as number[]];
      for await (const value of text.follow()) {
        if (values.push(Number.parseInt(value, 10)) > 0 && values.at(-1) === last) break;
        if (at % 3 === 0) await new Promise<void>((resolve) => store.clock.after(at * 10, resolve));
      }
      const [first = -1] = values;
      assert.ok(first >= floor, `seed ${seed}`);
      assert.deepEqual(
        values,
        times(last - first + 1, (n) => first + n),
        `seed ${seed}`,
      );
    });
    const writer = async (): Promise<void> => {
      // Large values push a slow loop off the shared watch.
      for (; written < last; written++) await text.put(`${written + 1}`.padEnd(20_000));
    };
    await Promise.all([writer(), ...loops, store.clock.advance(20_000)]);
    assert.equal(watches(), 0);
  }
});

/**
 * Runs simulations with new seeds. TEST_FRESH_SECONDS sets the duration of each test: 5 by default, or 2 with
 * reduced test rounds. `make simulate` uses a longer duration.
 *
 * The first seed appears in the test name and can be set with TEST_FRESH_SEED. A failure prints the command that
 * replays the run.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit';
import { main } from '../src/cli/main.js';

const SECONDS = Number(process.env['TEST_FRESH_SECONDS'] ?? rounds(5));
/**
 * The first seed to try. The default is derived from the current time, and is higher than any fixed seed in other
 * tests.
 */
const FIRST_SEED = Number(process.env['TEST_FRESH_SEED'] ?? 1_000_000 + (Date.now() % 1_000_000_000));

for (const [what, args] of [
  ['clusters', []],
  ['recipes', ['--recipe', 'all']],
] as const) {
  test(`simulating ${what} for ${SECONDS} s from seed ${FIRST_SEED} finds no violation`, async (t) => {
    let report = '';
    const code = await main(['--seed', `${FIRST_SEED}`, '--minutes', `${SECONDS / 60}`, ...args], {
      command: 'quorate simulate',
      out: (text) => void (report += text),
      err: () => {},
    });
    assert.equal(code, 0, report);
    t.diagnostic(report.split('\n')[0] ?? '');
  });
}

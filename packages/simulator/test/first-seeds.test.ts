/** A few simulated runs for `npm test`. seeds.slow.test.ts and recipes.slow.test.ts have many more. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { main } from '../src/cli/main.js';

for (const args of ['--seed 1 --runs 3', '--seed 1 --runs 2 --recipe queue']) {
  test(`"quorate simulate ${args}" finds no violation`, async () => {
    let report = '';
    const print = (text: string): void => void (report += text);
    assert.equal(await main(args.split(' '), { command: 'quorate simulate', out: print, err: print }), 0, report);
  });
}

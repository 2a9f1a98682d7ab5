/** One short simulated run for `npm test`. seeds.slow.test.ts and recipes.slow.test.ts have many more. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { main } from '../src/cli/main.js';

test('"quorate simulate --seed 2 --runs 1" finds no violation', async () => {
  let report = '';
  const print = (text: string): void => void (report += text);
  const args = ['--seed', '2', '--runs', '1'];
  assert.equal(await main(args, { command: 'quorate simulate', out: print, err: print }), 0, report);
});

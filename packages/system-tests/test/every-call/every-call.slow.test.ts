/**
 * Fuzzes the public functions with every kind of value, for 5 s locally, 10 s in CI and a minute in the nightly run. A
 * failure prints its seed; replay it with TEST_CALLS_SEED=N.
 */
import { test } from 'node:test';
import { callEverything, summaryOf } from './run.js';

const IS_LONG = process.env['NIGHTLY'] === 'true';
const IS_CI = process.env['CI'] === 'true';
const OPTIONS = {
  callsMax: Number.POSITIVE_INFINITY,
  secondsMax: IS_LONG ? 60 : IS_CI ? 10 : 5,
  callsAtATime: 800,
  // In a short run, start the members without source maps and without V8's optimizing compiler. Either one would take
  // up most of the run time.
  ...(!IS_LONG && { nodeFlags: ['--no-opt'] }),
};
const SEED = Number(process.env['TEST_CALLS_SEED'] ?? Date.now() % 1_000_000_000);

test(`every random API call that is accepted matches the reference model (seed ${SEED})`, async (t) => {
  const result = await callEverything({ seed: SEED, ...OPTIONS });
  t.diagnostic(JSON.stringify(summaryOf(result)));
});

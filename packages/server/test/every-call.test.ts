/**
 * Public functions called with every kind of value, for a few seconds, and for a minute in continuous integration. A failure names its seed, and
 * QUORATE_CALLS_SEED=N runs the same again.
 */
import { test } from 'node:test';
import { callEverything, summaryOf } from './every-call/run.js';

const IS_LONG = process.env['CI'] === 'true';
const OPTIONS = {
  callsMax: Number.POSITIVE_INFINITY,
  secondsMax: IS_LONG ? 60 : 5,
  callsAtATime: 800,
  // Members that live for seconds would spend much of their time on source maps and in V8's optimizing compiler.
  ...(!IS_LONG && { nodeFlags: ['--no-opt'] }),
};
const SEED = Number(process.env['QUORATE_CALLS_SEED'] ?? Date.now() % 1_000_000_000);

test(`calls of every kind, from seed ${SEED}: refused, or as a simple model says`, async (t) => {
  const result = await callEverything({ seed: SEED, ...OPTIONS });
  t.diagnostic(JSON.stringify(summaryOf(result)));
});

/**
 * The program behind `make calls`: `node packages/system-tests/dist/test/every-call/bin.js [--calls 100000] [--seed
 * N]`. A failure names the seed.
 */
import { parseArgs } from 'node:util';
import { callEverything, summaryOf } from './run.js';

const { values } = parseArgs({
  options: { calls: { type: 'string', default: '100000' }, seed: { type: 'string', default: String(Date.now()) } },
});
const start = performance.now();
const result = await callEverything({
  seed: Number(values.seed),
  callsMax: Number(values.calls),
  secondsMax: Number.POSITIVE_INFINITY,
  progress: (line) => process.stdout.write(`${line}\n`),
}).catch((error: unknown) => {
  process.stderr.write(`replay: --seed ${values.seed}\n`);
  throw error;
});
const seconds = Math.round((performance.now() - start) / 1_000);
process.stdout.write(`${JSON.stringify({ seed: Number(values.seed), ...summaryOf(result), seconds })}\n`);

/** Runs the fuzzer for a fixed number of frames, from the seed `FUZZ_SEED`. fuzz/bin.ts runs it for longer. */
import { it } from 'node:test';
import { Fuzzer } from './fuzz/fuzzer.js';
import { recordTraffic } from './fuzz/recording.js';

const FRAMES = 30_000;

it('mutated traffic from real clients never crashes the server', async (t) => {
  const fuzzer = new Fuzzer(await recordTraffic());
  let seed = Number(process.env['FUZZ_SEED'] ?? 1);
  for (; fuzzer.result.frames < FRAMES; seed++) {
    try {
      await fuzzer.run(seed);
    } catch (error) {
      throw new Error(`FUZZ_SEED=${seed}`, { cause: error });
    }
  }
  t.diagnostic(JSON.stringify(fuzzer.result));
});

/**
 * Scales the number of rounds in randomized tests. Outside CI, tools/run-tests.ts sets FEWER_ROUNDS to save time.
 * A test file that is run directly, for example against a mutant, runs all rounds.
 */
const HAS_FEWER_ROUNDS = process.env['FEWER_ROUNDS'] === 'true';

const FEWER_SHARE = 1 / 3;

/** Returns the number of rounds to run, given the full number `all`. */
export function rounds(all: number): number {
  return HAS_FEWER_ROUNDS ? Math.ceil(all * FEWER_SHARE) : all;
}

/**
 * Reduces the number of rounds in randomized tests if FEWER_ROUNDS is set. Outside the nightly run,
 * tools/tests/environment.ts sets that variable to save time. A test file that is run directly, as in mutation testing,
 * runs all rounds.
 */
const HAS_FEWER_ROUNDS = process.env['FEWER_ROUNDS'] === 'true';

const REDUCED_ROUNDS_FRACTION = 1 / 3;

/**
 * Returns the number of rounds that a randomized test should run: `all`, or a fraction of it if FEWER_ROUNDS is set.
 */
export function rounds(all: number): number {
  return HAS_FEWER_ROUNDS ? Math.ceil(all * REDUCED_ROUNDS_FRACTION) : all;
}

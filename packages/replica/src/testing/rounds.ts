/**
 * Length of tests with random inputs. tools/run-tests.ts sets FEWER_ROUNDS outside of continuous integration. A file that
 * runs by itself, as for a mutant, makes all rounds.
 */
const HAS_FEWER_ROUNDS = process.env['FEWER_ROUNDS'] === 'true';

const FEWER_SHARE = 1 / 3;

/** Returns how many of `all` rounds this run makes. */
export function rounds(all: number): number {
  return HAS_FEWER_ROUNDS ? Math.ceil(all * FEWER_SHARE) : all;
}

/**
 * Shortens long tests if FEWER_ROUNDS is set. Outside the nightly run, tools/tests/environment.ts sets it, so that the
 * whole suite ends in time on a small machine. A test file that is run directly, as in mutation testing, runs in full.
 */

/** Number of runs among which a long test's work is divided. */
const SHARES = 3;

function hasFewerRounds(): boolean {
  return process.env['FEWER_ROUNDS'] === 'true';
}

/** Returns the number of rounds that a randomized test should run: `all`, or a third if FEWER_ROUNDS is set. */
export function rounds(all: number): number {
  return hasFewerRounds() ? Math.ceil(all / SHARES) : all;
}

/**
 * Returns the cases that a long test should run: all, or every third if FEWER_ROUNDS is set. TEST_SEED chooses where
 * to begin, so three consecutive seeds run every case. A test that crosses two lists passes the position in the outer
 * list as `turn`, so that one run meets every case of the inner list.
 */
export function shareOf<Case>(cases: readonly Case[], turn: number = 0): readonly Case[] {
  if (!hasFewerRounds()) return cases;
  const step = Math.min(SHARES, cases.length);
  const first = (Number(process.env['TEST_SEED'] ?? 0) + turn) % step;
  return cases.filter((_, at) => at % step === first);
}

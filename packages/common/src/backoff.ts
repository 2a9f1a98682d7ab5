/** Exponential backoff. The callers keep their own clock and source of randomness, so that simulations replay. */

/** The exponent is limited, because 0 times Infinity is not a number. */
const EXPONENT_MAX = 64;

/**
 * Returns the pause that follows `retries` earlier pauses: `firstMs` at first, then `factor` times the last, up to
 * `maxMs`.
 */
export function backoffMs(retries: number, firstMs: number, maxMs: number, factor: number = 2): number {
  return Math.min(firstMs * factor ** Math.min(retries, EXPONENT_MAX), maxMs);
}

/** Shortens a pause by up to half, so that callers who failed together do not retry together. `random` is in [0, 1). */
export function jittered(pauseMs: number, random: number): number {
  return pauseMs * (0.5 + random / 2);
}

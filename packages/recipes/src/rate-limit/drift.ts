/**
 * Refuses a limit whose `perMs` follows the clock, because it is computed anew for each call.
 *
 * A new value alone proves nothing: a plan or a deployment changes a limit, and a name may have several. So a value is
 * refused only beside several earlier ones whose windows are still open.
 */
import { isRoundPeriod } from '@quorate/proto/updates';
import type { Clock } from '@quorate/store/common/clock';
import { invalid } from '@quorate/store/common/errors';

/** Maximum number of names, and of values for each, that are remembered. */
const NAMES_MAX = 1_000;
const VALUES_MAX = 16;
/** Milliseconds that may pass between a program's reading of the clock and its call. */
const JITTER_MS = 10;

/** A value of the option, and the time of the first call with that value, both in milliseconds. */
interface Use {
  readonly valueMs: number;
  readonly dateMs: number;
}

function isCountdown({ valueMs, dateMs }: Use, earlier: readonly Use[]): boolean {
  // The values of a countdown fall, and their windows end together, apart from a rounding to seconds or minutes.
  const steps = earlier.filter((use) => {
    const unitMs = [60_000, 1_000].find((unit) => valueMs % unit === 0 && use.valueMs % unit === 0) ?? 0;
    return (
      valueMs < use.valueMs &&
      dateMs > use.dateMs &&
      Math.abs(dateMs + valueMs - use.dateMs - use.valueMs) < unitMs + JITTER_MS
    );
  });
  // Round periods are separate limits, such as those of a minute and an hour, so a few may end together by chance.
  const odd = isRoundPeriod(valueMs) ? [] : steps.filter((use) => !isRoundPeriod(use.valueMs));
  return odd.length >= 2 || steps.length >= 7;
}

export class DriftCheck {
  readonly #uses = new Map<string, readonly Use[]>();

  check(name: string, valueMs: number, clock: Clock): void {
    const known = this.#uses.get(name) ?? [];
    if (known.some((use) => use.valueMs === valueMs)) return;

    const dateMs = clock.dateMs();
    const use = { valueMs, dateMs };
    const open = known.filter((earlier) => earlier.dateMs + earlier.valueMs > dateMs);
    if (isCountdown(use, open)) {
      throw invalid(
        `the rate limit ${JSON.stringify(name)} has a perMs that counts down, so it would allow too many calls, or ` +
          'use up the other limits of that name; pass a constant perMs, or the time of the reset as resetAt',
      );
    }

    if (known.length === 0 && this.#uses.size >= NAMES_MAX) this.#uses.clear();
    this.#uses.set(name, [...open, use].slice(-VALUES_MAX));
  }
}

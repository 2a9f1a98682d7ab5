/** Warns of a limit whose `perMs` or `resetAt` is computed anew for each call. */
import { warnOfMistake } from '../../common/warnings.js';

/** Maximum number of rate limits whose option values are remembered. */
const NAMES_MAX = 1_000;

/**
 * For each option, the number of distinct values that triggers the warning. One name may rightly have limits per
 * second, minute, etc.
 */
const DRIFT_WARNINGS = {
  perMs: {
    values: 8,
    advice:
      'so it may allow too many calls, or delay the other limits of that name. To reset the count at a fixed time, such as midnight, pass resetAt instead of perMs',
  },
  resetAt: {
    values: 4,
    advice:
      'and each value starts a new count, so it may never refuse a call. Pass a fixed time, such as the next full hour, and give each limit with resetAt its own name',
  },
} as const;

export class OptionDriftDetector {
  readonly #option: keyof typeof DRIFT_WARNINGS;
  /** The option's distinct values, by limit name. Undefined once the warning was emitted. */
  #values: Map<string, readonly number[]> | undefined = new Map();

  constructor(option: keyof typeof DRIFT_WARNINGS) {
    this.#option = option;
  }

  /**
   * Records a name's value. Values up to `endedMs` are forgotten, because a `resetAt` that has passed is rightly
   * replaced.
   */
  record(name: string, valueMs: number, endedMs: number = 0): void {
    const known = this.#values?.get(name) ?? [];
    if (this.#values === undefined || known.includes(valueMs)) return;
    if (known.length === 0 && this.#values.size >= NAMES_MAX) this.#values.clear();
    const values = [...known.filter((earlierMs) => earlierMs > endedMs), valueMs];
    this.#values.set(name, values);
    const drift = DRIFT_WARNINGS[this.#option];
    if (values.length < drift.values) return;
    this.#values = undefined;
    const text = `the rate limit ${JSON.stringify(name)} keeps getting a new ${this.#option}, ${drift.advice}`;
    warnOfMistake('QUORATE_RATE_LIMIT', text);
  }
}

/** Implements Clock, WallClock and Random for Node.js. */
import { randomInt } from 'node:crypto';
import { uptime } from 'node:os';
import type { Clock, WallClock } from '../interfaces/clock.js';
import type { Random, RandomStream } from '../interfaces/random.js';

/** Captured at module load, because test tools may later replace the global clock. */
const now = performance.now.bind(performance);

export const systemClock: Clock = { nowMs: () => now() };

export const systemWallClock: WallClock = {
  dateMs: Date.now.bind(Date),
  uptimeMs: () => {
    try {
      return 1000 * uptime();
    } catch {
      // A sandbox may forbid the call.
      return 0;
    }
  },
};

/** Largest upper bound that crypto.randomInt() accepts. */
const RANDOM_INT_MAX = 2 ** 48 - 1;

const stream: RandomStream = {
  integer: (bound) => {
    // Invalid bounds also go to randomInt(), which throws for them.
    if (!Number.isSafeInteger(bound) || bound <= RANDOM_INT_MAX) return randomInt(bound);
    // The bound is too large for randomInt(), so draw random 53-bit numbers until one is below the bound.
    for (;;) {
      const drawn = randomInt(2 ** 21) * 2 ** 32 + randomInt(2 ** 32);
      if (drawn < bound) return drawn;
    }
  },
};

export const systemRandom: Random = { stream: () => stream };

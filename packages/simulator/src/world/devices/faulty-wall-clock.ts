/**
 * A member's faulty wall clock. One member of a cluster is ahead and one is behind, each by an amount that changes now
 * and then. No key may expire early because of that (outage-tracker.ts in @quorate/replica).
 */
import type { WallClock } from '@quorate/io';
import type { EventQueue } from '../schedule.js';

/** The first moment of 2030. */
export const WALL_CLOCK_START_MS = 1_893_456_000_000;
/** Sign of the clock error by member number: member 2 is ahead, member 3 behind. */
const ERROR_SIGNS: Readonly<Record<string, number>> = { 2: 1, 3: -1 };
const ERRORS_MS: readonly number[] = [700, 86_400_000, 0, 3_000];
/** Milliseconds between two changes of a wall clock's error. */
const JUMP_EVERY_MS = 3_700;

interface TimeSource {
  readonly schedule: EventQueue;
  readonly wallClockJumpMs?: number;
}

/**
 * `voters` returns the number of voters that the member knows. A sole voter gets a correct clock, because nobody could
 * contradict it.
 */
export function faultyWallClock(world: TimeSource, name: string, voters: () => number): WallClock {
  const { schedule } = world;
  const sign = ERROR_SIGNS[name.replace(/\D/g, '')] ?? 0;
  return {
    dateMs: () => {
      const errorMs = ERRORS_MS[Math.floor(schedule.nowMs / JUMP_EVERY_MS) % ERRORS_MS.length] ?? 0;
      return Math.floor(
        WALL_CLOCK_START_MS + schedule.nowMs + (world.wallClockJumpMs ?? 0) + (voters() > 1 ? sign * errorMs : 0),
      );
    },
    uptimeMs: () => 0,
  };
}

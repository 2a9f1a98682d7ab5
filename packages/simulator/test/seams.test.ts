/**
 * Checks that the simulator's clock and random source pass the same contract tests as the real ones. The virtual disk
 * and network are tested elsewhere, next to their real counterparts.
 */
import { clockContract, randomContract } from '@quorate/testkit';
import { SkewedClock } from '../src/world/devices/skewed-clock.js';
import { SeededRandom } from '../src/world/random.js';
import { EventQueue } from '../src/world/schedule.js';

randomContract('seeded', () => new SeededRandom(5));

for (const ownTickMs of [10, 7, 13]) {
  clockContract(`virtual clock whose 10 ms tick takes ${ownTickMs} ms`, () => {
    const schedule = new EventQueue();
    const pass = async (): Promise<void> => {
      schedule.after(2, () => {});
      schedule.next(schedule.nowMs + 10);
    };
    return { clock: new SkewedClock(schedule, 10, ownTickMs), pass };
  });
}

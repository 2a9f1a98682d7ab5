/**
 * Runs the Clock and Random contract tests on the real implementations. The simulator's tests cover the simulated ones.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { clockContract } from '@quorate/testkit/contracts/clock';
import { randomContract } from '@quorate/testkit/contracts/random';
import { systemClock, systemRandom } from '../../src/system/system.js';

randomContract('system', () => systemRandom);
clockContract('system', () => ({ clock: systemClock, pass: () => sleep(2) }));

/** Runs the Clock and Random contract tests on the real implementations. The simulator's tests cover the simulated ones. */
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock, systemRandom } from '../../src/adapters/system.js';
import { clockContract } from '../../src/testing/clock-contract.js';
import { randomContract } from '../../src/testing/random-contract.js';

randomContract('system', () => systemRandom);
clockContract('system', () => ({ clock: systemClock, pass: () => sleep(2) }));

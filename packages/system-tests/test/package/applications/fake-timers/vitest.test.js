import { test, vi } from 'vitest';
import { scenario } from './scenario.js';

vi.useFakeTimers();
test('testStore() under the fake timers of Vitest', scenario, 60_000);

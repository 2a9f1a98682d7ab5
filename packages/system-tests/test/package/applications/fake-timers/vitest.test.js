import { test, vi } from 'vitest';
import { scenario } from './scenario.js';

vi.useFakeTimers();
test("testStore() works with Vitest's fake timers", scenario, 60_000);

/**
 * A fake clock that advances only when a test says so. It controls `performance.now()` and all timers created after the
 * clock.
 */
import type { TestContext } from 'node:test';

const STEP_MS = 10;

export class TestClock {
  readonly #mock: TestContext['mock'];
  #nowMs = STEP_MS;

  /** The real clock is restored when the test ends. */
  constructor({ mock }: Pick<TestContext, 'mock'>) {
    this.#mock = mock;
    mock.method(performance, 'now', () => this.#nowMs);
    mock.timers.enable({ apis: ['setInterval', 'setTimeout'] });
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  pass(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; ) {
      this.#nowMs += STEP_MS;
      this.#mock.timers.tick(STEP_MS);
    }
  }

  /** Advances the clock without running any timer, as if the process were busy. */
  stall(ms: number): void {
    this.#nowMs += ms;
  }
}

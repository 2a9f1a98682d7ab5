/**
 * A fake clock that advances only when a test says so. It controls `performance.now()` and every later setInterval()
 * timer.
 */
import type { MockTracker } from 'node:test';

const STEP_MS = 10;

export class TestClock {
  readonly #mock: MockTracker;
  #nowMs = STEP_MS;

  constructor({ mock }: { readonly mock: MockTracker }) {
    this.#mock = mock;
    mock.method(performance, 'now', () => this.#nowMs);
    mock.timers.enable({ apis: ['setInterval'] });
  }

  pass(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; ) {
      this.#nowMs += STEP_MS;
      this.#mock.timers.tick(STEP_MS);
    }
  }
}

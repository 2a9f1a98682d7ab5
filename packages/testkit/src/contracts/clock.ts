/** A shared test suite that every implementation of Clock must pass. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Clock } from '@quorate/io';

export interface ContractClock {
  readonly clock: Clock;
  /** Lets a short time pass. */
  readonly pass: () => Promise<void>;
}

const CLOCK_READS = 1000;

export function clockContract(name: string, open: () => ContractClock): void {
  describe(`clock contract: ${name}`, () => {
    test('returns a finite time in milliseconds that never decreases', () => {
      const { clock } = open();
      let before = clock.nowMs();
      for (let i = 0; i < CLOCK_READS; i += 1) {
        const nowMs = clock.nowMs();
        assert.ok(Number.isFinite(nowMs) && nowMs >= before, `${nowMs} after ${before}`);
        before = nowMs;
      }
    });

    test('advances as time passes', async () => {
      const { clock, pass } = open();
      for (let i = 0; i < 3; i += 1) {
        const before = clock.nowMs();
        await pass();
        assert.ok(clock.nowMs() > before);
      }
    });
  });
}

/** Runs each row of the benchmark of all features at a tiny size, so that a change of the product cannot break it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WITHOUT_PROC } from '@quorate/testkit/common/capabilities';
import { ROOT } from '../etcd/systems.js';
import { INTERFACES, jobOf, ROWS } from '../features/rows.js';
import { Runner } from '../features/runner.js';

for (const through of INTERFACES) {
  test(`every row runs through ${through}`, { skip: WITHOUT_PROC }, async () => {
    await using runner = new Runner(through, ROOT);
    const rows = Object.keys(ROWS).filter((row) => jobOf(row, through) !== undefined);
    for (const row of rows) {
      const { cpuMs, bytes } = await runner.run({ row, size: 3, hasMemory: row === rows[0] });
      assert.ok(cpuMs > 0 && bytes >= 0, row);
    }
  });
}

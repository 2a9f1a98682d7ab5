/** Runs each row of the benchmark of all features at a tiny size, so that a change of the product cannot break it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shareOf } from '@quorate/testkit';
import { WITHOUT_PROC } from '@quorate/testkit/common/capabilities';
import { ROOT } from '../etcd/systems.js';
import { INTERFACES, type Interface, jobOf, ROWS } from '../features/rows.js';
import { Runner } from '../features/runner.js';

/** Returns all interfaces of the row in the nightly run, and otherwise one. Six consecutive seeds choose them all. */
function interfacesOf(row: string, turn: number): readonly Interface[] {
  const all = INTERFACES.filter((through) => jobOf(row, through) !== undefined);
  return shareOf(shareOf(all, turn), turn);
}

for (const through of INTERFACES) {
  const rows = Object.keys(ROWS).filter((row, turn) => interfacesOf(row, turn).includes(through));
  if (rows.length === 0) continue;

  test(`rows run through ${through}`, { skip: WITHOUT_PROC }, async () => {
    await using runner = new Runner(through, ROOT);
    for (const row of rows) {
      const { cpuMs, bytes } = await runner.run({ row, size: 3, hasMemory: row === rows[0] });
      assert.ok(cpuMs > 0 && bytes >= 0, row);
    }
  });
}

/** Tests that the record of giving way outlasts damage to its file, and a disk that fails for a while. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Log } from '../../src/startup/log.js';
import { SplitBrainMarker } from '../../src/startup/split-brain-marker.js';

const SECOND = { clusterId: 8, reason: 'n1 meets cluster 8', mustYield: true };

function setUp(t: TestContext): { readonly dir: string; readonly log: Log; readonly warnings: readonly string[] } {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-giving-way-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const warnings: string[] = [];
  const log = { warn: (_fields: object, message: string) => warnings.push(message) } as unknown as Log;
  return { dir, log, warnings };
}

test('a corrupt split-brain marker file is treated as evidence of a second cluster', (t) => {
  const { dir, log } = setUp(t);
  for (const text of ['', '{"clusterId":8,"rea', 'null', '{}']) {
    writeFileSync(path.join(dir, 'giving-way.json'), text);
    const givingWay = new SplitBrainMarker(dir, log);
    assert.equal(givingWay.otherCluster?.mustYield, true, text);
    assert.match(givingWay.otherCluster.reason, /giving-way\.json cannot be read/);
    givingWay.record(undefined);
    assert.deepEqual(readdirSync(dir), []);
  }
});

test('a failed write of the split-brain marker logs one warning and is retried', (t) => {
  const { dir: parent, log, warnings } = setUp(t);
  const dir = path.join(parent, 'late');
  const givingWay = new SplitBrainMarker(dir, log);
  givingWay.record(SECOND);
  givingWay.record(SECOND);
  assert.deepEqual(givingWay.otherCluster, SECOND);
  assert.equal(warnings.length, 1);
  mkdirSync(dir);
  givingWay.record(SECOND);
  assert.deepEqual(new SplitBrainMarker(dir, log).otherCluster, SECOND);
  assert.deepEqual(readdirSync(dir), ['giving-way.json']);
});

/** Tests that an operator can cap the cluster version to keep a downgrade possible, and can lift the cap later. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { VERSIONS } from '@quorate/transport/wire';
import { open } from '../../src/index.js';

test('`clusterVersionMax` must be a version that this release speaks', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-version-'));
  t.after(() => rmSync(dir, { recursive: true }));
  for (const clusterVersionMax of [VERSIONS.lowest - 1, VERSIONS.highest + 1]) {
    await assert.rejects(
      open({ dir, clusterVersionMax }),
      /^StoreError: clusterVersionMax is \d+; expected an integer/u,
    );
  }
});

/** Tests that an operator can cap the cluster version to keep a downgrade possible, and can lift the cap later. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { VERSIONS } from '@quorate/transport/wire';
import { open } from '../../src/index.js';

test('`clusterVersionMax` stops the cluster version from rising, but never lowers it', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-version-'));
  let member = await open({ dir, clusterVersionMax: 1 });
  try {
    await member.kv.put('key', 'value');
    assert.equal(member.cluster.status().clusterVersion, 1);
    await member.close();
    member = await open({ dir });
    await waitUntil(() => member.cluster.status().clusterVersion === VERSIONS.highest, 'the version rises');
    await member.close();
    // The cluster version is already higher than this cap, so the option has no effect.
    member = await open({ dir, clusterVersionMax: 1 });
    await member.kv.put('key', 'other');
    assert.equal(member.cluster.status().clusterVersion, VERSIONS.highest);
    await assert.rejects(
      open({ dir, clusterVersionMax: VERSIONS.highest + 1 }),
      /^QuorateError: clusterVersionMax is \d+; expected an integer/u,
    );
  } finally {
    await member.close();
    rmSync(dir, { recursive: true });
  }
});

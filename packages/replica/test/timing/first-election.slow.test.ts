/** The first election after a restart, over many seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ELECTION_MS, VirtualCluster } from '../virtual-cluster.js';

test('a cluster elects a leader within one election timeout after all members restart', () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const cluster = new VirtualCluster(3, {}, seed);
    cluster.theLeader.put('key', 'value');
    for (const member of cluster.members) member.kill();
    for (const member of cluster.members) member.start();
    const tookMs = cluster.until(() => cluster.leader !== undefined);
    assert.ok(tookMs < ELECTION_MS, `${tookMs} ms with seed ${seed}`);
  }
});

/**
 * Tests what happens when the member that created a cluster loses its data while all members are down. That member restarts alone and
 * creates a second cluster. When the other members return, it must notice that the original cluster still exists.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { expectStatus, startCluster } from './support.js';

it('a founder that lost its folder waits for the others, founds alone, and is not ready once they are back', async () => {
  const cluster = await startCluster({ size: 3 });
  try {
    const founder = cluster.member('node1');
    expectStatus(await founder.call({ method: 'PUT', path: '/key/a', body: { value: 'kept' } }), 201);
    await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
    founder.wipe();
    founder.start();
    await founder.waitLog(/waiting for them, because they may belong to a cluster/);
    expectStatus(await founder.call({ method: 'PUT', path: '/key/b', body: { value: 'x' } }), 503);
    await founder.waitReady();
    expectStatus(await founder.call({ method: 'GET', path: '/readyz' }), 200);
    for (const other of cluster.members) if (other !== founder) other.start();
    await founder.waitLog(/node1 .* is a cluster of its own, .* lists it as a member/);
    const probe = await founder.call({ method: 'GET', path: '/readyz' });
    expectStatus(probe, 503);
    assert.match(probe.kind === 'answer' ? probe.body : '', /own_cluster failed/);
    // The founding member's log tells the operator to restart it with an empty data folder. Check that this advice works.
    await founder.kill('SIGTERM');
    founder.wipe();
    founder.start();
    await cluster.waitReady();
    const read = await founder.call({ method: 'GET', path: '/key/a' });
    assert.equal(read.kind === 'answer' && read.body, '{ "a" : "kept" }');
  } finally {
    await cluster.stop();
  }
});

/**
 * Sends the same random requests to a real etcd and to Quorate, and checks that their responses match in every field.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { findTool, optionalTool } from '@quorate/testkit/common/tools';
import { emptyRequestStatuses } from './differential/empty-requests.js';
import { DifferentialSession } from './differential/session.js';
import { GrpcClient } from './support/grpc-client.js';
import { ForeignSystem } from './support/systems.js';

/** Number of requests in this test. Use differential/bin.ts for longer runs. */
const REQUESTS = 800;
/**
 * The seed is fixed, because the test checks how many requests are refused, and that number depends on the seed. To try
 * other seeds, run differential/bin.ts.
 */
const SEED = 1;

describe('comparison with a real etcd', () => {
  let systems: readonly ForeignSystem[] = [];
  before(async () => {
    if (findTool('etcd') === undefined) return;
    systems = await Promise.all([ForeignSystem.start('etcd'), ForeignSystem.start('quorate')]);
  });
  after(() => Promise.all(systems.map((system) => system.stop())));

  it('random requests produce the same responses and watch events in Quorate and etcd', async (t) => {
    if (!optionalTool(t, 'etcd')) return;
    const [etcd = '', quorate = ''] = systems.map(({ endpoints }) => endpoints);
    const result = await new DifferentialSession(etcd, quorate, { seed: SEED, requests: REQUESTS }).run();
    const replay = `node packages/server/dist/test/foreign/differential/bin.js --seed ${SEED} --requests ${REQUESTS}`;
    assert.deepEqual(result.differences, [], `replay: ${replay}`);
    // Most requests should succeed, but some should be refused.
    assert.ok(result.refused > REQUESTS / 50 && result.refused < REQUESTS / 2, `${result.refused} refused`);
  });

  it('every method responds to an empty request in the same way as in etcd', async (t) => {
    if (!optionalTool(t, 'etcd')) return;
    const clients = systems.map(({ endpoints }) => new GrpcClient(endpoints));
    try {
      const [etcd, quorate] = await Promise.all(clients.map(emptyRequestStatuses));
      assert.deepEqual(quorate, etcd);
    } finally {
      for (const client of clients) client.close();
    }
  });
});

/** Tests that a standalone in-memory store revokes all expired leases, even if very many expire at once. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '@quorate/io/node';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { Standalone } from '../../src/member/standalone.js';

const LEASES = 1_000;

test('a single expiry scan revokes all expired leases', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let nowMs = 0;
  t.mock.method(systemClock, 'nowMs', () => nowMs);
  const member = new Standalone('a', '', assert.ifError);
  t.after(() => member.close());
  for (let lease = 1n; lease <= LEASES; lease++) {
    const operation = { kind: 'lease-grant', lease, ttlSeconds: 1, timeMs: 0 } as const;
    member.executor.execute({ operation, limits: undefined }, ({ ok }) => assert.ok(ok));
  }
  assert.equal(member.store().leaseCount, LEASES);
  nowMs = 2_000;
  t.mock.timers.tick(500);
  await waitUntil(() => member.store().leaseCount === 0);
});

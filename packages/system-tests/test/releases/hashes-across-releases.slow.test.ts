/** Tests that members of this release and of the previous one have equal hashes while they compact their history. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op } from '@quorate/api';
import { connect } from '@quorate/client';
import { STEADY_ENV } from '@quorate/testkit';
import { previousRelease } from '@quorate/testkit/releases/frozen';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Programs } from '../common/programs.js';

test("members have the previous release's hashes after compactions and a restart", async (t) => {
  const programs = new Programs();
  const cluster = await programs.cluster([previousRelease(), 'present', 'present'], STEADY_ENV);
  t.after(async () => {
    await cluster.stop();
    programs.remove();
  });
  for (const member of cluster.members) member.start();
  for (const member of cluster.members) await member.waitReady();
  const endpoints = cluster.members.map(({ address }) => address);
  await using store = await connect({ endpoints });

  for (let round = 0; round < 4; round++) {
    for (let batch = 0; batch < 15; batch++) {
      const puts = Array.from({ length: 100 }, (_, at) => op.put(`k/${(100 * batch + at) % 1200}`, `${round}`));
      const transaction = store.txn().do(...puts);
      await transaction.commit();
    }
    // The small range is deleted key by key, and the large one lazily.
    await store.kv.deleteRange({ prefix: round % 2 === 0 ? 'k/7' : 'k/' });
    const { revision } = await store.kv.put('k/7', 'again');
    await store.kv.compact(revision - round);

    if (round === 1) {
      const member = cluster.member('node3');
      await member.kill('SIGTERM');
      member.start();
      await member.waitReady();
    }
    const { out, err } = await quorate(['check'], { QUORATE_ENDPOINTS: endpoints.join() });
    assert.match(out, /all 3 members are equal/, err);
  }
});

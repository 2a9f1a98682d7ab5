/** Tests that the previous release works with a peers.json that has IP addresses, as it must after a rollback. */
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import type { ProcessMember } from '@quorate/testkit';
import { flipBitOf } from '@quorate/testkit/common/damage';
import { clusterVersionOf, previousRelease } from '@quorate/testkit/releases/frozen';
import { Programs } from '../common/programs.js';

const VALUE = 'a value that is easy to find';

function ipsOf({ dataDirectory }: ProcessMember): number {
  return readFileSync(path.join(dataDirectory, 'peers.json'), 'utf8').split('"ip": "127.0.0.1"').length - 1;
}

test("the previous release starts and repairs itself with a file that has its peers' IP addresses", async (t) => {
  const programs = new Programs();
  const cluster = await programs.cluster(['present', 'present', 'present'], {
    QUORATE_CLUSTER_VERSION_MAX: String(clusterVersionOf(previousRelease())),
    QUORATE_JOIN_TOKEN: 'the-join-token-of-this-test',
  });
  t.after(async () => {
    await cluster.stop();
    programs.remove();
  });
  for (const member of cluster.members) {
    const advertised = member.peerAddress.replace('127.0.0.1', 'localhost');
    appendFileSync(path.join(cluster.folder, `${member.name}.env`), `QUORATE_PEER_ADVERTISE=${advertised}\n`);
    member.start();
  }
  await cluster.waitReady();
  const store = await connect({ endpoints: cluster.addresses() });
  await store.kv.put('key', VALUE);
  await store.kv.put('later', 'value');
  await store.close();
  await cluster.waitConverged();

  for (const [name, isDamaged] of Object.entries({ node2: false, node3: true })) {
    const member = cluster.member(name);
    const before = await member.status();
    await cluster.waitFor(() => ipsOf(member) === 2, `${name} has recorded both IP addresses`);
    await member.kill('SIGTERM');
    // A repair finds the other members through peers.json alone.
    if (isDamaged) flipBitOf(VALUE, member.dataDirectory, 'wal');

    programs.use(member, previousRelease());
    member.start();
    await cluster.waitReady();
    await cluster.waitConverged();
    assert.equal((await member.status())?.id !== before?.id, isDamaged);
  }
});
